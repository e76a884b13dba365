//! Parses the requests of a history of the object `mvcc` into the index.

use std::ops::Range;

use partita_history::{History, OpId, Operation, Outcome, Value};

use super::demux_watch_responses::Streams;
use super::fields::{Parsed, asked_revision, flag, integer, list, map, revision};
use super::index::{Condition, Grant, Index, Key, NEVER, Read, Request, RequestStep, Revision, Source};
use crate::input_error::InputError;
use crate::interruption::Interruption;

impl<'h> Index<'h> {
    pub(super) fn new(
        history: &'h History,
        with_reads: bool,
        interruption: &Interruption<'_>,
    ) -> Result<Index<'h>, InputError> {
        let mut index = Index::default();
        index.lacks_writers = history.dialect().lacks_clients;
        index.is_shared = index.lacks_writers;
        let mut streams = Streams::default();
        for (id, op) in history.operations().enumerate() {
            let entries = index.entries.len();
            index.is_shared |= op.key.is_some();
            match op.f {
                "range" if !with_reads => Ok(()),
                "put" | "delete" | "range" | "txn" => index.request(id, &op),
                "compact" | "grant" | "revoke" => index.maintenance(id, &op),
                "watch" | "progress" | "cancel" | "poll" => streams.add(&mut index, id, &op),
                _ => Err("expected put, delete, range, txn, compact, grant, revoke, watch, progress, cancel or poll".into()),
            }
            .map_err(|message| InputError::new(id, &op, message))?;
            interruption.before(1 + index.entries.len() - entries)?;
        }
        streams.end(&mut index.watches);
        index.compactions.sort_unstable();
        index.sort_keys();
        for request in index.requests.iter().filter(|it| it.wrote == Some(true)) {
            if request
                .taken
                .is_some_and(|it| changes_a_key_twice(index.branch(request, it)))
            {
                let message =
                    "the transaction changes one key twice, but a revision holds one change of each key";
                return Err(InputError::new(
                    request.op,
                    &history.operation(request.op),
                    message.into(),
                ));
            }
        }
        Ok(index)
    }

    fn request(&mut self, id: OpId, op: &Operation<'h>) -> Parsed<()> {
        let result = result_of(op)?;
        let (first_step, first_condition) = (self.steps.len(), self.conditions.len());
        let mut taken = (op.outcome == Outcome::Ok).then_some(0);
        let mut branches = [first_step..first_step + 1, 0..0];
        if op.f == "txn" {
            for condition in list(map(op.input)?, "if")?.unwrap_or_default() {
                self.condition(op.key, condition)?;
            }
            if self.conditions.len() > first_condition || result.get("succeeded").is_some() {
                taken = flag(result, "succeeded")?.map(|succeeded| usize::from(!succeeded));
            }
            for (branch, name) in ["then", "else"].into_iter().enumerate() {
                let results = list(result, "results")?.filter(|_| taken == Some(branch));
                branches[branch] = self.steps_of(id, op, name, results)?;
            }
        } else {
            self.step(id, op.key, op.f, op.input, result)?;
        }
        let wrote = taken.and_then(|taken| {
            let wrote = self.steps[branches[taken].clone()].iter().map(|step| match step {
                RequestStep::Put { .. } => Some(true),
                RequestStep::Delete { deleted, .. } => deleted.map(|count| count > 0),
                RequestStep::Range(_) => Some(false),
            });
            wrote
                .max_by_key(|it| (*it == Some(true), it.is_none()))
                .unwrap_or(Some(false))
        });
        let revision = revision(result, "revision")?;
        self.reached.extend(revision.map(|it| (it, id)));
        self.requests.push(Request {
            op: id,
            outcome: op.outcome,
            invoked: op.invoked.position,
            revision,
            conditions: first_condition..self.conditions.len(),
            branches,
            taken,
            wrote,
        });
        // Which of a transaction's reads was refused is not known.
        let asked = self.steps[first_step..].iter().filter_map(|step| match step {
            RequestStep::Range(read) => read.revision,
            _ => None,
        });
        if let Some((lowest, highest)) = asked.clone().min().zip(asked.max()) {
            self.refusal(id, op, lowest + 1, highest);
        }
        Ok(())
    }

    fn refusal(&mut self, id: OpId, op: &Operation<'_>, compacted: Revision, future: Revision) {
        let error = op
            .error
            .filter(|_| op.outcome == Outcome::Fail)
            .unwrap_or_default();
        if error.starts_with("compacted") {
            self.compacted.push((compacted, id));
            self.reached.push((compacted, id));
        } else if error.starts_with("future revision") {
            self.refused_as_future.push((future, id));
        }
    }

    fn condition(&mut self, namespace: Option<&'h Value>, of: &'h Value) -> Parsed<()> {
        let key = self.key(namespace, of)?;
        let (modified, version) = (integer(of, "mod")?, integer(of, "version")?);
        let known = 1 + usize::from(modified.or(version).is_some());
        if !matches!(of, Value::Map(map) if map.entries().len() == known) {
            return Err("expected a condition with `key`, and either `mod` or `version`".into());
        }
        self.conditions.push(Condition {
            key,
            is_version: version.is_some(),
            equals: modified.or(version).unwrap_or(0),
        });
        Ok(())
    }

    fn steps_of(
        &mut self,
        id: OpId,
        op: &Operation<'h>,
        branch: &str,
        results: Option<&'h [Value]>,
    ) -> Parsed<Range<usize>> {
        let (first, steps) = (self.steps.len(), list(op.input, branch)?.unwrap_or_default());
        if results.is_some_and(|it| it.len() != steps.len()) {
            return Err(format!("expected one result for each step of `{branch}`"));
        }
        for (at, step) in steps.iter().enumerate() {
            let named = |f| Some((f, step.get(f)?));
            let (f, input) = (["put", "delete", "range"].into_iter().find_map(named))
                .ok_or("expected a step with the member `put`, `delete` or `range`")?;
            self.step(id, op.key, f, input, results.map_or(&Value::Null, |it| &it[at]))?;
        }
        Ok(first..self.steps.len())
    }

    fn step(
        &mut self,
        id: OpId,
        namespace: Option<&'h Value>,
        f: &str,
        input: &'h Value,
        result: &'h Value,
    ) -> Parsed<()> {
        let selection = self.selection(namespace, input)?;
        let step = match f {
            "put" => RequestStep::Put {
                key: selection.key,
                value: input.member("value"),
                lease: integer(input, "lease")?.unwrap_or(0),
            },
            "delete" => RequestStep::Delete {
                selection,
                deleted: integer(result, "deleted")?,
            },
            _ => {
                let (first, entries) = (self.entries.len(), list(result, "entries")?);
                for entry in entries.unwrap_or_default() {
                    self.entry(id, namespace, Source::Read, entry)?;
                }
                RequestStep::Range(Read {
                    selection,
                    revision: asked_revision(input)?,
                    limit: integer(input, "limit")?.filter(|&it| it > 0),
                    entries: entries.map(|_| first..self.entries.len()),
                    count: integer(result, "count")?,
                })
            }
        };
        self.steps.push(step);
        Ok(())
    }

    fn maintenance(&mut self, id: OpId, op: &Operation<'h>) -> Parsed<()> {
        let reported = revision(result_of(op)?, "revision")?;
        self.reached.extend(reported.map(|it| (it, id)));
        let may_have_happened = op.outcome != Outcome::Fail;
        if op.f == "compact" {
            let at = asked_revision(map(op.input)?)?.unwrap_or(0);
            self.refusal(id, op, at, at);
            self.compactions.extend(may_have_happened.then_some((at, id)));
            self.compacted
                .extend((op.outcome == Outcome::Ok).then_some((at, id)));
            return Ok(());
        }
        let lease = integer(map(op.input)?, "lease")?.ok_or("expected a member `lease`")?;
        match op.f {
            _ if !may_have_happened => {}
            "grant" => {
                let grants = self.grants.entry((op.key, lease)).or_default();
                let (acknowledged, revision) = grants
                    .last()
                    .map_or((u32::MAX, NEVER), |it| (it.acknowledged, it.revision));
                let end = op.deadline().unwrap_or(u32::MAX);
                grants.push(Grant {
                    invoked: op.invoked.position,
                    acknowledged: acknowledged.min(end),
                    all_acknowledged: grants.last().map_or(end, |it| it.all_acknowledged.max(end)),
                    revision: revision.max(reported.unwrap_or(Revision::MAX)),
                });
            }
            _ => self.revocations.push((id, (op.key, lease), reported)),
        }
        Ok(())
    }
}

/// Null unless the operation ended ok with a result.
fn result_of<'h>(op: &Operation<'h>) -> Parsed<&'h Value> {
    match op.outcome == Outcome::Ok && !op.output.is_null() {
        true => map(op.output),
        false => Ok(&Value::Null),
    }
}

fn changes_a_key_twice(steps: &[RequestStep<'_>]) -> bool {
    if steps.len() < 2 {
        return false;
    }
    let put = |step: &RequestStep<'_>| match *step {
        RequestStep::Put { key, .. } => Some(key),
        _ => None,
    };
    let mut puts: Vec<Key> = steps.iter().filter_map(put).collect();
    puts.sort_unstable();
    let deletes_a_put = |step: &RequestStep<'_>| match *step {
        RequestStep::Delete { selection, deleted } if deleted != Some(0) => {
            let next = puts.get(puts.partition_point(|&it| it < selection.key));
            next.is_some_and(|key| selection.keys().contains(key))
        }
        _ => false,
    };
    puts.windows(2).any(|it| it[0] == it[1]) || steps.iter().any(deletes_a_put)
}
