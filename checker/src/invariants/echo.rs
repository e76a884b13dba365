//! The invariant of `echo`: every payload comes back unchanged.
//!
//! | f | value invoked | value completed |
//! |---|---|---|
//! | `echo` | the payload | the payload, or Maelstrom's whole reply, which has it as `echo` |

use partita_history::{History, Operation, Outcome, Value, counted};

use super::Found;
use super::claim::{Claim, Wrong};
use crate::findings::{Fate, Findings, Item};
use crate::history_checker::{CheckContext, CheckResult, HistoryChecker, unspecified};
use crate::input_error::InputError;
use crate::interruption::Interruption;
use crate::specification::Model;
use crate::verdict::Verdict;

pub(crate) const MODEL: Model = unspecified("echo", "echo: every payload comes back unchanged");

pub(crate) struct EchoChecker;

fn is_changed(operation: &Operation) -> bool {
    let is_in_reply = match operation.output {
        Value::Map(reply) => reply
            .entries()
            .contains(&("echo".into(), operation.input.clone())),
        _ => false,
    };
    operation.output != operation.input && !is_in_reply
}

impl HistoryChecker for EchoChecker {
    fn name(&self) -> &str {
        MODEL.name
    }

    fn summary(&self) -> &str {
        MODEL.summary
    }

    fn check(&self, history: &History, context: &CheckContext<'_>) -> Result<CheckResult, InputError> {
        find(history, context).map(|found| super::told(history, found))
    }
}

pub(super) fn find(history: &History, context: &CheckContext<'_>) -> Result<Found, InputError> {
    let (mut replies, mut changed, mut claims) = (0, 0, Vec::new());
    let mut findings = Findings::default();
    let interruption = Interruption::new(context.stop);
    for (id, operation) in history.operations().enumerate() {
        match interruption.before(1) {
            Err(_) if changed > 0 => break,
            go_on => go_on?,
        }
        if operation.f != "echo" {
            let message = format!("the model `echo` has no function `{}`, only `echo`", operation.f);
            return Err(InputError::new(id, &operation, message));
        }
        if operation.outcome != Outcome::Ok {
            continue;
        }
        replies += 1;
        if !is_changed(&operation) {
            continue;
        }
        changed += 1;
        if context.wants_findings {
            findings.items.push(Item {
                seen: Some(id),
                ..Item::new(operation.key, operation.output.clone(), Fate::Unexpected)
            });
        }
        if claims.len() < super::ANOMALIES_MAX {
            claims.push(Claim {
                of: id,
                first: None,
                wrong: Wrong::ChangedPayload,
            });
        }
    }
    let payloads = counted(replies, "payload");
    let result = match changed {
        0 => CheckResult::new(Verdict::Valid, format!("{payloads} came back unchanged.")),
        _ => CheckResult::new(
            Verdict::Invalid,
            format!("Of {payloads}, {changed} came back changed."),
        ),
    };
    Ok((CheckResult { findings, ..result }, claims))
}

#[cfg(test)]
mod tests {
    use partita_history::Call;

    use super::*;

    #[test]
    fn only_the_same_payload_passes() {
        for (returned, verdict) in [
            (r#""a""#, Verdict::Valid),
            (r#"{"type": "echo_ok", "echo": "a"}"#, Verdict::Valid),
            (r#"{"type": "a", "echo": "b"}"#, Verdict::Invalid),
            (r#""A""#, Verdict::Invalid),
            ("null", Verdict::Invalid),
        ] {
            let call = Call::new(1, 0..1, "echo", "a").returned(Value::from_json(returned).unwrap());
            let history = History::from_calls([call]).unwrap();
            let analysis = crate::check(&history, &MODEL, &crate::Options::default(), &|| false).unwrap();
            assert_eq!(analysis.verdict, verdict, "{returned}");
        }
    }
}
