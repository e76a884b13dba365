//! Our faults on containers and pods that already run, in the beds with Docker and Kubernetes.

use std::fs;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::bed::{Bed, DOCKER, KUBERNETES};
use crate::support::{assert_run_documented, assert_survived, printed, root, turn, until};

/// Starts etcd in a bed. Returns the command that tests it.
fn with_etcd(bed: &Bed, script: &str, attach: &str) -> String {
    bed.shell(&format!(
        "sh -e '{}'",
        root().join("harness/tests/beds").join(script).display()
    ));
    format!("run etcd --attach {attach} --agent-image localhost/partita:bed")
}

/// What must hold for any engine. `agents` is a command that lists those that run.
fn exercise(bed: &Bed, run: &str, agents: &str) {
    let survives = |faults: &str, seconds: u32| {
        let line = format!("{run} --nemesis {faults} --time-limit {seconds}s --rate 100 --seed 1 --json");
        let told = assert_survived(&bed.partita(&line).output().unwrap(), faults);
        until("the agents are gone", || bed.shell(agents).is_empty());
        told
    };
    assert_run_documented(&survives("partition,pause,kill", 40));
    assert!(bed.shell("cat runs/latest/nodes/n1/node.log").contains("raft"));
    assert!(
        bed.shell("zcat -f runs/latest/faults.jsonl*")
            .contains("answers as start ")
    );
    survives("reject,delay,loss,duplicate,reorder,corrupt,rate,hold", 45);
    bed.finds(&format!(
        "{run} --reads local --nemesis partition:isolate-leader --rate 200"
    ));

    // A controller that is stopped is as silent as one behind a cut cable.
    for signal in [Signal::SIGKILL, Signal::SIGSTOP] {
        let mut controller = bed.begin_faults(run, &["delay:all", "partition:halves", "pause:n1", "kill:n2"]);
        let second = bed.partita(&format!("{run} --nemesis none")).output().unwrap();
        assert!(
            matches!(second.status.code(), Some(254 | 255)),
            "{}",
            printed(&second)
        );
        kill(Pid::from_raw(controller.id().cast_signed()), signal).unwrap();
        until("the agents are gone", || bed.shell(agents).is_empty());
        controller.kill().and_then(|()| controller.wait()).unwrap();
        // This needs every node to run and every link to carry, and can't make its table of rules if the old one is left.
        let again = || {
            bed.partita(&format!(
                "{run} --nemesis partition --time-limit 6s --rate 50 --json"
            ))
            .output()
            .unwrap()
        };
        let mut output = again();
        until("the killed container is back", || {
            output.status.code() != Some(254) || {
                output = again();
                false
            }
        });
        assert_survived(&output, "partition");
    }
}

#[test]
#[ignore = "second tier"]
fn etcd_in_docker_gets_our_faults_and_keeps_none() {
    let _turn = turn();
    let Some(bed) = Bed::start(DOCKER) else { return };
    let run = with_etcd(&bed, "etcd-in-docker.sh", "compose:db");
    exercise(&bed, &run, "docker ps --all --quiet --filter label=partita=agent");

    let mut controller = bed.begin_faults(&run, &["delay:all"]);
    bed.shell("docker kill etcd3");
    controller.wait().unwrap();
    let said = printed(&controller.wait_with_output().unwrap());
    assert!(
        said.contains("255") && said.contains("ended with 137, and not because of Partita"),
        "{said}"
    );

    bed.shell("docker run --detach --name open --network host localhost/etcd:bed");
    for (line, why) in [
        ("run etcd --attach n1=docker:open", "shares its network"),
        (
            "run etcd --attach n1=docker:etcd3",
            "it is exited: start it first",
        ),
        (
            "run etcd --attach n1=docker:etcd1,n2=docker:etcd1:2380",
            "are the same container",
        ),
        (
            "hunt etcd --attach n1=docker:etcd1",
            "only the faults that you name",
        ),
    ] {
        let refused = bed.partita(line).output().unwrap();
        assert!(
            refused.status.code() == Some(254) && printed(&refused).contains(why),
            "{}",
            printed(&refused)
        );
    }
}

#[test]
#[ignore = "second tier"]
fn etcd_in_a_stateful_set_gets_our_faults_and_keeps_none() {
    let _turn = turn();
    let Some(bed) = Bed::start(KUBERNETES) else { return };
    let run = with_etcd(&bed, "etcd-in-kubernetes.sh", "pods:default/app=etcd");
    let agents = "kubectl get pods -o json | jq '.items[].status.ephemeralContainerStatuses[]? | select(.state.running)'";
    exercise(&bed, &run, agents);
    assert!(
        bed.shell("cat runs/latest/plan.toml")
            .contains("context = \"bed\"")
    );
}

#[test]
#[ignore = "second tier"]
fn a_client_only_definition_attaches_to_containers_and_a_wrong_port_or_crash_is_reported() {
    let _turn = turn();
    let Some(bed) = Bed::start(DOCKER) else { return };
    with_etcd(&bed, "etcd-in-docker.sh", "");
    let gateway = fs::read_to_string(root().join("target-adapters/definitions/etcd-gateway.toml")).unwrap();
    let calls = &gateway[gateway.find("[register.read]").unwrap()..];
    fs::write(bed.path().join("calls.toml"), calls).unwrap();
    let hasty = "cluster.start_limit = '2s'\nregister = { read.get = '/{key}', write = { put = '/{key}', body = '{value}' } }";
    fs::write(bed.path().join("hasty.toml"), hasty).unwrap();
    let image = "--agent-image localhost/partita:bed";
    bed.shell("docker run --detach --name idle localhost/etcd:bed");
    for (line, code, expected) in [
        ("check-target calls.toml --attach compose:db", 0, "no   power-cut"),
        (
            "run hasty.toml --attach compose:db:9999",
            255,
            "docker:etcd1 takes no connection on port 9999",
        ),
        (
            "run hasty.toml --attach n1=docker:idle",
            255,
            "docker:idle takes no connection on port 2379",
        ),
    ] {
        let output = bed.partita(&format!("{line} {image}")).output().unwrap();
        assert!(
            output.status.code() == Some(code) && printed(&output).contains(expected),
            "{}",
            printed(&output)
        );
    }

    // The engine starts it again at once, and forgets the code.
    bed.shell(
        "docker run --detach --name crashes --restart always localhost/etcd:bed sh -c 'cd /tmp
         etcd --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://127.0.0.1:2379 &
         until busybox rm crash 2>/dev/null; do sleep 1; done; exit 42'",
    );
    let controller = bed.begin_faults(
        &format!("run calls.toml --attach n1=docker:crashes {image}"),
        &["delay:all-clients"],
    );
    let pid = Pid::from_raw(controller.id().cast_signed());
    kill(pid, Signal::SIGSTOP).unwrap();
    bed.shell("docker exec --detach crashes busybox touch /tmp/crash");
    until("it runs again", || {
        bed.shell("docker inspect --format '{{.RestartCount}} {{.State.Status}}' crashes") == "1 running\n"
    });
    kill(pid, Signal::SIGCONT).unwrap();
    let said = printed(&controller.wait_with_output().unwrap());
    assert!(
        said.contains("ended with 42, and not because of Partita"),
        "{said}"
    );
}
