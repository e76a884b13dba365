//! Why one transaction came before another, in words.

use partita_history::{OpId, Value, clock};

use crate::cycle::Link;
use crate::display::{list, name, short};
use crate::micro_ops::{Micro, elements, micros};
use crate::version_index::{Act, NONE, Scene, Txn};
use crate::{Edge, EdgeKind, Objects};

/// The edge with its reason.
pub(crate) fn edge(scene: &Scene<'_>, link: Link) -> Edge {
    let (key, why) = match link.kind {
        EdgeKind::WriteWrite if link.is_update => updated(scene, link),
        EdgeKind::WriteWrite => overwrote(scene, link),
        EdgeKind::WriteRead => read_it(scene, link),
        EdgeKind::ReadWrite => missed(scene, link),
        EdgeKind::Process => (None, in_process(scene, link)),
        EdgeKind::RealTime => (None, in_time(scene, link)),
    };
    Edge {
        before: link.before as OpId,
        after: link.after as OpId,
        kind: link.kind,
        key: key.map(|key| scene.keys[key as usize].clone()),
        why,
    }
}

fn in_process(scene: &Scene<'_>, link: Link) -> String {
    let process = scene.history.operation(link.after as OpId).process;
    let client = match scene.history.process_name(process) {
        Some(name) => name.to_owned(),
        None => format!("client {process}"),
    };
    format!("{client} did {} before {}", name(link.before), name(link.after))
}

fn in_time(scene: &Scene<'_>, link: Link) -> String {
    let [before, after] = [link.before, link.after].map(|txn| scene.history.operation(txn as OpId));
    let ended = before.completed.map_or(0, |moment| moment.time);
    let (before, after_name) = (name(link.before), name(link.after));
    match after.invoked.time.checked_sub(ended) {
        Some(gap) if gap > 0 => format!("{before} had ended {} before {after_name} began", span(gap)),
        _ => format!("{before} had ended when {after_name} began"),
    }
}

/// A length of time, with so many digits as matter.
fn span(time: u64) -> String {
    match time {
        0..10_000 => format!("{time} ns"),
        10_000..10_000_000 => format!("{} µs", time / 1_000),
        10_000_000..10_000_000_000 => format!("{} ms", time / 1_000_000),
        _ => clock(time, 1),
    }
}

fn writes(scene: &Scene<'_>, txn: Txn) -> impl Iterator<Item = Act> {
    let acts = scene.acts_of(txn).iter().copied();
    acts.filter(|act| act.is_write())
}

fn reads(scene: &Scene<'_>, txn: Txn) -> impl Iterator<Item = Act> {
    let acts = scene.acts_of(txn).iter().copied();
    acts.filter(|act| !act.is_write())
}

/// The value of a write.
pub(crate) fn written<'a>(scene: &Scene<'a>, txn: Txn, write: Act) -> &'a Value {
    let number = writes(scene, txn).position(|act| act == write).unwrap_or(0);
    let operation = scene.history.operation(txn as OpId);
    let mut values = micros(&operation, scene.objects).filter_map(|step| match step {
        Micro::Write(_, value) => Some(value),
        Micro::Read(..) => None,
    });
    values.nth(number).unwrap_or(&Value::Null)
}

/// What a transaction found, as `x = [1, 2]`.
pub(crate) fn found(scene: &Scene<'_>, txn: Txn, read: Act) -> String {
    let key = scene.keys[read.key() as usize];
    let operation = scene.history.operation(txn as OpId);
    let mut values = micros(&operation, scene.objects).filter_map(|step| match step {
        Micro::Read(name, value) if name == key => Some(value),
        _ => None,
    });
    let shown = match scene.objects {
        Objects::Lists => {
            let mut lists = values.filter_map(elements);
            lists
                .find(|elements| elements.len() == read.at as usize)
                .map(list)
        }
        Objects::Registers => {
            let writer = read
                .at
                .checked_sub(1)
                .map(|place| scene.writers_of(read.key())[place as usize]);
            let value = writer.filter(|&writer| writer != NONE).and_then(|writer| {
                let write =
                    writes(scene, writer).find(|act| act.key() == read.key() && act.at + 1 == read.at)?;
                Some(written(scene, writer, write))
            });
            value.or_else(|| values.next_back()).map(short)
        }
    };
    format!("{key} = {}", shown.unwrap_or_default())
}

pub(crate) fn wrote(scene: &Scene<'_>, txn: Txn, write: Act) -> String {
    let (value, key) = (
        short(written(scene, txn, write)),
        scene.keys[write.key() as usize],
    );
    match scene.objects {
        Objects::Lists => format!("{} appended {value} to {key}", name(txn)),
        Objects::Registers => format!("{} wrote {key} = {value}", name(txn)),
    }
}

fn read_it(scene: &Scene<'_>, link: Link) -> (Option<u32>, String) {
    let (writer, reader) = (link.before, link.after);
    let seen = reads(scene, reader).find_map(|read| {
        let place = read.at.checked_sub(1)?;
        let is_it = scene.writers_of(read.key()).get(place as usize) == Some(&writer);
        let write = writes(scene, writer).find(|act| act.key() == read.key() && act.at == place)?;
        is_it.then_some((read, write))
    });
    let Some((read, write)) = seen else {
        return (None, format!("{} read what {} wrote", name(reader), name(writer)));
    };
    let why = format!(
        "{}, and {} read {}",
        wrote(scene, writer, write),
        name(reader),
        found(scene, reader, read)
    );
    (Some(read.key()), why)
}

fn missed(scene: &Scene<'_>, link: Link) -> (Option<u32>, String) {
    let (reader, writer) = (link.before, link.after);
    let lacking = reads(scene, reader).find_map(|read| {
        let next = scene.next_writer(read.key(), read.at);
        let is_later = |act: &Act| {
            act.key() == read.key()
                && act.at >= read.at
                && (next == Some(writer) || next.is_none() && act.at >= scene.ordered[act.key() as usize])
        };
        Some((read, writes(scene, writer).find(is_later)?))
    });
    let any = || {
        reads(scene, reader).find_map(|read| {
            let write = writes(scene, writer).find(|act| act.key() == read.key() && act.at + 1 != read.at)?;
            Some((read, write))
        })
    };
    let Some((read, write)) = lacking.or_else(any) else {
        return (
            None,
            format!("{} missed what {} wrote", name(reader), name(writer)),
        );
    };
    let (found, value) = (found(scene, reader, read), short(written(scene, writer, write)));
    let why = match scene.objects {
        Objects::Lists => format!(
            "{} read {found}, which lacks {value}, appended by {}",
            name(reader),
            name(writer)
        ),
        Objects::Registers => format!(
            "{} read {found}, which {} overwrote with {value}",
            name(reader),
            name(writer)
        ),
    };
    (Some(read.key()), why)
}

fn overwrote(scene: &Scene<'_>, link: Link) -> (Option<u32>, String) {
    let (earlier, later) = (link.before, link.after);
    let both = writes(scene, later).find_map(|write| {
        let before = writes(scene, earlier).filter(|act| act.key() == write.key());
        let last = before.max_by_key(|act| act.at)?;
        let ordered = scene.ordered[write.key() as usize];
        let is_known = scene.objects == Objects::Registers || last.at < write.at && last.at < ordered;
        is_known.then_some((last, write, write.at < ordered))
    });
    match both {
        Some((before, write, is_read)) => {
            let first = wrote(scene, earlier, before);
            let second = short(written(scene, later, write));
            let why = match (is_read, scene.objects) {
                (true, Objects::Lists) => format!("{first}, and {} appended {second} behind it", name(later)),
                (false, Objects::Lists) => format!(
                    "{first}, which was read, and {} appended {second}, which is in none of these reads",
                    name(later)
                ),
                (_, Objects::Registers) => {
                    format!("{first}, and {} overwrote that with {second}", name(later))
                }
            };
            (Some(write.key()), why)
        }
        None => updated(scene, link),
    }
}

/// The earlier one read the last version, and changed the key; so the later one came later, if no update was lost.
fn updated(scene: &Scene<'_>, link: Link) -> (Option<u32>, String) {
    let shared = reads(scene, link.before).find_map(|read| {
        let write = |txn| writes(scene, txn).find(|act| act.key() == read.key());
        write(link.before)?;
        Some((read, write(link.after)?))
    });
    let Some((read, write)) = shared else {
        return (
            None,
            format!("{} overwrote what {} wrote", name(link.after), name(link.before)),
        );
    };
    let why = format!(
        "{} read {} and changed it, and no update was lost, so {} wrote {} there later",
        name(link.before),
        found(scene, link.before, read),
        name(link.after),
        short(written(scene, link.after, write))
    );
    (Some(read.key()), why)
}
