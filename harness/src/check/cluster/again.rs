//! The checks of a stored run's nodes, for `partita check`.

use std::path::Path;

use partita_checker::{Analysis, Verdict};
use partita_history::History;
use partita_reports::run::Summary;

use super::ClusterChecks;
use crate::check::liveness::{Liveness, Stored};
use crate::check::node_record::NodeRecord;
use crate::os::files;
use crate::verdict::{CheckKind, CheckResults};

/// Returns the results, and adds to the `notes`. There are none unless `run` is the directory of a run.
pub(crate) fn check(run: &Path, history: &History, notes: &mut Vec<String>) -> anyhow::Result<CheckResults> {
    let mut results = CheckResults::default();
    if !run.is_dir() {
        return Ok(results);
    }
    let record = NodeRecord::read(run)?;
    let ClusterChecks {
        leaders,
        members,
        replicas,
        ..
    } = ClusterChecks::of(&record, history);
    for (kind, outcome) in [
        (CheckKind::Replicas, replicas),
        (CheckKind::Members, members),
        (CheckKind::Leaders, leaders),
    ] {
        outcome.into_iter().for_each(|it| results.add(kind, it));
    }
    if let Some(stored) = Stored::read(run)? {
        let liveness = Liveness::measure(stored.conditions, history, &record);
        liveness
            .checks()
            .into_iter()
            .for_each(|(kind, it)| results.add(kind, it));
        notes.extend(
            liveness
                .facts()
                .iter()
                .map(|(name, text)| format!("{name}: {text}")),
        );
    }
    notes.extend(results.gaps.iter().map(|it| format!("not checked: {}", it.what)));
    // A killed run has no verdict.
    let stored = files::read_json::<Summary>(&run.join("verdict.json")).unwrap_or_default();
    let gaps = Vec::from_iter(results.gaps.iter().map(|it| it.kind));
    let stored = stored.checks.into_iter().filter(|it| {
        let kind = CheckKind::of(it);
        !kind.is_of_history() && !gaps.contains(&kind)
    });
    let taken = take_over(&mut results.checks, stored);
    if !taken.is_empty() {
        notes.push(format!(
            "these results are the run's own, since it did not store all that they rest on: {}",
            taken.join(", ")
        ));
    }
    // The history of a run that did too little, or was killed, can be judged all the same.
    let undecided = results.checks.extract_if(.., |it| {
        ![Verdict::Valid, Verdict::Invalid, Verdict::Unknown].contains(&it.verdict)
    });
    notes.extend(undecided.map(|it| format!("no result of `{}`: {}", it.checker, it.reason)));
    Ok(results)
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
