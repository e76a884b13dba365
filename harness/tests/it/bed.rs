//! A test bed: other machines, Docker or a Kubernetes cluster, in namespaces that end with the test. The scripts are in `tests/beds`.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use crate::folder::Folder;
use crate::longer_runs::until_enough;
use crate::seeds::{SEEDED, pass_seed};
use crate::support::{printed, root, skip_optional, until};

/// The scripts, each with the programs that it needs.
pub(crate) const SSH: (&str, &str) = ("ssh.sh", "ssh sshd ssh-keygen ip etcd jq");
pub(crate) const DOCKER: (&str, &str) = ("docker.sh", "dockerd docker containerd runc busybox etcd jq");
pub(crate) const KUBERNETES: (&str, &str) = (
    "kubernetes.sh",
    "kube-apiserver kube-controller-manager kube-scheduler kubelet kubectl containerd ctr runc busybox etcd jq",
);

pub(crate) struct Bed {
    /// `unshare`. Its child is the first process inside, and ends when its input does.
    outside: Child,
    folder: Folder,
}

impl Bed {
    /// Runs a script as root in an empty folder. None, and the test is skipped, without root or these programs.
    pub(crate) fn start((script, programs): (&str, &str)) -> Option<Bed> {
        let needs = format!("[ $(id -u) = 0 ] && unshare -nmp true && type {programs}");
        let found = Command::new("bash").args(["-c", &needs]).output();
        let is_there = found.is_ok_and(|found| found.status.success());
        if skip_optional(&format!("root, namespaces and {programs}"), is_there) {
            return None;
        }
        let folder = Folder::new();
        let log = File::create(folder.path().join("log")).unwrap();
        let mut unshare = Command::new("unshare");
        unshare.args("--net --mount --uts --ipc --pid --fork --mount-proc --kill-child".split(' '));
        unshare.args(["bash", "-euc", r#". "$0"; touch ready; read -r"#]);
        unshare.arg(root().join("harness/tests/beds").join(script));
        at_home(&mut unshare, folder.path()).env("PARTITA", env!("CARGO_BIN_EXE_partita"));
        unshare
            .stdin(Stdio::piped())
            .stdout(log.try_clone().unwrap())
            .stderr(log);
        let outside = unshare.spawn().unwrap();
        let mut bed = Bed { outside, folder };
        until("the bed is ready", || {
            let ended = bed.outside.try_wait().unwrap();
            assert_eq!(
                ended,
                None,
                "{}",
                fs::read_to_string(bed.path().join("log")).unwrap()
            );
            bed.path().join("ready").exists()
        });
        Some(bed)
    }

    pub(crate) fn path(&self) -> &Path {
        self.folder.path()
    }

    /// A program in the bed's network. Its own processes are not in the bed, so that it can be killed as usual.
    pub(crate) fn command(&self, program: &str) -> Command {
        let mut command = Command::new("nsenter");
        command.args(["--net", "--target", &self.outside.id().to_string(), program]);
        at_home(&mut command, self.path());
        command
    }

    /// `partita` with these words, which are separated by spaces.
    pub(crate) fn partita(&self, line: &str) -> Command {
        let mut command = self.command(SEEDED);
        command.arg(env!("CARGO_BIN_EXE_partita")).args(line.split(' '));
        pass_seed(&mut command);
        command
    }

    /// Asserts that a run shows an anomaly, with one of a few seeds.
    #[track_caller]
    pub(crate) fn finds(&self, line: &str) {
        until_enough(|seed| {
            let line = format!("{line} --json --on-violation stop --seed {seed}");
            crate::defects::reports_an_anomaly(self.partita(&line).output().unwrap())
        });
    }

    /// Starts a run in which these faults begin one after the other and never end, and waits until all have taken effect.
    pub(crate) fn begin_faults(&self, line: &str, faults: &[&str]) -> Child {
        let table = |(at, fault)| {
            format!(
                "[[schedule]]\nfaults = [\"{fault}\"]\nat_ms = {}\nfor_ms = 3000000\n",
                1000 + 2500 * at
            )
        };
        fs::write(
            self.path().join("all.toml"),
            faults.iter().enumerate().map(table).collect::<String>(),
        )
        .unwrap();
        let runs = tempfile::tempdir_in(self.path()).unwrap().keep();
        let mut run = self.partita(&format!(
            "{line} --schedule all.toml --time-limit 1h --rate 50 --quiet --runs-dir"
        ));
        let mut run = run
            .arg(&runs)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        until("all faults have taken effect", || {
            assert_eq!(
                run.try_wait().unwrap(),
                None,
                "{}",
                std::io::read_to_string(run.stderr.take().unwrap()).unwrap()
            );
            let recorded = fs::read_to_string(runs.join("latest/faults.jsonl")).unwrap_or_default();
            assert!(!recorded.contains("\"skipped\""), "{recorded}");
            recorded.matches("\"injected\"").count() == faults.len()
        });
        run
    }

    /// What a shell command prints. It must succeed.
    pub(crate) fn shell(&self, line: &str) -> String {
        let output = self.command("sh").args(["-c", line]).output().unwrap();
        assert!(output.status.success(), "{line}: {}", printed(&output));
        String::from_utf8_lossy(&output.stdout).into_owned()
    }
}

/// Nothing of the user's environment may lead out of the bed: no proxy, no agent, no other cluster.
fn at_home<'c>(command: &'c mut Command, folder: &Path) -> &'c mut Command {
    let path = format!("{}/bin:{}", folder.display(), std::env::var("PATH").unwrap());
    command
        .env_clear()
        .current_dir(folder)
        .env("PATH", path)
        .env("HOME", folder);
    command.envs(std::env::var_os("CNI_PATH").map(|plugins| ("CNI_PATH", plugins)));
    command.env("DOCKER_HOST", format!("unix://{}/docker.sock", folder.display()));
    command.env("KUBECONFIG", folder.join(".kube/config"))
}

impl Drop for Bed {
    fn drop(&mut self) {
        if !self.path().join("ready").exists() {
            let _ = self.outside.kill();
        }
        // Waiting closes its input.
        let _ = self.outside.wait();
    }
}
