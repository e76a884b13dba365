//! Nodes from a container image.

use std::fs;
use std::process::Command;

use crate::bed::{Bed, DOCKER};
use crate::folder::Folder;
use crate::longer_runs::LongerRuns as _;
use crate::support::{assert_survived, has_netns, partita, printed, root, skip_optional, skip_without, turn};

/// Writes `oci.tar.gz`, an image in the OCI layout with etcd and a shell. Its second layer deletes, hides and replaces what the first
/// has, and writes through a link that names a folder of this machine.
const LAYERS: &str = r#"
mkdir -p a/bin a/hidden a/kept "a$PWD/outside" b/hidden b/turned c/link outside blobs/sha256
for program in etcd sh; do
    cp "$(command -v $program)" a/bin
    ldd a/bin/$program | grep -o '/[^ ]*' | xargs -r cp --parents -Lt a
done
touch a/deleted a/hidden/old a/kept/file outside/mine b/.wh.deleted b/hidden/.wh..wh..opq b/hidden/new b/turned/.wh..wh..opq
touch c/link/written c/link/.wh.mine
ln -s "$PWD/outside" a/link
ln -s /kept a/turned
tar -cf blobs/sha256/a -C a .
tar -czf blobs/sha256/b -C b . -C ../c link/written link/.wh.mine
echo '{"config": {"Env": ["FROM=image"], "WorkingDir": "/hidden"}}' >blobs/sha256/config
echo '{"config": {"digest": "sha256:config"}, "layers": [{"digest": "sha256:a"}, {"digest": "sha256:b"}]}' >blobs/sha256/manifest
echo '{"manifests": [{"platform": {"architecture": "vax"}}, {"digest": "sha256:manifest"}]}' >index.json
tar -c index.json blobs | gzip -1 >oci.tar.gz
"#;

/// The definition of etcd, from an image, with something before its command.
fn definition(image: &str, before: &str) -> String {
    let plain = fs::read_to_string(root().join("target-adapters/definitions/etcd-gateway.toml")).unwrap();
    let command = "command = \"\"\"\n";
    plain.replacen(command, &format!("image = \"{image}\"\n{command}{before}"), 1)
}

#[test]
fn a_node_sees_the_layers_of_its_image_and_nothing_gets_out() {
    let _turn = turn();
    let etcd = Command::new("etcd").arg("--version").output();
    if skip_without("etcd", etcd.is_ok()) || skip_optional("network namespaces", has_netns()) {
        return;
    }
    let home = Folder::new();
    let made = Command::new("sh")
        .args(["-ec", LAYERS])
        .current_dir(&home)
        .output()
        .unwrap();
    assert!(made.status.success(), "{}", printed(&made));
    let before = r#"sh -c 'echo $FROM $LEAK * /d*d /kept/* /link/*; exec "$@"' sh "#;
    let run = |image: &str| {
        fs::write(home.path().join("db.toml"), definition(image, before)).unwrap();
        let mut run = partita(&[
            "run",
            "./db.toml",
            "--json",
            "--nodes=1",
            "--nemesis=kill:all",
            "--time-limit",
            "6s",
            "--rate=50",
        ]);
        run.env("LEAK", "host")
            .current_dir(&home)
            .output_with_faults("kill")
    };
    assert_survived(&run("./oci.tar.gz"), "kill");
    let log = fs::read_to_string(home.path().join("runs/latest/nodes/n1/node.log")).unwrap();
    assert_eq!(
        log.lines().next(),
        Some("image new /d*d /kept/file /link/written")
    );
    let outside = fs::read_dir(home.path().join("outside")).unwrap();
    assert_eq!(
        Vec::from_iter(outside.map(|entry| entry.unwrap().file_name())),
        ["mine"]
    );
    assert!(!home.path().join("runs/latest/image").exists());

    // The image has no NATS, so a role with a target must stay outside.
    if !skip_without("nats-server", fs::exists("/usr/sbin/nats-server").unwrap()) {
        let mut tables: toml::Table = definition("./oci.tar.gz", "").parse().unwrap();
        tables.retain(|name, _| ["register", "variables"].contains(&name));
        let roles = r#"
            [node]
            image = "./oci.tar.gz"
            [role.bus]
            target = "nats"
            [role.api]
            command = """sh -c 'echo $FROM {bus_url}; exec "$@"' sh
                etcd --data-dir {data} --listen-client-urls {api_url} --advertise-client-urls {api_url}
                --listen-peer-urls http://{peer_address}"""
            ready.get = "/health"
        "#;
        fs::write(home.path().join("app.toml"), format!("{tables}{roles}")).unwrap();
        let mut run = partita(&[
            "run",
            "./app.toml",
            "--nemesis=none",
            "--time-limit=1s",
            "--min-ok=0",
        ]);
        let output = run.current_dir(&home).output().unwrap();
        assert!(output.status.success(), "{}", printed(&output));
        let log = fs::read_to_string(home.path().join("runs/latest/nodes/api/node.log")).unwrap();
        assert!(log.starts_with("image nats://"), "{log}");
    }

    for (image, why) in [
        ("./index.json", "not a complete tar file"),
        ("./blobs/sha256/a", "it has no `manifest.json`"),
    ] {
        let refused = run(image);
        assert!(
            refused.status.code() == Some(254) && printed(&refused).contains(why),
            "{}",
            printed(&refused)
        );
    }
}

#[test]
#[ignore = "second tier"]
fn etcd_from_the_engines_image_survives_power_cuts_and_clock_jumps() {
    let _turn = turn();
    let Some(bed) = Bed::start(DOCKER) else { return };
    fs::write(bed.path().join("db.toml"), definition("localhost/etcd:bed", "")).unwrap();
    let line = "run ./db.toml --nodes 3 --nemesis power-cut,clock-jump --rate 100 --seed 1 --json";
    let told = assert_survived(&bed.partita(line).output().unwrap(), "power-cut,clock-jump");
    assert!(
        told["facts"]["target version"]
            .as_str()
            .unwrap()
            .contains("localhost/etcd:bed"),
        "{told}"
    );
}
