//! What clients do with their watch streams.
//!
//! Every second client is restless: it opens and cancels watches, moves between members, and now and then stops reading. The
//! others keep a few watches at one member, through whatever happens to it.

use std::collections::BTreeMap;

use partita_generator::{Op, Random};
use partita_history::{EventType, OpEvent, Value};
use rand::RngExt;
use rand::seq::IteratorRandom;

use super::reads_and_writes::{Store, all_keys, one_key, selection};
use super::{Fields, Style, map, number, op};

/// The most watches of a client that reads.
const WATCHES_MAX: usize = 3;
/// A slow reader opens so many watches, and reads nothing for so many revisions. That is about 200 kB, which fills the buffers
/// of HTTP/2 and then the server's own queue. Meanwhile it opens one more watch every few revisions.
const SLOW_WATCHES: usize = 32;
const SLOW_REVISIONS: i64 = 60;
const REVISIONS_PER_WATCH: i64 = 4;
const SLOW_NS_MAX: u64 = 6_000_000_000;
/// A revision so far ahead is not reached in a run.
const FAR_AHEAD: i64 = 1_000_000_000;

struct Watch {
    /// Its selection and options.
    members: Fields,
    /// The first revision that it has not got; none until that is known.
    next: Option<i64>,
}

#[derive(Default)]
struct Stream {
    is_restless: bool,
    open: BTreeMap<i64, Watch>,
    /// Watches that are to be opened, most of them again.
    wanted: Vec<Watch>,
    /// Its last operation opened a watch, which may still be catching up.
    has_just_opened: bool,
    is_listing: bool,
}

impl Stream {
    fn close(&mut self) {
        self.wanted.extend(std::mem::take(&mut self.open).into_values());
        self.wanted.truncate(WATCHES_MAX);
    }
}

/// The one client that doesn't read at present.
struct SlowReader {
    process: u64,
    from_revision: i64,
    until_time: u64,
}

pub(super) struct Watchers {
    style: Style,
    streams: BTreeMap<u64, Stream>,
    slow: Option<SlowReader>,
    /// The first slow reader comes at once, so that short runs have one.
    was_slow: bool,
    last_id: i64,
}

impl Watchers {
    pub(super) fn new(style: Style) -> Watchers {
        Watchers {
            style,
            streams: BTreeMap::new(),
            slow: None,
            was_slow: false,
            last_id: 0,
        }
    }

    /// The client's next operation on its stream; none while it is a slow reader with nothing to open.
    pub(super) fn next(&mut self, process: u64, now: u64, store: &Store, rng: &mut Random) -> Option<Op> {
        let is_restless = self.streams.values().filter(|it| it.is_restless).count() * 2 <= self.streams.len();
        let stream = self.streams.entry(process).or_insert_with(|| Stream {
            is_restless,
            ..Stream::default()
        });
        let is_full = self.style == Style::Watch;
        let has_just_opened = std::mem::take(&mut stream.has_just_opened);
        self.slow
            .take_if(|slow| now > slow.until_time || store.revision > slow.from_revision + SLOW_REVISIONS);
        let mut moves = false;
        let watch = if let Some(watch) = stream.wanted.pop() {
            moves = stream.is_restless && stream.open.is_empty() && rng.random_ratio(1, 2);
            watch
        } else if let Some(slow) = self.slow.as_mut().filter(|slow| slow.process == process) {
            let more = (store.revision - slow.from_revision) / REVISIONS_PER_WATCH;
            let next = match stream.open.len().checked_sub(SLOW_WATCHES) {
                _ if !is_full => return None,
                None => {
                    slow.from_revision = store.revision;
                    None
                }
                Some(opened) if opened as i64 >= more => return None,
                Some(_) if rng.random() => Some(store.some_revision(rng)),
                Some(_) => Some((store.revision - SLOW_REVISIONS).max(1)),
            };
            Watch {
                members: [all_keys(), vec![("prev", true.into())]].concat(),
                next,
            }
        } else if stream.open.is_empty() && self.style == Style::Kubernetes {
            stream.is_listing = true;
            return Some(op("range", map(all_keys())));
        } else {
            let has_room = stream.open.len() < WATCHES_MAX;
            let is_crowded = stream.open.len() > WATCHES_MAX;
            match (stream.is_restless, rng.random_range(0..200)) {
                _ if stream.open.is_empty() => new_watch(self.style, store, rng),
                (_, 0..100) if is_full && has_just_opened => return Some(op("progress", Value::Null)),
                (_, 0..6) if is_full => return Some(op("progress", Value::Null)),
                (true, dice) if is_full && (dice < 20 || (is_crowded && dice < 120)) => {
                    let id = *stream.open.keys().choose(rng)?;
                    stream.open.remove(&id);
                    return Some(op("cancel", map([("watch", id.into())])));
                }
                (_, 20..60) if has_room && self.style != Style::Kubernetes => {
                    new_watch(self.style, store, rng)
                }
                (true, 197) if !is_crowded => {
                    stream.close();
                    moves = true;
                    stream.wanted.pop()?
                }
                (true, dice) if self.slow.is_none() && !is_crowded && (dice >= 198 || !self.was_slow) => {
                    self.was_slow = true;
                    self.slow = Some(SlowReader {
                        process,
                        from_revision: store.revision,
                        until_time: now + SLOW_NS_MAX,
                    });
                    return None;
                }
                _ => return Some(op("poll", Value::Null)),
            }
        };
        self.last_id += 1;
        let mut members = watch.members.clone();
        members.push(("watch", self.last_id.into()));
        members.extend(watch.next.map(|next| ("revision", next.into())));
        members.extend(moves.then(|| ("move", true.into())));
        stream.open.insert(self.last_id, watch);
        stream.has_just_opened = true;
        Some(op("watch", map(members)))
    }

    /// Learns from an operation that has ended.
    pub(super) fn update(&mut self, argument: &Value, event: &OpEvent, store: &mut Store) {
        if event.kind == EventType::Info {
            self.streams.remove(&event.process);
        }
        let Some(stream) = self.streams.get_mut(&event.process) else {
            return;
        };
        let has_listed = std::mem::take(&mut stream.is_listing);
        match (&*event.f, event.kind) {
            ("range", EventType::Ok) if has_listed => stream.wanted.push(Watch {
                members: [all_keys(), vec![("prev", true.into()), ("progress", true.into())]].concat(),
                next: number(&event.value, "revision").map(|revision| revision + 1),
            }),
            ("watch", EventType::Fail) => {
                let refused = number(argument, "watch").and_then(|id| stream.open.remove(&id));
                // If others are open, the client polls first, and learns whether the stream is gone.
                stream.wanted.extend(refused.filter(|_| stream.open.is_empty()));
            }
            ("poll", EventType::Ok) => {
                for response in event.value.items() {
                    receive(self.style, stream, response, store);
                }
            }
            _ => {}
        }
    }
}

fn new_watch(style: Style, store: &Store, rng: &mut Random) -> Watch {
    let mut members = match (style, rng.random()) {
        (Style::PlainWatch, true) => one_key(rng),
        (Style::PlainWatch, false) => all_keys(),
        _ => selection(rng),
    };
    let next = match rng.random_range(0..8) {
        0 => Some(store.revision + FAR_AHEAD),
        1 | 2 => None,
        _ => Some(store.some_revision(rng)),
    };
    if style == Style::Watch {
        members.extend(rng.random_ratio(1, 2).then(|| ("prev", true.into())));
        members.extend(rng.random_ratio(1, 3).then(|| ("progress", true.into())));
        match rng.random_range(0..16) {
            0 => members.push(("filter", "put".into())),
            1 => members.push(("filter", "delete".into())),
            _ => {}
        }
    }
    Watch { members, next }
}

/// Moves a watch on by a response, so that it would resume in the right place.
fn receive(style: Style, stream: &mut Stream, response: &Value, store: &mut Store) {
    if !response.member("closed").is_null() {
        return stream.close();
    }
    let Some(id) = number(response, "watch") else {
        return;
    };
    if !response.member("canceled").is_null() {
        let compacted = number(response, "compacted");
        store.compacted = store.compacted.max(compacted.unwrap_or(0));
        // Kubernetes lists again. Others go on with the oldest revision that is left.
        let resumes = compacted.is_some() && style != Style::Kubernetes && stream.open.len() <= WATCHES_MAX;
        let watch = stream.open.remove(&id).filter(|_| resumes);
        return stream.wanted.extend(watch.map(|watch| Watch {
            next: compacted,
            ..watch
        }));
    }
    let Some(watch) = stream.open.get_mut(&id) else {
        return;
    };
    let reached = match response.member("events").items().last() {
        Some(event) => number(event, "mod"),
        None if response.member("created").is_null() || watch.next.is_none() => number(response, "revision"),
        None => None,
    };
    watch.next = watch.next.max(reached.map(|revision| revision + 1));
}
