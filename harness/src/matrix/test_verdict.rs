//! The verdict of a test, from its attempts.

use partita_checker::Verdict;
use partita_protocols::Defect;

use crate::results::test::{Attempt, Expected, MatrixTest, TestResult};
use crate::simulate::expected_findings::is_expected_in_simulation;

impl Expected {
    /// Is one of these findings an expected one?
    pub(crate) fn is_met_by(&self, findings: &[String]) -> bool {
        if self.simulated {
            let defect = Defect::by_name(&self.defect).ok();
            return findings
                .iter()
                .any(|name| is_expected_in_simulation(defect, name));
        }
        findings.iter().any(|name| self.findings.contains(name))
    }
}

impl MatrixTest {
    /// The result of all attempts.
    ///
    /// The verdict of a test is that of its worst attempt. A canary is valid if its bug was found; otherwise the harness is
    /// blind, which is a failure of the harness.
    pub(crate) fn judge(&self, attempts: Vec<Attempt>, seconds: f64) -> TestResult {
        let (verdict, reason) = match &self.canary {
            Some(expected) => expected.judge(&attempts),
            None => worst(&attempts),
        };
        TestResult {
            name: self.name.clone(),
            verdict,
            reason,
            attempts,
            seconds,
            unfinished: false,
        }
    }
}

impl Expected {
    fn judge(&self, attempts: &[Attempt]) -> (Verdict, String) {
        let caught = attempts
            .iter()
            .position(|attempt| self.is_met_by(&attempt.findings));
        if let Some(at) = caught {
            let found = &attempts[at].findings;
            let tries = at + 1;
            return (
                Verdict::Valid,
                format!("caught at try {tries}: {}", found.join(", ")),
            );
        }
        let tries = attempts.len();
        let message = match attempts.iter().find(|attempt| attempt.verdict != Verdict::Valid) {
            Some(Attempt { verdict, reason, .. }) => {
                format!("; one of {tries} tries ended differently ({verdict}: {reason})")
            }
            None => format!("; {tries} tries passed"),
        };
        let defect = &self.defect;
        (
            Verdict::HarnessFailure,
            format!("the harness is blind: {defect} was not found{message}"),
        )
    }
}

fn worst(attempts: &[Attempt]) -> (Verdict, String) {
    let Some(worst) = Attempt::worst(attempts) else {
        return (Verdict::NotExercised, "not tried".into());
    };
    let alike = attempts
        .iter()
        .filter(|attempt| attempt.verdict == worst.verdict)
        .count();
    let reason = match attempts.len() {
        1 => worst.reason.clone(),
        all => format!("{alike} of {all} attempts: {}", worst.reason),
    };
    match worst.counts_as() {
        verdict if verdict == worst.verdict => (verdict, reason),
        Verdict::Unknown => (
            Verdict::Unknown,
            format!("a check has no result, beside a known violation: {reason}"),
        ),
        verdict => (verdict, format!("only suppressed violations came: {reason}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::test::tests::{attempt, test};

    #[test]
    fn a_retry_never_hides_a_failure() {
        let done = test("a", None).judge(
            vec![
                attempt(Verdict::Invalid, "stale read"),
                attempt(Verdict::Valid, ""),
            ],
            1.0,
        );
        assert_eq!(
            (done.verdict, done.reason.as_str()),
            (Verdict::Invalid, "1 of 2 attempts: because stale read")
        );
        assert_eq!(done.attempts.len(), 2);
        let broke = [Verdict::Invalid, Verdict::HarnessFailure].map(|it| attempt(it, ""));
        assert_eq!(test("a", None).judge(broke.into(), 1.0).verdict, Verdict::Invalid);
        assert_eq!(
            test("a", None).judge(Vec::new(), 0.0).verdict,
            Verdict::NotExercised
        );
    }

    #[test]
    fn a_canary_that_passes_says_that_the_harness_is_blind() {
        let canary = test("c", Some("stale-reads"));
        let blind = canary.judge(vec![attempt(Verdict::Valid, "")], 1.0);
        assert_eq!(blind.verdict, Verdict::HarnessFailure);
        assert_eq!(
            blind.reason,
            "the harness is blind: stale-reads was not found; 1 tries passed"
        );
        let caught = canary.judge(
            vec![
                attempt(Verdict::Valid, ""),
                attempt(Verdict::Invalid, "stale read"),
            ],
            1.0,
        );
        assert_eq!(
            (caught.verdict, caught.reason.as_str()),
            (Verdict::Valid, "caught at try 2: stale read")
        );
        // Another violation does not prove that this bug would be found.
        let other = canary.judge(vec![attempt(Verdict::Invalid, "no recovery")], 1.0);
        assert_eq!(other.verdict, Verdict::HarnessFailure);
        assert!(
            other.reason.contains("invalid: because no recovery"),
            "{}",
            other.reason
        );
    }
}
