//! Shortens long logs to their end, and to what is near a violation. A hunt keeps many runs.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Write};
use std::path::Path;

use partita_stored_run::Summary;
use partita_stored_run::log_times::{FILE, Length};

/// A shorter log stays whole.
const LONG: u64 = 16 << 20;
/// The size of each part that is kept.
const PART: u64 = 4 << 20;

/// Shortens the logs of a run whose nodes have stopped. Returns a note if one was long.
pub(crate) fn shorten(run: &Path, summary: &Summary) -> anyhow::Result<Option<String>> {
    let mut long = Vec::new();
    for node in &summary.nodes {
        let path = partita_stored_run::node_directory(run, node).join(partita_stored_run::NODE_LOG);
        let bytes = path.symlink_metadata().map_or(0, |it| it.len());
        if bytes > LONG {
            let time = first_violation(run, summary)?
                .zip(summary.time_zero_us)
                .map(|(ns, zero)| zero.saturating_add_unsigned(ns / 1_000));
            let mut lengths: Vec<Length> =
                partita_stored_run::read_records(&path.with_file_name(FILE), &mut Vec::new())?;
            let near = lengths
                .iter()
                .filter_map(|it| Some((it.at_us.abs_diff(time?), it.bytes)))
                .min();
            let starts = near.map(|(_, offset)| offset.saturating_sub(PART / 2).min(bytes - PART));
            let parts = keep_parts(&path, starts.into_iter().chain([bytes - PART]))?;
            for it in &mut lengths {
                it.bytes = parts
                    .iter()
                    .rfind(|part| part.0 <= it.bytes)
                    .map_or(0, |(old, new)| new + (it.bytes - old).min(PART));
            }
            let lines = lengths.iter().map(|it| Ok(serde_json::to_string(it)? + "\n"));
            fs::write(
                path.with_file_name(FILE),
                lines.collect::<anyhow::Result<String>>()?,
            )?;
            long.push(format!("{node} logged {} MiB", bytes >> 20));
        }
    }
    Ok((!long.is_empty()).then(|| {
        format!(
            "long logs keep only their last {} MiB, and as much around a violation: {}",
            PART >> 20,
            long.join(", ")
        )
    }))
}

fn first_violation(run: &Path, summary: &Summary) -> anyhow::Result<Option<u64>> {
    let anomalies = summary.checks.iter().flat_map(|it| &it.anomalies);
    let culprits =
        anomalies.filter_map(|anomaly| anomaly.involved.iter().find(|it| it.operation == anomaly.culprit));
    let seen = partita_stored_run::open(run)?.evidence;
    Ok(culprits
        .map(|it| it.invoked_ns)
        .chain(summary.details.replicas_differ_since)
        .chain(seen.logs.errors.iter().filter_map(|it| it.time))
        .chain(seen.exits.crashes.iter().filter_map(|it| it.time))
        .min())
}

/// Keeps a part from the first whole line after each of these rising offsets. Returns where each began, and where it begins now.
fn keep_parts(path: &Path, starts: impl Iterator<Item = u64>) -> io::Result<Vec<(u64, u64)>> {
    let (mut log, temporary) = (BufReader::new(File::open(path)?), path.with_extension("tmp"));
    let (mut short, mut parts) = (partita_stored_run::create_private(&temporary)?, Vec::new());
    for start in starts {
        let copied = log.stream_position()?;
        if start > copied {
            log.seek(SeekFrom::Start(start))?;
            log.skip_until(b'\n')?;
            writeln!(
                short,
                "\n[Partita has left out {} bytes of this log]",
                log.stream_position()? - copied
            )?;
        }
        parts.push((log.stream_position()?, short.stream_position()?));
        io::copy(&mut log.by_ref().take(PART), &mut short)?;
    }
    fs::rename(temporary, path).map(|()| parts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_log_keeps_its_end_and_what_is_near_a_violation() {
        let run = tempfile::tempdir().unwrap();
        let (run, noise) = (run.path(), "noise..\n".repeat(1 << 20));
        let log = run.join("nodes/n1/node.log");
        fs::create_dir_all(log.parent().unwrap()).unwrap();
        fs::write(&log, format!("early\n{noise}near\n{noise}the end\n")).unwrap();
        let sample = |at_us, bytes| serde_json::to_string(&Length { at_us, bytes }).unwrap() + "\n";
        fs::write(log.with_file_name(FILE), sample(0, 0) + &sample(6, 8 << 20)).unwrap();
        fs::write(run.join("plan.toml"), "").unwrap();
        let summary = Summary {
            nodes: vec!["n1".into()],
            time_zero_us: Some(0),
            details: partita_stored_run::Details {
                replicas_differ_since: Some(5_000),
                ..Default::default()
            },
            ..Summary::default()
        };
        assert!(
            shorten(run, &summary)
                .unwrap()
                .unwrap()
                .ends_with("n1 logged 16 MiB")
        );
        let kept = fs::read_to_string(&log).unwrap();
        assert!(!kept.contains("early") && kept.contains("near\n") && kept.ends_with("the end\n"));
        assert_eq!(shorten(run, &summary).unwrap(), None);
    }
}
