//! The violations of a cluster that has not recovered: one for each cause, and for each refusal.

use partita_history::printable;
use partita_stored_run::evidence::Recovery;
use partita_stored_run::evidence::recovery_failure::{RecoveryCause, RecoveryFailure};

use super::Violation;
use crate::text::log_templates::error_template;
use crate::text::refusals::normalised;
use crate::triage::signature::{DATA_GONE, LAGGING, UNAVAILABLE};

const TITLE: &str = "no recovery";

/// `check` has what the result of the check tells, and concerns all nodes.
pub(super) fn violations(recovery: &Recovery, check: &Violation) -> Vec<Violation> {
    let has_survivors = !recovery.lagging_survivors.is_empty();
    let is_only_lagging = recovery.is_replica_behind() || has_survivors;
    let with_cause = recovery.failures.iter().filter(|it| it.cause.is_some());
    // Beside the survivors of a crash, all else is that crash.
    if has_survivors || with_cause.clone().next().is_none() {
        return vec![of_failures(
            &Vec::from_iter(&recovery.failures),
            is_only_lagging,
            check,
        )];
    }
    let key = |it: &RecoveryFailure| {
        let refusal = it.refusal.as_ref().map(|it| normalised(it, &check.site.nodes));
        (it.cause, refusal.unwrap_or_default())
    };
    let mut all = Vec::<Violation>::new();
    for failure in with_cause.clone() {
        let alike = Vec::from_iter(with_cause.clone().filter(|it| key(it) == key(failure)));
        let mut it = of_failures(&alike, failure.is_behind, check);
        it.signature.refusal = key(failure).1;
        match failure.cause {
            // Its family says all.
            Some(_) if failure.is_behind && is_only_lagging => {}
            Some(_) if failure.is_behind => it.former_family = UNAVAILABLE.into(),
            cause => it.signature.message = cause.map_or("", |it| it.words()).into(),
        }
        if let Some(cause) = failure.cause.filter(|_| !is_only_lagging) {
            it.title = format!("{TITLE}: {}", cause.words());
        }
        if all.iter().all(|other| other.signature != it.signature) {
            all.push(it);
        }
    }
    all
}

fn of_failures(failures: &[&RecoveryFailure], is_lagging: bool, check: &Violation) -> Violation {
    let mut it = check.clone();
    let name = failures.first().and_then(|it| error_template(&it.name()));
    it.name = name.map_or(TITLE.into(), |it| format!("{TITLE}: {}", printable(&it)));
    it.title = TITLE.into();
    it.signature.family = match is_lagging {
        _ if failures
            .iter()
            .any(|it| it.cause == Some(RecoveryCause::DataGone)) =>
        {
            DATA_GONE
        }
        true => LAGGING,
        false => UNAVAILABLE,
    }
    .into();
    let nodes = Vec::from_iter(failures.iter().flat_map(|it| &it.nodes));
    if !nodes.is_empty() {
        it.site = partita_stored_run::Site::new(it.site.time, nodes);
    }
    let groups = failures.iter().map(|it| &it.groups).find(|it| !it.is_empty());
    it.site.groups = groups.cloned().unwrap_or_default();
    it
}

#[cfg(test)]
mod tests {
    use partita_checker::{Analysis, Verdict};
    use partita_stored_run::Summary;
    use partita_stored_run::evidence::Evidence;
    use partita_stored_run::evidence::recovery_failure::RecoveryCause::*;

    use super::*;
    use crate::triage::Case;
    use crate::triage::known::Suppression;

    /// The findings of a run with these failures, each of a node and with a refusal.
    fn cases(failures: &[(RecoveryCause, &str, &str)]) -> Vec<Case> {
        let mut evidence = Evidence::default();
        evidence
            .recovery
            .failures
            .extend(failures.iter().map(|&(cause, node, refusal)| RecoveryFailure {
                nodes: vec![node.into()],
                refusal: (!refusal.is_empty()).then(|| refusal.into()),
                ..RecoveryFailure::of(cause, format!("{node} has failed"))
            }));
        let summary = Summary {
            checks: vec![Analysis {
                checker: "recovery".into(),
                verdict: Verdict::Invalid,
                ..Analysis::default()
            }],
            ..Summary::default()
        };
        let all = super::super::in_order(&evidence, &summary, "");
        let case = |(it, _): (&Violation, _)| Case {
            signature: it.signature.clone(),
            former_family: it.former_family.clone(),
            ..Case::default()
        };
        super::super::findings(&all).into_iter().map(case).collect()
    }

    fn earlier(family: &str, message: &str) -> Suppression {
        Suppression {
            check: "recovery".into(),
            family: family.into(),
            message: message.into(),
            ..Suppression::default()
        }
    }

    #[test]
    fn each_cause_and_each_refusal_is_a_finding_whose_suppression_hides_no_other() {
        let found = cases(&[
            (NodeDoesNotServe, "n1", "n1 is read-only since 17"),
            (NodeDoesNotServe, "n2", "n2 is read-only since 4"),
            (NodeDoesNotServe, "n3", "no room"),
            (MemberNotRestored, "n4", "no room"),
            (StuckReplica, "n5", ""),
        ]);
        let expected = [
            "no recovery: a node does not serve (`is read-only since #`)",
            "no recovery: a node does not serve (`no room`)",
            "no recovery: a member is not restored (`no room`)",
            "no recovery: a replica stays behind",
        ];
        assert_eq!(Vec::from_iter(found.iter().map(Case::name)), expected);
        for one in &found {
            let hidden = Vec::from_iter(found.iter().filter(|it| Suppression::of(one).matches(it)));
            assert_eq!(hidden, [one]);
        }
    }

    #[test]
    fn earlier_suppressions_and_findings_match_as_before() {
        let matched = |known: Suppression, failures: &[_]| cases(failures).iter().all(|it| known.matches(it));
        let (leaderless, behind) = ((NoLeader, "n1", "who leads?"), (StuckReplica, "n2", ""));
        let gone = (DataGone, "n1", "no such table");
        assert!(matched(earlier(UNAVAILABLE, ""), &[leaderless, behind]));
        assert!(!matched(earlier(UNAVAILABLE, ""), &[behind]));
        assert!(matched(earlier(LAGGING, ""), &[behind]));
        assert!(!matched(earlier(LAGGING, ""), &[leaderless, behind]));
        assert!(matched(earlier("", "no node leads"), &[leaderless]));
        assert!(!matched(earlier("", "no node leads"), &[gone]));

        let today = cases(&[leaderless]).remove(0);
        let mut stored = today.clone();
        (stored.signature.message, stored.signature.refusal) = Default::default();
        assert_eq!(today.among(&[stored]), Some(0));
    }

    #[test]
    fn a_refusal_is_the_same_with_and_without_http_also_in_stored_files() {
        let case = |refusal| cases(&[(NoLeader, "n1", refusal)]).remove(0);
        let of_host = case("who leads?");
        assert_eq!(case("HTTP 503 who leads?").signature, of_host.signature);
        assert_eq!(case("HTTP 503").signature.refusal, "HTTP #");

        let stored = r#"{"refusal": "HTTP # who leads?"}"#;
        assert!(
            serde_json::from_str::<Suppression>(stored)
                .unwrap()
                .matches(&of_host)
        );
        let signature: crate::triage::signature::Signature = serde_json::from_str(stored).unwrap();
        assert_eq!(signature.refusal, of_host.signature.refusal);
    }

    #[test]
    fn a_suppression_of_unavailability_hides_lost_data_only_if_it_names_that() {
        let gone = cases(&[(DataGone, "n1", "no such table")]).remove(0);
        assert!(!earlier(UNAVAILABLE, "").matches(&gone));
        assert!(earlier(UNAVAILABLE, DataGone.words()).matches(&gone));
        assert!(earlier(DATA_GONE, "").matches(&gone));

        let mut stored = gone.clone();
        stored.signature.family = UNAVAILABLE.into();
        assert!(Suppression::of(&stored).matches(&gone));
        assert_eq!(gone.among(std::slice::from_ref(&stored)), Some(0));
        (stored.signature.message, stored.signature.refusal) = Default::default();
        assert_eq!(gone.among(&[stored]), None);
    }

    #[test]
    fn no_busy_machine_explains_that_data_is_gone() {
        let is_incidental = |cause| cases(&[(cause, "n1", "no")])[0].signature.is_incidental();
        assert!(is_incidental(NoLeader) && !is_incidental(DataGone));
    }
}
