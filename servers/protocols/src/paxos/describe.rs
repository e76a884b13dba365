//! The messages as people read them.

use super::ballots::{Ballot, Numbered};
use super::message::Body;
use crate::codec::Encode as _;
use crate::described::{Described, fields, or_none};
use crate::store::text;

pub(super) fn body(body: &Body) -> Described {
    let era = |ballot: &Ballot| format!("ballot {ballot}");
    let held = |it: &Option<Numbered>| {
        or_none(
            it.as_ref()
                .map(|it| format!("{} in ballot {}", text(&it.value), it.ballot)),
        )
    };
    let described = match body {
        Body::Prepare { key, ballot } | Body::Accepted { key, ballot } => {
            fields!(Replication, key).during(era(ballot)).about(key)
        }
        Body::Promise {
            key,
            ballot,
            accepted,
        } => fields!(Replication, key, accepted = held(accepted))
            .during(era(ballot))
            .about(key),
        Body::Accept { key, proposal } => fields!(Replication, key, value = text(&proposal.value))
            .during(era(&proposal.ballot))
            .about(key),
        Body::Preempted {
            key,
            ballot,
            promised,
        } => fields!(Replication, key, promised).during(era(ballot)).about(key),
        Body::Decided { key, value } => fields!(Replication, key, value = text(value)).about(key),
        Body::Inquire { key, number } => fields!(Control, key, number).about(key),
        Body::Holds {
            key,
            number,
            accepted,
        } => fields!(Control, key, number, accepted = held(accepted)).about(key),
        Body::Compare {
            after,
            upto,
            count,
            digest,
        } => fields!(
            Control,
            after = or_none(after.as_ref()),
            upto = or_none(upto.as_ref()),
            count,
            digest
        ),
        Body::Differs { upto, decisions } => {
            let decisions = Vec::from_iter(decisions.iter().map(|(_, value)| text(value))).join("; ");
            fields!(
                Replication,
                upto = or_none(upto.as_ref()),
                decisions = format!("[{decisions}]")
            )
        }
    };
    described.called(body.coded_variant())
}
