//! Checks registers for eventual consistency.
//!
//! A write counts as overwritten if the last acknowledged write through the same node began after it ended. A
//! value with a single writer also counts as overwritten by a write through any node that had returned that
//! value.

use partita_history::{History, Value, counted};
use rustc_hash::FxHashMap;

use super::claim::{Claim, Said};
use super::evidence::{ALONE, ConvergenceEvidence, Kind};
use super::models::REGISTER;
use super::operation::Op;
use super::split_by_key::{Object, each_object};
use crate::history_checker::CheckContext;
use crate::input_error::InputError;
use crate::verdict::AnomalyKind;

const LOST: Kind = Kind {
    of: AnomalyKind::LostWrite,
    noun: "register",
    said: "with an overwritten value in a final read",
};
const NOWHERE: Kind = Kind {
    of: AnomalyKind::ReadFromNowhere,
    noun: "read",
    said: "of what nobody had written",
};

/// The last acknowledged write through each node.
///
/// Replicas that order writes by logical clocks may let the earlier of two writes win, if the later one came through a node
/// that had not heard of it. So only what a node knew counts as overwritten by it.
pub(super) struct LastWrites<'h> {
    last: FxHashMap<(Option<&'h str>, Option<u64>), Op<'h>>,
    latest: Option<Op<'h>>,
    /// Whether clients stand for nodes where those are not known. If not, all are taken to share one.
    by_client: bool,
}

impl<'h> LastWrites<'h> {
    /// The writes must come in the order of their invocations.
    fn new(writes: impl Iterator<Item = Op<'h>>, by_client: bool) -> Self {
        let mut this = LastWrites {
            last: FxHashMap::default(),
            latest: None,
            by_client,
        };
        for write in writes {
            this.last.insert(this.node(&write), write);
            this.latest = Some(write);
        }
        this
    }

    pub(super) fn by_client(writes: impl Iterator<Item = Op<'h>>) -> Self {
        LastWrites::new(writes, true)
    }

    fn node(&self, op: &Op<'h>) -> (Option<&'h str>, Option<u64>) {
        (
            op.node,
            (self.by_client && op.node.is_none()).then_some(op.process),
        )
    }

    /// A write that came through the node of this operation, after it.
    fn after(&self, op: &Op<'h>) -> Option<Op<'h>> {
        self.last
            .get(&self.node(op))
            .filter(|last| op.precedes(last))
            .copied()
    }

    /// Finds the proof that a value can't be there in the end: the last of its `writers`, if it has any, and a write that replaced
    /// it. There is a proof only if every writer was overwritten. `is_initial` says whether the value may have been there at first.
    pub(super) fn find_overwrite(
        &self,
        writers: &[Op<'h>],
        is_initial: bool,
    ) -> Option<(Option<Op<'h>>, Op<'h>)> {
        let mut found = self.latest.filter(|_| is_initial).map(|latest| (None, latest));
        for writer in writers {
            found = Some((Some(*writer), self.after(writer)?));
        }
        found
    }
}

pub(super) fn find<'h>(
    history: &'h History,
    context: &CheckContext<'_>,
) -> Result<ConvergenceEvidence<'h>, InputError> {
    let mut evidence = ConvergenceEvidence::new(history, context.options);
    let (mut confirmed, mut all) = (0, 0);
    let judged = each_object(history, &REGISTER, context, |object| {
        confirmed += u64::from(judge(object, &mut evidence)?);
        all += 1;
        Ok(())
    });
    evidence.after(judged)?;
    evidence.is_exercised = confirmed > 0;
    evidence.passed = format!(
        "Every value that was read had been written, and {} a value that was not overwritten ({confirmed} of {})",
        if evidence.is_disputed {
            "the reads that began last return"
        } else {
            "the last reads agree on"
        },
        counted(all, "register")
    );
    Ok(evidence)
}

/// Whether the register was read after an acknowledged write had ended.
fn judge<'h>(object: &Object<'h, '_>, evidence: &mut ConvergenceEvidence<'h>) -> Result<bool, InputError> {
    let finals = object.final_reads();
    evidence.note(&finals, |read| read.output);
    let words = evidence.words;
    // The position at which the first write of each value began.
    let mut written: FxHashMap<Value, u32> = FxHashMap::default();
    let (mut seen, mut writes) = (Vec::new(), Vec::new());
    for op in object.ops() {
        let class = object.classify(&op)?;
        let Some(access) = class
            .as_ref()
            .and_then(|class| object.specification.access(class))
        else {
            continue;
        };
        if let Some(value) = access.produces() {
            written.entry(value.clone()).or_insert(op.invoked.position);
            writes.push((op.id, value.clone()));
        }
        if let Some(value) = access.requires().filter(|_| op.deadline().is_some()) {
            seen.push((op.id, value.clone()));
        }
    }
    let is_initial = |value: &Value| object.initial.as_ref().is_none_or(|initial| initial == value);
    let mut invented = seen.iter().filter(|(id, value)| {
        !is_initial(value) && written.get(value).is_none_or(|&from| from > object.op(*id).end())
    });
    if let Some((id, value)) = invented.next() {
        let claim = Claim::ValueFromNowhere {
            value: value.clone(),
            read: *id,
        };
        evidence.violation(&NOWHERE, 1 + invented.count(), &finals, claim, ALONE);
    }
    let acknowledged = writes.iter().map(|(id, _)| object.op(*id)).filter(Op::is_ok);
    let last = LastWrites::new(acknowledged, false);
    // A write that the final value can't have survived.
    let overwriter = |value: &Value| {
        let of = |ops: &[(usize, Value)]| -> Vec<Op<'h>> {
            let ops = ops.iter().filter(|(_, other)| other == value);
            ops.map(|(id, _)| object.op(*id)).collect()
        };
        let writers = of(&writes);
        let by_time = last.find_overwrite(&writers, is_initial(value));
        by_time
            .map(|(writer, by)| (writer, by, None))
            .or_else(|| match writers[..] {
                // Any client that saw the value saw this very write.
                [writer] if !is_initial(value) => {
                    let replaced = |op: &Op<'h>| match op.is_ok()
                        && writes.binary_search_by_key(&op.id, |it| it.0).is_ok()
                    {
                        true => Some((Some(writer), *op, None)),
                        false => Some((Some(writer), last.after(op)?, Some(op.id))),
                    };
                    of(&seen)
                        .iter()
                        .filter(|op| !op.precedes(&writer))
                        .find_map(replaced)
                }
                _ => None,
            })
    };
    let said = |read: &Op<'h>| (read.id, Said::Value(read.output.clone()));
    let Some(read) = finals.certain.iter().chain(&finals.early).next() else {
        return Ok(false);
    };
    let differs = |other: &&Op<'h>| other.output != read.output;
    let other = finals.certain.iter().find(differs);
    let lost = [Some(read), other]
        .into_iter()
        .flatten()
        .find_map(|read| Some((read, overwriter(read.output)?)));
    match (lost, other) {
        (Some((read, (_, by, _))), _)
            if finals.certain.is_empty() || finals.is_too_soon(read, by.end_time()) =>
        {
            evidence.doubt(|| {
                format!(
                    "{}, which had been overwritten",
                    words.told(read.id, &said(read).1)
                )
            });
        }
        (Some((read, (writer, by, seen))), _) => {
            let value = writes
                .iter()
                .find(|(id, _)| *id == by.id)
                .map_or(by.input, |(_, value)| value);
            let claim = Claim::OverwrittenValue {
                writer: writer.map(|op| op.id),
                seen,
                by: by.id,
                newer: value.clone(),
                read: read.id,
            };
            evidence.violation(&LOST, 1, &finals, claim, ALONE);
        }
        (None, Some(other)) => {
            let has_unknown = writes.iter().any(|(id, _)| !object.op(*id).is_ok());
            evidence.disagreement(&finals, has_unknown, [said(other), said(read)]);
        }
        (None, None) => {
            if let Some(other) = finals.early.iter().find(differs) {
                evidence.doubt(|| format!("{}, unlike another node", words.told(other.id, &said(other).1)));
            }
        }
    }
    Ok(last.latest.is_some())
}
