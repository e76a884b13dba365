//! Tells lost writes from stale reads where only the leader answers.
//!
//! One key's operations can't do that: a single node that keeps missing a write may be a follower that lags. The other keys show
//! whether that node is the one that serves everybody in the end.

use partita_history::{History, OpId, Outcome, printable};

use super::verdict_sentence;
use crate::explain::has_settled;
use crate::prose::Clock;
use crate::verdict::{Analysis, Anomaly, AnomalyKind};

/// Where several nodes serve, hardly ever do so many answers in a row come from one.
const ANSWERS_MIN: usize = 20;

/// The node that gave all the last answers of a history, to several clients.
struct OnlyServer<'h> {
    node: &'h str,
    answers: usize,
    /// The position by which it had acknowledged a write among them.
    wrote: u32,
}

impl<'h> OnlyServer<'h> {
    fn of(history: &'h History) -> Option<Self> {
        let all = (0..history.len()).rev().map(|id| history.operation(id));
        let answered = all.filter(|it| it.outcome == Outcome::Ok);
        let last = answered.clone().next()?;
        let mut own = answered.take_while(|it| it.node == last.node);
        let writes = own.clone().filter(|it| matches!(it.f, "write" | "cas"));
        let server = OnlyServer {
            node: last.node?,
            answers: own.clone().count(),
            wrote: writes.filter_map(|it| it.deadline()).min()?,
        };
        (server.answers >= ANSWERS_MIN && own.any(|it| it.process != last.process)).then_some(server)
    }

    /// The last read of a register, if that was one of these answers, and nothing has changed since this stale read.
    fn last_read(&self, history: &History, stale: OpId) -> Option<OpId> {
        let first = history.operation(stale);
        let mut last = stale;
        for (id, it) in history
            .operations()
            .enumerate()
            .skip(stale)
            .filter(|(_, it)| it.key == first.key)
        {
            match (it.f, it.outcome) {
                ("read", Outcome::Ok) if it.output == first.output => last = id,
                ("read", Outcome::Info) => {}
                (_, Outcome::Fail)
                    if id != stale && it.observed.is_none_or(|found| found == first.output) => {}
                _ => return None,
            }
        }
        (history.row(last).invoked().position > self.wrote && has_settled(history, last)).then_some(last)
    }
}

/// Renames the stale reads of registers whose writes that node lacks to the end, and puts them first.
pub(super) fn rename(analysis: &mut Analysis, history: &History) {
    let is_stale = |it: &Anomaly| it.kind() == AnomalyKind::StaleRead;
    let is_register = matches!(&*analysis.model, "register" | "cas-register");
    let Some(original) = analysis
        .anomalies
        .iter()
        .find(|it| is_register && is_stale(it))
        .cloned()
    else {
        return;
    };
    let Some(server) = OnlyServer::of(history) else {
        return;
    };
    for anomaly in analysis.anomalies.iter_mut().filter(|it| is_stale(it)) {
        if let Some(last) = server.last_read(history, anomaly.culprit) {
            anomaly.name = AnomalyKind::LostWrite.name().into();
            anomaly.story += &format!(
                " {} answered all of the last {} successful reads and writes, and still lacked the write {}, so it was lost.",
                printable(server.node),
                server.answers,
                Clock::new(history).ended(history.operation(last))
            );
        }
    }
    analysis.anomalies.sort_by_key(|it| !it.is_loss());
    analysis.reason = verdict_sentence::reason(
        analysis.verdict,
        history,
        &analysis.keys,
        &analysis.anomalies,
        None,
    );
    // The read was stale all the same, and suppressions and replays of stored runs may know the bug only by that name.
    if !analysis.anomalies.iter().any(is_stale) {
        analysis.anomalies.push(original);
    }
}

impl Analysis {
    /// The anomalies for people to read: without a stale read that is also listed as a lost write.
    pub fn distinct_anomalies(&self) -> impl Iterator<Item = &Anomaly> {
        self.anomalies.iter().filter(|it| {
            let repeats =
                |other: &Anomaly| other.operations == it.operations && other.kind() == AnomalyKind::LostWrite;
            it.kind() != AnomalyKind::StaleRead || !self.anomalies.iter().any(repeats)
        })
    }
}

#[cfg(test)]
mod tests {
    use partita_history::Call;

    use super::*;
    use crate::{Model, Options, check};

    /// n2 misses n1's write. Then these nodes in turn serve another key, and n2 gives the last read.
    fn names(nodes: &[&str], f: &str, last: Option<i64>) -> Vec<String> {
        let read = |at: u64| Call::new(1, at..at + 1, "read", ()).on("cold").via("n2");
        let mut calls = vec![Call::new(0, 0..1, "write", 7).on("cold").via("n1"), read(2)];
        let others = (2..30).zip(nodes.iter().cycle());
        calls.extend(
            others.map(|(at, node)| Call::new(at % 3, 2 * at..2 * at + 1, f, ()).on("hot").via(node)),
        );
        calls.push(last.map_or(read(99), |value| read(99).returned(value)));
        let history = History::from_calls(calls).unwrap();
        let mut analysis = check(
            &history,
            Model::by_name("register").unwrap(),
            &Options::default(),
            &|| false,
        )
        .unwrap();
        rename(&mut analysis, &history);
        assert_eq!(analysis.distinct_anomalies().count(), 1);
        assert!(analysis.reason.contains(&analysis.anomalies[0].name));
        analysis.anomalies.into_iter().map(|it| it.name).collect()
    }

    #[test]
    fn what_the_only_server_lacks_in_the_end_is_lost_and_keeps_its_milder_name_too() {
        assert_eq!(names(&["n2"], "write", None), ["lost write", "stale read"]);
    }

    #[test]
    fn a_node_that_may_only_lag_has_lost_nothing() {
        assert_eq!(names(&["n1", "n2"], "write", None), ["stale read"]);
        assert_eq!(names(&["n2"], "read", None), ["stale read"]);
        assert_eq!(names(&["n2"], "write", Some(7)), ["stale read"]);
    }
}
