//! MariaDB: one server, or a Galera cluster, in which every node takes writes. Also servers that already run and speak its
//! protocol: MySQL and TiDB.
//!
//! Clients send SQL over TCP with a minimal driver ([`protocol`]). Each stays with the node that it started at.

mod client;
mod connection;
mod errors;
mod login;
mod operations;
mod protocol;
mod server_launcher;
mod session;
mod session_settings;
mod status_observer;
mod transaction;

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use client::MariaDbClient;
use login::Login;
use partita_history::object::{ACCOUNTS, IDS, LIST, MULTI_LIST, MULTI_REGISTER, REGISTER};
use partita_target::Url;
use server_launcher::{BootstrapRole, DATABASE_FOLDER, Startup, TEMPORARY_FOLDER};
use status_observer::MariaDbObserver;

use crate::client_skeleton::{Driver, within};
use crate::constant_methods_macro::facts;
use crate::server_launcher_common::invalid;
use crate::tls::FirstRefusal;
use crate::{
    BoxFuture, Capability, Client, ClientError, ClientOptions, Node, Observer, Options, Program, Remark,
    Start, Target, executable, sql_session,
};

/// MariaDB.
pub(crate) struct MariaDb {
    name: &'static str,
    summary: &'static str,

    /// Is it a Galera cluster?
    is_cluster: bool,
    /// For servers that already run: the host names of `--attach`.
    attached: Option<BTreeMap<String, String>>,
    refusal: FirstRefusal,
    /// Whether the workload uses our tables. Sessions make their own.
    has_tables: bool,
}

/// One server.
pub(crate) const SERVER: MariaDb = MariaDb {
    name: "mariadb",
    summary: "MariaDB 10.5 or later, one server (Debian: apt-get install mariadb-server; another: --binary PATH)",

    is_cluster: false,
    attached: None,
    refusal: FirstRefusal::UNKEPT,
    has_tables: true,
};
/// A Galera cluster.
pub(crate) const GALERA: MariaDb = MariaDb {
    name: "galera",
    summary: "MariaDB Galera Cluster, in which every node takes writes (Debian: apt-get install mariadb-server)",

    is_cluster: true,
    attached: None,
    refusal: FirstRefusal::UNKEPT,
    has_tables: true,
};
/// Servers that already run.
pub(crate) const MYSQL: MariaDb = MariaDb {
    name: "mysql",
    summary: "servers that already run and speak MySQL's protocol, such as MySQL, MariaDB and TiDB (--attach)",

    is_cluster: false,
    attached: Some(BTreeMap::new()),
    refusal: FirstRefusal::UNKEPT,
    has_tables: true,
};

const PACKAGE: &str = "mariadb-server";
/// Where clients find their tables.
const DATABASE: &str = "partita";
/// Galera's replication library.
const PROVIDER: &str = "libgalera_smm.so";
/// The folders that may have it, below the root of an installation. Release 4 comes first, where an older one may be beside it.
const PROVIDER_FOLDERS: [&str; 8] = [
    // MariaDB's and Codership's RPM packages, and Percona's.
    "lib64/galera-4",
    "lib/galera-4",
    "lib64/galera4",
    "lib/galera4",
    // Debian and MariaDB's archives; Fedora and RHEL.
    "lib/galera",
    "lib64/galera",
    "lib",
    "lib64",
];
/// Where Debian's package installs the server.
const PROGRAM: &str = "/usr/sbin/mariadbd";
const INSTALLER: &str = "mariadb-install-db";
/// Options for the server and the installer. Small files are quick to create and copy.
const COMMON: [&str; 8] = [
    // Don't log clients that hang up.
    "--log-warnings=1",
    "--skip-name-resolve",
    "--skip-log-bin",
    "--max-connections=2000",
    "--innodb-log-file-size=16M",
    "--innodb-buffer-pool-size=64M",
    // The faulty disks support no other method.
    "--innodb-flush-method=fsync",
    "--innodb-use-native-aio=0",
];
/// Timeouts for a busy machine without network latency: a test of half a minute must see nodes leave and rejoin. But a node
/// without a majority waits for one indefinitely.
const PROVIDER_OPTIONS: &str = "evs.keepalive_period=PT0.3S;evs.inactive_check_period=PT0.3S;evs.suspect_timeout=PT1.5S;\
     evs.inactive_timeout=PT4S;evs.install_timeout=PT4S;pc.wait_prim_timeout=P1D;gcache.size=32M";
/// A distributed database may need seconds for a table.
const CREATION_LIMIT: Duration = Duration::from_secs(10);
/// Nodes join one after another, and each receives all data.
const CLUSTER_START_LIMIT: Duration = Duration::from_secs(120);

impl Target for MariaDb {
    facts! { self;
        name: self.name,
        summary: self.summary,
        url: Some(Url { user: Some("root"), database: Some(DATABASE), ..Url::plain("mysql") }),
        package: self.attached.is_none().then_some(PACKAGE),
        objects: match self.attached {
            None => &[REGISTER, LIST, MULTI_REGISTER, MULTI_LIST, ACCOUNTS, IDS][..],
            // There is one table of accounts, which an earlier run may have changed.
            Some(_) => &[REGISTER, LIST, MULTI_REGISTER, MULTI_LIST, IDS],
        },
        can_be_attached: self.attached.is_some(),
        has_leader: false,
        alarms: if self.is_cluster { crate::alarms::GALERA } else { &[] },
        takes_padded_values: true,
        // A node of a cluster may lag behind the others.
        reads_locally: self.is_cluster,
        isolations: session_settings::NAMES,
        usual_nodes: if self.is_cluster { 3 } else { 1 },
        // Incremental and full state transfers use ports of their own.
        needs_own_addresses: self.is_cluster,
        start_limit: crate::server_launcher_common::FIRST_START_LIMIT,
        recovery_limit: if self.is_cluster { CLUSTER_START_LIMIT } else { crate::DEFAULT_LIMIT },
        // `ER_NO_SUCH_TABLE`, `ER_NO_SUCH_TABLE_IN_ENGINE` and `ER_BAD_DB_ERROR`.
        denials: &["error 1146:", "error 1932:", "error 1049:"],
        // A node without data gets all of it from another.
        administers: if self.is_cluster { &[Capability::EmptyDisks] } else { &[] },
    }

    fn for_cluster(&self, options: &Options) -> Option<Arc<dyn Target>> {
        let attached = self.attached.as_ref().map(|_| options.hosts.clone());
        Some(Arc::new(MariaDb {
            attached,
            refusal: FirstRefusal::for_cluster(),
            has_tables: options.object != sql_session::OBJECT,
            ..*self
        }))
    }

    fn locate(&self, options: &Options) -> Result<Program, String> {
        if self.attached.is_some() {
            let remedy = "give --attach n1=HOST:PORT, or let Partita start the target `mariadb`";
            return Err(format!("`mysql` is for servers that already run: {remedy}"));
        }
        let path = executable::choose(options.binary.as_deref(), PROGRAM);
        let program = executable::ask(path, "mariadbd", PACKAGE, version)?;
        if self.is_cluster && provider(&program.path).is_none() {
            return Err(format!(
                "Galera's library {PROVIDER} is in none of the folders {} of /usr, /usr/local or the server's own \
                 installation (Debian: apt-get install galera-4; Fedora: dnf install mariadb-server-galera)",
                PROVIDER_FOLDERS.join(", ")
            ));
        }
        if options.isolation.as_deref() == Some(session_settings::SNAPSHOT) && !knows_snapshots(&program.path)
        {
            return Err(format!(
                "{} has no snapshot isolation (innodb_snapshot_isolation): use 10.6.18, 10.11.8 or later, or another --isolation",
                program.version
            ));
        }
        Ok(program)
    }

    fn prepare(&self, cluster: &[Node], _: &Node, _: &Path) -> io::Result<()> {
        if !self.is_cluster && cluster.len() > 1 {
            let why = "`mariadb` is one server: use --nodes 1, or the target `galera`";
            return Err(invalid(why));
        }
        Ok(())
    }

    fn command(
        &self,
        program: &Program,
        options: &Options,
        cluster: &[Node],
        node: &Node,
        data: &Path,
        _: Start,
    ) -> Vec<String> {
        let mut server = vec![program.path.display().to_string(), "--no-defaults".into()];
        let mut option = |name: &str, value: String| server.push(format!("--{name}={value}"));
        // Otherwise it refuses to run as root.
        option("user", "root".into());
        option("datadir", data.join(DATABASE_FOLDER).display().to_string());
        option("tmpdir", data.join(TEMPORARY_FOLDER).display().to_string());
        // No Unix socket: its path could be too long.
        option("socket", String::new());
        option("bind-address", node.client_listen.ip().to_string());
        option("port", node.client_listen.port().to_string());
        server.extend(COMMON.map(str::to_owned));
        if self.is_cluster {
            server.extend(replication(&program.path, cluster, node));
        }
        let before = cluster.iter().take_while(|other| *other != node).last();
        let startup = Startup {
            data: data.to_owned(),
            role: match before {
                _ if !self.is_cluster => BootstrapRole::Alone,
                None => BootstrapRole::First,
                Some(before) => BootstrapRole::After(before.client),
            },
            installer: installer(&program.path),
        };
        startup.command(options, self.name, server)
    }

    fn helper<'a>(&'a self, arguments: &'a [String]) -> BoxFuture<'a, io::Result<u8>> {
        Box::pin(async move {
            let (startup, server) = Startup::parse(arguments)?;
            startup.run(server).await
        })
    }

    /// Creates the tables, once all nodes are there to get them.
    fn initialize<'a>(
        &'a self,
        cluster: &'a [Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            if self.is_cluster {
                for node in cluster {
                    if !status_observer::is_synced(node.control, source).await {
                        return Err(format!("{} has not joined the cluster", node.name));
                    }
                }
            }
            let first = cluster.first().ok_or("there are no nodes")?;
            let created = within(
                timeout.max(CREATION_LIMIT),
                create_database(&self.login(first)?, first.control, source, self.has_tables),
            )
            .await;
            created.map_err(|why| format!("the tables could not be created: {why}"))
        })
    }

    fn remarks(&self) -> Vec<Remark> {
        Vec::from_iter(self.refusal.remark())
    }

    fn client(
        &self,
        cluster: &[Node],
        node: usize,
        _name: &str,
        options: ClientOptions,
    ) -> Result<Box<dyn Client>, ClientError> {
        let client = MariaDbClient {
            at: cluster[node].client,
            login: self.login(&cluster[node])?,
            has_peers: self.is_cluster || self.attached.is_some(),
            options,
            is_cluster: self.is_cluster,
            connection: None,
        };
        Ok(match options.object {
            sql_session::OBJECT => sql_session::client(client, options.timeout),
            _ => client.into_client(options.timeout),
        })
    }

    fn observer(
        &self,
        cluster: &[Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> Result<Box<dyn Observer>, ClientError> {
        Ok(Box::new(MariaDbObserver {
            cluster: cluster.to_vec(),
            logins: (cluster.iter().map(|node| self.login(node))).collect::<Result<_, _>>()?,
            source,
            timeout,
            is_cluster: self.is_cluster,
            has_tables: self.has_tables,
        }))
    }
}

impl MariaDb {
    fn login(&self, node: &Node) -> Result<Login, String> {
        static GIVEN: LazyLock<Result<Login, String>> = LazyLock::new(Login::from_environment);
        let Some(hosts) = &self.attached else {
            return Ok(Login::default());
        };
        let mut login = GIVEN.clone()?;
        login.host = hosts.get(&node.name).cloned();
        login.attached = Some((node.name.clone(), self.refusal.clone()));
        Ok(login)
    }
}

async fn create_database(
    login: &Login,
    at: SocketAddr,
    source: Option<IpAddr>,
    with_tables: bool,
) -> Result<(), connection::MariaDbError> {
    let mut connection = login.open(at, source).await?;
    connection
        .query(&format!("CREATE DATABASE IF NOT EXISTS {DATABASE}"))
        .await?;
    connection.query(&format!("USE {DATABASE}")).await?;
    if !with_tables {
        return Ok(());
    }
    for statement in operations::TABLES {
        connection.query(statement).await?;
    }
    connection.query(&operations::open_accounts()).await?;
    Ok(())
}

/// From `mariadbd  Ver 10.11.19-MariaDB-0+deb12u1 for debian-linux-gnu on x86_64 (Debian 12)`.
fn version(text: &str) -> Option<String> {
    let (_, version) = text.split_once("Ver ")?;
    let (version, _) = version.split_once("-MariaDB")?;
    Some(format!("MariaDB {version}"))
}

/// Galera's library: from the server's own installation, or else the system's.
fn provider(server: &Path) -> Option<PathBuf> {
    let own = server
        .parent()
        .and_then(Path::parent)
        .filter(|root| root.is_dir());
    let roots = own.into_iter().chain(["/usr", "/usr/local"].map(Path::new));
    let mut places = roots.flat_map(|root| PROVIDER_FOLDERS.map(|folder| root.join(folder).join(PROVIDER)));
    // The server runs in another folder.
    std::path::absolute(places.find(|path| path.is_file())?).ok()
}

fn knows_snapshots(program: &Path) -> bool {
    let help = std::process::Command::new(program)
        .args(["--no-defaults", "--verbose", "--help"])
        .output();
    help.is_ok_and(|help| String::from_utf8_lossy(&help.stdout).contains("innodb-snapshot-isolation"))
}

/// The command that creates the system tables: from the server's own archive, if it has one.
fn installer(server: &Path) -> Vec<String> {
    let own: Option<(PathBuf, &Path)> = server
        .parent()
        .and_then(Path::parent)
        .map(|base| (base.join("scripts").join(INSTALLER), base))
        .filter(|(installer, _)| installer.is_file());
    let mut command = match own {
        Some((installer, base)) => vec![
            installer.display().to_string(),
            "--no-defaults".into(),
            format!("--basedir={}", base.display()),
        ],
        None => vec![INSTALLER.into(), "--no-defaults".into()],
    };
    let unattended = [
        "--force",
        "--auth-root-authentication-method=normal",
        "--skip-test-db",
    ];
    command.extend(unattended.map(str::to_owned));
    command.extend(COMMON.map(str::to_owned));
    command
}

/// The options of a Galera node. It uses the peer port and the two after it.
fn replication(server: &Path, cluster: &[Node], node: &Node) -> Vec<String> {
    let provider = provider(server).unwrap_or_else(|| PROVIDER.into());
    let members: Vec<String> = cluster.iter().map(|node| node.peer.to_string()).collect();
    let (ip, port) = (node.peer.ip(), node.peer.port());
    let (missed, copy) = (port + 1, port + 2);
    vec![
        "--wsrep-on=ON".into(),
        format!("--wsrep-provider={}", provider.display()),
        "--wsrep-cluster-name=partita".into(),
        format!("--wsrep-cluster-address=gcomm://{}", members.join(",")),
        format!("--wsrep-node-name={}", node.name),
        format!("--wsrep-node-address={ip}"),
        format!("--wsrep-node-incoming-address={}", node.client),
        "--wsrep-sst-method=rsync".into(),
        format!("--wsrep-sst-receive-address={ip}:{copy}"),
        format!(
            "--wsrep-provider-options=gmcast.listen_addr=tcp://{};ist.recv_addr={ip}:{missed};{PROVIDER_OPTIONS}",
            node.peer_listen
        ),
        "--binlog-format=ROW".into(),
        "--innodb-autoinc-lock-mode=2".into(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_that_of_mariadb() {
        let debian = "mariadbd  Ver 10.11.19-MariaDB-0+deb12u1 for debian-linux-gnu on x86_64 (Debian 12)\n";
        assert_eq!(version(debian).as_deref(), Some("MariaDB 10.11.19"));
        assert_eq!(
            version("mysqld  Ver 8.0.36 for Linux on x86_64 (MySQL Community Server)"),
            None
        );
    }

    #[test]
    fn the_first_node_bootstraps_and_the_others_join_in_turn() {
        let cluster = crate::tests::cluster();
        let program = Program {
            path: "/usr/sbin/mariadbd".into(),
            version: String::new(),
        };
        let command = |target: &MariaDb, node: usize| {
            let (options, data) = (Options::default(), Path::new("/data"));
            target.command(&program, &options, &cluster, &cluster[node], data, Start::Member)
        };
        let (first, third) = (command(&GALERA, 0), command(&GALERA, 2));
        assert_eq!((first[4].as_str(), third[4].as_str()), ("first", "10.0.0.2:8000"));
        let members = "--wsrep-cluster-address=gcomm://10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000";
        assert!(third.iter().any(|word| word == members));
        assert!(third.iter().any(|word| word == "--bind-address=10.0.0.3"));
        let alone = command(&SERVER, 0);
        assert_eq!(alone[4], "alone");
        assert!(!alone.iter().any(|word| word.starts_with("--wsrep")));
    }

    #[test]
    fn the_library_is_found_where_distributions_put_it() {
        for folder in ["lib64/galera", "lib64/galera-4", "lib/galera", "lib"] {
            let root = tempfile::tempdir().unwrap();
            let library = root.path().join(folder).join("libgalera_smm.so");
            std::fs::create_dir_all(library.parent().unwrap()).unwrap();
            std::fs::write(&library, "").unwrap();
            assert_eq!(provider(&root.path().join("libexec/mariadbd")), Some(library));
        }
    }

    #[test]
    fn a_server_alone_has_no_others() {
        let cluster = crate::tests::cluster();
        let refused = SERVER.prepare(&cluster, &cluster[0], Path::new("/data"));
        assert!(refused.unwrap_err().to_string().contains("`galera`"));
        assert!(
            SERVER
                .prepare(&cluster[..1], &cluster[0], Path::new("/data"))
                .is_ok()
        );
    }
}
