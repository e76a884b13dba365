//! Stories are checked as verdicts are: on random histories of every model, each claim is verified against the history by
//! code that shares nothing with the explainer, and no two things that a result says may contradict each other.

mod evidence;
pub(crate) mod faulty_store;
pub(crate) mod mentions;
mod verify;

use std::mem::discriminant;

use partita_history::{History, Value};
use rustc_hash::FxHashSet;

use self::evidence::ClaimEvidence;
use super::differential::UNLIMITED;
use super::{algorithms, histories, registration, specification, without_levels};
use crate::engine::Object;
use crate::engine::one_key::{self, KeyOutcome};
use crate::explain::anomaly_builder;
use crate::explain::claim::{Claim, Datum, Story};
use crate::findings::{Fate, Findings};
use crate::specification::{FailMeaning, Model, Options, Specification};
use crate::verdict::{Analysis, Anomaly, AnomalyKind};
use crate::{Check, Consistency, Holds, minimise};

/// How many variants [`Claim`] has, besides [`Claim::Unsettled`]: the random histories leave nothing open.
const KINDS: usize = 28;

fn told(history: &History, specification: &dyn Specification) -> Option<(Anomaly, Story)> {
    let all: Vec<usize> = (0..history.len()).collect();
    let mut object = Object::new(
        history,
        None,
        &all,
        specification,
        algorithms(specification),
        &|| false,
    )
    .unwrap();
    let KeyOutcome::Violated(violation) = one_key::judge(&object, UNLIMITED).outcome else {
        return None;
    };
    object.classes.add_blind(specification);
    object.monitor = object.algorithms.monitor(&object.classes, specification);
    let core = minimise::minimise(&object, &violation, UNLIMITED);
    Some(anomaly_builder::anomaly(
        &object,
        &violation,
        &core,
        registration(specification).explain,
        UNLIMITED,
    ))
}

/// All that `partita check` says.
pub(crate) fn whole_result(history: &History, model: &Model, options: &Options) -> (Analysis, Findings) {
    let check = Check {
        wants_permanent_loss: true,
        ..Check::new(history, model, options)
    };
    let (analysis, _, findings) = check.judge(&|| false).unwrap().explain(&|| false);
    (analysis, findings)
}

pub(crate) fn options(model: &str, seed: u64) -> Options {
    let initial = match model {
        "set" | "list" | "fifo-queue" | "stack" | "priority-queue" | "bag" if seed.is_multiple_of(5) => {
            Value::List(vec![2.into()])
        }
        "register" | "cas-register" | "counter" | "semaphore" if seed.is_multiple_of(5) => 2.into(),
        _ => Value::Null,
    };
    let fail = if seed.is_multiple_of(7) {
        FailMeaning::Observed
    } else {
        FailMeaning::Dropped
    };
    Options {
        initial,
        fail,
        ..Options::default()
    }
}

/// The story against the sentence on the final reads, the other anomalies and the table of items.
fn agrees(
    story: &Story,
    history: &History,
    (analysis, findings): &(Analysis, Findings),
) -> Result<(), &'static str> {
    let has_row = |item: &Value, fate| {
        findings
            .items
            .iter()
            .any(|row| row.value == *item && row.fate == fate)
    };
    let denies_loss = ["Nothing was lost", "show no loss"]
        .iter()
        .any(|it| analysis.reason.contains(it));
    if denies_loss && analysis.anomalies.iter().any(Anomaly::is_loss) {
        return Err("the verdict denies a loss that an anomaly names");
    }
    for claim in &story.claims {
        match claim {
            Claim::SeenAfter {
                datum: Datum::Item(item),
                is_only_late: true,
                ..
            } => {
                let is_about_it = |it: &&Anomaly| {
                    it.operations
                        .iter()
                        .any(|&id| history.operation(id).input == item)
                };
                if has_row(item, Fate::Lost)
                    || analysis
                        .anomalies
                        .iter()
                        .filter(is_about_it)
                        .any(Anomaly::is_loss)
                {
                    return Err("what was only late is also called lost");
                }
            }
            Claim::NotSeenAgain {
                datum: Datum::Item(item),
                again: None,
                ..
            } if has_row(item, Fate::Late) => {
                return Err("what was never seen again is also called late");
            }
            _ => {}
        }
    }
    Ok(())
}

fn verify_all(
    history: &History,
    model: &Model,
    options: &Options,
    (anomaly, story): (&Anomaly, &Story),
) -> Result<(), String> {
    let specification = specification(history, model, options);
    let result = whole_result(history, model, options);
    for anomaly in &result.0.anomalies {
        mentions::verify(history, &anomaly.story).map_err(|why| format!("{why} in: {}", anomaly.story))?;
        let mut levels = anomaly.severity.iter().flat_map(|it| &it.levels);
        let is_regular = levels.any(|it| it.consistency == Consistency::Regular && it.holds == Holds::Yes);
        if is_regular && matches!(anomaly.kind(), AnomalyKind::StaleRead | AnomalyKind::LostWrite) {
            return Err(format!("a regular register has no {}", anomaly.name));
        }
    }
    let evidence = ClaimEvidence::new(history, model.name, &*specification);
    if let Some(claim) = story.claims.iter().find(|claim| !evidence.holds(claim)) {
        return Err(format!("false: {claim:?}"));
    }
    if !evidence.is_furthest(story, anomaly.prefix_events - 1, &anomaly.blind) {
        return Err("another order gets further".to_owned());
    }
    if !evidence.is_proof(story) {
        return Err("what the story names is no violation".to_owned());
    }
    if verify::stances(story)?.len() > 1 {
        return Err("it is both lost and seen again".to_owned());
    }
    Ok(agrees(story, history, &result)?)
}

pub(crate) fn listing(history: &History) -> String {
    let line = |(id, it): (usize, partita_history::Operation<'_>)| {
        let (begun, ended) = (it.invoked.position, it.completed.map(|it| it.position));
        format!(
            "  {id}: {begun}..{ended:?} client {} {:?} {} {} {:?} {}\n",
            it.process, it.node, it.f, it.input, it.outcome, it.output
        )
    };
    history.operations().enumerate().map(line).collect()
}

#[test]
fn every_claim_is_true_and_none_contradicts_another() {
    let (mut kinds, mut wrong) = (FxHashSet::default(), Vec::new());
    for model in without_levels() {
        let first_wrong = (0..histories(2_000)).find_map(|seed| {
            let options = options(model.name, seed);
            let history = faulty_store::history(seed, model.name, &*(model.specification)(&options));
            let (anomaly, story) = told(&history, &*specification(&history, model, &options))?;
            kinds.extend(story.claims.iter().map(discriminant));
            let why = verify_all(&history, model, &options, (&anomaly, &story)).err()?;
            Some(format!(
                "{}, seed {seed}: {why}\n{}: {}\n{}",
                model.name,
                anomaly.name,
                anomaly.story,
                listing(&history)
            ))
        });
        wrong.extend(first_wrong);
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert_eq!(kinds.len(), KINDS, "each kind of claim is made");
}

#[test]
fn the_verdict_does_not_deny_a_loss_that_hides_behind_an_invented_value() {
    use partita_history::Call;
    let swap = Value::pair(Value::Null, 12.into());
    let history = History::from_calls([
        Call::new(0, 0..1, "write", 10),
        Call::new(1, 2..3, "read", ()).returned(3),
        Call::new(2, 4..5, "cas", swap),
        Call::new(0, 6..7, "write", 14),
        Call::new(1, 8..9, "read", ()).returned(14),
    ])
    .unwrap();
    let model = Model::by_name("cas-register").unwrap();
    let (analysis, findings) = whole_result(&history, model, &Options::default());
    assert!(analysis.anomalies.iter().any(Anomaly::is_loss));
    assert_eq!(findings.permanent_loss, None, "{}", analysis.reason);
}

/// The verifier can fail: it rejects the sentence that a sighting *before* the read once led to.
#[test]
fn a_sighting_before_the_read_does_not_show_that_nothing_was_lost() {
    use partita_history::Call;
    const MS: u64 = 1_000_000;
    let history = History::from_calls([
        Call::new(0, 100 * MS..110 * MS, "append", 2),
        Call::new(1, 150 * MS..160 * MS, "read", ()).returned(Value::List(vec![2.into()])),
        Call::new(2, 7_000 * MS..7_010 * MS, "read", ()).returned(Value::List(Vec::new())),
    ])
    .unwrap();
    let (model, options) = (Model::by_name("list").unwrap(), Options::default());
    let specification = (model.specification)(&options);
    let (anomaly, mut story) = told(&history, &*specification).unwrap();
    assert_eq!(anomaly.name, "lost write");
    assert_eq!(
        anomaly.story,
        "At 7.010 s client 2 was told that 2 was not in the list. But the append of 2 had been acknowledged to client 0 at \
         0.110 s, 6.89 s before this read began. Client 1 was the last to see 2, at 0.160 s."
    );
    assert_eq!(verify_all(&history, model, &options, (&anomaly, &story)), Ok(()));
    story.claims.push(Claim::SeenAfter {
        datum: Datum::Item(2.into()),
        read: 2,
        by: 1,
        is_only_late: true,
    });
    assert!(
        verify_all(&history, model, &options, (&anomaly, &story))
            .is_err_and(|why| why.starts_with("false: SeenAfter"))
    );
    assert!(mentions::verify(&history, "Client 1 saw 2 at 0.110 s.").is_err());
}

/// As when two holders of a lock overwrite each other's increments, and the run stops there.
#[test]
fn a_count_that_never_recovers_is_not_called_stale() {
    let lines = r#"{"process":0,"type":"invoke","f":"add","value":2}
{"process":0,"type":"ok","f":"add","value":2}
{"process":1,"type":"invoke","f":"read","value":null}
{"process":1,"type":"ok","f":"read","value":0}
{"process":0,"type":"invoke","f":"add","value":1}"#;
    let history = partita_history::jsonl::read(lines.as_bytes(), false).unwrap();
    let (model, options) = (Model::by_name("counter").unwrap(), Options::default());
    let (anomaly, story) = told(&history, &*(model.specification)(&options)).unwrap();
    assert_eq!(anomaly.kind(), AnomalyKind::CountTooLow);
    assert!(
        anomaly.story.ends_with("may be lost or late."),
        "{}",
        anomaly.story
    );
    assert_eq!(verify_all(&history, model, &options, (&anomaly, &story)), Ok(()));
}

#[test]
fn a_register_is_not_regular_if_only_a_compare_and_set_shows_that_a_read_is_stale() {
    use partita_history::Call;
    let history = History::from_calls([
        Call::new(0, 0..10, "write", 1),
        Call::new(1, 1..5, "cas", Value::pair(1.into(), 2.into())),
        Call::new(2, 11..12, "read", ()).returned(1),
    ])
    .unwrap();
    let (analysis, _) = whole_result(
        &history,
        Model::by_name("cas-register").unwrap(),
        &Options::default(),
    );
    let anomaly = &analysis.anomalies[0];
    assert_eq!(anomaly.kind(), AnomalyKind::StaleRead);
    let lines = anomaly.severity.as_ref().unwrap().lines().join(" ");
    assert!(lines.contains("broken: regular, safe"), "{lines}");
}
