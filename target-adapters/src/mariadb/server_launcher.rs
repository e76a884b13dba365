//! Starts a MariaDB node: a [helper process](crate::Target::helper) prepares its data, and then executes the server.
//!
//! A server needs system tables before its first start. The first node creates its own, and bootstraps the cluster. The others
//! join one by one, each with a full state transfer. A node that was killed recovers its position first, so that it receives
//! only what it missed, as with Debian's `galera_recovery`.

use std::fs;
use std::io;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use super::status_observer::is_synced;
use crate::Options;
use crate::drop_root::drop_root;
use crate::server_launcher_common::{invalid, log, not_started, process};

/// How often to ask whether the previous node has joined.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Subdirectories of a node's data directory: the database, and temporary files.
pub(super) const DATABASE_FOLDER: &str = "mariadb";
pub(super) const TEMPORARY_FOLDER: &str = "tmp";
const DATABASE_VARIABLE: &str = "MARIADB_DATABASE";
/// A marker file. It is beside the data directory, because a node that loses its disk must not bootstrap a second cluster.
const STARTED: &str = "started";
/// Its contents: how the node was last started.
const BOOTSTRAPPING: &str = "to found the cluster";
const JOINING: &str = "to join the cluster";

/// An account that may connect from anywhere, made where privileges are not in force yet, and the database that the URL names.
const ACCOUNT: &str = "FLUSH PRIVILEGES;\nCREATE USER root@'%';\nGRANT ALL PRIVILEGES ON *.* TO root@'%' WITH GRANT OPTION;\n\
                       CREATE DATABASE partita;\n";

/// rsync drops its privileges if it is root, and then can't write the server's files.
const NOT_AS_ROOT: &str = "Galera's nodes can't copy data as root";

/// A node's role in forming the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BootstrapRole {
    /// A server without a cluster.
    Alone,
    /// The node bootstraps the cluster.
    First,
    /// The node joins after the node with this address for clients.
    After(SocketAddr),
}

/// A node that is to start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Startup {
    /// The folder of its data.
    pub(super) data: PathBuf,
    pub(super) role: BootstrapRole,
    /// The program that makes the system tables, and its first arguments.
    pub(super) installer: Vec<String>,
}

impl Startup {
    /// The command of the helper process, which will start the server with the command given.
    pub(super) fn command(&self, options: &Options, target: &str, server: Vec<String>) -> Vec<String> {
        let mut command = options.helper(target);
        command.push(self.data.display().to_string());
        command.push(match self.role {
            BootstrapRole::Alone => "alone".into(),
            BootstrapRole::First => "first".into(),
            BootstrapRole::After(before) => before.to_string(),
        });
        command.extend(self.installer.iter().cloned());
        command.push("--".into());
        command.extend(server);
        command
    }

    /// Parses the arguments of the helper process. The rest is the server's own command.
    pub(super) fn parse(arguments: &[String]) -> io::Result<(Startup, Vec<String>)> {
        let wrong = || invalid("expected DIRECTORY alone|first|ADDRESS <INSTALLER>... -- <SERVER>...");
        let [data, role, rest @ ..] = arguments else {
            return Err(wrong());
        };
        let end = rest.iter().position(|word| word == "--").ok_or_else(wrong)?;
        let (installer, server) = (rest[..end].to_vec(), rest[end + 1..].to_vec());
        if installer.is_empty() || server.is_empty() {
            return Err(wrong());
        }
        let role = match role.as_str() {
            "alone" => BootstrapRole::Alone,
            "first" => BootstrapRole::First,
            before => BootstrapRole::After(before.parse().map_err(|_| wrong())?),
        };
        let startup = Startup {
            data: data.into(),
            role,
            installer,
        };
        Ok((startup, server))
    }

    /// Does what must be done first, and then becomes the server. It returns only if that fails.
    ///
    /// # Errors
    /// When the system tables can't be made, or the server can't be started.
    pub(super) async fn run(&self, mut server: Vec<String>) -> io::Result<u8> {
        if self.role != BootstrapRole::Alone {
            drop_root(NOT_AS_ROOT)?;
        }
        let database = self.data.join(DATABASE_FOLDER);
        let marker = self.data.with_file_name(STARTED);
        let last = fs::read_to_string(&marker).ok();
        let has_state = database.join("grastate.dat").exists();
        let bootstraps = self.role == BootstrapRole::First
            && !has_state
            && may_bootstrap(last.as_deref(), database.exists());
        match self.role {
            BootstrapRole::Alone => self.install(&database)?,
            _ if bootstraps => {
                self.install(&database)?;
                server.push("--wsrep-new-cluster".into());
            }
            _ if has_state => server.extend(self.position(&database, &server)),
            BootstrapRole::After(before) if last.is_none() => {
                log("partita helper", &format!("waiting for the node at {before}"));
                while !is_synced(before, None).await {
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
            }
            // It gets a full state transfer.
            BootstrapRole::First | BootstrapRole::After(_) => {}
        }
        fs::create_dir_all(&database)?;
        fs::create_dir_all(self.data.join(TEMPORARY_FOLDER))?;
        fs::write(marker, if bootstraps { BOOTSTRAPPING } else { JOINING })?;
        Err(not_started(&server, &process(&server).exec()))
    }

    /// Makes the system tables if there are none. The folder is there only when they are complete.
    pub(super) fn install(&self, database: &Path) -> io::Result<()> {
        if database.exists() {
            return Ok(());
        }
        let (unfinished, account) = (self.data.join("unfinished"), self.data.join("account.sql"));
        if unfinished.exists() {
            fs::remove_dir_all(&unfinished)?;
        }
        fs::create_dir_all(&unfinished)?;
        // As MariaDB's own image does. The installer reads a statement from each line.
        let own = std::env::var(DATABASE_VARIABLE)
            .ok()
            .filter(|it| !it.is_empty() && !it.contains('\n'));
        let own = own.map(|name| format!("CREATE DATABASE IF NOT EXISTS `{}`;\n", name.replace('`', "``")));
        fs::write(&account, ACCOUNT.to_owned() + &own.unwrap_or_default())?;
        let mut command = self.installer.clone();
        command.extend([
            format!("--datadir={}", unfinished.display()),
            format!("--extra-file={}", account.display()),
        ]);
        if nix::unistd::geteuid().is_root() {
            command.push("--user=root".into());
        }
        // A starting server removes all temporary tables in its temporary directory, even those of other servers.
        let temporary = self.data.join(TEMPORARY_FOLDER);
        fs::create_dir_all(&temporary)?;
        let ended = process(&command)
            .env("TMPDIR", temporary)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .status();
        let ended = ended.map_err(|error| not_started(&command, &error))?;
        if !ended.success() {
            return Err(io::Error::other(format!("`{}` failed: {ended}", command[0])));
        }
        fs::rename(unfinished, database)
    }

    /// The option that resumes from the recovered position. Without one, the node gets a full state transfer.
    fn position(&self, database: &Path, server: &[String]) -> Option<String> {
        let state = fs::read_to_string(database.join("grastate.dat")).unwrap_or_default();
        if state.contains("uuid:    00000000-0000-0000-0000-000000000000") {
            // It was killed during a full state transfer.
            return None;
        }
        let mut command = server.to_vec();
        command.push("--wsrep-recover".into());
        let output = process(&command).stdin(Stdio::null()).output().ok()?;
        let position = recovered(&String::from_utf8_lossy(&output.stderr))?;
        log("partita helper", &format!("goes on from {position}"));
        Some(format!("--wsrep-start-position={position}"))
    }
}

/// Whether the first node, which has no Galera state, may bootstrap a cluster. It may have been killed before it finished doing
/// so. But if it has lost its disk, a cluster already exists.
fn may_bootstrap(last: Option<&str>, has_database: bool) -> bool {
    match last {
        None => true,
        Some(last) => last == BOOTSTRAPPING && has_database,
    }
}

/// The position in the output of `--wsrep-recover`.
fn recovered(said: &str) -> Option<String> {
    let (_, position) = said.rsplit_once("WSREP: Recovered position: ")?;
    let position = position.split_whitespace().next()?;
    // -1 is none.
    (!position.ends_with(":-1")).then(|| position.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_helper_understands_its_command() {
        let words = |words: &[&str]| words.iter().map(|&word| word.to_owned()).collect::<Vec<_>>();
        let options = Options {
            own_program: "/partita".into(),
            ..Options::default()
        };
        for role in [
            BootstrapRole::Alone,
            BootstrapRole::First,
            BootstrapRole::After(([10, 0, 0, 1], 8000).into()),
        ] {
            let startup = Startup {
                data: "/run/n1/data".into(),
                role,
                installer: words(&["mariadb-install-db", "--force"]),
            };
            let server = words(&["mariadbd", "--port=1"]);
            let command = startup.command(&options, "galera", server.clone());
            assert_eq!(command[..3], words(&["/partita", "helper", "galera"]));
            assert_eq!(Startup::parse(&command[3..]).unwrap(), (startup, server));
        }
        for wrong in [
            &["/data"][..],
            &["/data", "first", "a", "b"],
            &["/data", "nowhere", "a", "--", "b"],
        ] {
            let error = Startup::parse(&words(wrong)).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::InvalidInput, "{wrong:?}");
        }
    }

    #[test]
    fn no_node_bootstraps_a_second_cluster() {
        assert!(may_bootstrap(None, false));
        assert!(may_bootstrap(Some(BOOTSTRAPPING), true), "killed before it had");
        assert!(!may_bootstrap(Some(BOOTSTRAPPING), false), "it lost its disk");
        assert!(
            !may_bootstrap(Some(JOINING), true),
            "killed while it got everything"
        );
    }

    #[test]
    fn the_position_is_found_in_the_servers_output() {
        let uuid = "0559db14-fc48-11f1-b42b-bb3950ffddb3";
        let said = |number: &str| {
            format!("[Note] InnoDB: 1\n[Note] WSREP: Recovered position: {uuid}:{number}\n[Note] more\n")
        };
        assert_eq!(recovered(&said("4")), Some(format!("{uuid}:4")));
        assert_eq!(recovered(&said("-1")), None);
        assert_eq!(recovered("[ERROR] Aborting"), None);
    }
}
