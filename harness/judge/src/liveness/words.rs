//! Tells each kind of finding in a sentence or two.

use std::collections::BTreeSet;
use std::ops::Range;

use partita_history::{Value, clock, printable};
use partita_stored_run::evidence::{Conditions, Impairment};
use partita_stored_run::groups::{likewise, named, preface};

use super::{AFTERMATH, Depositions, GroupOutage, Outage, SECOND, Standstill, Subject};

/// More faults than these are only counted.
const FAULTS_MAX: usize = 3;
const KEYS_MAX: usize = 5;

/// `a, b and c`
fn listed(mut items: Vec<String>) -> String {
    let last = items.pop().unwrap_or_default();
    if items.is_empty() {
        last
    } else {
        format!("{} and {last}", items.join(", "))
    }
}

/// Tells findings in the names of a run's nodes and faults.
#[derive(Clone, Copy)]
pub(super) struct Words<'a>(pub(super) &'a Conditions);

impl Words<'_> {
    fn names<'a>(&self, nodes: impl IntoIterator<Item = &'a usize>) -> String {
        listed(
            nodes
                .into_iter()
                .filter_map(|&node| self.0.nodes.get(node).cloned())
                .collect(),
        )
    }

    fn healthy(&self, nodes: &BTreeSet<usize>) -> String {
        match nodes.len() {
            1 => format!("{}, the only member, was healthy", self.names(nodes)),
            _ => format!("{} were healthy and connected", self.names(nodes)),
        }
    }

    /// A change of members, or a fault on the clients' links, counts against all nodes, whichever it was aimed at.
    fn counts_against_all(&self, it: &Impairment) -> bool {
        it.links.is_empty() && it.nodes_were.is_empty() && it.nodes.len() == self.0.nodes.len()
    }

    /// A further clause, if faults have kept times from being measured in which a majority may well have been healthy.
    pub(super) fn unmeasured(&self) -> String {
        let load = 0..self.0.until;
        let of_all = (self.0.impairments_during(&load)).filter(|it| self.counts_against_all(it));
        let faults = BTreeSet::from_iter(of_all.filter_map(|it| it.fault.as_deref()));
        match faults.is_empty() {
            true => String::new(),
            false => format!(
                ", not counting the time that {} may have affected",
                printable(&listed(faults.iter().map(|it| format!("`{it}`")).collect()))
            ),
        }
    }

    fn impairment(&self, it: &Impairment) -> String {
        let (nodes, were) = (
            self.names(&it.nodes),
            if it.nodes.len() == 1 { "was" } else { "were" },
        );
        let Some(fault) = &it.fault else {
            return format!("{nodes} {were} down");
        };
        if self.counts_against_all(it) {
            return format!("`{fault}` may have affected any node");
        }
        let mut common =
            (0..self.0.nodes.len()).filter(|&node| it.links.iter().all(|&(a, b)| a == node || b == node));
        match (common.next(), common.next()) {
            _ if it.links.is_empty() && it.nodes_were.is_empty() => format!("`{fault}` hit {nodes}"),
            _ if it.links.is_empty() => format!("{nodes} {were} {} (`{fault}`)", it.nodes_were),
            (Some(a), Some(b)) => format!("`{fault}` hit the link between {}", self.names(&[a, b])),
            (Some(node), None) => format!("`{fault}` hit links of {}", self.names(&[node])),
            _ => format!("`{fault}` hit other links"),
        }
    }

    /// `That was from 3.0 s to 14.0 s; n1 was killed until 9.0 s`
    fn meanwhile(&self, time: &Range<u64>) -> String {
        let (near, mut spans) = (
            time.start.saturating_sub(AFTERMATH)..time.end,
            Vec::<(String, Range<u64>, bool)>::new(),
        );
        // That a node was down goes without saying if a fault has hit it.
        let is_hit = |node| {
            self.0
                .impairments_during(&near)
                .any(|it| it.fault.is_some() && it.nodes.contains(node))
        };
        for it in self
            .0
            .impairments_during(&near)
            .filter(|it| it.fault.is_some() || !it.nodes.iter().all(is_hit))
        {
            let text = self.impairment(it);
            match spans.iter_mut().find(|it| it.0 == text) {
                Some((_, span, has_gap)) => {
                    *has_gap |= it.during.start > span.end;
                    *span = span.start.min(it.during.start)..span.end.max(it.during.end);
                }
                None => spans.push((text, it.during.clone(), false)),
            }
        }
        let mut faults = Vec::from_iter(spans.into_iter().map(|(text, span, has_gap)| {
            let repeatedly = has_gap.then(|| " repeatedly".to_owned());
            let from =
                (span.start > time.start + SECOND / 2).then(|| format!(" from {}", clock(span.start, 1)));
            let until = (span.end <= time.start.max(time.end.saturating_sub(SECOND / 2)))
                .then(|| format!(" until {}", clock(span.end, 1)));
            String::from_iter([text].into_iter().chain(repeatedly).chain(from).chain(until))
        }));
        if faults.len() > FAULTS_MAX {
            let more = faults.split_off(FAULTS_MAX - 1).len();
            faults.push(format!("there were {more} more faults"));
        }
        faults.extend(faults.is_empty().then(|| "no fault was in force".to_owned()));
        format!(
            "That was from {} to {}; {}",
            clock(time.start, 1),
            clock(time.end, 1),
            printable(&listed(faults))
        )
    }

    /// A further sentence, if the machine took a noticeable part of this time.
    pub(super) fn starvation(&self, time: &Range<u64>) -> String {
        match time.end.saturating_sub(time.start) - self.0.unstarved(time) {
            lost if lost < SECOND / 10 => String::new(),
            lost => format!(
                ". Not counted are {} in which the machine was starved",
                clock(lost, 1)
            ),
        }
    }

    pub(super) fn outage(&self, it: &Outage) -> String {
        self.outage_of("write", it)
    }

    pub(super) fn group_outage(&self, it: &GroupOutage) -> String {
        let (time, group) = (&it.outage.period.during, named([&it.group]));
        format!(
            "for {} {group} had no leader and some keys took no write, although {}. {}{}",
            clock(it.outage.length, 1),
            self.healthy(&it.outage.period.nodes),
            self.meanwhile(time),
            self.starvation(time)
        )
    }

    /// Tells the first, and names the keys of the others.
    pub(super) fn key_outages(&self, all: &[(Subject, Outage)]) -> Option<String> {
        let name = |key: &Value| match key {
            Value::Str(name) => printable(name).into_owned(),
            other => printable(&other.to_string()).into_owned(),
        };
        let (Subject { key, is_read }, outage) = all.first()?;
        let told = self.outage_of(
            &format!("{} of key {}", if *is_read { "read" } else { "write" }, name(key)),
            outage,
        );
        let others = BTreeSet::from_iter(all.iter().map(|it| &it.0.key).filter(|it| *it != key));
        let mut names = Vec::from_iter(others.iter().take(KEYS_MAX).map(|it| name(it)));
        names.extend((others.len() > KEYS_MAX).then(|| format!("{} more", others.len() - KEYS_MAX)));
        Some(match others.len() {
            0 => told,
            1 => format!("{told}. Key {} had such an outage too", listed(names)),
            _ => format!("{told}. Keys {} had such outages too", listed(names)),
        })
    }

    fn outage_of(&self, what: &str, it: &Outage) -> String {
        let leader = it.leader.map_or(String::new(), |node| {
            format!("; {} stayed leader", self.names(&[node]))
        });
        let (length, healthy) = (clock(it.length, 1), self.healthy(&it.period.nodes));
        let starved = self.starvation(&it.period.during);
        format!(
            "for {length} no {what} succeeded, although {healthy}. {}{leader}{starved}",
            self.meanwhile(&it.period.during)
        )
    }

    pub(super) fn depositions(&self, it: &Depositions) -> String {
        let (count, healthy) = (it.count, self.healthy(&it.period.nodes));
        format!(
            "{}a healthy leader was deposed {count} times, although {healthy}. {}{}",
            preface(&it.groups),
            self.meanwhile(&it.period.during),
            likewise(&it.groups)
        )
    }

    pub(super) fn standstill(&self, it: &Standstill) -> String {
        format!(
            "{}for {} {} {} position {}, while {} went on to {}, although both were healthy and connected. {}{}",
            preface(&it.groups),
            clock(it.during.end.saturating_sub(it.during.start), 1),
            self.names(&[it.node]),
            if it.is_silent {
                "gave no status beyond"
            } else {
                "stayed at"
            },
            it.position,
            self.names(&[it.ahead]),
            it.reached,
            self.meanwhile(&it.during),
            likewise(&it.groups)
        )
    }
}
