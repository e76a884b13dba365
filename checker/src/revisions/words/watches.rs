//! Puts the claims about one watch into words.

use partita_history::{OpId, Operation, counted, printable};

use super::Words;
use crate::prose::client_via;
use crate::revisions::claim::{Compaction, OfWatch};
use crate::revisions::index::Watch;
use crate::verdict::AnomalyKind;

impl Words<'_> {
    /// `watch 1 of client 2 (via n1), from revision 7`
    pub(super) fn watch(self, watch: &Watch<'_>, poll: OpId) -> String {
        let (request, poll) = (self.history.operation(watch.op), self.history.operation(poll));
        let who = client_via(Operation {
            node: poll.node.or(request.node),
            ..request
        });
        let from = match (watch.revision, watch.created) {
            (Some(revision), _) => format!("from revision {revision}"),
            (None, Some((_, Some(revision)))) => format!("created at revision {revision}"),
            _ => "from the present".to_owned(),
        };
        format!(
            "watch {} of {}, {from}",
            self.value(Some(watch.id)),
            printable(&who)
        )
    }

    /// Continues a sentence that begins with the watch.
    pub(super) fn of_watch(
        self,
        kind: AnomalyKind,
        watch: &Watch<'_>,
        poll: OpId,
        claim: &OfWatch,
    ) -> String {
        let when = self.when(poll);
        let got = |change| format!("got {} {when}", self.event(change));
        match *claim {
            OfWatch::ProgressWentBack {
                ahead: (ahead, _),
                revision,
            } => {
                format!(
                    "had reached revision {ahead}. Then, {when}, a progress notification told it revision {revision}."
                )
            }
            OfWatch::Unwanted(ref change) => format!("{}. Its keys or its filter exclude that.", got(change)),
            OfWatch::Duplicate {
                ref change,
                first,
                reached,
            } => format!(
                "{}, after events up to revision {reached}. It had got the same event {}. Events must be unique.",
                got(change),
                self.when(first)
            ),
            OfWatch::BeforeStart(ref change) => {
                let why = match (watch.revision, watch.created) {
                    (None, _) => format!(
                        "Its stream had told revision {} before the watch was requested.",
                        watch.stream_revision
                    ),
                    (Some(start), Some((_, Some(created)))) if created < start => {
                        format!(
                            "That is before its start, which was a future revision: its member was at {created}."
                        )
                    }
                    _ => "That is before its start.".to_owned(),
                };
                format!("{}. {why}", got(change))
            }
            OfWatch::Unordered {
                ref change,
                ahead: (ahead, _),
            } => {
                format!(
                    "{}, after an event of revision {ahead}. Events must be ordered.",
                    got(change)
                )
            }
            OfWatch::Overtaken {
                ref change,
                ahead: (ahead, by),
            } => format!(
                "was told {} that it had all events up to revision {ahead}. After that it {}. The progress notification overtook \
                 events, so a client that resumes from it loses them: the watch is not bookmarkable.",
                self.when(by),
                got(change)
            ),
            OfWatch::Split { ref change, .. } => {
                format!(
                    "{}, but another event of that revision in an earlier response. Revisions must be atomic.",
                    got(change)
                )
            }
            OfWatch::Cancelled {
                compaction, wanted, ..
            } => format!(
                "was cancelled {when} for a compaction at revision {compaction}. But it needed nothing below revision {wanted}, which \
                 that compaction keeps."
            ),
            OfWatch::WrongPrevious {
                ref change,
                ref value,
                modified,
                ref before,
            } => format!(
                "got {} with the previous value {}{}. But {}.",
                self.event(change),
                self.value(value.as_ref()),
                modified.map_or(String::new(), |it| format!(" of revision {it}")),
                before
                    .as_ref()
                    .map_or("the key did not hold that just before".to_owned(), |it| {
                        format!("the change before it was {}", self.event(it))
                    })
            ),
            OfWatch::Hole {
                ref first,
                more: (more, last),
                next,
                is_event,
                compaction,
            } => {
                let more = match more {
                    0 => String::new(),
                    _ => format!(", nor {} up to revision {last}", counted(more, "further event")),
                };
                let yet = match is_event {
                    true => format!("it got an event of revision {next} {when}"),
                    false => format!(
                        "a progress notification told it {when} that it had all events up to revision {next}"
                    ),
                };
                let so = match kind {
                    AnomalyKind::EarlyProgress => "it is not bookmarkable",
                    AnomalyKind::SplitRevision => "that revision was not atomic",
                    AnomalyKind::MissingFirstEvent => "it is not resumable",
                    _ => "it is not reliable",
                };
                let compaction = compaction.map_or(String::new(), |it| self.compaction(it));
                format!(
                    "never got {}{more}. Yet {yet}, so {so}.{compaction}",
                    self.event(first)
                )
            }
            OfWatch::UnseenWrite {
                write,
                key,
                is_range,
                revision,
                ..
            } => format!(
                "never got an event for {}{} from {}, which began after the watch had. Yet it got revision {revision}, whose write \
                 began later still, so it is not reliable.",
                if is_range { "the range that begins at " } else { "" },
                self.key(key),
                self.op(write)
            ),
        }
    }

    fn compaction(self, compaction: Compaction) -> String {
        match compaction {
            Compaction::Exact((at, op)) => {
                format!(" The store was compacted at exactly revision {at} (see {}), and only the delete there is missing.", self.op(op))
            }
            Compaction::Above((at, op)) => format!(
                " The store was compacted at revision {at} (see {}): a watch that is behind that must be cancelled, not moved on.",
                self.op(op)
            ),
            Compaction::Suspected => " Only a delete is missing. The history shows no compaction at that revision, but a fault or the \
                                      store itself may have made one."
                .to_owned(),
        }
    }
}
