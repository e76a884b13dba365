use std::net::SocketAddr;
use std::path::Path;
use std::sync::Mutex;

use partita_history::Outcome::{self, Fail, Info};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;

use partita_target::internal::padding;

use super::*;
use crate::definition::parse;
use crate::tcp::tests::node_at;
use crate::{ClientOptions, Target, lock};

#[test]
fn values_stand_in_paths_as_text_and_in_bodies_as_json() {
    let key = Value::from("a b/ä");
    assert_eq!(written(&key, Encoding::Plain, Location::Path), "a%20b%2F%C3%A4");
    assert_eq!(written(&key, Encoding::Plain, Location::Body), "\"a b/ä\"");
    assert_eq!(written(&7.into(), Encoding::Base64, Location::Body), "Nw==");
    assert_eq!(written(&7.into(), Encoding::Base64, Location::Path), "Nw%3D%3D");
}

/// Gives each request the next answer: a status, further lines of the head, and a body. Status 0 hangs up.
async fn serve(listener: TcpListener, name: String, script: Arc<Mutex<Script>>) {
    loop {
        let mut stream = BufReader::new(listener.accept().await.unwrap().0);
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") && stream.read_line(&mut head).await.unwrap() > 0 {}
        let header = |name: &str| head.lines().find_map(|line| line.strip_prefix(name));
        let mut body = vec![0; header("content-length: ").map_or(0, |length| length.parse().unwrap())];
        stream.read_exact(&mut body).await.unwrap();
        let line = head.split(" HTTP").next().unwrap();
        let seen = format!(
            "{name} {line} {}{}",
            String::from_utf8_lossy(&body),
            header("if-match: ").unwrap_or("")
        );
        lock(&script).seen.push(seen.trim().to_owned());
        let (status, more, body) = lock(&script).answers.remove(0);
        if status > 0 {
            let answer = format!(
                "HTTP/1.1 {status} X\r\n{more}connection: close\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            );
            stream.write_all(answer.as_bytes()).await.unwrap();
        }
    }
}

#[derive(Default)]
struct Script {
    answers: Vec<(u16, String, &'static str)>,
    seen: Vec<String>,
}

/// Performs an operation on three nodes that answer like this. `N3` in a head is the address of the third.
async fn perform(
    calls: &str,
    f: &str,
    value: &str,
    answers: &[(u16, &str, &'static str)],
) -> (Completion, Vec<String>) {
    let script = Arc::new(Mutex::new(Script::default()));
    let mut cluster = Vec::new();
    for name in ["n1", "n2", "n3"].map(str::to_owned) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address: SocketAddr = listener.local_addr().unwrap();
        cluster.push(Node {
            name: name.clone(),
            ..node_at(address)
        });
        tokio::spawn(serve(listener, name, Arc::clone(&script)));
    }
    let third = cluster[2].client.to_string();
    let answers = answers
        .iter()
        .map(|&(status, head, body)| (status, head.replace("N3", &third), body));
    lock(&script).answers = answers.collect();
    let text = format!("[node]\ncommand = \"kv\"\n{calls}");
    let target = DefinedTarget::new(parse::read(Path::new("/kv.toml"), &text, None).unwrap());
    let options = ClientOptions {
        object: "register",
        reads: Reads::Linearizable,
        isolation: None,
        timeout: partita_skip::wait_limit(),
    };
    let mut client = target.client(&cluster, 0, "client-0", options).unwrap();
    let (key, value) = (Value::from("x"), Value::from_json(value).unwrap());
    let completion = client
        .perform(Request {
            f,
            key: Some(&key),
            value: &value,
        })
        .await;
    let seen = lock(&script).seen.clone();
    (completion, seen)
}

#[tokio::test]
async fn a_retry_keeps_its_number_and_no_later_refusal_makes_it_certain() {
    let calls = "[client]\nretry = 503\nfail = 421\nleader = '/ask'\n\
                 [register]\nwrite = { put = '/{key}/{value}/{sequence}', fail = 409 }";
    let (lost, ask_n3) = ((503, "", ""), (421, "", r#"{"ask": "n3"}"#));
    let (done, seen) = perform(calls, "write", "5", &[ask_n3, lost, (200, "", "")]).await;
    assert_eq!(
        (done.outcome, seen.join(", ").as_str()),
        (Outcome::Ok, "n1 PUT /x/5/1, n3 PUT /x/5/1, n1 PUT /x/5/1")
    );
    assert_eq!(
        perform(calls, "write", "5", &[lost, (409, "", "")])
            .await
            .0
            .outcome,
        Info
    );
    assert_eq!(
        perform(calls, "write", "5", &[ask_n3, (409, "", "")])
            .await
            .0
            .outcome,
        Fail
    );
}

#[tokio::test]
async fn a_numbered_request_is_sent_again_as_it_was_after_a_lost_reply() {
    let calls = "[register.write]\nbefore = [{ get = '/session', save = { id = '/id' } }]\n\
                 put = '/{key}/{value}/{id}-{sequence}'\nfail = 409";
    let (session, lost) = ((200, "", r#"{"id": 7}"#), (0, "", ""));
    for (last, outcome) in [(200, Outcome::Ok), (409, Info)] {
        let (done, seen) = perform(calls, "write", "5", &[session, lost, lost, (last, "", "")]).await;
        assert_eq!(
            (done.outcome, seen.join(", ").as_str()),
            (
                outcome,
                "n1 GET /session, n1 PUT /x/5/7-2, n2 PUT /x/5/7-2, n3 PUT /x/5/7-2"
            )
        );
    }
}

const CAS: &str = r#"
[register.cas]
before = [{ get = "/{key}", value = "/v", null = 404, fail = 403, save = { version = "/n", tag = "header:ETag" } }]
put = "/{key}?if={version}"
headers = { If-Match = "{tag}{key}{from}" }
body = '{"v": {to}, "n": {version}}'
fail = 412
"#;
const READ: (u16, &str, &str) = (200, "etag: \"a\"\r\n", r#"{"v": 1, "n": 9}"#);

#[tokio::test]
async fn a_call_uses_what_its_steps_have_saved_and_only_its_last_request_can_be_unknown() {
    for (last, outcome) in [(200, Outcome::Ok), (412, Fail), (500, Info), (0, Info)] {
        let (completion, seen) = perform(CAS, "cas", "[1,2]", &[READ, (last, "", "")]).await;
        assert_eq!((completion.outcome, completion.observed), (outcome, None));
        assert_eq!(seen, ["n1 GET /x", r#"n1 PUT /x?if=9 {"v": 2, "n": 9}"a"x1"#]);
    }
    let answers = [(0, "", ""), (500, "", ""), READ, (200, "", "")];
    let (completion, seen) = perform(CAS, "cas", "[1,2]", &answers).await;
    assert_eq!(
        (completion.outcome, completion.node.as_deref()),
        (Outcome::Ok, Some("n3")),
        "{seen:?}"
    );
}

#[tokio::test]
async fn a_step_that_does_not_allow_the_call_ends_it() {
    for (answer, observed) in [
        ((200, "", r#"{"v": 7, "n": 9}"#), Some(Value::Int(7))),
        ((404, "", ""), Some(Value::Null)),
        ((403, "", ""), None),
        ((200, "", r#"{"v": 1, "n": 9}"#), None),
    ] {
        let (completion, seen) = perform(CAS, "cas", "[1,2]", &[answer]).await;
        assert_eq!(
            (completion.outcome, completion.observed, seen.len()),
            (Fail, observed, 1)
        );
    }
    let (damaged, _) = perform(CAS, "cas", "[1,2]", &[(200, "", r#"{"v": "1?"}"#)]).await;
    assert!(damaged.value.as_unreadable().is_some(), "{damaged:?}");
}

#[tokio::test]
async fn a_change_follows_a_redirect_only_if_that_is_certain_and_stays_in_the_cluster() {
    let calls = "[register]\nread = { get = \"/{key}\" }\nwrite = { put = \"/{key}\", body = \"{value}\" }\n";
    let certain = &format!("{calls}[client]\nfail = 307");
    let answers = [(307, "location: http://N3/there?a=1\r\n", ""), (200, "", "5")];
    for (calls, f, outcome, last) in [
        (calls, "read", Outcome::Ok, "n3 GET /there?a=1"),
        (calls, "write", Info, "n1 PUT /x 5"),
        (certain, "write", Outcome::Ok, "n3 PUT /there?a=1 5"),
    ] {
        let (completion, seen) = perform(calls, f, "5", &answers).await;
        assert_eq!(
            (completion.outcome, seen.last().unwrap().as_str()),
            (outcome, last)
        );
    }
    let stranger = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let away = format!("location: http://{}/\r\n", stranger.local_addr().unwrap());
    let (_, seen) = perform(certain, "write", "5", &[(307, &away, ""), (200, "", "")]).await;
    assert_eq!(seen, ["n1 PUT /x 5", "n2 PUT /x 5"]);
}

#[tokio::test]
async fn a_padded_value_is_json_unless_the_definition_has_the_quotes() {
    for (path, body, expected) in [
        ("{from}", "{to}", r#"%22Pad_1%22 "Pad_2""#),
        (
            "{from:base64}",
            r#""{to:base64}""#,
            r#"IlBhZF8xIg%3D%3D "IlBhZF8yIg==""#,
        ),
        ("{from}", r#"{"to": "{to}"}"#, r#"Pad_1 {"to": "Pad_2"}"#),
    ] {
        let calls = format!(
            "[register]\nread = {{ get = '/{{key}}' }}\nwrite = {{ put = '/{{key}}', body = '{{value}}' }}\n\
             cas = {{ put = '/{{key}}?from={path}', body = '{body}', ok = '/done' }}"
        );
        let (_, seen) = perform(&calls, "cas", r#"["Pad_1","Pad_2"]"#, &[(200, "", "{}")]).await;
        assert!(seen[0].ends_with(&format!("?from={expected}")), "{seen:?}");
    }
}

#[test]
fn no_rule_matches_within_padding() {
    let value = padding::Padding::new(100, 100).pad(1);
    for written in [value.clone(), base64(&value), base64(&format!("\"{value}\""))] {
        let (rule, body) = (&written[40..46], format!(r#"{{"value":"{written}"}}"#));
        let rule = ResponseMatcher::Text(rule.into());
        assert!(!rule.matches(&HttpResponse::of(200, &*body)), "{written}");
        assert!(rule.matches(&HttpResponse::of(200, format!("{body} {}", &written[40..46]))));
    }
}
