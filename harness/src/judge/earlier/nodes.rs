//! Repeats the checks of the nodes as far as a run without evidence allows, and takes the other results from its verdict.

use std::path::Path;

use partita_checker::{Analysis, Verdict};
use partita_history::History;
use partita_stored_run::node_record::{Event, NodeRecord};
use partita_stored_run::secrets::Secrets;
use partita_stored_run::{RunFile, Summary};

use crate::judge::cluster::ClusterChecks;
use crate::judge::liveness::{Liveness, Stored};
use crate::os::files;
use crate::verdict::{CheckKind, CheckResults};

/// Returns the results, and adds to the `notes`. There are none unless `run` is the directory of a run. Promises of liveness are
/// checked even if not `all` is wanted.
pub(crate) fn check(
    run: &Path,
    history: &History,
    of_history: &Analysis,
    all: bool,
    notes: &mut Vec<String>,
) -> anyhow::Result<CheckResults> {
    let mut results = CheckResults::default();
    if !run.is_dir() {
        return Ok(results);
    }
    let mut record = NodeRecord::read(run)?;
    // A killed run has not recorded its restarts.
    record.header.follows_statuses &= record
        .entries
        .iter()
        .any(|it| matches!(it.event, Event::Started {}));
    if let Some(stored) = Stored::read(run)? {
        let liveness = Liveness::measure(stored.conditions, history, &record);
        for (kind, outcome) in liveness.checks() {
            results.add(kind, outcome);
        }
        notes.extend(
            liveness
                .facts()
                .iter()
                .map(|(name, text)| format!("{name}: {text}")),
        );
    }
    if all {
        add_others(
            run,
            ClusterChecks::of_run(run, &record, history, std::slice::from_ref(of_history))?,
            &mut results,
            notes,
        );
    }
    notes.extend(results.gaps.iter().map(|it| format!("not checked: {}", it.what)));
    let secrets = Secrets::given(run);
    secrets.hide_in(&mut results.checks);
    secrets.hide_in(&mut results.weaknesses);
    secrets.hide_in(notes);
    Ok(results)
}

fn add_others(run: &Path, cluster: ClusterChecks, results: &mut CheckResults, notes: &mut Vec<String>) {
    use CheckKind::{Leaders, Members, Outage, Processes, ReplicaProgress, Replicas, StableLeader};
    let of_liveness = results.checks.len();
    // A killed run has no verdict, and has not recorded its exits.
    let mut stored = files::read_json::<Summary>(&RunFile::Verdict.of(run))
        .unwrap_or_default()
        .checks;
    for (kind, outcome) in [
        (CheckKind::Consensus, cluster.consensus),
        (Processes, cluster.exits.filter(|_| !stored.is_empty())),
        (Replicas, cluster.replicas),
        (CheckKind::RestoredState, cluster.restored_state),
        (Members, cluster.members),
        (Leaders, cluster.leaders),
    ] {
        outcome.into_iter().for_each(|it| results.add(kind, it));
    }
    for old in stored.iter().filter(|it| it.verdict == Verdict::Invalid) {
        let stands = results
            .checks
            .iter()
            .any(|it| it.checker == old.checker && it.verdict == old.verdict);
        if !stands && [Outage, ReplicaProgress, StableLeader].contains(&CheckKind::of(old)) {
            notes.push(format!(
                "the run failed `{}`, but what it stored does not prove that: {}",
                old.checker, old.reason
            ));
        }
    }
    stored.retain(|it| match CheckKind::of(it) {
        // Earlier versions convicted where this one has no result.
        Outage | ReplicaProgress | StableLeader => {
            it.verdict != Verdict::Invalid && it.verdict != Verdict::Valid
        }
        kind => !kind.is_of_history(),
    });
    let taken = take_over(&mut results.checks, stored.into_iter());
    let passed = results
        .checks
        .extract_if(of_liveness.., |it| it.verdict == Verdict::Valid);
    let passed = Vec::from_iter(passed.map(|it| it.checker));
    for (what, names) in [
        ("checks of the nodes that passed", passed),
        (
            "these results are the run's own, since it did not store all that they rest on",
            taken,
        ),
    ] {
        notes.extend((!names.is_empty()).then(|| format!("{what}: {}", names.join(", "))));
    }
    // The history of a run that did too little, or was killed, can be judged all the same.
    let undecided = results.checks.extract_if(.., |it| {
        ![Verdict::Valid, Verdict::Invalid, Verdict::Unknown].contains(&it.verdict)
    });
    notes.extend(undecided.map(|it| format!("no result of `{}`: {}", it.checker, it.reason)));
}

/// Adds the stored results that were not repeated, and keeps the run's doubts about a violation. Returns the names of both.
fn take_over(repeated: &mut Vec<Analysis>, stored: impl Iterator<Item = Analysis>) -> Vec<String> {
    let mut names = Vec::new();
    for old in stored {
        let (name, was_doubted) = (
            old.checker.clone(),
            ![Verdict::Valid, Verdict::Invalid].contains(&old.verdict),
        );
        match repeated.iter_mut().find(|it| it.checker == name) {
            Some(new) if new.verdict == Verdict::Invalid && was_doubted => *new = old,
            Some(_) => continue,
            None => repeated.push(old),
        }
        names.push(name);
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_result_counts_if_it_is_not_repeated_or_was_in_doubt() {
        use Verdict::{Invalid, Unknown, Valid};
        let result = |(name, verdict): (&str, _)| Analysis {
            checker: name.into(),
            verdict,
            ..Analysis::default()
        };
        let mut checks =
            Vec::from([("leaders", Invalid), ("members", Invalid), ("replicas", Valid)].map(result));
        let stored = [
            ("leaders", Valid),
            ("members", Unknown),
            ("replicas", Invalid),
            ("processes", Invalid),
        ];
        assert_eq!(
            take_over(&mut checks, stored.into_iter().map(result)),
            ["members", "processes"]
        );
        assert_eq!(
            Vec::from_iter(checks.iter().map(|it| it.verdict)),
            [Invalid, Unknown, Valid, Invalid]
        );
    }
}
