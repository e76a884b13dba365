//! Maelstrom 0.2.3 writes the final polls of `kafka` to `history.edn` without their results. `history.txt` has those, but no
//! times, so both are needed.

use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use partita_history::{History, OpId, Outcome, Value, counted, format};

/// Takes the results that polls lack from the `history.txt` beside `file`, if that has the same operations.
pub(super) fn restore(history: &mut History, file: &Path) {
    if !file.ends_with("history.edn") || !history.functions().contains(&"poll") {
        return;
    }
    let unanswered = Value::List(vec![Value::List(vec!["poll".into()])]);
    let lacking = history
        .rows()
        .filter(|it| it.outcome() == Outcome::Ok && it.f() == "poll" && *it.output() == unanswered);
    let lacking: Vec<OpId> = lacking.map(|it| it.id()).collect();
    if lacking.is_empty() {
        return;
    }
    let Some(text) = File::open(file.with_file_name("history.txt"))
        .ok()
        .and_then(|text| format::read(BufReader::new(text), None, &format::Options::default()).ok())
    else {
        return;
    };
    let mut pairs = history.operations().zip(text.operations());
    if history.len() != text.len()
        || !pairs.all(|(a, b)| (a.process, a.f, a.outcome) == (b.process, b.f, b.outcome))
    {
        return;
    }
    drop(pairs);
    let restored = lacking.into_iter().filter(|&id| {
        history
            .restate(id, Outcome::Ok, text.operation(id).output)
            .is_ok()
    });
    let restored = counted(restored.count() as u64, "poll");
    history.notes.push(format!(
        "took the results of {restored} from history.txt, as history.edn lacks them"
    ));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_come_from_the_text_only_if_it_is_the_same_history() {
        let edn = "{:process 3, :type :invoke, :f :poll, :value [[:poll]]} {:process 3, :type :ok, :f :poll, :value [[:poll]]}";
        let folder = tempfile::tempdir().unwrap();
        for (process, expected) in [(3, r#"[["poll",{"9":[[0,1]]}]]"#), (4, r#"[["poll"]]"#)] {
            let text = format!(
                "{process}\t:invoke\t:poll\t[[:poll]]\n{process}\t:ok\t:poll\t[[:poll {{\"9\" [[0 1]]}}]]\n"
            );
            std::fs::write(folder.path().join("history.txt"), text).unwrap();
            let mut history = format::read(edn.as_bytes(), None, &format::Options::default()).unwrap();
            restore(&mut history, &folder.path().join("history.edn"));
            assert_eq!(*history.operation(0).output, Value::from_json(expected).unwrap());
        }
    }
}
