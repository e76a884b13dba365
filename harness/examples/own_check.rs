//! The `partita` command with a check and a workload of its own.

use std::collections::HashMap;
use std::process::ExitCode;

use partita::checker::findings::{Fate, Findings, Item, Series};
use partita::checker::{
    Anomaly, CheckContext, CheckResult, History, HistoryChecker, InputError, Outcome, Value, Verdict,
};
use partita::workload::{Client, Generator, Op, OpEvent, Random, UntilOk, Workload};

struct MonotonicReads;

impl HistoryChecker for MonotonicReads {
    fn name(&self) -> &str {
        "monotonic-reads"
    }

    fn summary(&self) -> &str {
        "no client sees a counter go down"
    }

    fn check(&self, history: &History, _: &CheckContext<'_>) -> Result<CheckResult, InputError> {
        let mut last_reads = HashMap::new();
        let (mut anomalies, mut findings) = (Vec::new(), Findings::default());
        let mut counts = Series::new(
            "The count at each node",
            "Each bar stands for the reads at that time.",
        );
        for (id, op) in history.operations().enumerate() {
            // Only a successful read has seen anything.
            let ("read", Outcome::Ok, &Value::Int(count)) = (op.f, op.outcome, op.output) else {
                continue;
            };
            counts.add(&op, op.invoked.time, count as f64);
            if let Some((earlier, before)) = last_reads.insert((op.process, op.key), (id, count))
                && count < before
            {
                // A row in the table, and a mark in the chart.
                let mut item = Item::new(op.key, before.into(), Fate::Lost).at(&op);
                (item.seen, item.contradicted_by) = (Some(earlier), Some(id));
                findings.items.push(item);
                if anomalies.is_empty() {
                    let story = format!("Client {} read {before}, and then {count}.", op.process);
                    anomalies.push(Anomaly::new(history, "count went down", vec![earlier, id], story));
                }
            }
        }
        let mut result = match (last_reads.len(), anomalies.len()) {
            (0, _) => CheckResult::new(Verdict::NotExercised, "No count was read."),
            (_, 0) => CheckResult::new(Verdict::Valid, "No count went down."),
            _ => CheckResult::invalid("A count went down.", anomalies),
        };
        let readers = Value::Int(last_reads.len() as i64);
        findings.figures.insert("readers".to_owned(), readers);
        findings.series.push(counts);
        result.findings = findings;
        Ok(result)
    }
}

/// Adds 1 to a counter and reads it, in turn.
struct Counting;

impl Workload for Counting {
    fn name(&self) -> &'static str {
        "counting"
    }

    fn summary(&self) -> &'static str {
        "increments and reads of one counter"
    }

    fn object(&self) -> &'static str {
        "counter"
    }

    fn functions(&self) -> &'static [&'static str] {
        &["add", "read"]
    }

    fn model(&self) -> &'static str {
        "monotonic-reads"
    }

    fn generator(&self) -> Box<dyn Generator> {
        Box::new(Alternate(false))
    }
}

struct Alternate(bool);

impl Generator for Alternate {
    fn next(&mut self, _: Client, _: &mut Random) -> Option<Op> {
        self.0 = !self.0;
        Some(match self.0 {
            true => Op::new("add", "c".into(), Value::Int(1)),
            false => Op::new("read", "c".into(), Value::Null),
        })
    }

    fn update(&mut self, _: &OpEvent) {}

    /// The final reads, after all faults are healed.
    fn finally(self: Box<Self>) -> Box<dyn Generator> {
        Box::new(UntilOk::new([Op::new("read", "c".into(), Value::Null)], 2))
    }
}

fn main() -> ExitCode {
    partita::Partita::new()
        .checker(&MonotonicReads)
        .workload(&Counting)
        .main()
}
