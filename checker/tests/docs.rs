//! The histories that the docs show are what the docs say, and a failed assertion can be read.

use std::path::Path;

use partita_checker::history::{Call, History, format};
use partita_checker::interpret::interpret;
use partita_checker::{Model, Options, Verdict, assert_linearizable, check};

#[test]
fn the_histories_in_the_docs_are_valid() {
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs");
    let pages = [
        "systems/checking.md",
        "reference/histories.md",
        "systems/transactions.md",
    ];
    let page = pages
        .map(|name| std::fs::read_to_string(docs.join(name)).unwrap())
        .concat();
    let blocks = page.split("\n```").skip(1).step_by(2);
    let histories = blocks.filter_map(|block| block.strip_prefix("json\n").or(block.strip_prefix("csv\n")));
    let mut judged = 0;
    for text in histories {
        let history = format::read(text.as_bytes(), None, &format::Options::default()).unwrap();
        let options = Options::default();
        let meant = interpret(history, None, None, &options).unwrap();
        let analysis = check(&meant.history, meant.model, &options, &|| false).unwrap();
        assert_eq!(analysis.verdict, Verdict::Valid, "{text}\n{analysis}");
        judged += 1;
    }
    assert_eq!(judged, 4);
}

const MS: u64 = 1_000_000;

fn stale() -> History {
    History::from_calls([
        Call::new(1, 0..10 * MS, "write", 1),
        Call::new(1, 20 * MS..30 * MS, "write", 2).via("n1"),
        Call::new(2, 40 * MS..50 * MS, "read", ()).returned(1).via("n3"),
        Call::new(3, 45 * MS..55 * MS, "cas", [2, 3]).failed(),
    ])
    .unwrap()
}

/// What a panic says.
fn message(panics: impl FnOnce() + std::panic::UnwindSafe) -> String {
    let payload = std::panic::catch_unwind(panics).unwrap_err();
    *payload.downcast::<String>().unwrap()
}

#[test]
fn a_failed_assertion_tells_the_story_in_a_few_lines() {
    let told = message(|| assert_linearizable!(stale(), "cas-register", "with {} nodes", 3));
    assert_eq!(
        told,
        "with 3 nodes\n\
         invalid: The history is not linearizable (stale read).\n\
         At 0.050 s n3 answered client 2 that register = 1. But register = 2 had been acknowledged to client 1 (via n1) at \
         0.030 s, 10 ms before this read began. 1 was the older value, written by client 1 at 0.010 s, and nothing had \
         written it again.\n  \
         client 1: write 1 -> ok, 0.000 s to 0.010 s\n  \
         client 1 (via n1): write 2 -> ok, 0.020 s to 0.030 s\n  \
         client 2 (via n3): read -> 1, 0.040 s to 0.050 s"
    );
}

#[test]
fn an_assertion_names_what_it_can_not_judge() {
    let unknown = message(|| assert_linearizable!(stale(), "regster"));
    assert!(
        unknown.starts_with("unknown model `regster`; there are: register, cas-register, "),
        "{unknown}"
    );
    let misfit = message(|| assert_linearizable!(stale(), Model::by_name("register").unwrap()));
    assert!(
        misfit.contains("the model `register` knows read, write"),
        "{misfit}"
    );
    let empty = message(|| assert_linearizable!(History::default(), "register"));
    assert!(empty.starts_with("not exercised: "), "{empty}");
}
