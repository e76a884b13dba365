//! Fills in what the state of a hunt lacks if an earlier release has stored it. No other code of a hunt knows a state's age.
//!
//! All releases wrote format 1, so the age shows only in the members that are absent.

use serde_json::Value;

use super::Corpus;
use crate::triage::signature::Signature;

/// `stored` is the JSON from which the corpus was read.
pub(super) fn upgrade(corpus: &mut Corpus, stored: &Value) {
    let lacks = |member: &str| stored.get(member).is_none();
    let command = &corpus.command;
    let is_given = |option: &str| command.iter().any(|it| it == option);
    // The first hunts kept to one workload, although nobody had named it.
    if lacks("starved") && !is_given("--workload") && !is_given("--model") {
        corpus.varied.insert("workload".into());
    }
    // Only the kept runs still tell what was tried.
    let schedules = || corpus.kept.iter().map(|it| &it.schedule);
    if lacks("padded") {
        corpus.padded = match is_given("--value-size") {
            true => corpus.runs,
            false => schedules().filter(|it| it.value_size.is_some()).count() as u64,
        };
    }
    if lacks("drawn") {
        corpus.drawn = schedules().flat_map(|it| it.variables.clone()).collect();
    }
    corpus.effort.strategies.count_ended_runs_as_turns();
    // Before there were signatures, only the symptom told a test case of SQL. Other cases of that time go by their names.
    let sql = Signature::sql();
    for case in corpus.cases.iter_mut().filter(|it| it.symptom == sql.line()) {
        case.signature = sql.clone();
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn first_release(change: impl Fn(&mut Value)) -> Corpus {
        let mut stored = serde_json::from_str(include_str!("stored/corpus.json")).unwrap();
        change(&mut stored);
        Corpus::parse(&stored.to_string()).unwrap()
    }

    #[test]
    fn what_an_early_state_lacks_is_filled_in_once() {
        let corpus = first_release(|stored| {
            stored["kept"][0]["schedule"]["value_size"] = json!("1KiB");
            stored["kept"][0]["schedule"]["variables"] = json!(["sync=1"]);
            stored["effort"] = json!({"faults": {}, "links": {}, "themes": {"random": {"episodes": 2}}});
            stored["cases"] = json!([{"symptom": "sql"}]);
        });
        assert!(corpus.varied.contains("workload") && corpus.drawn.contains("sync=1"));
        assert_eq!((corpus.runs, corpus.padded), (2, 1));
        assert_eq!(corpus.cases[0].signature, Signature::sql());
        let saved = json!(corpus);
        assert_eq!(saved["effort"]["themes"]["random"]["turns"], 2);
        assert_eq!(Corpus::parse(&saved.to_string()).unwrap(), corpus);
    }

    #[test]
    fn a_workload_that_the_user_has_chosen_is_not_varied() {
        let named = first_release(|it| it["command"] = json!(["run", "raft", "--workload", "set"]));
        // The command leaves out the default workload.
        let later = first_release(|it| it["starved"] = json!(0));
        assert!(!named.varied.contains("workload") && !later.varied.contains("workload"));
    }
}
