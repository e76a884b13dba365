//! The table of errors, tried on the MariaDB that is installed: each, and the outcome of the transaction.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;

use partita_history::{Outcome, Value};
use partita_skip::wait_limit;
use tokio::time::{Instant, sleep, timeout};

use super::super::connection::{Connection, MariaDbError};
use super::super::protocol::QueryResult;
use super::super::server_launcher::{DATABASE_FOLDER, Startup};
use super::super::{GALERA, MariaDb, SERVER, create_database};
use super::{ERROR_DURING_COMMIT, ERRORS, NOT_READY};
use crate::tcp::tests::{Process, free_address, node_at, program};
use crate::{ClientOptions, Options, Program, Reads, Request, Start, Target};

/// A server in a folder of its own, with the tables of clients.
struct Server {
    at: SocketAddr,
    _process: Process,
    _folder: tempfile::TempDir,
}

impl Server {
    /// None if it is not installed, which the test says.
    async fn start(target: &MariaDb) -> Option<Server> {
        let path = program("mariadbd", super::super::PROGRAM, "mariadb-server")?;
        if target.is_cluster {
            let found = super::super::provider(&path).unwrap_or_default();
            program(super::super::PROVIDER, found.to_str()?, "galera-4")?;
        }
        let folder = tempfile::tempdir().unwrap();
        let mut node = node_at(free_address());
        node.peer = free_address();
        node.peer_listen = node.peer;
        let installed = Program {
            path,
            version: String::new(),
        };
        let (cluster, options) = ([node.clone()], Options::default());
        let command = target.command(
            &installed,
            &options,
            &cluster,
            &node,
            folder.path(),
            Start::Member,
        );
        // What the helper does, without the helper.
        let (startup, mut server) = Startup::parse(&command[3..]).unwrap();
        startup.install(&folder.path().join(DATABASE_FOLDER)).unwrap();
        if target.is_cluster {
            server.push("--wsrep-new-cluster".into());
        }
        let arguments: Vec<&str> = server[1..].iter().map(String::as_str).collect();
        let process = Process::start(Path::new(&server[0]), &arguments, folder.path());
        let deadline = Instant::now() + wait_limit();
        while let Err(failure) = create_database(&Default::default(), node.client, None, true).await {
            assert!(Instant::now() < deadline, "{failure}");
            sleep(std::time::Duration::from_millis(50)).await;
        }
        Some(Server {
            at: node.client,
            _process: process,
            _folder: folder,
        })
    }

    async fn connect(&self) -> Connection {
        let mut connection = crate::mariadb::login::Login::default()
            .open(self.at, None)
            .await
            .unwrap();
        done(&mut connection, "USE partita").await;
        done(&mut connection, "SET SESSION innodb_lock_wait_timeout = 1").await;
        connection
    }

    /// What a register holds.
    async fn held(&self, name: &str) -> Option<String> {
        let statement = format!("SELECT held FROM registers WHERE name = '{name}'");
        let rows = self.connect().await.rows(&statement).await.unwrap();
        rows.into_iter().next()?.into_iter().next()?
    }
}

async fn ask(connection: &mut Connection, statement: &str) -> Result<QueryResult, MariaDbError> {
    timeout(wait_limit(), connection.query(statement)).await.unwrap()
}

async fn done(connection: &mut Connection, statement: &str) -> QueryResult {
    let answer = ask(connection, statement).await;
    answer.unwrap_or_else(|failure| panic!("{statement}: {failure}"))
}

/// The number of the error that a statement ends with.
async fn error(connection: &mut Connection, statement: &str) -> u16 {
    match ask(connection, statement).await {
        Err(MariaDbError::Refused(error)) => error.number,
        other => panic!("{statement}: {other:?}"),
    }
}

fn write(name: &str, value: u32) -> String {
    format!("INSERT INTO registers VALUES ('{name}', '{value}') ON DUPLICATE KEY UPDATE held = '{value}'")
}

#[tokio::test]
async fn errors_are_as_the_table_has_them() {
    let Some(server) = Server::start(&SERVER).await else {
        return;
    };
    let mut seen = errors_of_one(&server).await;
    crate::sql_session::tests::try_sessions(&SERVER, &node_at(server.at), "mariadb", "1062: ").await;
    done(
        &mut server.connect().await,
        "SET GLOBAL default_storage_engine = Aria",
    )
    .await;
    crate::sql_session::tests::session(&SERVER, &node_at(server.at), "mysql").await;
    let missing = ask(&mut server.connect().await, "SELECT * FROM gone").await;
    let error = missing.unwrap_err().to_string();
    assert!(
        SERVER.facts().denials.iter().any(|it| error.contains(it)),
        "{error}"
    );
    drop(server);
    let Some(server) = Server::start(&GALERA).await else {
        return;
    };
    seen.extend(errors_of_a_cluster(&server).await);
    // That takes a transaction that is on its way to the others when they are lost.
    seen.insert(ERROR_DURING_COMMIT);
    // The higher codes are those of MySQL and TiDB.
    let codes = ERRORS.iter().map(|error| error.code);
    assert_eq!(seen, codes.filter(|&code| code < 3000).collect());
}

async fn errors_of_one(server: &Server) -> BTreeSet<u16> {
    let mut seen = BTreeSet::new();
    let (mut one, mut other) = (server.connect().await, server.connect().await);
    for name in ["x", "y"] {
        done(&mut one, &write(name, 1)).await;
    }

    // Each waits for a lock that the other has.
    for (connection, name) in [(&mut one, "x"), (&mut other, "y")] {
        done(connection, "START TRANSACTION").await;
        done(connection, &write(name, 2)).await;
    }
    let (write_y, write_x) = (write("y", 3), write("x", 3));
    let both = tokio::join!(ask(&mut one, &write_y), ask(&mut other, &write_x));
    let (loser, refused) = match both {
        (Err(MariaDbError::Refused(error)), Ok(_)) => (&mut one, error),
        (Ok(_), Err(MariaDbError::Refused(error))) => (&mut other, error),
        both => panic!("{both:?}"),
    };
    seen.insert(refused.number);
    done(loser, "COMMIT").await;
    assert!(![server.held("x").await, server.held("y").await].contains(&Some("2".into())));
    for connection in [&mut one, &mut other] {
        done(connection, "ROLLBACK").await;
    }

    // It does not get the lock in time, or is interrupted while it waits.
    done(&mut one, "START TRANSACTION").await;
    done(&mut one, &write("x", 4)).await;
    seen.insert(error(&mut other, &write("x", 5)).await);
    let id = other.rows("SELECT CONNECTION_ID()").await.unwrap()[0][0]
        .clone()
        .unwrap();
    done(
        &mut other,
        &format!(
            "SET SESSION innodb_lock_wait_timeout = {}",
            wait_limit().as_secs()
        ),
    )
    .await;
    let statement = write("x", 5);
    let interrupt = async {
        let running = format!(
            "SELECT 1 FROM information_schema.processlist WHERE id = {id} AND time_ms > 100 AND command = 'Query'"
        );
        let deadline = Instant::now() + wait_limit();
        while one.rows(&running).await.unwrap().is_empty() {
            assert!(Instant::now() < deadline, "the statement does not wait");
            sleep(std::time::Duration::from_millis(20)).await;
        }
        done(&mut one, &format!("KILL QUERY {id}")).await;
    };
    seen.insert(tokio::join!(error(&mut other, &statement), interrupt).0);
    done(&mut one, "ROLLBACK").await;
    assert_eq!(server.held("x").await.as_deref(), Some("1"));

    // The row has changed since the snapshot.
    done(&mut one, "SET SESSION innodb_snapshot_isolation = ON").await;
    done(&mut one, "START TRANSACTION").await;
    done(&mut one, "SELECT * FROM registers").await;
    done(&mut one, &write("y", 6)).await;
    done(&mut other, &write("x", 7)).await;
    seen.insert(error(&mut one, &write("x", 8)).await);
    done(&mut one, "COMMIT").await;
    assert_eq!(server.held("x").await.as_deref(), Some("7"));
    assert_eq!(
        server.held("y").await.as_deref(),
        Some("1"),
        "all of it was rolled back"
    );
    seen
}

/// A node that leaves its cluster while transactions are open.
async fn errors_of_a_cluster(server: &Server) -> BTreeSet<u16> {
    let (mut one, mut other) = (server.connect().await, server.connect().await);
    done(&mut one, "START TRANSACTION").await;
    done(&mut one, &write("x", 1)).await;
    done(
        &mut other,
        "SET GLOBAL wsrep_provider_options = 'gmcast.isolate=2'",
    )
    .await;
    let deadline = Instant::now() + wait_limit();
    while ask(&mut other, "SELECT * FROM registers").await.is_ok() {
        assert!(Instant::now() < deadline);
        sleep(std::time::Duration::from_millis(20)).await;
    }
    let number = error(&mut one, "COMMIT").await;
    // By this, clients know a node that has lost the others.
    assert_eq!(error(&mut one, "ROLLBACK").await, NOT_READY);
    BTreeSet::from([number])
}

#[tokio::test]
async fn every_object_works() {
    let Some(server) = Server::start(&SERVER).await else {
        return;
    };
    let node = node_at(server.at);
    for isolation in SERVER.facts().isolations {
        let key = Value::from(*isolation);
        for (object, f, argument, outcome, expected) in [
            ("register", "read", "null", Outcome::Ok, "null"),
            ("register", "cas", "[null,1]", Outcome::Ok, "[null,1]"),
            ("register", "cas", "[null,2]", Outcome::Fail, "1"),
            (
                "register",
                "write",
                r#""it's \"3\"""#,
                Outcome::Ok,
                r#""it's \"3\"""#,
            ),
            ("register", "read", "null", Outcome::Ok, r#""it's \"3\"""#),
            ("list", "read", "null", Outcome::Ok, "[]"),
            ("list", "append", "1", Outcome::Ok, "1"),
            ("list", "read", "null", Outcome::Ok, "[1]"),
            (
                "multi-register",
                "txn",
                r#"[["r","x",null],["w","x",1],["r","x",null]]"#,
                Outcome::Ok,
                r#"[["r","x",null],["w","x",1],["r","x",1]]"#,
            ),
            (
                "multi-list",
                "txn",
                r#"[["r","x",null],["append","x",1],["append","x",2],["r","x",null]]"#,
                Outcome::Ok,
                r#"[["r","x",null],["append","x",1],["append","x",2],["r","x",[1,2]]]"#,
            ),
            (
                "multi-list",
                "txn",
                r#"[["append","x",3],["w","x"]]"#,
                Outcome::Fail,
                "",
            ),
            (
                "multi-list",
                "txn",
                r#"[["r","x",null]]"#,
                Outcome::Ok,
                r#"[["r","x",[1,2]]]"#,
            ),
            ("accounts", "transfer", r#"["a1","a2",100]"#, Outcome::Fail, ""),
            (
                "accounts",
                "transfer",
                r#"["a1","a2",1]"#,
                Outcome::Ok,
                r#"["a1","a2",1]"#,
            ),
            (
                "accounts",
                "transfer",
                r#"["a2","a1",1]"#,
                Outcome::Ok,
                r#"["a2","a1",1]"#,
            ),
            (
                "accounts",
                "read",
                "null",
                Outcome::Ok,
                r#"{"a1":10,"a2":10,"a3":10,"a4":10,"a5":10,"a6":10,"a7":10,"a8":10}"#,
            ),
        ] {
            let options = ClientOptions {
                object,
                reads: Reads::Linearizable,
                isolation: Some(isolation),
                timeout: wait_limit(),
            };
            let mut client = SERVER
                .client(std::slice::from_ref(&node), 0, "c", options)
                .unwrap();
            let value = Value::from_json(argument).unwrap();
            let request = Request {
                f,
                key: Some(&key),
                value: &value,
            };
            let done = client.perform(request).await;
            let reported = (done.outcome, done.observed.as_ref().unwrap_or(&done.value));
            let expected = match expected {
                "" => value.clone(),
                expected => Value::from_json(expected).unwrap(),
            };
            assert_eq!(
                reported,
                (outcome, &expected),
                "{isolation} {object} {f} {argument}: {done:?}"
            );
        }
    }
    let options = ClientOptions {
        object: "ids",
        reads: Reads::Linearizable,
        isolation: None,
        timeout: wait_limit(),
    };
    let mut client = SERVER.client(&[node], 0, "c", options).unwrap();
    for expected in 1..3 {
        let (f, value) = ("generate", Value::Null);
        let done = client
            .perform(Request {
                f,
                key: None,
                value: &value,
            })
            .await;
        assert_eq!((done.outcome, done.value), (Outcome::Ok, Value::Int(expected)));
    }
}
