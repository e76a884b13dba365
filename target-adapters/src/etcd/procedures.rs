//! The steps of etcd's guide to disaster recovery.

use std::path::{Path, PathBuf};

use partita_target::{ProcedureCommands, ProcedureStep, StepCommand, StepPlace};

use super::members::peer_url;
use crate::{Node, ProcessEnv};

#[derive(Debug)]
pub(super) struct EtcdProcedures;

/// The first of these tools that is beside the server, and so of its release, or else on `PATH`.
fn tool(server: &Path, names: &[&str]) -> Result<PathBuf, String> {
    let server = which::which(server).unwrap_or_default();
    let mut places = names
        .iter()
        .map(|it| server.with_file_name(it))
        .chain(names.iter().map(PathBuf::from));
    places.find_map(|it| which::which(it).ok()).ok_or_else(|| {
        "`etcdctl` is neither beside etcd nor on PATH (Debian: apt-get install etcd-client)".into()
    })
}

impl ProcedureCommands for EtcdProcedures {
    fn of_step(&self, step: ProcedureStep, place: &StepPlace<'_>) -> Result<Vec<StepCommand>, String> {
        let command = |names: &[&str], arguments: &[&str]| {
            let mut words = vec![tool(place.program, names)?.display().to_string()];
            words.extend(arguments.iter().map(|&it| it.to_owned()));
            Ok::<_, String>((words, ProcessEnv::default()))
        };
        let backup = &place.shared.join("backup.db").display().to_string();
        Ok(match step {
            ProcedureStep::Backup => {
                let (at, timeout) = (
                    &format!("--endpoints={}", place.node.control),
                    "--command-timeout=5s",
                );
                vec![
                    // A member saves what it has, however far it lags. After a linearizable read, that is all that was acknowledged.
                    command(&["etcdctl"], &[at, timeout, "get", "partita-backup"])?,
                    command(&["etcdctl"], &[at, timeout, "snapshot", "save", backup])?,
                ]
            }
            ProcedureStep::Restore => {
                let members = Vec::from_iter(
                    place
                        .cluster
                        .iter()
                        .map(|it| format!("{}={}", it.name, peer_url(it))),
                );
                // `etcdutl` came with 3.5, and `etcdctl` lost this command in 3.6.
                vec![command(
                    &["etcdutl", "etcdctl"],
                    &[
                        "snapshot",
                        "restore",
                        backup,
                        &format!("--name={}", place.node.name),
                        &format!("--data-dir={}", place.data.join("etcd").display()),
                        &format!("--initial-cluster={}", members.join(",")),
                        &format!("--initial-advertise-peer-urls={}", peer_url(place.node)),
                        "--initial-cluster-token=partita-restored",
                    ],
                )?]
            }
            ProcedureStep::Force => Vec::new(),
        })
    }

    fn forcing_arguments(&self, _: &[Node], _: &Node) -> Vec<String> {
        vec!["--force-new-cluster".into()]
    }
}
