//! The client of the workload `kafka`. It keeps a position for each key assigned to it, and commits what it polls.

use std::collections::BTreeMap;

use partita_history::Value;

use super::client::{CallError, Rpc, Translation, members};
use crate::{Completion, Request, kafka_micro_ops, lock, micro_ops};

/// The first offset wanted of each assigned key.
#[derive(Default)]
pub(super) struct Kafka(BTreeMap<Value, i64>);

impl Translation for Kafka {
    async fn perform(&mut self, rpc: &mut Rpc, request: Request<'_>) -> Result<Completion, CallError> {
        let read = match (request.f, micro_ops::of(request.value).next()) {
            ("assign", _) => self.assign(rpc, request).await,
            (_, Some([f, key, message])) => {
                let members = vec![("key", key.clone()), ("msg", message.clone())];
                let offset @ Value::Int(_) = rpc.call("send", members, Some("offset")).await? else {
                    return Err(rpc.malformed("`offset` must be an integer of 64 bits"));
                };
                let step = Value::List(vec![f.clone(), key.clone(), Value::pair(offset, message.clone())]);
                return Ok(Completion::ok(Value::List(vec![step])));
            }
            _ => self.poll(rpc, request).await,
        };
        // These errors came before anything was changed, here or at the node.
        match read {
            Err(CallError::NoReply(why) | CallError::Refused(_, why)) => {
                Ok(Completion::refused(request, why))
            }
            other => other,
        }
    }
}

impl Kafka {
    /// New keys start at 0 as in Maelstrom, so old messages are polled again and again. The committed offsets are recorded.
    async fn assign(&mut self, rpc: &mut Rpc, request: Request<'_>) -> Result<Completion, CallError> {
        let (keys, seeks_to_beginning) = kafka_micro_ops::assignment(request.value);
        let mut committed = Value::Null;
        if seeks_to_beginning {
            self.0.clear();
        } else {
            let asked = vec![("keys", Value::List(keys.to_vec()))];
            let knew = lock(&rpc.remarks.commits).knows_any(rpc.node(), keys);
            committed = rpc.call("list_committed_offsets", asked, Some("offsets")).await?;
            lock(&rpc.remarks.commits).listed(rpc.node(), knew, members(&committed));
        }
        let Some(result) = kafka_micro_ops::with_committed(request.value, &committed) else {
            return Err(rpc.malformed("`offsets` must be an object with an integer for each key"));
        };
        let position = |key: &Value| (key.clone(), self.0.get(key).copied().unwrap_or(0));
        self.0 = keys.iter().map(position).collect();
        Ok(Completion::ok(result))
    }

    async fn poll(&mut self, rpc: &mut Rpc, request: Request<'_>) -> Result<Completion, CallError> {
        let polled = rpc.call("poll", offsets(&self.0), Some("msgs")).await?;
        let Some(highest) = kafka_micro_ops::highest_offsets(&polled) else {
            return Err(
                rpc.malformed("`msgs` must be an object with a list of [offset, message] for each key")
            );
        };
        let polled = Value::map(members(&polled).iter().cloned());
        let value = Value::List(vec![Value::pair("poll".into(), polled)]);
        if !highest.is_empty()
            && let Err(error) = rpc.call("commit_offsets", offsets(&highest), None).await
        {
            // The positions stay, so that the next poll skips nothing. What was polled is evidence all the same.
            let ended = match error.is_definite() {
                true => Completion::refused(request, error.into_text()),
                false => Completion::unknown(request, error.into_text()),
            };
            return Ok(Completion { value, ..ended });
        }
        lock(&rpc.remarks.commits).acknowledged(rpc.node(), &highest);
        for (key, offset) in highest {
            let position = self.0.entry(key).or_default();
            *position = offset.saturating_add(1).max(*position);
        }
        Ok(Completion::ok(value))
    }
}

fn offsets(offsets: &BTreeMap<Value, i64>) -> Vec<(&'static str, Value)> {
    let offsets = offsets.iter().map(|(key, &offset)| (key.clone(), offset.into()));
    vec![("offsets", Value::map(offsets))]
}
