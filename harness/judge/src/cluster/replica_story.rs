//! Says since when replicas have differed, and which operations wrote what they have.

use partita_history::{History, Operation, Outcome, Value, clock, object, printable};
use partita_stored_run::crash_between::crash_between;

use super::replica_trail::{Compared, Divergence, Variant};

/// So many characters of an error are shown.
const ERROR_MAX: usize = 100;

/// The earliest time at which they are known to have differed.
pub(crate) fn since(divergence: &Divergence, history: &History) -> u64 {
    match divergence {
        Divergence::Item { variants, seen, .. } => {
            first_two(variants, history).map_or(*seen, |[_, second]| second.0)
        }
        Divergence::Sums { different, .. } => different.known(),
        Divergence::Applied { seen, .. } | Divergence::Once { seen, .. } => *seen,
    }
}

/// The sentences that follow the one that says what differs, without the last full stop.
pub(super) fn told(divergence: &Divergence, history: &History) -> String {
    let since = since(divergence, history);
    let known = format!("They have differed since {} at the latest", clock(since, 3));
    let text = match divergence {
        Divergence::Item { name, variants, .. } => {
            let how = first_two(variants, history).map_or(String::new(), |[(time, first), (_, second)]| {
                format!(
                    ": by then {second} had its {name}, and {first} had its own by {}",
                    clock(*time, 3)
                )
            });
            let origins = variants.iter().filter_map(|it| origin(it, history, since));
            Vec::from_iter(origins.chain([known + &how])).join(". ")
        }
        Divergence::Sums {
            nodes: [one, other],
            same,
            different,
        } => {
            let at = |it: &Compared| {
                let [a, b] = it.times.map(|time| clock(time, 3));
                format!("position {} ({one} at {a}, {other} at {b})", it.position)
            };
            let before = same.as_ref().map_or_else(
                || "no samples of them agree".to_owned(),
                |it| format!("the last that agree are of {}", at(it)),
            );
            format!(
                "{known}: the sampled checksums of {one} and {other} differ from {} on, and {before}",
                at(different)
            )
        }
        Divergence::Once { .. } => format!("That was seen at {}", clock(since, 3)),
        Divergence::Applied { after, .. } => format!("{known}, in an entry after position {after}"),
    };
    printable(&text).into_owned()
}

/// The first two nodes that had different entries at one place of the log, each with its time.
fn first_two<'v>(variants: &'v [Variant], history: &History) -> Option<[&'v (u64, String); 2]> {
    let reached = variants.iter().filter_map(|it| {
        // An entry that nobody had sent by then has replaced or damaged another, and no sample shows when.
        let sent = writers(it, history).first()?.invoked.time;
        it.reached.as_ref().filter(|(time, _)| sent <= *time)
    });
    let mut reached = Vec::from_iter(reached);
    reached.sort_unstable();
    reached.first_chunk().copied()
}

/// All operations that tried to write it.
fn writers<'h>(variant: &Variant, history: &'h History) -> Vec<Operation<'h>> {
    let Some((key, value)) = &variant.written else {
        return Vec::new();
    };
    let writes = |it: &Operation<'_>| match it.f {
        "send" | "txn" => {
            let mut steps = it.input.items().iter();
            steps.any(|step| matches!(step.items(), [_, to, what] if (to, what) == (key, value)))
        }
        _ if it.key.unwrap_or(&Value::Null) != key => false,
        "cas" => it.input.as_pair().is_some_and(|(_, to)| to == value),
        f => it.input == value && f != "remove" && !object::signature(f).is_read_only,
    };
    history.operations().filter(writes).collect()
}

fn origin(variant: &Variant, history: &History, since: u64) -> Option<String> {
    let (key, value) = variant.written.as_ref()?;
    let what = format!("The {value} in {key} on {}", variant.nodes.join(", "));
    let it = match writers(variant, history)[..] {
        // A client may store an operation in another form than the history has.
        [] => return None,
        [only] => only,
        ref several => return Some(format!("{what} was sent by {} operations", several.len())),
    };
    let via = it.node.map_or(String::new(), |node| format!(" (via {node})"));
    let error = it
        .error
        .map_or(String::new(), |error| format!(" ({error:.ERROR_MAX$})"));
    let end = match (it.outcome, it.completed) {
        (Outcome::Ok, Some(end)) => format!("acknowledged at {}", clock(end.time, 3)),
        (Outcome::Fail, Some(end)) => format!("reported as failed at {}{error}", clock(end.time, 3)),
        _ => format!("never acknowledged{error}"),
    };
    let crash = variant.nodes.iter().find_map(|node| {
        let (fault, _) = crash_between(history, Some(node), it.invoked.time, since)?;
        let was = &fault.value.effect.as_ref()?.nodes_were;
        (it.outcome != Outcome::Ok && !was.is_empty())
            .then(|| format!("; {node} was {was} at about {}", clock(fault.time, 3)))
    });
    Some(format!(
        "{what} is from the {} that client {}{via} began at {}, which was {end}{}",
        it.f,
        it.process,
        clock(it.invoked.time, 3),
        crash.unwrap_or_default()
    ))
}

#[cfg(test)]
mod tests {
    use partita_history::Call;

    use super::*;

    #[test]
    fn an_entry_is_traced_to_its_operation_and_dated_only_if_that_had_begun() {
        const S: u64 = 1_000_000_000;
        let history = History::from_calls([
            Call::new(0, S..2 * S, "write", 20).on("r").via("n1").unknown(),
            Call::new(1, S..2 * S, "write", 55).on("other"),
            Call::new(2, 3 * S..4 * S, "cas", [20, 55]).on("r").via("n2"),
        ])
        .unwrap();
        let variant = |node: &str, value: i64, reached: u64| Variant {
            nodes: vec![node.into()],
            written: Some(("r".into(), value.into())),
            reached: Some((reached * S, node.into())),
        };
        let apart = |reached| Divergence::Item {
            name: "message 18".into(),
            variants: vec![variant("n1", 20, 7), variant("n2", 55, reached)],
            seen: 9 * S,
        };
        assert_eq!(
            told(&apart(5), &history),
            "The 20 in r on n1 is from the write that client 0 (via n1) began at 1.000 s, which was never acknowledged. The 55 in r on \
             n2 is from the cas that client 2 (via n2) began at 3.000 s, which was acknowledged at 4.000 s. They have differed since \
             7.000 s at the latest: by then n1 had its message 18, and n2 had its own by 5.000 s"
        );
        assert_eq!(since(&apart(2), &history), 9 * S);
    }
}
