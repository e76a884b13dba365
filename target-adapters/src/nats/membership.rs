//! Decides the next step of a change of members from what the servers report.
//!
//! A server is removed from the group of all servers, because its disk is going to be wiped. That group's leader then takes it out of
//! the stream. A new server joins by itself, and gets the stream's free place (`jetstream_cluster.go`, `processRemovePeer` and
//! `processAddPeer`). The answer to a removal says nothing of the stream, so a change is done when the servers show it.

use super::monitoring::{Group, Report};
use super::server_names::node_of;
use crate::Node;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum MembershipStep {
    Done,
    Wait(&'static str),
    /// Ask the leader of all servers, at this node, to remove the server of this name.
    RemoveServer(usize, String),
    /// Ask it to take that server out of the stream. It forgets to if leadership changes at the wrong moment.
    RemovePeer(usize, String),
    /// Ask it for the stream's full number of replicas again. It may not have given the free place to a server that has joined.
    Refill(usize),
}

/// The reports of the nodes that answered.
pub(super) struct Reports<'a> {
    pub(super) cluster: &'a [Node],
    pub(super) by_node: Vec<Option<Report>>,
}

impl Reports<'_> {
    /// The node that says it leads a group, and its view. If a deposed leader says so too, it is the one that more nodes name.
    fn leader(&self, group: fn(&Report) -> Option<&Group>) -> Option<(usize, &Group)> {
        let views = self.by_node.iter().enumerate();
        let views = views.filter_map(|(node, report)| Some((node, group(report.as_ref()?)?)));
        let leaders = views.clone();
        let leaders = leaders.filter(|(node, view)| node_of(self.cluster, &view.leader) == Some(*node));
        leaders.max_by_key(|(_, own)| {
            views
                .clone()
                .filter(|(_, view)| view.leader == own.leader)
                .count()
        })
    }

    pub(super) fn stream_leader(&self) -> Option<(usize, &Group)> {
        self.leader(|report| Some(&report.stream()?.cluster))
    }

    fn meta_leader(&self) -> Option<(usize, &Group)> {
        self.leader(|report| Some(&report.meta_cluster))
    }

    fn is_majority(&self, count: usize) -> bool {
        2 * count > self.cluster.len()
    }

    /// The step towards a cluster without `node`, whose server has this name.
    pub(super) fn to_remove(&self, node: usize, name: &str) -> MembershipStep {
        let Some((at, servers)) = self.meta_leader() else {
            return MembershipStep::Wait("the servers have no leader");
        };
        let is_other = |server: &str| node_of(self.cluster, server).is_some_and(|other| other != node);
        if servers.servers().any(|server| server == name) {
            let Some((_, stream)) = self.stream_leader() else {
                return MembershipStep::Wait("the stream has no leader");
            };
            let current = stream.replicas.iter().filter(|replica| replica.current);
            let copies = current.map(|replica| &replica.name).chain([&stream.leader]);
            // NATS would remove even the last good copy. It leaves that to the operator.
            return match self.is_majority(copies.filter(|server| is_other(server)).count()) {
                true => MembershipStep::RemoveServer(at, name.to_owned()),
                false => MembershipStep::Wait("too few other replicas are up to date"),
            };
        }
        if servers
            .servers()
            .any(|server| node_of(self.cluster, server).is_none())
        {
            return MembershipStep::Wait("the leader does not know all servers by name");
        }
        let others = self
            .by_node
            .iter()
            .enumerate()
            .filter(|(other, _)| *other != node);
        let streams = others.filter_map(|(_, report)| report.as_ref()?.stream());
        let without = streams.filter(|stream| stream.cluster.servers().all(is_other));
        match self.is_majority(without.count()) {
            true => MembershipStep::Done,
            false => MembershipStep::RemovePeer(at, name.to_owned()),
        }
    }

    /// The step towards a stream with a replica at `node`, whose server has this name.
    pub(super) fn to_add(&self, node: usize, name: &str) -> MembershipStep {
        let (Some((at, servers)), Some((_, stream))) = (self.meta_leader(), self.stream_leader()) else {
            return MembershipStep::Wait("the servers or the stream have no leader");
        };
        // A server that was removed while it was joining may have got in afterwards.
        let is_former = |server: &&str| *server != name && node_of(self.cluster, server) == Some(node);
        if let Some(former) = servers.servers().find(is_former) {
            MembershipStep::RemoveServer(at, former.to_owned())
        } else if let Some(former) = stream.servers().find(is_former) {
            MembershipStep::RemovePeer(at, former.to_owned())
        } else if stream.servers().any(|server| server == name) {
            MembershipStep::Done
        } else if servers.servers().any(|server| server == name) {
            MembershipStep::Refill(at)
        } else {
            MembershipStep::Wait("the server has not joined")
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// n1 leads both groups, with these replicas. A name with `!` lags. n2 agrees, and n3 is silent.
    fn reports<'a>(cluster: &'a [Node], servers: &str, stream: &str) -> Reports<'a> {
        let group = |names: &str| {
            let replica =
                |name: &str| json!({ "name": name.trim_end_matches('!'), "current": !name.ends_with('!') });
            json!({ "leader": "n1", "replicas": Vec::from_iter(names.split(' ').map(replica)) })
        };
        let report = json!({
            "meta_cluster": group(servers),
            "account_details": [{ "stream_detail": [{ "name": "partita", "cluster": group(stream) }] }],
        });
        let report = || serde_json::from_value(report.clone()).ok();
        Reports {
            cluster,
            by_node: vec![report(), report(), None],
        }
    }

    #[test]
    fn a_removal_keeps_a_majority_of_good_copies_and_ends_when_both_groups_show_it() {
        let cluster = crate::tests::cluster();
        let step = |servers, stream| reports(&cluster, servers, stream).to_remove(2, "n3");
        assert_eq!(
            step("n2 n3", "n2 n3!"),
            MembershipStep::RemoveServer(0, "n3".into())
        );
        assert!(matches!(step("n2 n3", "n2! n3"), MembershipStep::Wait(_)));
        assert!(matches!(step("n2 unknown", "n2"), MembershipStep::Wait(_)));
        for stream in ["n2 n3", "n2 unknown"] {
            assert_eq!(step("n2", stream), MembershipStep::RemovePeer(0, "n3".into()));
        }
        assert_eq!(step("n2", "n2"), MembershipStep::Done);
    }

    #[test]
    fn a_node_is_added_when_the_stream_has_it_under_its_new_name_only() {
        let cluster = crate::tests::cluster();
        let step = |servers, stream| reports(&cluster, servers, stream).to_add(2, "n3~2");
        assert!(matches!(step("n2", "n2"), MembershipStep::Wait(_)));
        assert_eq!(step("n2 n3~2", "n2"), MembershipStep::Refill(0));
        assert_eq!(
            step("n2 n3~1 n3~2", "n2 n3~1"),
            MembershipStep::RemoveServer(0, "n3~1".into())
        );
        assert_eq!(
            step("n2 n3~2", "n2 n3~1"),
            MembershipStep::RemovePeer(0, "n3~1".into())
        );
        assert_eq!(step("n2 n3~2", "n2 n3~2"), MembershipStep::Done);
    }
}
