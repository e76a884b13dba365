//! Repeats a run of a host, and shows it at one moment. Its transcript then ends there, so that a debugger does too.

use std::collections::BTreeMap;
use std::path::Path;

use partita_simulator::{EventKind, Scenario, TraceEvent};

use super::runner::Runner;
use super::{Hosted, store};
use crate::plan::Until;
use crate::reproduce::replay_until::Stopped;
use crate::simulate::run_directory::RunDirectory;
use crate::verdict::failure::{Failure, usage};

/// How many events before the moment are shown. The logs have all.
const EVENTS_MAX: usize = 60;

pub(crate) fn replay(
    hosted: &Hosted,
    scenario: Scenario,
    until: Until,
    runs_dir: &Path,
) -> Result<Stopped, Failure> {
    let judged = Runner::new(hosted).replay(&hosted.adopt(scenario), true)?;
    if let Some(error) = judged.error {
        return Err(anyhow::Error::msg(error).into());
    }
    let recorded = &judged.run.recorded;
    let time_us = match until {
        Until::Time(time) => u64::try_from(time.as_micros())
            .ok()
            .filter(|it| *it <= recorded.report.virtual_us),
        Until::Message(id) => (recorded.events.iter())
            .find(|it| matches!(it.what, EventKind::Sent { message, .. } if message == id))
            .map(|it| it.time_us),
    };
    let seconds = recorded.report.virtual_us as f64 / 1e6;
    let time_us = time_us.ok_or_else(|| usage!("the run ends at {seconds:.3} s, before {until}"))?;
    let directory = RunDirectory::create(None, runs_dir, &hosted.host.name).map_err(Failure::Usage)?;
    store::write_until(hosted, &judged, time_us, &directory)?;
    let events = &recorded.events[..recorded.events.partition_point(|it| it.time_us <= time_us)];
    let told = |it: &TraceEvent| {
        let node = String::from_iter(it.node.iter().map(|node| format!("{node} ")));
        (it.time_us.cast_signed(), format!("{node}{}", it.what))
    };
    Ok(Stopped {
        run_dir: directory.path.clone(),
        events: events[events.len().saturating_sub(EVENTS_MAX)..]
            .iter()
            .map(told)
            .collect(),
        state: states(events),
    })
}

/// What each node has last said of itself.
fn states(events: &[TraceEvent]) -> Vec<String> {
    let mut states = BTreeMap::<&str, (String, Option<u64>)>::new();
    for (node, what) in events
        .iter()
        .filter_map(|it| Some((it.node.as_deref()?, &it.what)))
    {
        match what {
            EventKind::Started => drop(states.insert(node, ("is starting".into(), None))),
            EventKind::Crashed { .. } => drop(states.insert(node, ("is down".into(), None))),
            EventKind::Became { .. } => states.entry(node).or_default().0 = what.to_string(),
            EventKind::Applied { index } => states.entry(node).or_default().1 = Some(*index),
            _ => {}
        }
    }
    let told = |(node, (state, position)): (_, (String, Option<u64>))| match position {
        Some(position) => format!("{node} {state}, at position {position}"),
        None => format!("{node} {state}"),
    };
    states.into_iter().map(told).collect()
}
