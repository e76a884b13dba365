//! Checks of whole histories that come from outside the crate.

use partita_history::{Call, EventType, History, OpEvent, Outcome, Value};

use crate::online::{Online, Standing};
use crate::{
    Anomaly, CheckContext, CheckResult, Engine, HistoryChecker, InputError, Model, Options, Verdict,
    WitnessError,
};
use crate::{check, check_with, model, verify};

/// The last read returns this value. A prefix of a valid history may be invalid.
struct EndsWith(i64);

impl HistoryChecker for EndsWith {
    fn name(&self) -> &str {
        "ends-with"
    }

    fn summary(&self) -> &str {
        "the last read returns one value"
    }

    fn check(&self, history: &History, context: &CheckContext<'_>) -> Result<CheckResult, InputError> {
        if let Some((id, op)) = history.operations().enumerate().find(|(_, op)| op.f != "read") {
            return Err(InputError::new(id, &op, "only reads are known".to_owned()));
        }
        if (context.stop)() {
            return Ok(CheckResult::new(Verdict::Unknown, "time was up"));
        }
        // It forgets to set the verdict, which must not let a violation pass.
        let mut result = CheckResult::new(Verdict::Valid, "the last read was looked at");
        let last = history
            .operations()
            .enumerate()
            .rfind(|(_, op)| op.outcome == Outcome::Ok);
        if let Some((id, _)) = last.filter(|(_, op)| *op.output != Value::Int(self.0)) {
            result
                .anomalies
                .push(Anomaly::new(history, "wrong end", vec![id], "It ended wrongly."));
        }
        Ok(result)
    }
}

fn reads(values: &[Value]) -> History {
    let read =
        |(at, value): (u64, &Value)| Call::new(1, 2 * at..2 * at + 1, "read", ()).returned(value.clone());
    History::from_calls((0..).zip(values).map(read)).unwrap()
}

#[test]
fn a_checker_decides_and_the_rules_for_all_checks_still_hold() {
    let analyse =
        |history: &History, stop: bool| check_with(history, &EndsWith(7), &Options::default(), &|| stop);
    let verdict = |values: &[Value]| analyse(&reads(values), false).unwrap().verdict;
    assert_eq!(verdict(&[1.into(), 7.into()]), Verdict::Valid);
    assert_eq!(verdict(&[]), Verdict::NotExercised);
    assert_eq!(verdict(&[Value::unreadable(b"?"), 7.into()]), Verdict::Invalid);
    assert_eq!(
        analyse(&reads(&[7.into()]), true).unwrap().verdict,
        Verdict::Unknown
    );

    let invalid = analyse(&reads(&[7.into(), 1.into()]), false).unwrap();
    assert_eq!(
        (invalid.verdict, &*invalid.checker, &*invalid.model),
        (Verdict::Invalid, "ends-with", "ends-with")
    );
    let anomaly = &invalid.anomalies[0];
    assert_eq!(
        (anomaly.culprit, anomaly.prefix_events, anomaly.involved.len()),
        (1, 4, 1)
    );

    let write = History::from_calls([Call::new(1, 0..1, "write", 7)]).unwrap();
    assert!(
        analyse(&write, false)
            .unwrap_err()
            .to_string()
            .ends_with("only reads are known")
    );
}

#[test]
fn a_registered_checker_is_a_model_that_is_never_searched_nor_asked_about_prefixes() {
    model::add_checkers(&[&EndsWith(7)]);
    let model = Model::by_name("ends-with").unwrap();
    assert!(!model.has_specification() && !model.has_levels());
    for engine in [Engine::Auto, Engine::Monitor, Engine::Search] {
        let options = Options {
            engine,
            ..Options::default()
        };
        let verdict = |last: i64| {
            check(&reads(&[last.into()]), model, &options, &|| false)
                .unwrap()
                .verdict
        };
        assert_eq!([verdict(7), verdict(8)], [Verdict::Valid, Verdict::Invalid]);
        assert_eq!(
            verify(&reads(&[7.into()]), model, &options, &[]),
            Err(WitnessError::NoOrder)
        );
    }
    let mut online = Online::new(model, &Options::default());
    for (position, kind) in (0..2_000).zip([EventType::Invoke, EventType::Ok].into_iter().cycle()) {
        assert_eq!(
            online.push(position, &OpEvent::new(1, kind, "read", 1)).unwrap(),
            None
        );
    }
    assert!(matches!(
        online.finish()[..],
        [(None, Standing::Unknown { from: 0, .. })]
    ));
}
