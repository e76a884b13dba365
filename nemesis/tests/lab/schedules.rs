//! Schedules of faults: their order, and healing when one is stopped, dropped or panics.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use partita_generator::faults::PlannedFault;
use partita_generator::settings::Settings;
use partita_history::{FaultOutcome, FaultPhase, FaultValue};
use partita_nemesis::fault::{BoxFuture, ClusterObserver, Status};
use partita_nemesis::schedule::{self, Nemesis, verify_healed};
use partita_skip::wait_limit;

use crate::fixture::{Fixture, NODES};

pub(crate) fn planned(id: u64, at_ms: u64, for_ms: u64, fault: &str, shape: &str) -> PlannedFault {
    PlannedFault {
        id,
        at_ms,
        for_ms,
        fault: fault.into(),
        shape: shape.into(),
        required: false,
        when: None,
        seed: id + 40,
        settings: Settings::default(),
    }
}

fn forever_ms() -> u64 {
    partita_skip::beyond_wait_limit().as_secs() * 1_000
}

pub(crate) type Events = Arc<Mutex<Vec<(String, FaultValue)>>>;

pub(crate) fn nemesis(fixture: &Fixture) -> (Nemesis, Events) {
    let events = Events::default();
    let told = Arc::clone(&events);
    let begun = Instant::now();
    let nemesis = Nemesis {
        context: fixture.context.clone(),
        sink: Arc::new(move |name, value| told.lock().unwrap().push((name.to_owned(), value))),
        clock: Arc::new(move || u64::try_from(begun.elapsed().as_nanos()).unwrap()),
    };
    (nemesis, events)
}

pub(crate) async fn schedules(fixture: &Fixture) {
    println!("  schedules");
    let (nemesis, events) = nemesis(fixture);
    let schedule = [
        planned(0, 0, forever_ms(), "partition", "halves"),
        planned(1, 200, 700, "pause", "one"),
        planned(2, 400, 600, "kill", "minority"),
        planned(3, 600, 300, "partition", "one-way-in"),
        planned(4, 700, 200, "kill", "one"),
        planned(5, forever_ms(), 300, "kill", "all"),
    ];
    let (stop, stopped) = tokio::sync::watch::channel(false);
    // When all others are over, stopping heals the first fault and cancels the last.
    let stopping = async {
        let over = || {
            let events = events.lock().unwrap();
            events
                .iter()
                .filter(|(_, value)| value.phase == FaultPhase::Healed)
                .count()
                >= 4
        };
        while !over() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        stop.send_replace(true);
    };
    let (result, ()) = tokio::join!(schedule::run(&nemesis, &schedule, stopped), stopping);
    result.unwrap();
    verify_healed(fixture.cluster()).await.unwrap();
    let events = std::mem::take(&mut *events.lock().unwrap());
    for (name, value) in events.iter() {
        println!(
            "    {name} {} {:?} {:?}: {}: {}",
            value.id, value.phase, value.outcome, value.what, value.evidence
        );
    }
    for id in 0..5 {
        let phases: Vec<FaultPhase> = events
            .iter()
            .filter(|(_, value)| value.id == id)
            .map(|(_, value)| value.phase)
            .collect();
        assert_eq!(
            phases,
            [FaultPhase::Planned, FaultPhase::Injected, FaultPhase::Healed],
            "fault {id}"
        );
    }
    assert!(
        events
            .iter()
            .all(|(_, value)| value.id != 5 && value.outcome != Some(FaultOutcome::Skipped))
    );
    // The second partition did not wait until the first was healed; the second kill did.
    let position = |id, phase| {
        events
            .iter()
            .position(|(_, value)| value.id == id && value.phase == phase)
            .unwrap()
    };
    assert!(position(3, FaultPhase::Injected) < position(0, FaultPhase::Healed));
    assert!(position(2, FaultPhase::Healed) < position(4, FaultPhase::Injected));
    let unknown = [planned(0, 0, 1, "flood", "all")];
    let (_stop, stopped) = tokio::sync::watch::channel(false);
    assert!(
        schedule::run(&nemesis, &unknown, stopped)
            .await
            .unwrap_err()
            .to_string()
            .contains("flood")
    );
}

pub(crate) async fn dropped_schedule(fixture: &Fixture) {
    println!("  a schedule that is dropped");
    let (nemesis, events) = nemesis(fixture);
    let schedule = [
        planned(0, 0, forever_ms(), "partition", "halves"),
        planned(1, 0, forever_ms(), "pause", "one"),
        planned(2, 0, forever_ms(), "kill", "leader"),
    ];
    let (_stop, stopped) = tokio::sync::watch::channel(false);
    let all_injected = async {
        let injected = || {
            let events = events.lock().unwrap();
            events
                .iter()
                .filter(|(_, value)| value.phase == FaultPhase::Injected)
                .count()
        };
        while injected() < schedule.len() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::select! {
        ended = schedule::run(&nemesis, &schedule, stopped) => panic!("it ended by itself: {ended:?}"),
        () = all_injected => {}
    }
    let begun = Instant::now();
    while let Err(leftovers) = verify_healed(fixture.cluster()).await {
        assert!(begun.elapsed() < wait_limit(), "{leftovers:?}");
    }
    for node in 0..NODES {
        fixture.wait_until_it_answers(node).await;
    }
}

/// Knows nothing and panics when asked for the second time.
struct PanickingObserver(AtomicBool);

impl ClusterObserver for PanickingObserver {
    fn roles(&self) -> BoxFuture<'_, BTreeMap<String, String>> {
        assert!(!self.0.swap(true, Relaxed), "this panic is part of the test");
        Box::pin(async { BTreeMap::new() })
    }

    fn answers<'a>(&'a self, _: &'a str) -> BoxFuture<'a, bool> {
        Box::pin(async { true })
    }

    fn look(&self) -> BoxFuture<'_, Vec<Option<Status>>> {
        Box::pin(async { Vec::new() })
    }
}

pub(crate) async fn panicking_schedule(fixture: &Fixture) {
    println!("  a schedule with a fault that panics");
    let (mut nemesis, _) = nemesis(fixture);
    nemesis.context.observer = Arc::new(PanickingObserver(AtomicBool::new(false)));
    let schedule = [
        planned(0, 0, forever_ms(), "pause", "all"),
        planned(1, 300, forever_ms(), "kill", "one"),
    ];
    let (_stop, stopped) = tokio::sync::watch::channel(false);
    let error = schedule::run(&nemesis, &schedule, stopped).await.unwrap_err();
    assert!(error.to_string().contains("panicked"), "{error}");
    verify_healed(fixture.cluster()).await.unwrap();
}
