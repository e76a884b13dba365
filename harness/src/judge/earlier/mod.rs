//! Reads the runs that have no evidence: those of earlier versions, and those that broke or were killed. Only this module may read what
//! the facts of a run say.

pub(crate) mod nodes;

use std::collections::BTreeMap;
use std::path::Path;

use partita_stored_run::{RunFile, SHRUNK_STEPS, Summary};
use serde::Deserialize;

use super::circumstances::Circumstances;
use super::history::Allowances;
use super::late_work::{FinalReads, Work};
use super::work_in_flight::{NOT_CONVERGED, NOT_SETTLED};
use crate::judge::cluster::recovery_failure::{LAGS, LEADS_BEHIND, RecoveryFailure};
use crate::os::files;
use crate::verdict::doubt::NEVER_RIGHT;
use crate::verdict::{CheckKind, Doubt, NOT_RECOVERED};

/// The one member of `verdict.json` that is needed here, so that no other can keep it from being read.
#[derive(Default, Deserialize)]
struct Facts {
    facts: BTreeMap<String, String>,
}

/// What a run without evidence knows that can take a violation back. Earlier versions stored most of that only in words.
pub(crate) fn allowances(run: &Path, known: Circumstances) -> Allowances {
    let Facts { mut facts } = files::read_json(&RunFile::Verdict.of(run)).unwrap_or_default();
    let began = facts.get(partita_stored_run::FINAL_READS_BEGAN);
    let began = began.and_then(|it| {
        it.strip_suffix(" ms")?
            .parse::<u64>()
            .ok()?
            .checked_mul(1_000_000)
    });
    let in_doubt = facts.remove(NOT_SETTLED).zip(known.final_reads_began.or(began));
    Allowances {
        key_prefix: known.key_prefix,
        unpromised_kill: known.unpromised_kill,
        final_reads: in_doubt.map(|(why, began_ns)| FinalReads {
            began_ns,
            work: Work::InDoubt(why),
        }),
        unsettled: facts.remove(NOT_CONVERGED),
        has_users_client: false,
    }
}

/// What further runs have shown against the violations of such a run. It has that only in the reasons of its checks.
pub(crate) fn doubts(run: &Path) -> Vec<Doubt> {
    let Summary { checks, .. } = files::read_json(&RunFile::Verdict.of(run)).unwrap_or_default();
    let doubts = checks.iter().filter_map(|check| match &*check.reason {
        NEVER_RIGHT => Some(Doubt::NeverRight(vec![CheckKind::of(check)], String::new())),
        reason => {
            let rest = reason.strip_prefix("virtual time ")?;
            let (calls, _) = rest.split_once(", and no run in real time has confirmed")?;
            Some(Doubt::UnlikeLinux(calls.into()))
        }
    });
    doubts.collect()
}

/// The first way in which the cluster did not recover, as far as its name needs it.
pub(crate) fn failed_recovery(summary: &Summary) -> Option<RecoveryFailure> {
    let what = summary.facts.get(NOT_RECOVERED)?;
    Some(RecoveryFailure::new(what.replace(LEADS_BEHIND, LAGS)))
}

/// Whether shrinking has kept this run, at a time when it stored no cause.
pub(crate) fn is_shrunk_test_case(summary: &Summary) -> bool {
    summary.facts.contains_key(SHRUNK_STEPS)
}
