//! The page of a bug report: what a maintainer who does not know Partita needs, in Markdown that fits an issue tracker.

mod private_paths;

use std::fmt::Write as _;

use partita_checker::{Analysis, Anomaly, Model, Verdict};
use partita_stored_run::{RunFile, Summary, history_queries};

use crate::headline::Headline;
use crate::markdown::{cause, describe, paragraph, table};
use crate::markup::{escape_markdown as plain, fence};
use crate::report::Report;
use crate::run_words::RunWords;
use crate::{anomaly_context, display, view};

/// The longest page, in bytes. GitHub takes 65,536 characters.
pub const PAGE_MAX: usize = 65_000;
/// The longest line of a log or a dump, in characters.
const LINE_MAX: usize = 300;

/// How often a plan showed the violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize)]
pub struct Repeats {
    pub hits: u64,
    pub runs: u64,
}

/// A file that the run needs.
#[derive(Clone, Debug)]
pub struct Program {
    /// Its path in the archive, or its name if it is installed.
    pub name: String,
    pub bytes: u64,
    pub sha256: Option<String>,
    pub supply: Supply,
    /// Whether the run had another version of it.
    pub has_changed: bool,
}

/// Where the reader gets a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Supply {
    Packed,
    TooLarge,
    /// The sender does not have it any more.
    Gone,
    Installed,
}

/// The plan that the archive repeats.
#[derive(Clone, Debug, Default)]
pub struct Schedule {
    /// Whether it is smaller than the run's own.
    pub is_shrunk: bool,
    /// Its nodes and its load, in words.
    pub load: String,
    /// Each of its faults, or each step of its test case, in words.
    pub faults: Vec<String>,
}

/// What the page says beside the run itself.
#[derive(Clone, Debug, Default)]
pub struct Attachments {
    /// The name of the archive without `.tar.gz`, and of the folder in it.
    pub archive: String,
    pub partita_version: String,
    pub schedule: Schedule,
    /// Of the run's own plan, and of the shrunk one; none if it was not measured.
    pub original: Option<Repeats>,
    pub small: Option<Repeats>,
    pub programs: Vec<Program>,
    /// The command of the host, if the run was simulated. The archive then repeats it by its transcript.
    pub host: Option<String>,
    /// The text of the definition.
    pub definition: Option<String>,
    /// The path in the archive and the text of each file of diagnostics.
    pub diagnostics: Vec<(String, String)>,
    /// What the reader must know to repeat the run.
    pub caveats: Vec<String>,
    /// Paths of the sender's machine, each with what the page says in its place.
    pub private_paths: Vec<(String, String)>,
}

/// The page. Lists and excerpts get shorter until it fits.
pub fn page(run: &Report<'_>, attached: &Attachments) -> String {
    let mut lines = 256;
    loop {
        let page = private_paths::hidden(&render(run, attached, lines), &attached.private_paths);
        if page.len() <= PAGE_MAX {
            return page;
        }
        if lines == 0 {
            // No code block is left that could be cut open, but for the command near the top.
            return page[..page.floor_char_boundary(PAGE_MAX)].to_owned();
        }
        lines = lines * 2 / 3;
    }
}

/// `lines` is how many lines the logs may take. All other parts that can grow are in proportion.
fn render(run: &Report<'_>, attached: &Attachments, lines: usize) -> String {
    let headline = Headline::of(run);
    let title = headline.text.lines().next().unwrap_or_default();
    let title = match &headline.cause {
        Some(cause) => format!("{} {cause}", display::clip(title, 70)),
        None => title.to_owned(),
    };
    let title = format!("{}: {}", run.summary.target, display::clip(&title, 230));
    let mut out = format!("# {}\n\n", plain(&title));
    overview(&mut out, run, attached);
    repeat(&mut out, attached, lines / 8);
    out.push_str("## What happened\n\n");
    let is_kept = run.cause_files.cause.is_some() || run.summary.facts.shrunk_steps.is_some();
    if attached.schedule.is_shrunk && !is_kept && attached.host.is_none() {
        paragraph(
            &mut out,
            "This section and the following describe the original run, whose plan is run/plan.toml.",
        );
    }
    paragraph(&mut out, &headline.whole());
    paragraph(&mut out, &run.summary.weakness().unwrap_or_default());
    // A real node has its stack trace in its log.
    if let Some((_, stack)) = run.stack().filter(|_| attached.host.is_some() && lines > 0) {
        code(&mut out, "text", stack);
    }
    cause(&mut out, run, lines / 2);
    if let Some((check, anomaly)) = run.anomalies().next() {
        describe(&mut out, run, check, anomaly);
        if !Model::is_sql(&check.model) {
            operations(&mut out, run, anomaly, lines / 12);
        }
        paragraph(&mut out, &run.more_violations(1).unwrap_or_default());
    }
    for check in failed(run).filter(|check| check.reason != run.summary.reason) {
        let reason = display::clip(&run.sentence(&check.reason), 100 + 4 * lines);
        paragraph(&mut out, &format!("The check of {}: {reason}", check.checker));
    }
    logs(&mut out, run, lines);
    diagnostics(&mut out, run, attached, lines);
    programs(&mut out, attached, lines);
    out
}

fn failed<'a>(run: &'a Report<'_>) -> impl Iterator<Item = &'a Analysis> {
    let checks = run.summary.checks.iter();
    checks.filter(|check| check.verdict != Verdict::Valid)
}

/// The version of the system. A run whose definition can't ask for that has recorded its program instead, which is none.
#[doc(hidden)]
pub fn version(summary: &Summary, attached: &Attachments) -> Option<String> {
    let recorded = summary.facts.target_version.as_ref()?;
    let is_program = |text: &str| {
        let is_path = ["/", "./", "../"].iter().any(|it| text.starts_with(it)) && !text.contains(' ');
        is_path
            || attached
                .programs
                .iter()
                .any(|it| it.name.rsplit('/').next() == text.rsplit('/').next())
    };
    // The versions of shipped targets that are its roles follow.
    match recorded.split_once(" with ") {
        _ if is_program(recorded) => None,
        Some((own, roles)) if is_program(own) => Some(format!("not known, with {roles}")),
        _ => Some(recorded.clone()),
    }
}

fn overview(out: &mut String, run: &Report<'_>, attached: &Attachments) {
    let summary = &run.summary;
    let mut item = |name: &str, text: &str| {
        let _ = writeln!(out, "- **{name}:** {}", plain(&display::clip(text, 600)));
    };
    item("System", &summary.target);
    item(
        "Version",
        version(summary, attached).as_deref().unwrap_or("not known"),
    );
    for (name, fact) in [
        ("Upgraded to", &summary.facts.other_program),
        ("A second run in virtual time", &summary.facts.second_run),
        ("In real time", &summary.facts.in_real_time),
        ("Unlike Linux", &summary.facts.unlike_linux),
        ("On ext4", &summary.facts.on_ext4),
    ] {
        fact.iter().for_each(|text| item(name, text));
    }
    if let Some(note) = anomaly_context::defect_note(run) {
        item("Deliberate bug", &note);
    }
    let broken = Vec::from_iter(failed(run).filter(|check| check.verdict == Verdict::Invalid));
    for check in &broken {
        item("Broken promise", &promise(check));
    }
    if broken.is_empty() {
        item(
            "Verdict",
            &format!("{}; no violation is proven", summary.headline()),
        );
        let promises = summary.checks.iter().map(promise);
        promises.for_each(|promise| item("Checked promise", &promise));
    }
    let tool = match attached.host {
        Some(_) => {
            "which runs the library on a simulated network and disks, injects faults, and checks its steps"
                .to_owned()
        }
        None => {
            item("Rate", &rate(attached));
            let day = summary.started.get(..10).unwrap_or_default();
            format!(
                "which runs clients against real nodes while it injects faults, and checks their history; on {day}"
            )
        }
    };
    item(
        "Found by",
        &format!("Partita {}, {tool}", attached.partita_version),
    );
    out.push('\n');
}

fn promise(check: &Analysis) -> String {
    let name = display::check(check);
    if let Some(isolation) = &check.isolation {
        return format!("{name}. Transactions are {}.", isolation.consistency);
    }
    let meaning = match check.checker.as_str() {
        "processes" => "No node ends unless a fault explains it.",
        "recovery" => "After all faults are healed, the system serves its clients again.",
        "replicas" => "Nodes at the same position of the log have the same data.",
        name if Model::is_sql(name) => &check.reason,
        "leaders" => "No term has two leaders.",
        "invariants" | "consensus" => "Every step of a node keeps the invariants of its protocol.",
        _ => match Model::by_name(&check.model).and_then(Model::level) {
            Some(level) => level.gloss(),
            None => return name,
        },
    };
    format!("{name}. {meaning}")
}

fn rate(attached: &Attachments) -> String {
    let counted = |it: Repeats, plan| format!("{} of {} runs of {plan} showed it again", it.hits, it.runs);
    let [small, original] = [attached.small, attached.original].map(|it| it.filter(|it| it.runs > 0));
    let small = small.filter(|_| attached.schedule.is_shrunk);
    let own = match attached.schedule.is_shrunk {
        true => "the original schedule",
        false => "the schedule below",
    };
    let small = small.map(|it| counted(it, "the schedule below"));
    let parts = small.into_iter().chain(original.map(|it| counted(it, own)));
    parts
        .reduce(|small, original| format!("{small}; {original}"))
        .unwrap_or_else(|| {
            "not measured. In the archive's folder, \"partita replay run --times 10\" measures it".into()
        })
}

fn repeat(out: &mut String, attached: &Attachments, most: usize) {
    let Attachments {
        archive, schedule, ..
    } = attached;
    out.push_str("## How to repeat it\n\n");
    let (how, command) = match &attached.host {
        Some(host) => (
            "The attached archive has all inputs of the nodes, and all that they did. This gives those inputs to the host, which is the program that holds the nodes. It needs no Partita, and is one process:",
            format!(
                "sed -n 's/^> //p' {archive}/run/{} | PARTITA_HOST=1 {host}",
                RunFile::Transcript.name()
            ),
        ),
        None => (
            "On Linux, with partita on the PATH and the attached archive in an empty folder. It makes up to ten runs:",
            format!("sh {archive}/repeat.sh"),
        ),
    };
    paragraph(out, how);
    code(out, "sh", &format!("tar xzf {archive}.tar.gz && {command}"));
    let missing = attached
        .programs
        .iter()
        .filter(|it| matches!(it.supply, Supply::TooLarge | Supply::Gone));
    let missing = missing.map(|it| format!("The archive lacks {}: put your own there.", it.name));
    for caveat in missing.chain(attached.caveats.iter().cloned()).take(most.max(3)) {
        paragraph(out, &display::clip(&caveat, 600));
    }
    let which = match schedule.is_shrunk {
        true => "The smallest schedule that showed it",
        false => "The schedule of the run, which was not shrunk",
    };
    let faults = if schedule.faults.is_empty() {
        " It has no faults."
    } else {
        ""
    };
    paragraph(out, &format!("{which}: {}.{faults}", schedule.load));
    for (number, fault) in schedule.faults.iter().take(most).enumerate() {
        let _ = writeln!(
            out,
            "{}. {}",
            number + 1,
            plain(&display::clip(fault, 2 * LINE_MAX))
        );
    }
    if !schedule.faults.is_empty() {
        out.push('\n');
    }
    if let Some(more @ 1..) = schedule.faults.len().checked_sub(most) {
        let file = attached
            .host
            .as_ref()
            .map_or(RunFile::Plan, |_| RunFile::Scenario);
        paragraph(out, &format!("{more} more are in {}.", file.name()));
    }
}

/// The operations that contradict each other; the last ones if there are many.
fn operations(out: &mut String, run: &Report<'_>, anomaly: &Anomaly, most: usize) {
    let mut ids = anomaly.operations.clone();
    ids.extend((!ids.contains(&anomaly.culprit)).then_some(anomaly.culprit));
    let mut all = Vec::from_iter(ids.iter().filter_map(|&id| run.history.get(id)));
    all.sort_by_key(|operation| operation.invoked.time);
    let left_out = all.len().saturating_sub(most);
    let seconds = |ns: u64| format!("{}.{:03}", ns / 1_000_000_000, ns / 1_000_000 % 1_000);
    let rows = all[left_out..].iter().map(|operation| {
        [
            seconds(operation.invoked.time),
            seconds(history_queries::ended(operation)),
            operation.process.to_string(),
            operation.node.unwrap_or_default().to_owned(),
            display::clip(&display::operation(operation), LINE_MAX),
        ]
    });
    table(
        out,
        "| sent, s | ended, s | client | node | operation |\n|--:|--:|--:|---|---|",
        rows,
    );
    if left_out > 0 {
        paragraph(
            out,
            &format!("{left_out} earlier operations belong to it; run/report.html has all."),
        );
    }
}

fn logs(out: &mut String, run: &Report<'_>, most: usize) {
    let lines = view::log_excerpt(run, most / 2);
    if lines.is_empty() {
        return;
    }
    out.push_str("## Faults and logs\n\n");
    let is_silent = run.logs.iter().all(|log| log.lines.is_empty());
    paragraph(
        out,
        match is_silent {
            true => "Times are seconds since the clients began. The nodes logged nothing.",
            false => {
                "Times are seconds since the clients began. Logs without timestamps come first, and are shown from their \
                 end. The whole logs are in run/nodes."
            }
        },
    );
    let line = |(time, source, text): &(Option<f64>, &str, String)| {
        let time = time.map_or(String::new(), |time| format!("{time:.3}"));
        format!("{time:>8} {source:<9} {text}\n")
    };
    code(out, "text", &String::from_iter(lines.iter().map(line)));
}

fn diagnostics(out: &mut String, run: &Report<'_>, attached: &Attachments, most: usize) {
    let disk = run.summary.facts.disk_at_crash.as_ref();
    if attached.diagnostics.is_empty() && disk.is_none() {
        return;
    }
    out.push_str("## Diagnostics\n\n");
    if let Some(disk) = disk {
        let text = format!("The data as a node found it after a crash, in the folder run: {disk}.");
        paragraph(out, &display::clip(&text, 600));
    }
    if !attached.diagnostics.is_empty() {
        paragraph(
            out,
            "These were taken at the end of the run, before the nodes were stopped.",
        );
    }
    // Few useful excerpts are better than many of two lines.
    let shown = attached.diagnostics.len().min(most / 16);
    for (name, text) in &attached.diagnostics[..shown] {
        folded(out, name, "text", text, 2 * most / shown);
    }
    if shown < attached.diagnostics.len() {
        let more = attached.diagnostics.len() - shown;
        paragraph(
            out,
            &format!("{more} more files are in the archive, below run/nodes."),
        );
    }
}

fn programs(out: &mut String, attached: &Attachments, most: usize) {
    if attached.programs.is_empty() && attached.definition.is_none() {
        return;
    }
    out.push_str("## Programs\n\n");
    let rows = attached.programs.iter().take(most / 8).map(|program| {
        let supply = match program.supply {
            Supply::Packed => "in the archive",
            Supply::TooLarge => "too large for the archive",
            Supply::Gone => "no longer at hand",
            Supply::Installed => "install it",
        };
        let changed = if program.has_changed {
            "; changed since the run"
        } else {
            ""
        };
        [
            display::clip(&program.name, LINE_MAX),
            format!("{supply}{changed}"),
            display::thousands(program.bytes),
            program.sha256.clone().unwrap_or_default(),
        ]
    });
    table(out, "| file | where | bytes | SHA-256 |\n|---|---|--:|---|", rows);
    if let Some(definition) = attached.definition.as_ref().filter(|_| most > 0) {
        let told = attached.host.as_ref().map_or(
            "how nodes are started, and what clients send",
            |_| "what the nodes promise, and which settings they have",
        );
        paragraph(out, &format!("The definition says {told}."));
        folded(out, RunFile::Definition.name(), "toml", definition, most / 2);
    }
}

/// The first lines of a file, hidden until they are clicked.
fn folded(out: &mut String, name: &str, language: &str, text: &str, most: usize) {
    let all = text.trim_end().lines().count();
    let part = match all > most {
        true => format!(" (the first {most} of {all} lines)"),
        false => String::new(),
    };
    let name = crate::markup::escape_line(&display::clip(name, LINE_MAX)).replace('@', "&#64;");
    let _ = write!(out, "<details><summary>{name}{part}</summary>\n\n");
    code(out, language, &Vec::from_iter(text.lines().take(most)).join("\n"));
    out.push_str("</details>\n\n");
}

/// A block of code that its text can't leave.
fn code(out: &mut String, language: &str, text: &str) {
    let line = |line: &str| display::clip(&display::logged(&line.replace('\t', "    ")), LINE_MAX);
    let text = Vec::from_iter(text.trim_end().lines().map(line)).join("\n");
    let fence = fence(&text, 3);
    let _ = write!(out, "{fence}{language}\n{text}\n{fence}\n\n");
}

#[cfg(test)]
mod tests {
    use partita_stored_run::{NodeLog, Run};

    use super::*;

    fn failed_recovery() -> Run {
        let mut run = Run::default();
        let reason = "n2 has served no `write` since 2.9 s @everyone <img src=x>";
        run.summary.checks.push(Analysis {
            checker: "recovery".into(),
            verdict: Verdict::Invalid,
            reason: reason.into(),
            ..Analysis::default()
        });
        (run.summary.verdict, run.summary.reason) = (Verdict::Invalid, reason.into());
        run
    }

    #[test]
    fn a_page_fits_and_the_text_of_nodes_stays_text() {
        let nasty = format!(
            "````\u{7} </details> /home/ann/kv/main.go {}",
            "\u{1f600}".repeat(400)
        );
        let mut run = failed_recovery();
        let log = |node| NodeLog {
            node: format!("n{node}"),
            lines: vec![nasty.clone(); 500],
            cut: false,
        };
        run.logs = (1..=25).map(log).collect();
        let mut attached = Attachments {
            diagnostics: vec![("stacks.txt".into(), format!("{nasty}\n").repeat(500)); 75],
            ..Attachments::default()
        };
        attached.schedule.faults = vec!["*".repeat(500); 1_000];
        let page = page(&Report::new(&run, &[]), &attached);
        assert!((PAGE_MAX / 3..=PAGE_MAX).contains(&page.len()), "{}", page.len());
        assert!(page.contains("After all faults are healed") && page.contains("## Faults and logs"));
        assert!(!page.contains("/home/ann") && !page.contains('\u{7}') && page.contains("…/main.go"));
        let outside = String::from_iter(page.split("\n`````").step_by(2));
        for markup in ["@everyone", "<img", "````", "main.go"] {
            assert!(!outside.contains(markup), "{markup}: {outside}");
        }
    }

    #[test]
    fn the_rate_is_that_of_the_plans_that_were_repeated() {
        let of = |is_shrunk, original: Option<(u64, u64)>, small: Option<(u64, u64)>| {
            let [original, small] = [original, small].map(|it| it.map(|(hits, runs)| Repeats { hits, runs }));
            let schedule = Schedule {
                is_shrunk,
                ..Schedule::default()
            };
            rate(&Attachments {
                schedule,
                original,
                small,
                ..Attachments::default()
            })
        };
        assert_eq!(
            of(true, Some((3, 5)), Some((4, 5))),
            "4 of 5 runs of the schedule below showed it again; 3 of 5 runs of the original schedule showed it again"
        );
        assert_eq!(
            of(false, Some((0, 2)), Some((4, 5))),
            "0 of 2 runs of the schedule below showed it again"
        );
        assert!(of(true, Some((0, 0)), None).starts_with("not measured"));
    }
}
