//! The result of a hunt as text: one screen, or everything.

use partita_checker::Verdict;
use partita_history::printable;
use partita_reports::Report;
use partita_stored_run::RunFile;

use crate::cli::shrink;
use crate::cli::terminal::{excerpt, hanging, painted};
use crate::os::own_executable::quoted_path;
use crate::results::PAGE;
use crate::search::hunt::coverage::ObservationKind;
use crate::search::hunt::saved_state::{Unexplained, WEAK};
use crate::search::hunt::summary::{HuntSummary, minutes};
use crate::text::console::plain;
use crate::text::units::counted;
use crate::triage::known;

/// So many functions or values are named in a line.
const NAMES_MAX: usize = 40;
/// So many lines on what was not tested fit on the screen.
const GAPS_MAX: usize = 12;
/// A terminal has 24, and the prompt takes one.
const ROWS: usize = 23;
const COPIED: [&str; 5] = [
    "reproduce:",
    "report:",
    "page:",
    "continue:",
    "look for other bugs:",
];

pub(in crate::cli::hunt) fn text(summary: &HuntSummary<'_>, is_verbose: bool) -> String {
    let verdict = format!("{}: {}\n", painted(summary.verdict()), plain(&summary.reason()));
    let findings = &summary.groups;
    if let Some(violation) = violation(summary) {
        return verdict + &violation + &suppressions(summary, false) + &findings.suppressions();
    }
    let page = format!("  page: {}\n", quoted_path(&summary.directory.join(PAGE)));
    match is_verbose {
        true => verdict + &details(summary) + &page + &findings.text(),
        false => verdict + &brief(summary) + &page + &findings.brief_text(),
    }
}

/// The result for a terminal: as many lines as fit, without the suppressions that the page has.
pub(in crate::cli::hunt) fn screen(summary: &HuntSummary<'_>, width: usize) -> String {
    let verdict = format!(
        "{}: {}\n",
        painted(summary.verdict()),
        excerpt(&plain(&summary.reason()))
    );
    let findings = &summary.groups;
    let told = match violation(summary) {
        Some(violation) => violation + &suppressions(summary, false),
        None => findings.brief_findings() + &brief(summary),
    };
    let more = match findings.suppressions().is_empty() {
        true => "",
        false => "  The page has the lines that suppress each finding.\n",
    };
    let page = format!("{more}  page: {}\n", quoted_path(&summary.directory.join(PAGE)));
    on_one_screen(&verdict, told.trim_start_matches('\n'), &page, width)
}

/// Leaves out lines of the middle, from its end. Those with a command or a path go last, and stay whole, to be copied.
fn on_one_screen(first: &str, middle: &str, last: &str, width: usize) -> String {
    let is_copied = |line: &str| COPIED.iter().any(|it| line.trim_start().starts_with(it));
    let laid_out = |line: &str| match is_copied(line) {
        true => format!("{line}\n"),
        false => {
            let indent = line.len() - line.trim_start().len();
            format!("{:indent$}{}\n", "", hanging(line, indent + 2, Some(width)))
        }
    };
    let mut kept = Vec::from_iter(middle.lines());
    loop {
        let text = String::from_iter(
            first
                .lines()
                .chain(kept.iter().copied())
                .chain(last.lines())
                .map(laid_out),
        );
        let rows: usize = text
            .lines()
            .map(|it| plain(it).chars().count().div_ceil(width).max(1))
            .sum();
        let dropped = kept
            .iter()
            .skip(1)
            .rposition(|it| !is_copied(it))
            .map(|it| it + 1);
        match dropped.or(kept.len().checked_sub(1)) {
            Some(at) if rows > ROWS => drop(kept.remove(at)),
            _ => return text,
        }
    }
}

fn brief(summary: &HuntSummary<'_>) -> String {
    let (session, corpus) = (&summary.session, summary.corpus);
    let first_line = |text: String| String::from_iter(text.split_inclusive('\n').next());
    let mut text = simulated(summary);
    if session.is_only_simulated {
        return text + &excused(summary) + &format!("  continue: {}\n", summary.resume());
    }
    text += &(session.reached.text(summary.plan) + &mixed_versions(summary));
    let mut untested = suppressions(summary, false) + &troubles(summary);
    // Next to a new violation, it matters little what else might have been found.
    if summary.verdict() != Verdict::Invalid {
        text += &(session.outages.text() + &past_violations(summary) + &work(summary));
        let points = first_line(corpus.crash_point_coverage().text());
        text += &of_all_nights(summary, took_effect(summary) + &points);
        untested += &(untried(summary) + &session.reached.missed(summary.plan) + &gaps(summary));
    } else {
        text += &(excused(summary) + &work(summary) + &of_all_nights(summary, took_effect(summary)));
    }
    text += &warnings(summary);
    let mut lines = untested.split_inclusive('\n');
    text.extend(lines.by_ref().take(GAPS_MAX));
    if let more @ 1.. = lines.count() {
        text += &format!(
            "  and {} on the page, under \"All figures\"\n",
            counted(more as u64, "more such line")
        );
    }
    text + &format!("  continue: {}\n", summary.resume())
}

fn mixed_versions(summary: &HuntSummary<'_>) -> String {
    match summary.session.mixed_runs {
        _ if summary.plan.binary_b.is_none() => String::new(),
        0 => "  mixed versions: NO run had a fault while only some nodes ran --binary-b\n".into(),
        runs => format!(
            "  mixed versions: {} had faults while only some nodes ran --binary-b\n",
            counted(runs, "run")
        ),
    }
}

/// The violation that has ended the hunt, or else all that the hunt did and left undone.
pub(in crate::cli::hunt) fn details(summary: &HuntSummary<'_>) -> String {
    let (session, corpus) = (&summary.session, summary.corpus);
    if session.is_only_simulated {
        return brief(summary);
    }
    violation(summary).unwrap_or_else(|| {
        [
            simulated(summary),
            session.reached.text(summary.plan),
            mixed_versions(summary),
            session.reached.missed(summary.plan),
            session.outages.text(),
            past_violations(summary),
            work(summary),
            warnings(summary),
            suppressions(summary, true),
            troubles(summary),
            gaps(summary),
            at_a_time(summary),
            of_all_nights(
                summary,
                [
                    took_effect(summary),
                    strategies(summary),
                    search(summary),
                    roles(summary),
                    corpus.crash_point_coverage().text(),
                    corpus.error_point_coverage().text(),
                ]
                .concat(),
            ),
            format!("  continue: {}\n", summary.resume()),
        ]
        .concat()
    })
}

/// The violation that has ended the hunt, if one has.
fn violation(summary: &HuntSummary<'_>) -> Option<String> {
    let (finding, reproduction) = summary.found.as_ref().filter(|(it, _)| !it.is_sorted)?;
    let mut text = String::new();
    // Shrunk steps come with a story of their own.
    let has_steps = reproduction
        .small
        .as_ref()
        .is_some_and(|(it, _)| it.plan.steps.is_some() || it.plan.sql_test_case.is_some());
    let first = finding
        .outcome
        .anomalies()
        .next()
        .filter(|it| !has_steps && !it.story.is_empty());
    text.extend(first.map(|it| format!("  {}\n", excerpt(&it.story))));
    let state = first.and_then(|it| {
        let run = partita_stored_run::load(&finding.outcome.run_dir).ok()?;
        Report::new(&run, &[]).state_of_nodes(it)
    });
    text.extend(state.map(|it| format!("  {}\n", excerpt(&it))));
    text.extend(finding.case.consequences().iter().map(|it| format!("  {it}\n")));
    text += &match reproduction.runs {
        0 => "  again: there was no time to count how often the same plan fails (--shrink-time)\n".to_owned(),
        runs => format!(
            "  again: the same plan failed the same way in {} of {}\n",
            reproduction.hits,
            counted(runs, "run")
        ),
    };
    if let Some((shrunk, file)) = &reproduction.small {
        text += &format!("  {}", shrink::text_of_run(shrunk, &finding.plan, file));
    } else {
        text += &format!("  reproduce: {}\n", summary.command());
    }
    let report = reproduction.report(finding);
    let which = match report == RunFile::Report.of(&finding.outcome.run_dir) {
        true => "report",
        false => "report of another run, with that plan",
    };
    text += &format!("  {which}: {}\n", quoted_path(&report));
    text += &warnings(summary);
    Some(text + &format!("  look for other bugs: {}\n", summary.resume()))
}

/// Sets these lines apart in a hunt that was resumed. All others count only what has happened since.
fn of_all_nights(summary: &HuntSummary<'_>, lines: String) -> String {
    if summary.session.before == 0 {
        return lines;
    }
    let heading = format!(
        "  with earlier nights, in {}:\n",
        counted(summary.corpus.runs, "run")
    );
    heading + &String::from_iter(lines.lines().map(|it| format!("  {it}\n")))
}

fn simulated(summary: &HuntSummary<'_>) -> String {
    String::from_iter(summary.session.simulated.iter().map(|it| it.text()))
}

/// The operations.
fn work(summary: &HuntSummary<'_>) -> String {
    let work = summary.work();
    let mut text = format!("  succeeded: {}", counted(work.operations, "operation"));
    text.extend((work.test_cases > 0).then(|| format!(", in {}", counted(work.test_cases, "test case"))));
    text + &match work.starved {
        0 => "\n".to_owned(),
        starved => format!("; too few in {}\n", counted(starved, "run")),
    }
}

/// The crash states and the faults.
fn took_effect(summary: &HuntSummary<'_>) -> String {
    let (kinds, text) = (summary.kinds_that_took(), summary.corpus.states_text());
    let untried = match never_took(summary, false).len() {
        0 => String::new(),
        count => format!("; {count} had no turn yet"),
    };
    text + &format!(
        "  took effect: {kinds} of {} of faults{untried}\n",
        counted((kinds + summary.never_took.len()) as u64, "kind")
    )
}

/// The faults that never took effect, and that were planned or were not.
fn never_took(summary: &HuntSummary<'_>, was_planned: bool) -> Vec<String> {
    let is_meant = |name: &str| {
        summary
            .corpus
            .faults
            .keys()
            .any(|it| it.split(':').next() == Some(name))
            == was_planned
    };
    summary
        .never_took
        .iter()
        .filter(|it| is_meant(it))
        .map(|&it| it.to_owned())
        .collect()
}

fn warnings(summary: &HuntSummary<'_>) -> String {
    let told = summary.corpus.warnings.told(&summary.session.warnings_before);
    String::from_iter(told.map(|(name, runs, what, values)| {
        let runs = if runs == 0 {
            "an earlier night".into()
        } else {
            counted(runs, "run")
        };
        let with = if values.is_empty() {
            String::new()
        } else {
            format!(" with {}", printable(&values.join(" ")))
        };
        format!("  {}, in {runs}{with}: {}\n", printable(name), excerpt(what))
    }))
}

fn untried(summary: &HuntSummary<'_>) -> String {
    let names = summary.untried.iter().map(|&it| it.to_owned());
    listed("strategies that had no run yet", &Vec::from_iter(names))
}

/// What each strategy has had, and what it has found with that.
fn strategies(summary: &HuntSummary<'_>) -> String {
    let accounts = summary.corpus.effort.strategies.accounts().map(|(name, it)| {
        let failed = (it.violated > 0).then(|| format!(", {} with a violation", it.violated));
        let (runs, time) = (counted(it.runs, "run"), minutes(it.ms as f64 / 1e3));
        format!("{name} ({runs} in {time}{})", failed.unwrap_or_default())
    });
    listed("strategies", &Vec::from_iter(accounts)) + &untried(summary)
}

fn at_a_time(summary: &HuntSummary<'_>) -> String {
    let jobs = summary.session.most_running as u64;
    String::from_iter((jobs > 0).then(|| format!("  at a time: up to {}\n", counted(jobs, "run"))))
}

/// What the search has seen, and what it has left aside.
fn search(summary: &HuntSummary<'_>) -> String {
    let corpus = summary.corpus;
    let is_shown =
        |kind| summary.has_peers || ![ObservationKind::Role, ObservationKind::Cluster].contains(&kind);
    let kinds = ObservationKind::ALL
        .into_iter()
        .filter(|&(kind, _)| summary.has_replicas && is_shown(kind));
    let kinds = Vec::from_iter(kinds.filter_map(|(kind, [one, many])| match corpus.count(kind) {
        0 => None,
        1 => Some(format!("1 kind of {one}")),
        count => Some(format!("{count} different {many}")),
    }));
    let waste = corpus.effort.waste();
    let wasted = (waste.faults.iter().map(|it| format!("{it} (never took effect)")))
        .chain(waste.links.iter().map(|it| format!("{it} (no connection)")))
        .chain(
            waste
                .values
                .iter()
                .map(|it| format!("{it} (no operation ever succeeded with it)")),
        );
    listed("seen", &kinds)
        + &listed("never planned", &never_took(summary, false))
        + &listed("drawn less often", &Vec::from_iter(wasted))
}

/// What it has cost to go on past violations.
fn past_violations(summary: &HuntSummary<'_>) -> String {
    let (session, mut text) = (&summary.session, String::new());
    if let failed @ 1.. = session.tally.violated + session.tally.known {
        text += &format!(
            "  failed: {}, in which one bug may have hidden another; shrinking took {}\n",
            counted(failed, "run"),
            minutes(session.sorting.as_secs_f64())
        );
    }
    let avoided = session
        .avoided
        .iter()
        .map(|(need, &count)| format!("{need} in {}", counted(count, "run")));
    let skipped = Some(summary.work().skipped)
        .filter(|&it| it > 0)
        .map(|it| counted(it, "whole run"));
    text + &excused(summary)
        + &listed(
            "left out to get past violations",
            &Vec::from_iter(avoided.chain(skipped)),
        )
}

fn excused(summary: &HuntSummary<'_>) -> String {
    let [unjudged, load] =
        [summary.session.unjudged_ms, summary.session.load_ms].map(|it| minutes(it as f64 / 1e3));
    let excused = summary.groups.excused();
    String::from_iter(excused.map(|it| {
        format!(
            "  excused: {it}\n  unjudged: the {unjudged} of {load} of load that were planned after those\n"
        )
    }))
}

/// How often each suppression has matched. Unless `all` are wanted, only those that never can. Then, what they hide as a whole.
fn suppressions(summary: &HuntSummary<'_>, all: bool) -> String {
    let mut text = String::new();
    let is_fault = |name: &str| {
        let facts = summary.plan.target.facts();
        partita_nemesis::fault::find(name).is_some()
            || facts.faults.iter().any(|it| it.name == name)
            || facts.run_defaults.host_faults.iter().any(|it| it == name)
    };
    for (suppression, count, since) in summary.matches() {
        let how_often = match suppression.flaw(is_fault) {
            Some(flaw) if count == 0 => format!("has not matched, since {flaw}"),
            _ if !all => continue,
            _ if count > 0 => format!("matched {}", counted(count, "time")),
            _ => format!("has not matched for {}", counted(since, "run")),
        };
        text += &format!(
            "  suppression {}\n",
            printable(&format!("{how_often}: {}", suppression.fields().join(", ")))
        );
    }
    text.extend(known::blind_spots(summary.suppressions).map(|it| format!("  {it}\n")));
    text
}

/// What the runs did not check, each with the number of those runs unless they are all.
pub(in crate::cli::hunt) fn unchecked<'a>(summary: &'a HuntSummary<'_>) -> impl Iterator<Item = String> + 'a {
    summary.recent_gaps().map(|(subject, runs, what)| {
        let label = if subject == WEAK {
            "weakly tested"
        } else {
            "not checked"
        };
        let share = match runs < summary.work().runs || subject == WEAK {
            true => format!(" in {}", counted(runs, "run")),
            false => String::new(),
        };
        let varies = runs > 1 && subject != WEAK && summary.gaps[subject].varies;
        let which = if varies {
            "in the latest run that lacked something, "
        } else {
            ""
        };
        format!("{label}{share}: {which}{}", printable(what))
    })
}

/// A sentence for each obstacle that has kept faults out of all runs.
pub(in crate::cli::hunt) fn obstacles<'a>(summary: &'a HuntSummary<'_>) -> impl Iterator<Item = String> + 'a {
    let obstacles = summary.session.obstacles.iter();
    obstacles.map(|(why, faults)| format!("this machine can't inject {}: {why}", faults.join(", ")))
}

/// What the runs did not check or try.
fn gaps(summary: &HuntSummary<'_>) -> String {
    let lines = obstacles(summary).chain(unchecked(summary));
    let mut text = String::from_iter(lines.map(|it| format!("  {it}\n")));
    text += &listed("planned, but never took effect", &never_took(summary, true));
    text += &listed("never called", &summary.unused.never_called);
    text += &listed("never succeeded", &summary.unused.never_ok);
    text + &listed("values of variables never tried", &summary.unused.never_drawn)
}

/// The runs that came to no result.
fn troubles(summary: &HuntSummary<'_>) -> String {
    let corpus = summary.corpus;
    let mut text = String::from_iter(
        summary
            .session
            .error
            .iter()
            .map(|it| format!("  ended early: {}\n", printable(it))),
    );
    let work = summary.work();
    if work.unchecked > 0 {
        text += &format!(
            "  unchecked: a check could not be made in {}\n",
            counted(work.unchecked, "run")
        );
    }
    if work.cut_short > 0 {
        text += &format!("  cut short: {}\n", counted(work.cut_short, "more run"));
    }
    for Unexplained { run, reason } in &corpus.unexplained {
        text += &format!("  unexplained: {}\n", printable(reason));
        let run = run.iter().map(|run| summary.directory.join("runs").join(run));
        text.extend(run.map(|run| format!("    kept: {}\n", quoted_path(&run))));
    }
    text
}

/// A line with the first of these names, if there are any.
fn listed(what: &str, names: &[String]) -> String {
    let first = Vec::from_iter(names.iter().take(NAMES_MAX).map(|name| printable(name))).join(", ");
    match names.len().checked_sub(NAMES_MAX) {
        _ if names.is_empty() => String::new(),
        Some(more @ 1..) => format!("  {what}: {first}, and {more} more, which --json lists\n"),
        _ => format!("  {what}: {first}\n"),
    }
}

/// Which roles nodes had, and which of these no fault hit.
fn roles(summary: &HuntSummary<'_>) -> String {
    let roles = &summary.corpus.roles;
    if roles.is_empty() || !summary.has_peers {
        return String::new();
    }
    let all: Vec<&str> = roles.keys().map(String::as_str).collect();
    let missed: Vec<&str> = all.iter().copied().filter(|&role| roles[role] == 0).collect();
    let mut text = format!("  roles: {}", all.join(", "));
    if !missed.is_empty() {
        text += &format!("; no fault hit: {}", missed.join(", "));
    }
    if summary.has_leader && !roles.contains_key("leader") {
        text += "; never seen: leader";
    }
    text + "\n"
}
