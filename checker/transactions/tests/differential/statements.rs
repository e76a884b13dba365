//! Reads the story and the edges of an anomaly as a person would, and looks each statement up in the history.

use partita_history::{History, Value};
use partita_transactions::{Anomaly, AnomalyKind, Cycle, EdgeKind, ExtraOrder};

use crate::facts::{Facts, NULL, id, is_shown_as, numbers, parts};

/// The first sentence that the history does not prove, or that is not known here.
pub(crate) fn false_one(history: &History, anomaly: &Anomaly) -> Option<String> {
    let facts = Facts { history, anomaly };
    let next = anomaly.cycle.iter().cycle().skip(1);
    for (edge, next) in anomaly.cycle.iter().zip(next) {
        let told = facts.plain(&edge.why).and_then(|why| facts.edge(&why));
        let has_key = edge
            .key
            .as_ref()
            .is_none_or(|key| edge.why.contains(&format!(" {key}")));
        if told != Some((edge.before, edge.after, edge.kind)) || edge.after != next.before || !has_key {
            return Some(format!("{edge:?}"));
        }
    }
    let is_true = |sentence: &&str| facts.plain(sentence).is_some_and(|it| facts.is_true(&it));
    let mut sentences = anomaly.story.trim_end_matches('.').split(". ");
    sentences.find(|it| !is_true(it)).map(str::to_owned)
}

impl Facts<'_> {
    /// Whether the cycle has such an edge.
    fn has(&self, before: &str, after: &str, kind: EdgeKind) -> bool {
        let mut edges = self.anomaly.cycle.iter();
        edges.any(|edge| (edge.before, edge.after, edge.kind) == (id(before), id(after), kind))
    }

    /// The edge that a sentence proves, or says that it assumes.
    fn edge(&self, text: &str) -> Option<(usize, usize, EdgeKind)> {
        use EdgeKind::*;
        let is_searched = self.anomaly.story.contains("The reads do not show the order");
        let (a, b, kind, is_true) = if let Some([client, a, b]) = parts(text, "client _ did _ before _") {
            let is_one = [a, b].iter().all(|txn| self.process(txn).to_string() == client);
            (a, b, Process, is_one && self.had_ended(a, b))
        } else if let Some([a, b]) = parts(text, "_ had ended when _ began") {
            (a, b, RealTime, self.had_ended(a, b))
        } else if let Some([a, gap, b]) = parts(text, "_ had ended _ ns before _ began") {
            let [first, second] = [a, b].map(|txn| self.history.operation(id(txn)));
            let is_so_long = first.completed?.time + gap.parse::<u64>().ok()? == second.invoked.time;
            (a, b, RealTime, self.had_ended(a, b) && is_so_long)
        } else if let Some([a, k, v, b, key, found]) = parts(text, "_ wrote _ = _, and _ read _ = _") {
            (
                a,
                b,
                WriteRead,
                (k, v) == (key, found) && self.read_from(b, k, v, a),
            )
        } else if let Some([a, v, k, b, key, found]) = parts(text, "_ appended _ to _, and _ read _ = _") {
            let is_in = self.found(b, key, found)?.contains(&numbers(v)[0]);
            (a, b, WriteRead, k == key && self.wrote(a, k, v) && is_in)
        } else if let Some([a, k, found, v, b]) = parts(text, "_ read _ = _, which lacks _, appended by _") {
            let is_in = self.found(a, k, found)?.contains(&numbers(v)[0]);
            (a, b, ReadWrite, self.wrote(b, k, v) && !is_in)
        } else if let Some([a, k, old, b, v]) = parts(text, "_ read _ = _, which _ overwrote with _") {
            let source = self.all().find(|txn| old != NULL && self.wrote(txn, k, old));
            let follows = |source: String| self.has_seen(b, k, &source);
            (
                a,
                b,
                ReadWrite,
                self.read(a, k, old) && self.wrote(b, k, v) && source.is_none_or(follows),
            )
        } else if let Some([a, k, old, b, v]) =
            parts(text, "_ read _ = _, which _ is taken to have overwritten with _")
        {
            (
                a,
                b,
                ReadWrite,
                is_searched
                    && self.read(a, k, old)
                    && self.wrote(b, k, v)
                    && (old == NULL || !self.wrote(b, k, old)),
            )
        } else if let Some([a, k, v, b, w]) = parts(
            text,
            "_ wrote _ = _, and _ is taken to have overwritten that with _",
        )
        .or(parts(
            text,
            "_ appended _ to _, and _ is taken to have appended _ behind it",
        )
        .map(|[a, v, k, b, w]| [a, k, v, b, w]))
        {
            (
                a,
                b,
                WriteWrite,
                is_searched && self.wrote(a, k, v) && self.wrote(b, k, w),
            )
        } else if let Some([a, v, k, b, w]) = parts(text, "_ appended _ to _, and _ appended _ behind it") {
            let is_seen = self.is_seen_before(k, numbers(v)[0], numbers(w)[0]);
            (
                a,
                b,
                WriteWrite,
                self.wrote(a, k, v) && self.wrote(b, k, w) && is_seen,
            )
        } else if let Some([a, v, k, b, w]) = parts(
            text,
            "_ appended _ to _, which was read, and _ appended _, which no read has in front of it",
        ) {
            let [first, second] = [v, w].map(|it| numbers(it)[0]);
            let mut reads = self.all().flat_map(|txn| self.reads(&txn, k));
            let is_unread =
                !reads.any(|list| list.iter().take_while(|&&it| it != first).any(|&it| it == second));
            let is_seen = self.is_seen_before(k, first, second);
            (
                a,
                b,
                WriteWrite,
                self.wrote(a, k, v) && self.wrote(b, k, w) && is_seen && is_unread,
            )
        } else if let Some([a, k, old, b, v]) = parts(
            text,
            "_ read _ = _ and changed it, so unless an update was lost, _ wrote _ there later",
        ) {
            let is_older = match old.starts_with('[') {
                true => !self.found(a, k, old)?.contains(&numbers(v)[0]),
                false => self.read(a, k, old) && self.is_unwritten(k, old),
            };
            (
                a,
                b,
                WriteWrite,
                is_older && !self.writes(a, k).is_empty() && self.wrote(b, k, v),
            )
        } else {
            let (seen, rest) = text.split_once(", yet it read ")?;
            let [k, new, order] = parts(rest, "_ = _, so that is the newer value: *")?;
            let [a, key, v, b, w] = parts(order, "_ wrote _ = _, and _ overwrote that with _").or(parts(
                order,
                "_ appended _ to _, and _ appended _ behind it",
            )
            .map(|[a, v, k, b, w]| [a, k, v, b, w]))?;
            let (reader, depends) = match parts(seen, "_ read _ = _ from _") {
                Some([reader, k, v, from]) => (reader, from == a && self.read_from(reader, k, v, a)),
                None => {
                    let [reader, on] = parts(seen, "_ depends on _")?;
                    (reader, on == a && self.depends(reader, a, &mut Vec::new()))
                }
            };
            let are_writes = k == key && self.wrote(a, k, v) && self.wrote(b, k, w);
            (
                a,
                b,
                WriteWrite,
                depends && are_writes && self.read_from(reader, k, new, b),
            )
        };
        (is_true && !self.failed(a) && !self.failed(b)).then(|| (id(a), id(b), kind))
    }

    /// By reads, and by the order in which clients worked.
    fn depends(&self, txn: &str, on: &str, asked: &mut Vec<String>) -> bool {
        let keys = self.history.operation(id(txn)).input.items().iter();
        let keys = Vec::from_iter(keys.map(|step| step.items()[1].to_string()));
        let is_cause = |other: &String| {
            let is_read = |key: &String| self.has_seen(txn, key, other);
            keys.iter().any(is_read) || self.process(other) == self.process(txn) && self.had_ended(other, txn)
        };
        let causes = Vec::from_iter(self.all().filter(|it| is_cause(it) && !asked.contains(it)));
        asked.extend(causes.clone());
        causes
            .iter()
            .any(|cause| cause == on || self.depends(cause, on, asked))
    }

    fn is_true(&self, text: &str) -> bool {
        let is_gloss = |kind: AnomalyKind| kind.gloss().strip_suffix('.') == Some(text);
        // The oracle is asked about these.
        let is_claim_of_all = is_gloss(self.anomaly.kind)
            || matches!(self.anomaly.kind, AnomalyKind::Cycle(_, through)
                if through != ExtraOrder::Data && is_gloss(AnomalyKind::Cycle(Cycle::G2Item, through)))
            || text == "No order of the transactions fits what was read";
        is_claim_of_all
            || self.edge(text).is_some()
            || self.of_cycle(text).or_else(|| self.of_reads(text)) == Some(true)
    }

    /// Headlines and conclusions, which the edges prove.
    fn of_cycle(&self, text: &str) -> Option<bool> {
        use EdgeKind::*;
        let cycle = &self.anomaly.cycle;
        let is_conditional = cycle
            .iter()
            .any(|edge| edge.why.contains("unless an update was lost"));
        let excused = text
            .strip_prefix("So an update was lost, or ")
            .map(|rest| format!("So {rest}"));
        let text = excused.as_deref().unwrap_or(text);
        let is_certain = !cycle.is_empty()
            && cycle.iter().all(|edge| !edge.why.contains("is taken to"))
            && is_conditional == excused.is_some();
        let both = |a, b, there, back| self.has(a, b, there) && self.has(b, a, back);
        let either = |a, b| self.has(a, b, WriteWrite) || self.has(a, b, WriteRead);
        Some(
            if let Some([a, b, c]) = parts(
                text,
                "Stale read: _ did not see what _ had written, although _ had ended before",
            ) {
                b == c && both(a, b, ReadWrite, RealTime)
            } else if let Some([a, b]) =
                parts(text, "_ did not see what the same client had written before in _")
            {
                both(a, b, ReadWrite, Process)
            } else if let Some([a, b]) = parts(
                text,
                "Read skew: _ saw one part of what _ did, and missed another",
            ) {
                both(a, b, ReadWrite, WriteRead)
            } else if let Some([a, b, c]) = parts(
                text,
                "_ overwrote what _ had written, without having seen all that _ did",
            ) {
                b == c && both(a, b, ReadWrite, WriteWrite) && !self.had_ended(a, b) && !is_conditional
            } else if let Some([a, b]) = parts(text, "_ and _ each missed a change that the other one made") {
                both(a, b, ReadWrite, ReadWrite)
            } else if let Some([a, b]) = parts(text, "Dirty write: _ and _ overwrote each other's writes") {
                both(a, b, WriteWrite, WriteWrite)
            } else if let Some([a, b]) = parts(text, "_ and _ each depend on what the other one wrote") {
                either(a, b) && either(b, a)
            } else if let Some([a, b]) = parts(text, "So _ would have to come both before and after _") {
                is_certain && cycle.len() == 2 && (cycle[0].before, cycle[0].after) == (id(a), id(b))
            } else if let Some([count]) = parts(
                text,
                "The reads do not show the order of all writes, but each order gives a cycle among these _ transactions",
            ) {
                count == self.anomaly.operations.len().to_string()
            } else if let Some([a, k, b, first]) =
                parts(text, "If _ wrote _ before _, there is another cycle: *")
            {
                [a, b].iter().all(|txn| !self.writes(txn, k).is_empty()) && self.edge(first).is_some()
            } else if let Some([a, b, first]) = parts(text, "How _ depends on _: *") {
                self.depends(a, b, &mut Vec::new()) && self.edge(first)?.0 == id(b)
            } else if parts::<3>(text, "From _, _ more such steps lead to _").is_some()
                || text == "That is a cycle"
                || text == "The reads do not show the order of all writes, but each order gives a cycle"
            {
                !cycle.is_empty()
            } else {
                (text == "So each of them came before the next one, and the last before the first")
                    .then_some(is_certain)?
            },
        )
    }

    /// `T1 wrote x = 2` or `T1 appended 2 to x`: and the reader's value of that key is older.
    fn is_missed(&self, reader: &str, key: &str, old: &str, write: &str, writer: &str) -> Option<bool> {
        let [by, k, v] =
            parts(write, "_ wrote _ = _").or(parts(write, "_ appended _ to _").map(|[a, v, k]| [a, k, v]))?;
        let is_older = match old.starts_with('[') {
            true => !self.found(reader, key, old)?.contains(&numbers(v)[0]),
            false => self.read(reader, key, old) && self.is_unwritten(key, old),
        };
        Some((by, k) == (writer, key) && self.wrote(by, k, v) && is_older)
    }

    /// As [`parts`], where `K` stands for the anomaly's key.
    fn keyed<'t, const N: usize>(&self, text: &'t str, pattern: &str) -> Option<[&'t str; N]> {
        parts(
            text,
            &pattern.replace('K', &self.anomaly.key.as_ref()?.to_string()),
        )
    }

    /// The anomalies that are no cycles.
    fn of_reads(&self, text: &str) -> Option<bool> {
        let key = self
            .anomaly
            .key
            .as_ref()
            .map(Value::to_string)
            .unwrap_or_default();
        let (k, first) = (key.as_str(), format!("T{}", self.anomaly.operations[0]));
        // Whether a step that fits one test comes before a step that fits the other.
        type Test<'t> = &'t dyn Fn(bool, &[i64]) -> bool;
        let then = |txn: &str, one: Test<'_>, other: Test<'_>| {
            let mut steps = self.steps(txn, k).into_iter();
            steps.any(|(is_read, it)| one(is_read, &it)) && steps.any(|(is_read, it)| other(is_read, &it))
        };
        let reading = |value: &str| {
            let value = value.to_owned();
            move |is_read: bool, it: &[i64]| is_read && is_shown_as(it, &value)
        };
        let aborted = "; but that transaction had failed, so nobody should have seen any of it";
        Some(
            if let Some([a, did, old, new]) = self.keyed(text, "_ _ K = _, and then read K = _") {
                old != new
                    && then(
                        a,
                        &|is_read, it| is_read == (did == "read") && is_shown_as(it, old),
                        &reading(new),
                    )
            } else if let Some([a, v]) = self.keyed(text, "_ read K = _, which nobody had written") {
                self.read(a, k, v) && self.is_unwritten(k, v)
            } else if let Some([a, v]) = self.keyed(text, "_ read _ in K, which nobody had appended") {
                self.has_read(a, k, v) && self.is_unwritten(k, v)
            } else if let Some([list]) = self.keyed(text, "The list began with _") {
                let begins = |it: &Vec<i64>| (0..=it.len()).any(|end| is_shown_as(&it[..end], list));
                self.reads(&first, k).iter().any(begins)
            } else if let Some([a, v, b]) =
                self.keyed(text, &format!("_ read K = _, which _ had written{aborted}")).or(self.keyed(
                    text,
                    &format!("_ read _ in K, which _ had appended{aborted}"),
                ))
            {
                self.has_read(a, k, v) && self.wrote(b, k, v) && self.failed(b) && !self.had_ended(a, b)
            } else if let Some([a, v]) = self
                .keyed(text, "_ read K = _ before any write of it had begun")
                .or(self.keyed(text, "_ read _ in K before any write of it had begun"))
            {
                self.has_read(a, k, v) && self.all().all(|b| !self.wrote(&b, k, v) || self.had_ended(a, &b))
            } else if let Some([b, a]) = parts(text, "_ tried to write it only after _ had ended, and failed") {
                self.has_seen(a, k, b) && self.failed(b) && self.had_ended(a, b)
            } else if text == "It may be left over from before the test" {
                self.anomaly.kind == AnomalyKind::ReadFromNowhere
            } else if let Some([a, v]) = self.keyed(text, "_ read K = _ before it wrote that itself").or(self.keyed(
                text,
                "_ read _ in K before it appended _ itself",
            )
            .and_then(|[a, v, w]| (v == w).then_some([a, v])))
            {
                let v = numbers(v)[0];
                then(a, &|is_read, it| is_read && it.contains(&v), &|is_read, it| {
                    !is_read && it == [v]
                })
            } else if let Some([a, b, v]) = self.keyed(
                text,
                "_ saw _ half done: it read K = _, which that transaction overwrote itself",
            )
            .or(self.keyed(
                text,
                "_ saw _ half done: it read K = _, and _ was not the last element that _ appended",
            )
            .and_then(|[a, b, v, last, c]| {
                (b == c && numbers(v).ends_with(&numbers(last))).then_some([a, b, v])
            })) {
                self.read_from(a, k, v, b) && self.writes(b, k).last() != numbers(v).last()
            } else if let Some([a, b, v]) = self.keyed(
                text,
                "_ and _ both read K = _ and changed K, so one of them did not see the other's change",
            ) {
                a != b
                    && [a, b]
                        .iter()
                        .all(|txn| self.read(txn, k, v) && !self.writes(txn, k).is_empty())
            } else if let Some([a, v, b]) = self.keyed(
                text,
                "_ read K = _ and appended to it, but in the list an element of _ comes between",
            ) {
                let (found, own) = (self.found(a, k, v)?, *self.writes(a, k).first()?);
                self.writes(b, k)
                    .iter()
                    .any(|it| !found.contains(it) && self.is_seen_before(k, *it, own))
            } else if let Some([a, list, v]) =
                self.keyed(text, "_ read K = _: _ is in it twice, and was appended once")
            {
                let v = numbers(v)[0];
                let appended = self
                    .all()
                    .flat_map(|txn| self.writes(&txn, k))
                    .filter(|&it| it == v);
                self.found(a, k, list)?.iter().filter(|&&it| it == v).count() > 1 && appended.count() == 1
            } else if let Some([a, one, b, other, at]) = self.keyed(
                text,
                "_ read K = _, and _ read K = _: they differ from element _ on, so the list can't have been both",
            ) {
                let (one, other) = (self.found(a, k, one)?, self.found(b, k, other)?);
                (one.iter().zip(&other).position(|(x, y)| x != y)? + 1).to_string() == at
            } else if let Some([a, new, old, b]) = self.keyed(
                text,
                "_ appended _ to K behind _, which the failed transaction _ had appended: a change that was rolled back became part \
             of one that was not",
            ) {
                let is_seen = self.is_seen_before(k, numbers(old)[0], numbers(new)[0]);
                self.wrote(a, k, new) && self.wrote(b, k, old) && self.failed(b) && !self.failed(a) && is_seen && !self.had_ended(a, b)
            } else if let Some([a, list]) = self.keyed(
                text,
                "_ read K = _, which does not have its own appends in their order",
            ) {
                let own = self.writes(a, k);
                !own.starts_with(&Vec::from_iter(
                    self.found(a, k, list)?.into_iter().filter(|it| own.contains(it)),
                ))
            } else if let Some([a, b, list, v, rest]) =
                self.keyed(text, "_ saw a part of _: it read K = _ with _, and *")
            {
                let (found, own, v) = (self.found(a, k, list)?, self.writes(b, k), numbers(v)[0]);
                let (earlier, at) = (
                    &own[..own.iter().position(|&it| it == v)?],
                    found.iter().position(|&it| it == v)?,
                );
                match parts(rest, "_ behind it, which was appended first") {
                    Some([other]) => [earlier, &found[at..]]
                        .iter()
                        .all(|it| it.contains(&numbers(other)[0])),
                    None => earlier.iter().any(|it| !found.contains(it)),
                }
            } else if let Some([a, list]) = self.keyed(
                text,
                "_ read K a second time and found _, which is not what it had found before, although it had not changed K itself",
            ) {
                let mut reads = self.steps(a, k).into_iter().take_while(|(is_read, _)| *is_read);
                then(
                    a,
                    &|is_read, it| is_read && !is_shown_as(it, list),
                    &reading(list),
                ) && reads.any(|(_, it)| is_shown_as(&it, list))
            } else if let Some([a, list]) = self.keyed(
                text,
                "_ read K again and found _, which is not what it had found before, followed by what it had appended since",
        ) {
            let mut expected: Vec<Vec<i64>> = Vec::new();
            self.steps(a, k).into_iter().any(|(is_read, it)| {
                let differs = is_read && is_shown_as(&it, list) && expected.iter().any(|other| *other != it);
                match is_read {
                    true => expected.push(it),
                    false => expected.iter_mut().for_each(|other| other.extend(&it)),
                }
                differs
            })
        } else if let Some([a, b]) = self.keyed(
            text,
            "_ and _ both read K from the same transaction and changed K, so one of them did not see the other's change",
        ) {
            let is_updater = |txn: &str, source: &str| self.has_seen(txn, k, source) && !self.writes(txn, k).is_empty();
            self.all().any(|source| is_updater(a, &source) && is_updater(b, &source))
        } else if let Some([a, list]) = self.keyed(
                text,
                "_ appended to K and then read K = _, without its own elements at the end",
            ) {
                let (steps, mut own) = (self.steps(a, k), Vec::<i64>::new());
                steps.iter().any(|(is_read, it)| {
                    own.extend(it.iter().filter(|_| !is_read));
                    *is_read && is_shown_as(it, list) && !it.ends_with(&own)
                })
            } else {
                                let one_part = "_ saw one part of what _ did, and missed another: it read _ = _, and it read _ = _, although *";
                match self.keyed(text, one_part) {
                    Some([a, b, seen, v, k, old, write]) => {
                        self.read_from(a, seen, v, b) && self.is_missed(a, k, old, write, b)?
                    }
                    None => {
                        let [a, b, k, old, write] = self.keyed(
                            text,
                            "_ saw what depends on _, but not that itself: it read _ = _, although *",
                        )?;
                        self.depends(a, b, &mut Vec::new()) && self.is_missed(a, k, old, write, b)?
                    }
                }
            },
        )
    }
}
