//! The reports, held against made-up runs.

mod browser;
mod cause;
mod escaping;
mod files;
mod findings;
mod interaction;
mod legacy;
mod messages;
mod replicated_log;
mod sample;
mod size;
mod snapshots;
mod split_brain;
mod timeline;

use std::fs;
use std::path::{Path, PathBuf};

use sample::{Course, Sample};
use serde_json::json;

/// A run directory that goes away with the test.
struct Written {
    _temporary: tempfile::TempDir,
    directory: PathBuf,
}

/// Writes a sample into a temporary directory.
fn written(sample: &Sample) -> Written {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path().join("run");
    sample.write(&directory);
    Written {
        _temporary: temporary,
        directory,
    }
}

/// Adds to a written run that this check has found a violation on n2 at this time.
fn add_violation(directory: &Path, check: &str, name: &str, reason: &str, time: u64) {
    let mut verdict: serde_json::Value =
        serde_json::from_slice(&fs::read(directory.join("verdict.json")).unwrap()).unwrap();
    let mut failed = verdict["checks"][0].clone();
    (failed["checker"], failed["model"], failed["reason"]) = (check.into(), "".into(), reason.into());
    (failed["verdict"], failed["keys"], failed["anomalies"]) = ("invalid".into(), json!([]), json!([]));
    verdict["checks"].as_array_mut().unwrap().push(failed);
    (verdict["verdict"], verdict["exit_code"], verdict["reason"]) =
        ("invalid".into(), 1.into(), reason.into());
    verdict["violations"] =
        json!([{"check": check, "name": name, "time": time, "nodes": ["n2"], "follows": null}]);
    fs::write(directory.join("verdict.json"), verdict.to_string()).unwrap();
}

/// A run that is short enough for a snapshot.
fn brief() -> Course {
    Course {
        seconds: 5,
        rate: 20,
        ..Course::default()
    }
}

/// The data that a page holds for its script, as it stands there.
fn data(page: &str) -> &str {
    let (_, after) = page
        .split_once(r#"<script type="application/json" id="data">"#)
        .unwrap();
    after.split_once("</script>").unwrap().0
}
