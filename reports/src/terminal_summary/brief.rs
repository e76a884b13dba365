//! The summary of a run in one screen: totals in place of tables, and no reasons for the checks that passed.

use partita_checker::Verdict;

use super::{Part, Sheet, check, explanation, figures, foot};
use crate::display::{self, thousands};
use crate::report::Report;
use crate::run::{FaultCount, Outcomes};

impl Report<'_> {
    /// A short form of [`text_part`](super::text_part).
    #[doc(hidden)]
    pub fn brief_text_part(&self, part: Part, width: usize, color: bool) -> String {
        let mut page = Sheet::new(width, color);
        match part {
            Part::Story => {
                explanation(&mut page, self, false);
                work(&mut page, self);
                checks(&mut page, self);
            }
            Part::Files => foot(&mut page, self, false),
            part => return self.text_part(part, width, color),
        }
        page.out
    }
}

fn work(page: &mut Sheet, run: &Report<'_>) {
    let summary = &run.summary;
    let operations = |count: fn(&Outcomes) -> u64| thousands(summary.operations.values().map(count).sum());
    page.fact(
        "operations",
        &format!(
            "{} ok, {} failed, {} unknown",
            operations(|it| it.ok),
            operations(|it| it.fail),
            operations(|it| it.info)
        ),
    );

    let faults = |outcome: &str, count: fn(&FaultCount) -> u64| {
        let each = summary
            .faults
            .iter()
            .filter(|it| count(it.1) > 0)
            .map(|(name, it)| format!("{} {name}", count(it)));
        each.reduce(|all, next| format!("{all}, {next}"))
            .map(|it| format!("{outcome}{it}"))
    };
    let faults = [
        faults("", |it| it.took).or_else(|| Some("none".into())),
        faults("unconfirmed: ", |it| it.uncertain),
        faults("skipped: ", |it| it.skipped),
    ];
    page.fact("faults", &Vec::from_iter(faults.into_iter().flatten()).join("; "));
    if let Some(installed) = summary.snapshots_installed {
        page.fact("snapshots", &display::installed(installed));
    }
    if run.verdict() != Verdict::Invalid {
        figures(page, run);
        if summary
            .not_exercised
            .iter()
            .any(|it| !summary.reason.contains(it))
        {
            page.fact("not tested", &summary.not_exercised.join("; "));
        }
    }
}

fn checks(page: &mut Sheet, run: &Report<'_>) {
    // The reason of `assertions` says which of them were never reached, and that is a gap.
    let (passed, others): (Vec<_>, Vec<_>) = run
        .summary
        .checks
        .iter()
        .partition(|it| it.verdict == Verdict::Valid && it.checker != "assertions");
    for other in others {
        check(page, run, other);
    }
    if !passed.is_empty() {
        page.fact(
            "checks passed",
            &Vec::from_iter(passed.into_iter().map(display::check)).join(", "),
        );
    }
}
