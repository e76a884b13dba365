//! Shared by the faults that change clocks: which clocks are hit, and how the change is drawn and described.

use std::collections::BTreeMap;

use partita_generator::settings::Settings;
use partita_generator::{Random, random};
use partita_history::ClockChange;
use rand::RngExt;

use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use super::{Allowed, Category, Setting};
use crate::clock::{self, ClockFault, ClockKind, Mechanism, UNIT};
use crate::fault_evidence::FaultEvidence;

/// The defaults of a fault that changes clocks.
pub(super) const CLOCK_FAULT: Builtin = Builtin {
    category: Category::Clock,
    impossible: || clock::mechanism().err().map(ToString::to_string),
    impossible_with,
    in_virtual_time: true,
    mechanism: || clock::mechanism().ok().map(|mechanism| mechanism.to_string()),
    ..Builtin::PLAIN
};

/// Draws the change of one clock. It must also draw the values that are set, so that setting one does not change the others.
pub(super) type DrawChange = fn(ClockKind, &mut Random, &Settings) -> ClockFault;

/// Which clocks are changed.
pub(super) const CLOCK: Setting = Setting {
    name: "clock",
    summary: "which clock is changed; \"both\": each by an amount of its own",
    allowed: Allowed::Word(&[WALL, MONOTONIC, "both"]),
};
pub(super) const WALL: &str = "wall";
const MONOTONIC: &str = "monotonic";

/// The clocks that are asked for; `None` if that is left to the seed.
fn asked_for(settings: &Settings) -> Option<&'static [ClockKind]> {
    let [wall, monotonic] = &ClockKind::ALL;
    Some(match settings.text(CLOCK.name)? {
        WALL => std::slice::from_ref(wall),
        MONOTONIC => std::slice::from_ref(monotonic),
        _ => &ClockKind::ALL,
    })
}

/// The change to each clock of a victim.
type ClockChanges = BTreeMap<ClockKind, ClockFault>;

/// Why the clocks that are asked for can't be changed on this machine where others can, and what to do about it.
fn impossible_with(settings: &Settings) -> Option<String> {
    let asked_for = asked_for(settings)?;
    let means = clock::mechanism().ok()?;
    let is_out_of_reach = matches!(means, Mechanism::Preload(_)) && asked_for.contains(&ClockKind::Monotonic);
    is_out_of_reach.then(|| {
        format!(
            "the monotonic clock can't be changed by {means}: set clock = \"{WALL}\", or let processes be traced (see `partita \
             doctor`)"
        )
    })
}

pub(super) async fn inject(hit: Hit<'_>, draw: DrawChange) -> Injection {
    let (cluster, id) = (hit.cluster, hit.id);
    hit.running()?;
    // Victims that are down are included: the change applies when they start.
    let possible = cluster
        .on_each(&hit.victims, |_, node| node.changeable_clocks())
        .await;
    let mut victims = Vec::new();
    for (&node, possible) in hit.victims.iter().zip(possible) {
        let (name, possible) = (cluster.name(node), possible?);
        victims.push(Victim { node, name, possible });
    }
    let changed = draw_for(hit.seed, hit.settings, &victims, draw)?;
    let (mut what, mut clocks) = (Vec::new(), Vec::new());
    for (name, changes) in changed
        .iter()
        .map(|(&node, changes)| (cluster.name(node), changes))
    {
        what.push(format!("{name}: {}", describe(changes)));
        clocks.extend(changes.iter().map(|(&kind, &change)| as_data(name, kind, change)));
    }
    let changes = changed.clone();
    let probes = cluster.on_each(&hit.victims, move |index, node| {
        node.change_clocks(id, changes[&index].clone())
    });
    let evidence = FaultEvidence::from_iter(probes.await);
    let mut injected = hit.injected(hit.victims.clone(), evidence, move |context, nodes| async move {
        let kinds = move |index| changed[&index].keys().copied().collect();
        let probes = context
            .cluster
            .on_each(&nodes, move |index, node| node.restore_clocks(id, kinds(index)));
        FaultEvidence::from_iter(probes.await)
    });
    (injected.what, injected.effect.clocks) = (what.join("; "), clocks);
    Ok(injected)
}

/// A node whose clocks are to be changed.
struct Victim<'a> {
    node: usize,
    name: &'a str,
    /// The node's clocks that can be changed.
    possible: Vec<ClockKind>,
}

/// Each node draws separately, so clocks also drift apart if all are hit. The error says why a requested clock can't be
/// changed.
fn draw_for(
    seed: u64,
    settings: &Settings,
    victims: &[Victim<'_>],
    draw: DrawChange,
) -> Result<BTreeMap<usize, ClockChanges>, String> {
    let asked_for = asked_for(settings);
    let mut rng = random(seed, "clocks");
    let mut drawn = |possible: &[ClockKind]| -> ClockChanges {
        // In a machine both go wrong together, as they count the same crystal; but either may be set alone.
        let kinds: &[ClockKind] = match (rng.random_range(0..4), possible) {
            (0, _) => &[ClockKind::Wall],
            (1, [_, monotonic]) => std::slice::from_ref(monotonic),
            (_, possible) => possible,
        };
        let draw = |&kind: &ClockKind| (kind, draw(kind, &mut rng, settings));
        kinds.iter().map(draw).collect()
    };
    let changes = |victim: &Victim<'_>| -> Result<(usize, ClockChanges), String> {
        let (node, name, possible) = (victim.node, victim.name, &victim.possible);
        let drawn = drawn(possible);
        let Some(asked_for) = asked_for else {
            return Ok((node, drawn));
        };
        if let Some(other) = asked_for.iter().find(|kind| !possible.contains(kind)) {
            return Err(format!(
                "the {} clock of {name} can't be changed here",
                other.name()
            ));
        }
        // With a separate generator, so that the next node's values don't change.
        let mut rng = random(seed, &format!("clocks of {name}"));
        let mut change = |&kind: &ClockKind| {
            let change = drawn.get(&kind).copied();
            (kind, change.unwrap_or_else(|| draw(kind, &mut rng, settings)))
        };
        Ok((node, asked_for.iter().map(&mut change).collect()))
    };
    victims.iter().map(changes).collect()
}

fn describe(changes: &ClockChanges) -> String {
    let of_one = |(kind, change): (&ClockKind, &ClockFault)| {
        let seconds = |by: i64| {
            let side = if by < 0 { "behind" } else { "ahead" };
            format!("{:.3} s {side}", by.unsigned_abs() as f64 / 1e9)
        };
        let millis = |half: i64| half / 1_000_000;
        let change = match *change {
            ClockFault::Jump(by) => seconds(by),
            ClockFault::Skew(gain) => format!("{:.3} times as fast", (UNIT + gain) as f64 / UNIT as f64),
            ClockFault::Strobe { by, half } => format!("{} every other {} ms", seconds(by), millis(half)),
            ClockFault::Stutter { half } => {
                format!("rushing and creeping by turns, {} ms each", millis(half))
            }
        };
        format!("{} clock {change}", kind.name())
    };
    changes.iter().map(of_one).collect::<Vec<_>>().join(", ")
}

fn as_data(node: &str, kind: ClockKind, change: ClockFault) -> ClockChange {
    let (ahead, drift, every) = match change {
        ClockFault::Jump(by) => (Some(by), None, None),
        ClockFault::Skew(gain) => (None, Some(gain * 1_000_000 / UNIT), None),
        ClockFault::Strobe { by, half } => (Some(by), None, Some(half)),
        ClockFault::Stutter { half } => (None, None, Some(half)),
    };
    ClockChange {
        node: node.to_owned(),
        clock: kind.name().to_owned(),
        ahead_ns: ahead,
        drift_ppm: drift,
        every_ns: every.map(i64::unsigned_abs),
    }
}

/// Draws a duration in this range, in nanoseconds. Every order of magnitude is equally likely.
pub(super) fn span(rng: &mut Random, least: f64, most: f64) -> i64 {
    let power = rng.random_range(least.ln()..most.ln());
    power.exp() as i64
}

/// Draws whether it is ahead or behind.
pub(super) fn with_random_sign(rng: &mut Random, length: i64) -> i64 {
    if rng.random_bool(0.5) { length } else { -length }
}

#[cfg(test)]
mod tests {
    use partita_generator::settings::Value;

    use super::*;

    fn draw_any(_: ClockKind, rng: &mut Random, _: &Settings) -> ClockFault {
        ClockFault::Jump(rng.random_range(1..1_000_000_000))
    }

    fn victims(possible: &'static [ClockKind]) -> Vec<Victim<'static>> {
        let victim = |(node, name)| Victim {
            node,
            name,
            possible: possible.to_vec(),
        };
        ["n1", "n2", "n3"].into_iter().enumerate().map(victim).collect()
    }

    fn clock(name: &str) -> Settings {
        [(CLOCK.name, Value::Text(name.into()))].into_iter().collect()
    }

    #[test]
    fn choosing_a_clock_changes_no_other_random_value() {
        let mut seen = std::collections::BTreeSet::new();
        for seed in 0..40 {
            let drawn = draw_for(seed, &Settings::default(), &victims(&ClockKind::ALL), draw_any).unwrap();
            for (name, kinds) in [
                ("wall", vec![ClockKind::Wall]),
                ("monotonic", vec![ClockKind::Monotonic]),
                ("both", ClockKind::ALL.to_vec()),
            ] {
                let asked_for = draw_for(seed, &clock(name), &victims(&ClockKind::ALL), draw_any).unwrap();
                for (node, changes) in asked_for {
                    assert_eq!(
                        changes.keys().copied().collect::<Vec<_>>(),
                        kinds,
                        "seed {seed}: {name}"
                    );
                    for (kind, change) in changes {
                        let as_drawn = drawn[&node].get(&kind);
                        assert!(
                            as_drawn.is_none_or(|drawn| *drawn == change),
                            "seed {seed}: {name}"
                        );
                        seen.insert(as_drawn.is_none());
                    }
                }
            }
        }
        assert_eq!(seen.len(), 2, "some are drawn anyway, and some are not");
    }

    #[test]
    fn a_clock_change_is_reported_in_numbers() {
        let told = |change| {
            let told = as_data("n1", ClockKind::Wall, change);
            assert_eq!((told.node.as_str(), told.clock.as_str()), ("n1", "wall"));
            (told.ahead_ns, told.drift_ppm, told.every_ns)
        };
        assert_eq!(told(ClockFault::Jump(-5)), (Some(-5), None, None));
        assert_eq!(told(ClockFault::Skew(-UNIT / 2)), (None, Some(-500_000), None));
        assert_eq!(
            told(ClockFault::Strobe { by: 7, half: 8 }),
            (Some(7), None, Some(8))
        );
        assert_eq!(told(ClockFault::Stutter { half: 8 }), (None, None, Some(8)));
    }

    #[test]
    fn a_clock_that_cannot_be_changed_is_not_promised() {
        let victims = || victims(&[ClockKind::Wall]);
        assert!(draw_for(1, &clock("wall"), &victims(), draw_any).is_ok());
        for name in ["monotonic", "both"] {
            let why = draw_for(1, &clock(name), &victims(), draw_any).unwrap_err();
            assert_eq!(why, "the monotonic clock of n1 can't be changed here", "{name}");
        }
    }
}
