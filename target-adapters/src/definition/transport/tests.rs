//! Definitions in gRPC, the Redis protocol and lines, against servers that give prepared replies.

use reqwest::header::HeaderMap;
use std::path::Path;

use partita_history::Value;
use prost::Message as _;
use prost_reflect::DynamicMessage;
use tokio::net::{TcpListener, TcpStream};

use super::*;
use crate::definition::{DefinedTarget, parse, proto_files};
use crate::tcp::tests::node_at;
use crate::{Client, ClientOptions, Completion, Node, Options, Reads, Request, Target as _};

const PROTO: &str = r#"
syntax = "proto3";
package kv;
import "gogoproto/gogo.proto";
import "example.org/kv/parts/item.proto";
option (gogoproto.marshaler_all) = true;
service Store {
  rpc Get(Request) returns (Reply) { option (google.api.http) = { get: "/{key}" }; }
  rpc Put(Request) returns (Reply);
  rpc Watch(Request) returns (stream Reply);
}
message Request { string key = 1; string value = 2; bytes raw = 3; int64 client_id = 4; int64 seq = 5; }
message Reply { string value = 1; bool found = 2; string redirect = 3; string error = 4; repeated Item items = 5; bool swapped = 6;
  Header header = 7; oneof result { Nothing done = 8; Nothing moved = 9; } }
message Nothing {}
message Header { int64 revision = 1; int32 code = 2; string message = 3; }
"#;

fn folder() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("parts")).unwrap();
    let item = "\u{feff}syntax = \"proto3\";\r\npackage kv;\r\nmessage Item { bytes raw = 1 [(gogoproto.nullable) = false]; }\r\n";
    for (name, text) in [
        ("kv.proto", PROTO),
        ("parts/item.proto", item),
        ("broken.proto", "syntax = \"proto3\";\n\nmessage {"),
    ] {
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    std::fs::write(
        folder.path().join("lacking.proto"),
        PROTO.replace("parts/item", "parts/other"),
    )
    .unwrap();
    folder
}

fn defined(folder: &Path, text: &str) -> Result<DefinedTarget, String> {
    parse::read(
        &folder.join("kv.toml"),
        &format!("{text}\nnode.command = 'kv'"),
        None,
    )
    .map(DefinedTarget::new)
}

/// The replies that are still to come, and the requests so far.
#[derive(Default)]
struct Script {
    replies: Vec<&'static str>,
    seen: Vec<String>,
}

fn next(script: &Mutex<Script>, request: String) -> &'static str {
    let mut script = lock(script);
    script.seen.push(request);
    if script.replies.len() > 1 {
        script.replies.remove(0)
    } else {
        script.replies[0]
    }
}

/// A reply of `LATE` comes only when the next request does.
async fn serve_text(mut stream: TcpStream, node: &str, script: &Mutex<Script>) {
    let (mut request, mut late) = ([0; 200], "");
    while let Ok(length @ 1..) = stream.read(&mut request).await {
        let reply = next(script, format!("{node} {}", request[..length].escape_ascii()));
        let (now, later) = reply.split_once("LATE").unwrap_or((reply, ""));
        let _ = stream.write_all([late, now].concat().as_bytes()).await;
        late = later;
    }
}

/// A reply is JSON, or a status code and its message.
async fn serve_grpc(stream: TcpStream, method: MethodDescriptor, node: &str, script: &Mutex<Script>) {
    let mut connection = h2::server::handshake(stream).await.unwrap();
    let mut calls = futures_util::stream::FuturesUnordered::new();
    loop {
        let (request, mut respond) = tokio::select! {
            accepted = connection.accept() => match accepted { Some(Ok(call)) => call, _ => return },
            Some(()) = futures_util::StreamExt::next(&mut calls) => continue,
        };
        let method = &method;
        calls.push(async move {
            let (head, mut body) = request.into_parts();
            let bytes = body.data().await.unwrap().unwrap().slice(5..);
            let message =
                serde_json::to_string(&DynamicMessage::decode(method.input(), bytes).unwrap()).unwrap();
            assert!(head.headers["grpc-timeout"].to_str().unwrap().ends_with('m'));
            let reply = next(script, format!("{node} {} {message}", head.uri.path()));
            let Ok(json) = serde_json::from_str::<Json>(reply) else {
                let (code, message) = reply.split_once(' ').unwrap();
                let head = http::Response::builder()
                    .header("grpc-status", code)
                    .header("grpc-message", message);
                return drop(respond.send_response(head.body(()).unwrap(), true));
            };
            let bytes = DynamicMessage::deserialize(method.output(), json)
                .unwrap()
                .encode_to_vec();
            let mut stream = respond.send_response(http::Response::new(()), false).unwrap();
            stream
                .send_data(
                    [
                        &[0][..],
                        &u32::try_from(bytes.len()).unwrap().to_be_bytes(),
                        &bytes,
                    ]
                    .concat()
                    .into(),
                    false,
                )
                .unwrap();
            stream
                .send_trailers(HeaderMap::from_iter([("grpc-status".parse().unwrap(), 0.into())]))
                .unwrap();
        });
    }
}

/// A client of three nodes.
struct Rig {
    client: Box<dyn Client>,
    script: Arc<Mutex<Script>>,
}

impl Rig {
    async fn new(text: &str, binds_clients: bool) -> Rig {
        let (folder, script, mut cluster) = (folder(), Arc::<Mutex<Script>>::default(), Vec::new());
        let pool = proto_files::read(&[folder.path().join("kv.proto")]).unwrap();
        let method = text
            .contains("grpc")
            .then(|| proto_messages::method(&pool, "Get").unwrap());
        for name in ["n1", "n2", "n3"] {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            cluster.push(Node {
                name: name.into(),
                ..node_at(listener.local_addr().unwrap())
            });
            let (script, method) = (Arc::clone(&script), method.clone());
            tokio::spawn(async move {
                while let Ok((stream, _)) = listener.accept().await {
                    let (script, method) = (Arc::clone(&script), method.clone());
                    tokio::spawn(async move {
                        match method {
                            Some(method) => serve_grpc(stream, method, name, &script).await,
                            None => serve_text(stream, name, &script).await,
                        }
                    });
                }
            });
        }
        let options = Options {
            binds_clients,
            ..Options::default()
        };
        let target = defined(folder.path(), text)
            .unwrap()
            .for_cluster(&options)
            .unwrap();
        target.prepare(&cluster, &cluster[0], folder.path()).unwrap();
        // Only a test that waits for the timeout has a short one.
        let timeout = if text.contains("# late") {
            Duration::from_secs(2)
        } else {
            partita_skip::wait_limit()
        };
        let options = ClientOptions {
            object: "register",
            reads: Reads::Linearizable,
            isolation: None,
            timeout,
        };
        Rig {
            client: target.client(&cluster, 0, "client-0", options).unwrap(),
            script,
        }
    }

    /// The outcome in a word or two. The last reply is repeated.
    async fn perform(&mut self, f: &str, replies: &[&'static str]) -> String {
        lock(&self.script).replies = replies.to_vec();
        let value = Value::from_json(match f {
            "read" => "null",
            "cas" => "[5,6]",
            _ => "5",
        })
        .unwrap();
        let done = self
            .client
            .perform(Request {
                f,
                key: Some(&"x".into()),
                value: &value,
            })
            .await;
        match done.error {
            Some(why) if why.starts_with(Completion::UNLISTED) => "unlisted".into(),
            None if done.value.as_unreadable().is_some() => "unreadable".into(),
            None if done.observed.is_none() => format!("ok {}", done.value),
            _ => format!("{:?}", done.outcome).to_lowercase(),
        }
    }

    async fn holds(&mut self, f: &str, rows: &[(&'static str, &str)]) {
        // It does not ask another node.
        self.client.disable_failover();
        for &(reply, outcome) in rows {
            assert_eq!(self.perform(f, &[reply]).await, outcome, "{f}: {reply}");
        }
    }

    fn seen(&self) -> Vec<String> {
        std::mem::take(&mut lock(&self.script).seen)
    }
}

const GRPC: &str = r#"
client.proto = "kv.proto"
register.read = { grpc = "Get", body = '{"key": {key}}', value = "/value", null = ["if:/found = false", "NOT_FOUND"] }
register.write = { grpc = "kv.Store/Put", body = '{"key": {key}, "value": {value}, "clientId": {client_number}, "seq": {sequence}}' }
register.cas = { grpc = "Store.Put", body = '{"key": {key}, "value": {to}}', ok = "/swapped", observed = "/value" }
"#;

#[tokio::test]
async fn a_reply_of_grpc_that_says_more_than_the_definition_lists_confirms_nothing() {
    let mut rig = Rig::new(GRPC, false).await;
    let (redirect, error) = (r#"{"redirect": "n3"}"#, r#"{"error": "no disk"}"#);
    rig.holds(
        "write",
        &[
            ("{}", "ok 5"),
            (redirect, "unlisted"),
            (error, "info"),
            ("14 try%20later", "unlisted"),
            (r#"{"done": {}, "header": {"revision": 7}}"#, "ok 5"),
            (r#"{"moved": {}}"#, "unlisted"),
            (r#"{"header": {"message": "ask n2"}}"#, "unlisted"),
            (r#"{"header": {"code": 14}}"#, "info"),
        ],
    )
    .await;
    let reads = [
        (r#"{"value": "7", "found": true}"#, "ok 7"),
        ("{}", "ok null"),
        ("5 no%20key", "ok null"),
        ("14 LEADER_NOT_FOUND", "unlisted"),
        ("14 NOT_FOUND", "unlisted"),
        ("5 leader%20not%20found", "unlisted"),
        (r#"{"moved": {}}"#, "unlisted"),
        (r#"{"value": "7", "header": {"code": 14}}"#, "info"),
        (redirect, "unlisted"),
        (error, "info"),
    ];
    rig.holds("read", &reads).await;
    rig.holds("read", &[(r#"{"value": "7x", "found": true}"#, "unreadable")])
        .await;
    rig.holds(
        "cas",
        &[
            (r#"{"swapped": true, "value": "5"}"#, "ok [5, 6]"),
            (r#"{"value": "7"}"#, "fail"),
            (error, "unlisted"),
        ],
    )
    .await;
}

#[tokio::test]
async fn a_refusal_leads_to_the_leader_that_it_names_with_the_same_number() {
    let mut rig = Rig::new(
        &format!("client.fail = 'if:/redirect'\nclient.leader = '/redirect'{GRPC}"),
        false,
    )
    .await;
    assert_eq!(
        rig.perform("write", &[r#"{"redirect": "n3"}"#, "{}"]).await,
        "ok 5"
    );
    assert_eq!(rig.perform("write", &["{}"]).await, "ok 5");
    let put = |node, number| {
        format!(r#"{node} /kv.Store/Put {{"key":"x","value":"5","clientId":"1","seq":"{number}"}}"#)
    };
    assert_eq!(rig.seen(), [put("n1", 1), put("n3", 1), put("n3", 2)]);
}

#[test]
fn a_wrong_name_gets_its_file_its_line_and_the_nearest_one() {
    let folder = folder();
    for (right, wrong, message) in [
        ("kv.proto", "kvs.proto", "kv.toml:2: .*did you mean `kv.proto`"),
        ("kv.proto", "broken.proto", "broken.proto:3:"),
        (
            "kv.proto",
            "lacking.proto",
            "lacking.proto:13:.*not found: example.org/kv/parts/other.proto",
        ),
        ("client.proto =", "#", "kv.toml:.: `grpc` needs"),
        ("\"Get\"", "\"Gett\"", "kv.toml:3: .*did you mean `kv.Store/Get`"),
        ("\"Get\"", "\"Watch\"", "kv.toml:3: `Watch` is a stream"),
        (
            "\"seq\"",
            "\"sequ\"",
            "kv.toml:4: the message `kv.Request` has no field `sequ`; did you mean `seq`",
        ),
        (
            "\"seq\": {sequence}",
            "\"raw\": {key}",
            "kv.toml:4: `raw` has the type bytes",
        ),
        ("/found", "/fuond", "kv.toml:3: .*did you mean `found`"),
        ("/swapped", "/Swapped", "kv.toml:5: .*did you mean `swapped`"),
        (
            "value = \"/value\"",
            "value = '/items/raw'",
            "kv.toml:3: `items` is a list",
        ),
        (
            "value = \"/value\"",
            "value = '/items/0/raw'",
            "kv.toml:3: .*write \"/items/0/raw:base64\"",
        ),
        (
            "client.proto",
            "client.fail = 'if:/redirct'\nclient.proto",
            "kv.toml:2: .*did you mean `redirect`",
        ),
        (
            "client.proto",
            "status = { grpc = 'Get', leader = '/eror' }\nclient.proto",
            "kv.toml:2: .*did you mean `error`",
        ),
        (
            "client.proto",
            "client.retry = 'lost'\nclient.proto",
            "kv.toml:6: .*needs a .sequence.",
        ),
        (
            "client.proto",
            "client.fail = 'DEADLINE_EXCEEDED'\nclient.proto",
            "kv.toml:.: `fail` lists DEADLINE_EXCEEDED.*trust_status",
        ),
        (
            "{sequence}",
            "\"one\"",
            "kv.toml:4: `seq` is a number.*key_number",
        ),
    ] {
        let told = defined(folder.path(), &GRPC.replacen(right, wrong, 1)).expect_err(wrong);
        assert!(
            regex::Regex::new(message).unwrap().is_match(&told),
            "{wrong}: {told}"
        );
    }
}

#[tokio::test]
async fn a_key_may_be_a_number_and_a_status_may_be_trusted() {
    let text = GRPC.replace("{sequence}", "{key_number}");
    let mut rig = Rig::new(
        &format!("client.fail = 'UNAVAILABLE'\nclient.trust_status = true{text}"),
        false,
    )
    .await;
    rig.holds("write", &[("{}", "ok 5"), ("14 later", "fail")]).await;
    assert!(rig.seen().iter().all(|it| it.contains(r#""seq":"1""#)));
}

#[tokio::test]
async fn each_connection_to_redis_begins_with_the_login() {
    let mut rig = Rig::new(
        &REDIS.replace("fail =", "login = [{ redis = 'AUTH {client}' }], fail ="),
        false,
    )
    .await;
    assert_eq!(
        rig.perform("read", &["+OK\r\n", "-MOVED 0 n2\r\n", "+OK\r\n", ":7\r\n"])
            .await,
        "ok 7"
    );
    let commands = Vec::from_iter(
        rig.seen()
            .iter()
            .map(|it| (it[..2].to_owned(), it.contains(r"AUTH\r\n$8\r\nclient-0"))),
    );
    assert_eq!(
        commands,
        [("n1", true), ("n1", false), ("n2", true), ("n2", false)].map(|it| (it.0.to_owned(), it.1))
    );
}

const REDIS: &str = "# late
client = { fail = 'MOVED', leader = 'text:MOVED 0 *' }
register = { read.redis = 'GET {key}', write.redis = 'SET {key} {value}' }";

#[tokio::test]
async fn the_redis_protocol_has_errors_and_a_late_reply_is_dropped() {
    let mut rig = Rig::new(REDIS, false).await;
    assert_eq!(
        rig.perform("read", &["-MOVED 0 n2\r\n", "$1\r\n7\r\n"]).await,
        "ok 7"
    );
    assert_eq!(
        rig.seen(),
        ["n1", "n2"].map(|it| format!(r"{it} *2\r\n$3\r\nGET\r\n$1\r\nx\r\n"))
    );
    rig.holds(
        "read",
        &[
            ("$-1\r\n", "ok null"),
            ("+7x\r\n", "unreadable"),
            ("LATE:8\r\n", "info"),
            (":9\r\n", "ok 9"),
        ],
    )
    .await;
    rig.holds(
        "write",
        &[
            ("+OK\r\n", "ok 5"),
            ("$-1\r\n", "unlisted"),
            ("+QUEUED\r\n", "unlisted"),
            ("-ERR no\r\n", "unlisted"),
        ],
    )
    .await;
    rig.holds(
        "write",
        &[("+OK\r\n+OK\r\n", "info"), ("-MOVED 0 nobody\r\n", "fail")],
    )
    .await;
}

const LINES: &str = "client.fail = 'NOT_LEADER'
register.read = { line = 'GET {key}', value = 'text:VALUE *', null = 'no key {key}' }
register.write = { line = \"PUT {key} {value}\\r\\n\", done = 'OK' }";

#[tokio::test]
async fn only_a_line_that_is_listed_or_has_a_value_counts() {
    let mut rig = Rig::new(LINES, false).await;
    rig.holds(
        "write",
        &[
            ("OK 12\r\n", "ok 5"),
            ("NOT OK\n", "unlisted"),
            ("OK_SOON\n", "unlisted"),
            ("WAS_NOT_LEADER_AFTER_APPEND\n", "unlisted"),
            ("\n", "unlisted"),
            ("NOT_LEADER\n", "fail"),
        ],
    )
    .await;
    assert_eq!(rig.seen()[0], r"n1 PUT x 5\r\n");
    let reads = [
        ("VALUE 7\nLATEVALUE 8\n", "ok 7"),
        ("VALUE 9\n", "ok 9"),
        ("ERR no key x\n", "ok null"),
        ("ERR no disk\n", "unlisted"),
        ("ERR no key xy\n", "unlisted"),
        ("ERR the leader has no key x\n", "unlisted"),
    ];
    rig.holds("read", &reads).await;
    let told = defined(Path::new("/"), &LINES.replace(", done = 'OK'", ""))
        .err()
        .unwrap();
    assert!(told.contains("kv.toml:3: any line may be an error"), "{told}");

    let (key, value) = (Value::from("x\nPUT y 1"), Value::Null);
    let done = rig
        .client
        .perform(Request {
            f: "read",
            key: Some(&key),
            value: &value,
        })
        .await;
    assert_eq!(done.error.unwrap(), "not sent: a value has a line break");
}

#[tokio::test]
async fn a_bound_client_moves_only_with_its_first_read() {
    let mut rig = Rig::new(LINES, true).await;
    let refusal = "NOT_LEADER\n";
    assert_eq!(rig.perform("write", &[refusal, "OK\n"]).await, "fail");
    assert_eq!(rig.perform("read", &[refusal, "VALUE 7\n"]).await, "ok 7");
    assert_eq!(rig.perform("write", &["OK\n"]).await, "ok 5");
    assert_eq!(rig.perform("read", &[refusal, "VALUE 7\n"]).await, "fail");
    assert_eq!(
        Vec::from_iter(rig.seen().iter().map(|it| &it[..2])),
        ["n1", "n1", "n2", "n2", "n2"]
    );
}
