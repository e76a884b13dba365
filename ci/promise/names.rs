//! The items that the manual names, and that none of its examples uses. `check` only compiles this file.

use partita::checker::{CheckContext, HistoryChecker, InputError, Operation, Value, check_with};
use partita::fault::{Fault, FaultFacts};
use partita::model::{Model, Specification};
use partita::target::{Target, TargetFacts};
use partita::workload::Workload;
use partita_checker::transactions::{Options, check_strong_session_causal};

fn registers(
    target: &'static dyn Target,
    workload: &'static dyn Workload,
    model: fn() -> Model,
    checker: &'static dyn HistoryChecker,
    fault: &'static dyn Fault,
) {
    let _ = partita::test(target).workload(workload).model(model()).checker(checker).fault(fault);
    let _ = partita::Partita::new().target(target).workload(workload).model(model()).checker(checker).fault(fault);
    let _: (TargetFacts, FaultFacts) = (target.facts(), fault.facts());
    let _ = (TargetFacts::default().has_leader, FaultFacts::default(), workload.model(), workload.extra_checks());
}

fn checks(history: &partita::checker::History, checker: &dyn HistoryChecker, context: &CheckContext, a: Operation) {
    let _ = check_with(history, checker, &Default::default(), context.stop);
    let _ = (context.wants_findings, a.precedes(&a), a.invoked.time, a.completed.map(|it| it.time));
    let _ = (InputError::new(0, &a, "why".into()), Value::unreadable(b"text"), Options::default().initial);
}

fn simulates<P: partita_protocols::Protocol>() {
    let _ = partita_simulator::find_failure::<P>(0..1, &Default::default());
}

fn main() {}
