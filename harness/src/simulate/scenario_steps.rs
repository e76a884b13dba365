//! The scenario of a host in words.

use partita_history::{clock, counted};
use partita_simulator::{Absence, Scenario};

/// A line with the size of a shrunk scenario, and one for each fault.
pub(crate) fn of(scenario: &Scenario) -> Vec<String> {
    let mut entries = Vec::from_iter(&scenario.schedule.0);
    entries.sort_by_key(|it| it.at_us);
    let healed_us = scenario.options.faulty_ms * 1_000;
    let faults = entries.into_iter().map(|it| {
        let at = clock(it.at_us * 1_000, 3);
        let is_instant = it.fault.is_request();
        match it.for_us == 0 || is_instant {
            true => format!("{at}: {}", it.fault),
            false => format!(
                "{at}: {}, until {}",
                it.fault,
                clock(healed_us.min(it.at_us + it.for_us) * 1_000, 3)
            ),
        }
    });
    let requests = scenario
        .turns
        .as_ref()
        .map(|it| format!(" and {}", counted(it.len() as u64, "request")));
    let start = format!(
        "{} at first, {}{} until {}, and then the recovery{}",
        counted(scenario.options.nodes as u64, "voter"),
        counted(scenario.schedule.0.len() as u64, "fault"),
        requests.unwrap_or_default(),
        clock(healed_us * 1_000, 3),
        match scenario
            .host
            .as_ref()
            .filter(|it| it.bare_majority)
            .map(|it| it.absence)
        {
            Some(Absence::CutOff) => ", which begins with a bare majority if the members allow that",
            Some(Absence::StuckDisk) => ", which begins with the stuck disks of a minority",
            Some(Absence::Bridge) => ", which begins with a minority that reaches only one other node",
            None => "",
        }
    );
    [start].into_iter().chain(faults).collect()
}
