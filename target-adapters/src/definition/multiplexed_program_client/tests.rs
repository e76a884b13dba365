use std::path::Path;

use partita_history::Outcome::{Fail, Info, Ok};
use partita_history::Value;
use partita_skip::wait_limit;

use super::*;
use crate::Reads;
use crate::definition::parse;

/// A read returns the number of the process and how many clients are open. Its key says how the program behaves.
const PROGRAM: &str = r#"
import json, os, sys
held, clients = [], set()
def answer(request, **rest): print(json.dumps({"id": request["id"], "type": "ok", **rest}), flush=True)
for request in map(json.loads, sys.stdin):
    f, key = request["f"], request.get("key")
    if f == "status": answer(request, value={"leads": request["node"] == "n2"})
    elif f == "open" and request["client"] == "unwanted": answer(request, type="fail", error="no room")
    elif f == "open": clients.add(request["client"]); answer(request)
    elif f == "close": clients.discard(request["client"])
    elif key == "hold": held.append(request)
    elif key == "exit": sys.exit(1)
    elif key == "damaged": print('{"id": %d, "type": "ok", "value": 5?}' % request["id"], flush=True)
    else:
        print("a line of a driver's log")
        answer(request, value=os.getpid() * 10 + len(clients))
        while held: answer(held.pop(), value=-1)
"#;

fn target() -> Option<DefinedTarget> {
    let python = std::process::Command::new("python3").arg("-V").output();
    if partita_skip::skip_without("python3", python.is_ok()) {
        return None;
    }
    let program = toml::Value::from(PROGRAM);
    let text = format!(
        "[node]\ncommand = \"kv\"\n[client]\nshared = true\ncommand = [\"python3\", \"-c\", {program}]\n\
         [status]\nprogram = \"status\"\nleads = \"/leads\""
    );
    Some(DefinedTarget::new(
        parse::read(Path::new("/kv.toml"), &text, None).unwrap(),
    ))
}

async fn client(target: &DefinedTarget, name: &str, timeout: Duration) -> Box<dyn Client> {
    let options = ClientOptions {
        object: "register",
        reads: Reads::Linearizable,
        isolation: None,
        timeout,
    };
    let mut client = target.client(&crate::tests::cluster(), 0, name, options).unwrap();
    client.ready().await;
    client
}

async fn read(client: &mut Box<dyn Client>, key: &str) -> Completion {
    let (key, value) = (Value::from(key), Value::Null);
    client
        .perform(Request {
            f: "read",
            key: Some(&key),
            value: &value,
        })
        .await
}

/// The process that serves a client, and how many clients it has.
async fn served(client: &mut Box<dyn Client>) -> (i64, i64) {
    let completion = read(client, "x").await;
    let Value::Int(number) = completion.value else {
        panic!("{completion:?}")
    };
    (number / 10, number % 10)
}

#[tokio::test]
async fn one_process_answers_in_any_order_and_outlives_a_timeout() {
    let Some(target) = target() else { return };
    let (mut one, mut other) = (
        client(&target, "a", wait_limit()).await,
        client(&target, "b", wait_limit()).await,
    );
    let (held, (process, clients)) = tokio::join!(biased; read(&mut one, "hold"), served(&mut other));
    assert_eq!((held.outcome, held.value, clients), (Ok, Value::Int(-1), 2));

    let mut hasty = client(&target, "c", Duration::from_millis(50)).await;
    assert_eq!(read(&mut hasty, "hold").await.outcome, Info);
    drop(hasty);
    for _ in 0..2 {
        assert_eq!(
            served(&mut one).await,
            (process, 2),
            "the late answer is nobody's"
        );
    }
    let observer = target
        .observer(&crate::tests::cluster(), None, wait_limit())
        .unwrap();
    assert_eq!(observer.status(1).await.unwrap().role, "leader");
    assert_eq!(observer.status(0).await.unwrap().leader.as_deref(), Some("n2"));
    let damaged = read(&mut one, "damaged").await.error.unwrap();
    assert!(damaged.starts_with(Completion::NO_RESULT), "{damaged}");
}

#[tokio::test]
async fn the_clients_of_a_program_that_has_ended_are_replaced() {
    let Some(target) = target() else { return };
    let (mut one, mut other) = (
        client(&target, "a", wait_limit()).await,
        client(&target, "b", wait_limit()).await,
    );
    let (first, _) = served(&mut one).await;
    assert_eq!(read(&mut one, "exit").await.outcome, Info);
    assert_eq!(read(&mut other, "x").await.outcome, Info, "what it knew is gone");
    let (second, clients) = served(&mut client(&target, "c", wait_limit()).await).await;
    assert!(second != first && clients == 1);
    let refused = read(&mut client(&target, "unwanted", wait_limit()).await, "x").await;
    assert!(refused.outcome == Fail && refused.error.unwrap().ends_with("no room"));
}
