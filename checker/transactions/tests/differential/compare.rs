//! Asks the checker and the oracle, and compares.

use partita_history::History;
use partita_transactions::{
    AnomalyKind, Holds, Level, Objects, Options, Report, check, check_strong_session_causal, verify,
};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use crate::by_themselves::{LeftOut, kept_level};
use crate::histories::{lagging, random};
use crate::oracle::Oracle;
use crate::{reasons, statements};

/// What came of many histories.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tally {
    /// How many there were.
    pub(crate) histories: u64,
    /// How many answers were left open.
    pub(crate) open: u64,
    /// How many serial orders were re-checked.
    pub(crate) proofs: u64,
    /// How many there should have been.
    pub(crate) provable: u64,
    /// How many anomalies of a search were verified.
    pub(crate) refutations: u64,
    /// How many histories kept to each level.
    pub(crate) held: [u64; Level::ALL.len()],
}

/// Judges the history that a seed gives, twice.
///
/// # Errors
/// The history, and how the answers differ.
pub(crate) fn compare(seed: u64, objects: Objects, tally: &mut Tally) -> Result<(), String> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    compare_on(random(&mut rng, objects, &[]), seed, objects, tally)
}

/// Compares the checker with the oracle on any small history. The seed chooses the level that is asked for.
pub(crate) fn compare_on(
    history: History,
    seed: u64,
    objects: Objects,
    tally: &mut Tally,
) -> Result<(), String> {
    let options = Options {
        objects,
        consistency: Level::ALL[seed as usize % Level::ALL.len()],
        order: true,
        ..Options::default()
    };
    let report = check(&history, &options, &|| false).map_err(|error| format!("seed {seed}: {error}"))?;
    if let Some(order) = &report.order {
        verify(&history, &options, order)
            .map_err(|error| format!("seed {seed}: {error}\n{}\n{order:?}", shown(&history)))?;
        tally.proofs += 1;
    }
    let [truth @ .., is_session_causal] = Oracle::new(&history, objects).levels();
    let causal =
        check_strong_session_causal(&history, &options, &|| false).map_err(|error| error.to_string())?;
    let expected = if is_session_causal { Holds::Yes } else { Holds::No };
    let holds = |level: &Level| truth[*level as usize];
    let is_too_strong = |kind: partita_transactions::AnomalyKind| {
        Level::ALL
            .into_iter()
            .filter(holds)
            .any(|level| kind.breaks(level))
    };
    if causal.verdict != expected
        || causal.anomalies.is_empty() != is_session_causal
        || causal.anomalies.iter().any(|anomaly| is_too_strong(anomaly.kind))
    {
        return Err(format!(
            "seed {seed}: with sessions, causal is {expected:?}\n{}\n{causal:?}",
            shown(&history)
        ));
    }
    tally.histories += 1;
    let serial = Some(options.consistency).filter(|it| it.implies(Level::Serializable));
    tally.provable += u64::from(holds(&serial.unwrap_or(Level::Serializable)));
    for (rung, is_true) in report.ladder.iter().zip(truth) {
        tally.held[rung.level as usize] += u64::from(is_true);
        match (rung.holds, is_true) {
            (Holds::Yes, true) | (Holds::No, false) => {}
            (Holds::Unknown, _) => tally.open += 1,
            (holds, _) => {
                return Err(format!(
                    "seed {seed}: {} holds: {is_true}; the checker says {holds:?}\n{}\n{}",
                    rung.level,
                    shown(&history),
                    stories(&report)
                ));
            }
        }
    }
    reasons::fit(&report, &truth)
        .map_err(|wrong| format!("seed {seed}: {wrong}\n{}\n{}", shown(&history), stories(&report)))
}

/// Verifies what the anomalies say of the history that a seed gives, and that the transactions which they name prove them.
///
/// # Errors
/// What is wrong, with the story and the history.
pub(crate) fn verify_anomalies(seed: u64, tally: &mut Tally) -> Result<(), String> {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let objects = [Objects::Lists, Objects::Registers, Objects::Registers][seed as usize % 3];
    let history = match seed % 3 {
        0 | 1 => random(rng, objects, &[]),
        _ => lagging(rng, 5 + seed % 20, 2 + seed / 20 % 5, 4),
    };
    let options = Options {
        objects,
        consistency: Level::ALL[seed as usize / 3 % Level::ALL.len()],
        ..Options::default()
    };
    let report = check(&history, &options, &|| false).map_err(|error| error.to_string())?;
    let causal =
        check_strong_session_causal(&history, &options, &|| false).map_err(|error| error.to_string())?;
    for anomaly in report.anomalies.iter().chain(&causal.anomalies) {
        let is_searched = anomaly
            .story
            .contains("The reads do not show the order of all writes");
        tally.refutations += u64::from(is_searched);
        let kept = |left_out| {
            let named = &anomaly.operations;
            let level = kept_level(&history, objects, named, left_out, anomaly.kind.forbidden_by())?;
            Some(format!(
                "{named:?} keep to {level} if the others are {left_out:?}"
            ))
        };
        // Unless other reads contradict it, a value that nobody wrote is taken for the initial one.
        let is_proved_by_all = anomaly.kind == AnomalyKind::ReadFromNowhere;
        let flaw = statements::false_one(&history, anomaly)
            .or_else(|| kept(LeftOut::Unknown).filter(|_| !is_proved_by_all))
            .or_else(|| is_searched.then(|| kept(LeftOut::Gone))?);
        if let Some(flaw) = flaw {
            return Err(format!(
                "seed {seed}: {flaw}\n{}\n{}",
                anomaly.story,
                shown(&history)
            ));
        }
    }
    Ok(())
}

fn stories(report: &Report) -> String {
    let stories = report.anomalies.iter();
    let stories = stories.map(|anomaly| format!("- {}: {}", anomaly.kind.name(), anomaly.story));
    stories.collect::<Vec<_>>().join("\n")
}

pub(crate) fn shown(history: &History) -> String {
    let lines = history.operations().enumerate().map(|(id, it)| {
        let ended = it.completed.map(|moment| moment.position);
        format!(
            "T{id} client {} {}-{ended:?} {:?} {}",
            it.process,
            it.invoked.position,
            it.outcome,
            if it.outcome == partita_history::Outcome::Ok {
                it.output
            } else {
                it.input
            }
        )
    });
    lines.collect::<Vec<_>>().join("\n")
}
