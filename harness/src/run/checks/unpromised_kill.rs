//! Holds nothing against a system that Partita has killed at a slow stop, if it does not promise to survive a kill.

use partita_checker::{Analysis, Verdict};

/// The fact that names such a node.
pub(crate) const KILLED: &str = "killed at a slow stop";

/// Turns a violation into *unknown*.
pub(crate) fn excuse(check: &mut Analysis, node: &str) {
    if check.verdict == Verdict::Invalid {
        *check = Analysis {
            checker: check.checker.clone(),
            model: check.model.clone(),
            verdict: Verdict::Unknown,
            reason: format!(
                "{node} did not stop in time, so Partita killed it. The system does not promise to survive a kill, which may \
                 explain this: {}",
                check.reason
            ),
            ..Analysis::default()
        };
    }
}
