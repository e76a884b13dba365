//! Tells the steps of a consensus protocol from the types of its messages, without knowing their names.
//!
//! A type that often goes to several peers at once is a *broadcast*. The common broadcasts are those of a leader, and the rare ones
//! those of a candidate. Whatever a peer sends back first is its answer. A wrong guess only aims a fault less well.

use std::collections::{BTreeMap, BTreeSet};

/// A message that a node has sent.
#[derive(Clone, Copy, Debug)]
pub struct Message<'a> {
    /// The node that it goes to, if it goes to one.
    pub to: Option<usize>,
    /// Its type.
    pub kind: &'a str,
    /// Whether it tells a client of a success.
    pub is_success: bool,
}

/// A step at which a fault can do harm. Its *subject* is the candidate or the leader that it is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// A node sends a rare broadcast, which it has not sent lately.
    Candidacy,
    /// The first answer to that.
    Vote,
    /// A node sends a common broadcast, which it has not sent lately.
    Leadership,
    /// The first answer to that.
    Acknowledgement,
    /// A client is told of a success, for the first time under this leader.
    FirstSuccess,
    /// Any later success.
    Service,
    /// A node that was away has begun to answer the leader, which now mends its log.
    Comeback,
    /// A node has begun to use other members. Messages don't show that.
    Reconfiguration,
}

/// A type is a broadcast if at least one of so many of its messages was part of one. Leaders also send to single peers.
const BROADCAST_ONE_IN: u64 = 4;
/// A broadcast is common if no other is sent more than so many times as often.
const COMMON_WITHIN: u64 = 3;
/// A comeback is noticed at one of the first so many messages. A leader needs a few rounds to find where two logs part.
const COMEBACK_MESSAGES: u64 = 4;

#[derive(Debug, Default)]
struct Kind {
    messages: u64,
    in_broadcasts: u64,
    /// When each node has last sent it, in milliseconds.
    last_sent: BTreeMap<usize, u64>,
}

impl Kind {
    fn is_broadcast(&self) -> bool {
        self.in_broadcasts * BROADCAST_ONE_IN >= self.messages
    }
}

/// The last candidacy or leadership of a node.
#[derive(Debug)]
struct Question {
    at_ms: u64,
    is_leader: bool,
    answered_by: BTreeSet<usize>,
}

#[derive(Debug, Default)]
pub(super) struct Moments {
    kinds: BTreeMap<String, Kind>,
    questions: BTreeMap<usize, Question>,
    /// The nodes that have had a success since they began to lead.
    have_served: BTreeSet<usize>,
    /// For each node that is coming back, how many messages it sends until that is noticed.
    coming_back: BTreeMap<usize, u64>,
}

impl Moments {
    /// The moments in what a node has sent at once, each with its subject. What it has not sent for `lately_ms` is news.
    pub(super) fn of_step(
        &mut self,
        node: usize,
        step: &[Message<'_>],
        now_ms: u64,
        lately_ms: u64,
    ) -> Vec<(Moment, usize)> {
        let mut receivers: BTreeMap<&str, BTreeSet<usize>> = BTreeMap::new();
        for message in step {
            if let Some(peer) = message.to.filter(|&peer| peer != node) {
                receivers.entry(message.kind).or_default().insert(peer);
            }
        }
        let mut moments = Vec::new();
        for (name, peers) in receivers {
            let (kind, count) = (self.kinds.entry(name.to_owned()).or_default(), peers.len() as u64);
            kind.messages += count;
            kind.in_broadcasts += if count > 1 { count } else { 0 };
            let last = kind.last_sent.insert(node, now_ms);
            if !kind.is_broadcast() {
                let answers = peers
                    .iter()
                    .filter_map(|&peer| Some((self.answer(node, peer, now_ms, lately_ms)?, peer)));
                moments.extend(answers);
            } else if count > 1 && last.is_none_or(|last| now_ms - last > lately_ms) {
                moments.push((self.question(node, name, now_ms), node));
            }
        }
        if step.iter().any(|message| message.is_success) {
            let leader = self.leader_behind(node, now_ms.saturating_sub(lately_ms));
            moments.push(match self.have_served.insert(leader) {
                true => (Moment::FirstSuccess, leader),
                false => (Moment::Service, leader),
            });
        }
        moments
    }

    fn broadcasts(&self) -> impl Iterator<Item = &Kind> {
        self.kinds.values().filter(|kind| kind.is_broadcast())
    }

    fn is_common(&self, kind: &Kind) -> bool {
        self.broadcasts()
            .all(|other| other.messages <= kind.messages * COMMON_WITHIN)
    }

    fn question(&mut self, node: usize, name: &str, at_ms: u64) -> Moment {
        let is_leader = self.is_common(&self.kinds[name]);
        let question = Question {
            at_ms,
            is_leader,
            answered_by: BTreeSet::new(),
        };
        self.questions.insert(node, question);
        if !is_leader {
            return Moment::Candidacy;
        }
        self.have_served.remove(&node);
        Moment::Leadership
    }

    fn answer(&mut self, node: usize, to: usize, now_ms: u64, lately_ms: u64) -> Option<Moment> {
        let question = self.questions.get_mut(&to)?;
        if question.answered_by.insert(node) {
            let waited = now_ms - question.at_ms;
            if question.answered_by.len() == 1 && waited < lately_ms {
                return Some(match question.is_leader {
                    true => Moment::Acknowledgement,
                    false => Moment::Vote,
                });
            }
            if question.is_leader && waited > lately_ms / 4 {
                // The time is as good as a random number.
                self.coming_back.insert(node, now_ms % COMEBACK_MESSAGES);
            }
        }
        let left = self.coming_back.remove(&node)?.checked_sub(1);
        self.coming_back.extend(left.map(|left| (node, left)));
        left.is_none().then_some(Moment::Comeback)
    }

    /// The node that has made a success possible of which this one tells a client. A follower may only have passed it on.
    fn leader_behind(&self, node: usize, since_ms: u64) -> usize {
        let common = self.broadcasts().filter(|kind| self.is_common(kind));
        let senders = common
            .flat_map(|kind| &kind.last_sent)
            .filter(|&(_, &at_ms)| at_ms >= since_ms);
        let likeliest = senders.max_by_key(|&(&sender, &at_ms)| (sender == node, at_ms));
        likeliest.map_or(node, |(&leader, _)| leader)
    }
}

#[cfg(test)]
mod tests {
    use super::Moment::{Acknowledgement, Candidacy, Comeback, FirstSuccess, Leadership, Service, Vote};
    use super::*;

    /// Without receivers, it is a success.
    fn sent(moments: &mut Moments, ms: u64, node: usize, kind: &str, to: &[usize]) -> Vec<(Moment, usize)> {
        let message = |to: Option<usize>| Message {
            to,
            kind,
            is_success: to.is_none(),
        };
        let mut step = Vec::from_iter(to.iter().map(|&peer| message(Some(peer))));
        step.extend(to.is_empty().then(|| message(None)));
        moments.of_step(node, &step, ms, 200)
    }

    #[test]
    fn a_change_of_leader_is_recognised_whatever_its_messages_are_called() {
        let moments = &mut Moments::default();
        sent(moments, 0, 0, "a", &[1, 2]);
        for ms in (10..500).step_by(50) {
            sent(moments, ms, 0, "c", &[1, 2]);
            sent(moments, ms + 3, 1, "d", &[0]);
            sent(moments, ms + 3, 2, "d", &[0]);
        }
        assert_eq!(sent(moments, 900, 1, "a", &[0, 2]), [(Candidacy, 1)]);
        assert_eq!(sent(moments, 903, 2, "b", &[1]), [(Vote, 1)]);
        assert_eq!(sent(moments, 906, 1, "c", &[0, 2]), [(Leadership, 1)]);
        assert_eq!(sent(moments, 909, 2, "d", &[1]), [(Acknowledgement, 1)]);
        assert_eq!(sent(moments, 956, 1, "c", &[0, 2]), []);
        // A follower passes the leader's answer on.
        assert_eq!(sent(moments, 960, 2, "ok", &[]), [(FirstSuccess, 1)]);
        assert_eq!(sent(moments, 970, 1, "ok", &[]), [(Service, 1)]);
        let answers = (0..9).flat_map(|round| sent(moments, 1_001 + round * 50, 0, "d", &[1]));
        assert_eq!(Vec::from_iter(answers), [(Comeback, 1)]);
    }
}
