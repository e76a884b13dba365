//! Starts a PostgreSQL node: a helper process creates its data on the first start, and then executes the server.

use std::fs::{self, File};
use std::io;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::Duration;

use nix::fcntl::{FcntlArg, FdFlag, Flock, FlockArg, fcntl};

use super::connection::{DATABASE, USER};
use super::executable::{NOT_AS_ROOT, major};
use crate::Node;
use crate::drop_root::drop_root;
use crate::server_launcher_common::invalid;

/// Settings that differ from the defaults.
const SETTINGS: &[(&str, &str)] = &[
    // Clients find the server by its address, and a socket would be a file outside the node's folder.
    ("unix_socket_directories", ""),
    // Each client has a connection, and one that gave up may leave another behind for a moment.
    ("max_connections", "1200"),
    // Deadlocks are found before clients give up.
    ("deadlock_timeout", "100ms"),
    // The tables are small, so the planner would choose sequential scans. These conflict with every writer, and few
    // serializable transactions would commit.
    ("enable_seqscan", "off"),
    // A partition must not end replication for longer than it lasts.
    ("wal_retrieve_retry_interval", "200ms"),
    ("wal_receiver_timeout", "3s"),
    ("wal_sender_timeout", "3s"),
];

/// The settings for a major release that differ from the defaults. A server does not start with a setting that it does not know.
fn settings(release: u32) -> Vec<(&'static str, &'static str)> {
    let mut settings = SETTINGS.to_vec();
    // A replica that was away finds all that it missed. A segment has 16 MB.
    settings.push(match release {
        ..13 => ("wal_keep_segments", "64"),
        _ => ("wal_keep_size", "1GB"),
    });
    if release >= 14 {
        // Locks of a client that is gone are released soon.
        settings.push(("client_connection_check_interval", "500ms"));
    }
    settings
}

/// The major release to which data belong.
fn release(database: &Path) -> io::Result<u32> {
    let text = fs::read_to_string(database.join("PG_VERSION"))?;
    major(&text).ok_or_else(|| io::Error::other(format!("PG_VERSION names no release: {text:?}")))
}

/// The variables that name a further user and database, for an application. PostgreSQL's container image has the same variables.
pub(crate) const USER_VARIABLE: &str = "POSTGRES_USER";
pub(crate) const DATABASE_VARIABLE: &str = "POSTGRES_DB";

/// Who may connect. Replicas copy this file with all others.
fn access_file(user: &str) -> String {
    format!(
        "host all {USER},{} all trust\n\
         host replication {USER} all trust\n",
        quoted(user)
    )
}

/// Clients are not superusers, because superusers can run programs and there is no password.
fn setup_sql(user: &str, database: &str, release: u32) -> String {
    let mut lines = vec![
        format!("CREATE ROLE {USER} LOGIN REPLICATION IN ROLE pg_monitor;"),
        format!("GRANT ALL ON SCHEMA public TO {USER};"),
    ];
    if release >= 15 {
        // Sessions that provoke deadlocks shorten it. Earlier releases leave that to superusers.
        lines.push(format!("GRANT SET ON PARAMETER deadlock_timeout TO {USER};"));
    }
    if user != USER {
        lines.push(format!("CREATE ROLE {} LOGIN IN ROLE {USER};", quoted(user)));
    }
    lines.push(match database {
        DATABASE => format!("GRANT CREATE ON DATABASE {DATABASE} TO {USER};"),
        _ => format!("CREATE DATABASE {} OWNER {};", quoted(database), quoted(user)),
    });
    lines.join("\n") + "\n"
}

fn quoted(name: &str) -> String {
    format!("\"{name}\"")
}

/// The name in one of those variables, or else the usual one.
fn name_in(variable: &str, usual: &str) -> io::Result<String> {
    let name = std::env::var(variable).ok().filter(|name| !name.is_empty());
    match name.unwrap_or_else(|| usual.to_owned()) {
        name if name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "_-".contains(c)) =>
        {
            Ok(name)
        }
        _ => Err(invalid(format!(
            "{variable} may have only letters, digits, `_` and `-`"
        ))),
    }
}

/// How long a replica waits before it tries again to copy the primary's data.
const COPY_PAUSE: Duration = Duration::from_millis(200);

/// The arguments for [`run`].
pub(super) fn arguments(program: &Path, data: &Path, node: &Node, primary: Option<&Node>) -> Vec<String> {
    let mut arguments = vec![
        program.display().to_string(),
        data.display().to_string(),
        node.client_listen.to_string(),
    ];
    arguments.extend(primary.map(|primary| primary.client.to_string()));
    arguments
}

/// Becomes the server of a node.
///
/// # Errors
/// When that fails. The logs of the programs say more.
pub(super) fn run(arguments: &[String]) -> io::Result<u8> {
    let (program, data, listen, primary) = match arguments {
        [program, data, listen] => (program, data, listen, None),
        [program, data, listen, primary] => (program, data, listen, Some(primary)),
        _ => {
            return Err(invalid(
                "expected a program, a folder, an address, and that of the primary",
            ));
        }
    };
    let address = |text: &String| text.parse::<SocketAddr>().map_err(|_| invalid("no address"));
    let listen = address(listen)?;
    let primary = primary.map(address).transpose()?;
    let (program, data) = (Path::new(program), Path::new(data));
    lock_data(data)?;
    let has_own_memory = drop_root(NOT_AS_ROOT)?;
    let database = data.join("database");
    if !database.exists() {
        create(program, &database, primary)?;
    }
    remove_empty_lock_file(&database)?;
    let mut command = Command::new(program);
    command.arg("-D").arg(&database);
    for (name, value) in settings(release(&database)?) {
        command.arg("-c").arg(format!("{name}={value}"));
    }
    // What is left in /dev/shm by a server that is killed would stay there.
    let memory = if has_own_memory { "sysv" } else { "mmap" };
    command.args(["-c", &format!("dynamic_shared_memory_type={memory}")]);
    command.args(["-c", &format!("listen_addresses={}", listen.ip())]);
    command.args(["-c", &format!("port={}", listen.port())]);
    Err(command.exec())
}

/// A crash during a start can leave the lock file empty, or full of zeros. PostgreSQL then refuses to start on purpose,
/// and leaves it to an operator.
fn remove_empty_lock_file(database: &Path) -> io::Result<()> {
    let file = database.join("postmaster.pid");
    match fs::read(&file) {
        Ok(found) if found.iter().all(|&byte| byte == 0) => fs::remove_file(file),
        _ => Ok(()),
    }
}

/// Waits until no process of an earlier server uses the data, and locks it for the next server, whose processes inherit the
/// lock. PostgreSQL would detect old processes by their shared memory, but each server has its own IPC namespace.
pub(super) fn lock_data(data: &Path) -> io::Result<()> {
    let lock = Flock::lock(File::open(data)?, FlockArg::LockExclusive).map_err(|(_, error)| error)?;
    fcntl(&*lock, FcntlArg::F_SETFD(FdFlag::empty()))?;
    // It is open until the last of them has ended.
    std::mem::forget(lock);
    Ok(())
}

/// Creates the data, or copies them from the primary. They are complete once the folder has its name.
fn create(program: &Path, database: &Path, primary: Option<SocketAddr>) -> io::Result<()> {
    let unfinished = database.with_extension("new");
    let beside = |name: &str| Command::new(program.with_file_name(name));
    if let Some(primary) = primary {
        loop {
            remove(&unfinished)?;
            let connection = format!("host={} port={} user={USER}", primary.ip(), primary.port());
            let mut copy = beside("pg_basebackup");
            copy.args([
                "--write-recovery-conf",
                "--checkpoint=fast",
                "--no-sync",
                "--pgdata",
            ])
            .arg(&unfinished)
            .arg("--dbname")
            .arg(connection);
            if copy.status()?.success() {
                return fs::rename(&unfinished, database);
            }
            sleep(COPY_PAUSE);
        }
    }
    remove(&unfinished)?;
    let mut initialize = beside("initdb");
    initialize
        .args([
            "--username=postgres",
            "--encoding=UTF8",
            "--locale=C",
            "--auth=trust",
        ])
        .args(["--no-sync", "--pgdata"])
        .arg(&unfinished)
        // It would print how to start the server by hand, and has no option against that before release 14.
        .stdout(Stdio::null());
    succeed(&mut initialize)?;
    let user = name_in(USER_VARIABLE, USER)?;
    fs::write(unfinished.join("pg_hba.conf"), access_file(&user))?;
    let statements = unfinished.join("founding.sql");
    fs::write(
        &statements,
        setup_sql(
            &user,
            &name_in(DATABASE_VARIABLE, DATABASE)?,
            release(&unfinished)?,
        ),
    )?;
    let mut found = Command::new(program);
    found
        .args(["--single", "-D"])
        .arg(&unfinished)
        .arg(DATABASE)
        .stdin(File::open(&statements)?);
    succeed(&mut found)?;
    fs::remove_file(statements)?;
    fs::rename(&unfinished, database)
}

fn remove(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

fn succeed(command: &mut Command) -> io::Result<()> {
    let status = command.status()?;
    if status.success() {
        return Ok(());
    }
    let program = command.get_program().to_string_lossy();
    Err(io::Error::other(format!("`{program}`: {status}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_release_gets_the_settings_that_it_knows() {
        let own = |release: u32| -> Vec<&str> {
            let own = settings(release).split_off(SETTINGS.len());
            own.into_iter().map(|(name, _)| name).collect()
        };
        assert_eq!(own(12), ["wal_keep_segments"]);
        assert_eq!(own(13), ["wal_keep_size"]);
        assert_eq!(own(14), ["wal_keep_size", "client_connection_check_interval"]);
    }

    #[test]
    fn only_an_empty_lock_file_is_removed() {
        let database = tempfile::tempdir().unwrap();
        let file = database.path().join("postmaster.pid");
        remove_empty_lock_file(database.path()).unwrap();
        for (content, stays) in [("7\n", true), ("", false), ("\0\0", false)] {
            fs::write(&file, content).unwrap();
            remove_empty_lock_file(database.path()).unwrap();
            assert_eq!(file.exists(), stays);
        }
    }
}
