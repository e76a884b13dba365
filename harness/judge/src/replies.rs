//! Quotes the replies behind an anomaly. A definition that takes a refusal for a success shows in them at once.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;

use partita_checker::{Analysis, Anomaly};
use partita_history::{History, OpId, clock, format, printable};
use partita_stored_run::{RunFile, missed_operation};

/// So many operations of an anomaly are quoted.
const QUOTED_MAX: usize = 3;

/// The operations of an anomaly that are quoted, each with the position of its end.
fn quoted(anomaly: &Anomaly, history: &History) -> Vec<(OpId, u32)> {
    let others = anomaly
        .operations
        .iter()
        .copied()
        .filter(|&it| it != anomaly.culprit);
    // The story is about the missed operation, if there is one.
    let others = match missed_operation::missed(history, anomaly) {
        Some(missed) => vec![missed],
        None => Vec::from_iter(others.skip(anomaly.operations.len().saturating_sub(QUOTED_MAX))),
    };
    let ended = |id: OpId| Some((id, history.get(id)?.completed?.position));
    Vec::from_iter(others.into_iter().chain([anomaly.culprit]).filter_map(ended))
}

/// Adds them to the stories. No verdict rests on them, so a run that has none keeps its stories as they are.
pub(super) fn quote(checks: &mut [Analysis], history: &History, run: &Path) {
    let anomalies = checks.iter().flat_map(|it| &it.anomalies);
    let mut replies = BTreeMap::from_iter(
        anomalies
            .flat_map(|it| quoted(it, history))
            .map(|it| (it.1, None)),
    );
    let file = RunFile::Replies.find(run).filter(|_| !replies.is_empty());
    let text = file.and_then(|it| format::decompressed(BufReader::new(File::open(it).ok()?)).ok());
    for line in text.into_iter().flat_map(BufRead::lines).map_while(Result::ok) {
        if let Ok((position, reply)) = serde_json::from_str::<(u32, String)>(&line) {
            replies.entry(position).and_modify(|it| *it = Some(reply));
        }
    }
    for anomaly in checks.iter_mut().flat_map(|it| &mut it.anomalies) {
        let told = |(id, position)| {
            let (it, reply) = (history.get(id)?, replies.get(&position)?.as_deref()?);
            Some(format!(
                "`{}` to the {} that client {} began at {}",
                printable(reply),
                it.f,
                it.process,
                clock(it.invoked.time, 3)
            ))
        };
        let all = Vec::from_iter(quoted(anomaly, history).into_iter().filter_map(told));
        if !all.is_empty() {
            anomaly.story += &format!(" The nodes replied {}.", all.join(", and "));
        }
    }
}
