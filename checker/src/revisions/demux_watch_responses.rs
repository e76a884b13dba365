//! Sorts the responses on each client's stream by the watch that they are for.

use partita_history::{OpId, Operation, Outcome, Value, printable};
use rustc_hash::FxHashMap;

use super::fields::{Parsed, asked_revision, flag, list, map, revision, text};
use super::index::{Arrival, Watch};
use super::index::{Index, NEVER, Revision, Source};
use crate::unreadable_results::shown;

#[derive(Default)]
struct Stream {
    /// The watches that neither side has cancelled, and how many notifications each has been given.
    active: FxHashMap<usize, usize>,
    first_watch: Option<usize>,
    revision: Option<Revision>,
    requests: usize,
    /// The notifications for the whole stream.
    notifications: Vec<Arrival>,
    /// The last of the notifications that is lower than the one before it, or 0.
    went_back: usize,
}

impl Stream {
    /// Gives a watch the notifications since its last response. Those at the ends of the run, and one step back, say all
    /// that the run does; a copy of each for every watch would take quadratic memory.
    fn notify(&mut self, number: usize, watch: &mut Watch<'_>) {
        let (all, Some(given)) = (&self.notifications, self.active.get_mut(&number)) else {
            return;
        };
        let (from, end) = (std::mem::replace(given, all.len()), all.len());
        if watch.arrivals.is_empty() && watch.created.is_none() {
            return;
        }
        // Since the last step back revisions only rise, and a watch that one notification speaks for is meant by the rest.
        let rising = self.went_back.max(from);
        let is_meant = |at: &usize| watch.is_meant_by(all[*at].revision, *at);
        let (mut low, mut high) = (rising, end);
        while low < high {
            let middle = low.midpoint(high);
            (low, high) = if is_meant(&middle) {
                (low, middle)
            } else {
                (middle + 1, high)
            };
        }
        let Some(first) = (from..rising).find(is_meant).or((low < end).then_some(low)) else {
            return;
        };
        let mut kept = vec![
            first,
            self.went_back.saturating_sub(1),
            self.went_back,
            all.len() - 1,
        ];
        kept.iter_mut().for_each(|at| *at = first.max(*at));
        kept.dedup();
        watch.arrivals.extend(kept.into_iter().map(|at| all[at]));
    }

    fn end(&mut self, watches: &mut [Watch<'_>]) {
        for number in self.active.keys().copied().collect::<Vec<_>>() {
            self.notify(number, &mut watches[number]);
        }
        *self = Stream::default();
    }
}

#[derive(Default)]
pub(super) struct Streams<'h> {
    by_process: FxHashMap<u64, Stream>,
    watches: FxHashMap<(u64, &'h Value), usize>,
}

impl<'h> Streams<'h> {
    pub(super) fn end(mut self, watches: &mut [Watch<'_>]) {
        self.by_process.values_mut().for_each(|it| it.end(watches));
    }

    pub(super) fn add(&mut self, index: &mut Index<'h>, id: OpId, op: &Operation<'h>) -> Parsed<()> {
        let stream = self.by_process.entry(op.process).or_default();
        let name = || {
            op.input
                .get("watch")
                .ok_or("expected a member `watch`, with the id of the watch")
        };
        match op.f {
            "watch" => {
                if flag(op.input, "move")? == Some(true) {
                    stream.end(&mut index.watches);
                }
                let watch = Watch {
                    op: id,
                    id: name()?,
                    namespace: op.key,
                    selection: index.selection(op.key, op.input)?,
                    filter: text(op.input, "filter")?.map(event_type).transpose()?,
                    revision: asked_revision(op.input)?,
                    stream_revision: stream.revision.unwrap_or(NEVER),
                    created: None,
                    arrivals: Vec::new(),
                    compacted: None,
                    earlier_requests: stream.requests,
                };
                if op.outcome != Outcome::Fail {
                    let number = index.watches.len();
                    let first = *stream.first_watch.get_or_insert(number);
                    let earlier = self.watches.insert((op.process, watch.id), number);
                    if earlier.is_some_and(|it| it >= first) {
                        return Err("an earlier watch on this stream has the same id, so their responses can't be told apart; give each its own".into());
                    }
                    stream.active.insert(number, stream.notifications.len());
                    index.watches.push(watch);
                }
            }
            "progress" => stream.requests += usize::from(op.outcome != Outcome::Fail),
            // From here on a notification may leave the watch out, even before `canceled` arrives.
            "cancel" => {
                if let Some(&number) = self.watches.get(&(op.process, name()?)) {
                    stream.notify(number, &mut index.watches[number]);
                    stream.active.remove(&number);
                }
            }
            _ => match op.output {
                Value::List(responses) if op.outcome == Outcome::Ok => {
                    let mut highest = None;
                    for response in responses {
                        highest = highest.max(self.response(index, id, op.process, map(response)?)?);
                    }
                    index.reached.extend(highest.map(|it| (it, id)));
                }
                output if output.is_null() || op.outcome != Outcome::Ok => {}
                output => {
                    return Err(format!(
                        "expected a list of responses, but found {}",
                        output.kind()
                    ));
                }
            },
        }
        Ok(())
    }

    /// Returns the highest revision that the response reports.
    fn response(
        &mut self,
        index: &mut Index<'h>,
        poll: OpId,
        process: u64,
        response: &'h Value,
    ) -> Parsed<Option<Revision>> {
        let stream = self.by_process.entry(process).or_default();
        if response.get("closed").is_some() {
            stream.end(&mut index.watches);
            return Ok(None);
        }
        let reported = revision(response, "revision")?;
        let events = list(response, "events")?.unwrap_or_default();
        let is_created = flag(response, "created")? == Some(true);
        let is_canceled = flag(response, "canceled")? == Some(true);
        let progress = reported.filter(|_| events.is_empty() && !is_created && !is_canceled);
        let progress = progress.map(|revision| Arrival {
            poll,
            revision,
            event: None,
            has_previous: false,
            begins_response: true,
        });
        stream.revision = stream.revision.max(reported);
        let Some(id) = response.get("watch") else {
            if !events.is_empty() {
                return Err("expected a member `watch` beside `events`".into());
            }
            if let Some(progress) = progress {
                if stream
                    .notifications
                    .last()
                    .is_some_and(|it| it.revision > progress.revision)
                {
                    stream.went_back = stream.notifications.len();
                }
                stream.notifications.push(progress);
            }
            return Ok(reported);
        };
        let unknown = || {
            format!(
                "a response is for watch {}, which this process has not requested",
                printable(&shown(id))
            )
        };
        let number = *self.watches.get(&(process, id)).ok_or_else(unknown)?;
        stream.notify(number, &mut index.watches[number]);
        let (namespace, mut highest) = (index.watches[number].namespace, reported);
        for (at, event) in events.iter().enumerate() {
            let source = text(event, "type")?.map_or(Ok(Source::PutEvent), event_type)?;
            let entry = index.entry(poll, namespace, source, event)?;
            let modified = index.entries[entry]
                .modified
                .or(reported.filter(|_| events.len() == 1));
            index.entries[entry].modified = modified;
            highest = highest.max(modified);
            let previous = event.get("prev").filter(|it| !it.is_null());
            if let Some(previous) = previous {
                index.entry(poll, namespace, Source::Previous, previous)?;
            }
            index.watches[number].arrivals.push(Arrival {
                poll,
                revision: modified.ok_or("expected the revision of each event as its member `mod`")?,
                event: Some(entry),
                has_previous: previous.is_some(),
                begins_response: at == 0,
            });
        }
        let watch = &mut index.watches[number];
        watch.arrivals.extend(progress);
        if is_created {
            watch.created.get_or_insert((poll, reported));
        }
        if is_canceled {
            stream.active.remove(&number);
            if let Some(compacted) = revision(response, "compacted")?.filter(|&it| it > 0) {
                watch.compacted.get_or_insert((compacted, poll));
                index.compacted.push((compacted, poll));
                index.compactions.push((compacted, poll));
            }
        }
        Ok(highest)
    }
}

fn event_type(name: &str) -> Parsed<Source> {
    match name {
        "put" => Ok(Source::PutEvent),
        "delete" => Ok(Source::DeleteEvent),
        _ => Err("expected \"put\" or \"delete\" as a type of events".into()),
    }
}
