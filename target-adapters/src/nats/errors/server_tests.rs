//! The table of refusals, tried on the NATS that is installed.

use std::time::Duration;

use partita_history::{Outcome, Value};
use partita_skip::wait_limit;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::super::client::NatsClient;
use super::super::connection::{Connection, Reply};
use super::super::{PROGRAM, make_stream};
use super::{Ack, REFUSALS, parse_ack, parse_message};
use crate::Request;
use crate::client_skeleton::{Driver, OpError};
use crate::tcp::tests::{Process, free_address, node_at, program};

/// What comes up between servers of 2.11 and later only.
const NOT_PROVOKED: &[u32] = &[10164, 10167];

#[tokio::test]
async fn a_refused_condition_is_certain_once_something_else_follows() {
    let Some(program) = program("nats-server", PROGRAM, "nats-server") else {
        return;
    };
    let (data, at) = (tempfile::tempdir().unwrap(), free_address());
    let (address, port) = (at.ip().to_string(), at.port().to_string());
    let folder = data.path().display().to_string();
    let _server = Process::start(
        &program,
        &[
            "--jetstream",
            "--addr",
            &address,
            "--port",
            &port,
            "--store_dir",
            &folder,
        ],
        data.path(),
    );
    let deadline = Instant::now() + wait_limit();
    while let Err(why) = make_stream(&[node_at(at)], None, wait_limit(), None).await {
        assert!(Instant::now() < deadline, "{why}");
        sleep(Duration::from_millis(50)).await;
    }

    let mut connection = Connection::open(at, None, "tester").await.unwrap();
    let subject = "partita.x";
    let expecting = |sequence: u64| Some(("Nats-Expected-Last-Subject-Sequence", sequence.to_string()));
    for (text, expected) in [("1", expecting(0)), ("2", None)] {
        let answer = connection.ask(subject, expected, text.as_bytes()).await.unwrap();
        assert!(matches!(parse_ack(answer), Ok(Ack::Stored(_))), "{text}");
    }
    let mut provoked = Vec::new();
    for sequence in [0, 1, 9] {
        let answer = connection.ask(subject, expecting(sequence), b"3").await.unwrap();
        let Ok(Ack::Refused(why)) = parse_ack(answer) else {
            panic!("the condition does not hold");
        };
        provoked.extend(
            REFUSALS
                .iter()
                .map(|refusal| refusal.code)
                .filter(|code| why.contains(&code.to_string())),
        );
    }
    provoked.dedup();
    let table: Vec<u32> = REFUSALS.iter().map(|refusal| refusal.code).collect();
    assert_eq!([&provoked, NOT_PROVOKED].concat(), table);

    let mut client = NatsClient::new(at, "client", "register");
    let mut settled = async |sequence, text| {
        let deadline = Instant::now() + wait_limit();
        client
            .resolve_refusal(subject, sequence, text, "refused".into(), deadline)
            .await
    };
    assert_eq!(settled(1, "3").await, OpError::Unavailable("refused".into()));
    assert!(matches!(settled(1, "2").await, OpError::Indefinite(why) if why.contains("has such a message")));
    assert!(matches!(settled(2, "3").await, OpError::Indefinite(why) if why.contains("nothing newer")));

    let nobody = connection.ask("elsewhere.x", None, b"3").await.unwrap();
    assert_eq!(nobody, Reply::NoResponders);
    let question = json!({ "last_by_subj": "partita.none" }).to_string();
    let api = "$JS.API.STREAM.MSG.GET.partita";
    let none = connection.ask(api, None, question.as_bytes()).await.unwrap();
    assert_eq!(parse_message(none), Ok(None));

    let mut client = client.into_client(wait_limit());
    let key = Value::from("k");
    for (f, value, outcome) in [
        ("cas", Value::pair(Value::Null, 1.into()), Outcome::Ok),
        ("cas", Value::pair(Value::Null, 2.into()), Outcome::Fail),
        ("write", 3.into(), Outcome::Ok),
        ("cas", Value::pair(3.into(), 4.into()), Outcome::Ok),
    ] {
        let request = Request {
            f,
            key: Some(&key),
            value: &value,
        };
        assert_eq!(client.perform(request).await.outcome, outcome, "{f} {value:?}");
    }
    let read = Request {
        f: "read",
        key: Some(&key),
        value: &Value::Null,
    };
    assert_eq!(client.perform(read).await.value, Value::Int(4));

    let mut client = NatsClient::new(at, "appender", "list").into_client(wait_limit());
    let key = Value::from("l");
    let read = Request {
        key: Some(&key),
        ..read
    };
    assert_eq!(client.perform(read).await.value, Value::List(Vec::new()));
    let items = vec![Value::Int(1), "x".repeat(100_000).as_str().into(), Value::Int(1)];
    for value in &items {
        let append = Request {
            f: "append",
            value,
            ..read
        };
        assert_eq!(client.perform(append).await.outcome, Outcome::Ok);
    }
    assert_eq!(client.perform(read).await.value, Value::List(items));

    let mut client = NatsClient::new(at, "consumer", "log").into_client(wait_limit());
    let (nothing, both) = ("[['poll',{}]]", "[['poll',{'a':[[9,1],[11,3]]}]]");
    for (f, value, result) in [
        ("send", "[['send','a',1]]", Some("[['send','a',[9,1]]]")),
        ("send", "[['send','b',2]]", None),
        ("send", "[['send','a',3]]", None),
        ("assign", "['a']", None),
        ("poll", "[['poll']]", Some(both)),
        ("assign", "['a','c']", None),
        ("poll", "[['poll']]", Some(nothing)),
        ("assign", "{'keys':['a'],'seek-to-beginning':true}", None),
        ("poll", "[['poll']]", Some(both)),
    ] {
        let json = |text: &str| Value::from_json(&text.replace('\'', "\"")).unwrap();
        let (key, value) = (None, &json(value));
        let completion = client.perform(Request { f, key, value }).await;
        assert_eq!(completion.outcome, Outcome::Ok, "{completion:?}");
        assert!(
            result.is_none_or(|result| completion.value == json(result)),
            "{completion:?}"
        );
    }
}
