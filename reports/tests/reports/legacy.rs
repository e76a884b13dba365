//! A run that commit 9870e01 wrote: its faults tell their links and clocks by name and in words, its nodes log their roles
//! as text, and time zero stands among the facts.

use std::path::Path;

use partita_reports::{html, text};
use partita_stored_run::load;
use serde_json::{Value, json};

use crate::data;

#[test]
fn a_run_of_an_older_build_shows_what_it_showed_then() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/reports/old-run");
    let run = load(&directory).unwrap();
    let page = html(&run);
    let page: Value = serde_json::from_str(data(&page)).unwrap();
    let leaders = &page["timeline"]["measures"]["leaders"];
    // From its own report. These need the cuts, and the logs to the microsecond.
    let without = json!([
        [3.280337, 3.907778],
        [5.164434, 5.439795],
        [5.710387, 5.801315],
        [6.527081, 7.001156]
    ]);
    assert_eq!(leaders["without"], without);
    assert_eq!(leaders["changes"], 3);
    assert_eq!(leaders["exact"], false, "the clock of n4 jumped");
    assert_eq!(page["logs"]["aligned"], true);
    assert_eq!(
        page["cause_confidence"],
        "The cause is not established. `partita shrink` finds out which faults of this run matter.\nCircumstances: n1 was cut \
         off and still answered as leader."
    );
    assert_eq!(
        page["anomalies"][0]["evidence"][0],
        "n1 had been cut off from the majority since 3.379 s and still considered itself the leader of term 1, although \
         n2 had become the leader of term 2 by 3.907 s."
    );
    assert!(text(&run, 100, false).contains("n1 was cut off and still answered as leader."));
}
