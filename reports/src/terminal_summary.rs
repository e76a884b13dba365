//! The summary of a run for a terminal: all of it, or one [`Screen`].

mod screen;

use std::fmt::Write as _;

use partita_checker::{Analysis, Model, Severity, Verdict};

pub use self::screen::Screen;
use partita_stored_run::{Run, RunFile, times};

use crate::anomaly_context;
use crate::cause::confidence::cause_confidence;
use crate::display;
use crate::headline::{self, Headline};
use crate::item_table;
use crate::report::Report;
use crate::run_words::RunWords;

/// The narrowest text that is still laid out, in columns.
const WIDTH_MIN: usize = 40;
/// How many items of a set or queue are listed.
const ITEMS_MAX: usize = 5;
/// The width of a line's label with its margin, in columns.
const LABEL: usize = 16;

/// The summary of a run for a terminal of `width` columns: verdict and reason, the anomaly's story, operations,
/// faults, what was never exercised, and how to see more and to see it again.
///
/// Control characters from the run are made visible, so that they can't move the terminal's cursor.
pub fn text(run: &Run, width: usize, color: bool) -> String {
    Report::of(run).text(width, color)
}

impl Report<'_> {
    /// As [`text`].
    pub fn text(&self, width: usize, color: bool) -> String {
        let parts = [Part::Verdict, Part::Story, Part::Files];
        parts.map(|part| self.text_part(part, width, color)).concat()
    }

    /// As [`text_part`].
    #[doc(hidden)]
    pub fn text_part(&self, part: Part, width: usize, color: bool) -> String {
        render(self, part, width, color, false)
    }

    /// One part of the text, with the severity of a violation and the weaker guarantees that still hold.
    #[doc(hidden)]
    pub fn verbose_text_part(&self, part: Part, width: usize, color: bool) -> String {
        render(self, part, width, color, true)
    }
}

/// A part of the summary, so that each can be printed as soon as it is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// The verdict and the reason for it.
    Verdict,
    /// A note on a leader that never changed, the anomaly's story, operations, faults and checks.
    Story,
    /// How long each phase took. It is not part of [`text`], because the report is written before the run is over.
    Time,
    /// The path of the report, and the command that repeats the run.
    Files,
    /// The verdict and the headline again, because the beginning has often scrolled away by then.
    End,
}

/// One part of [`text`].
pub fn text_part(run: &Run, part: Part, width: usize, color: bool) -> String {
    Report::of(run).text_part(part, width, color)
}

fn render(run: &Report<'_>, part: Part, width: usize, color: bool, is_verbose: bool) -> String {
    let mut page = Sheet::new(width, color);
    match part {
        Part::Verdict => head(&mut page, run),
        Part::Story => {
            explanation(&mut page, run, is_verbose);
            operations(&mut page, run);
            faults(&mut page, run);
            run.summary.checks.iter().for_each(|it| check(&mut page, run, it));
        }
        Part::Time => page.fact("time", &times(&run.summary.phases)),
        Part::Files => foot(&mut page, run, true),
        Part::End => end(&mut page, run),
    }
    page.out
}

/// Text under construction.
struct Sheet {
    out: String,
    width: usize,
    color: bool,
}

impl Sheet {
    fn new(width: usize, color: bool) -> Sheet {
        Sheet {
            out: String::new(),
            width: width.max(WIDTH_MIN),
            color,
        }
    }

    /// Wraps a reason, whose lines begin new lines.
    fn reason(&mut self, text: &str, margin: usize) {
        for line in display::lines(text) {
            self.paragraph(&line, margin);
        }
    }

    /// Wraps words, each line behind `margin` columns.
    fn paragraph(&mut self, text: &str, margin: usize) {
        let room = self.width.saturating_sub(margin).max(20);
        for line in display::wrap(&display::printable(text), room) {
            let _ = writeln!(self.out, "{:margin$}{line}", "");
        }
    }

    /// A label and its text, wrapped if necessary.
    fn fact(&mut self, name: &str, text: &str) {
        self.fact_in_lines(name, [text.to_owned()]);
    }

    fn fact_in_lines(&mut self, name: &str, text: impl IntoIterator<Item = String>) {
        let mut inner = Sheet {
            out: String::new(),
            width: self.width,
            color: false,
        };
        for line in text {
            inner.paragraph(&line, LABEL);
        }
        let label = format!("  {name:<14}");
        // The label replaces the margin of the first line.
        self.out.push_str(&label);
        self.out.push_str(inner.out.get(LABEL..).unwrap_or("\n"));
    }

    /// A line that must stay whole, to be copied.
    fn whole(&mut self, name: &str, text: &str) {
        let _ = writeln!(self.out, "  {name:<14}{}", display::printable(text));
    }

    fn painted(&self, text: &str, code: &str) -> String {
        if self.color {
            format!("\u{1b}[{code}m{text}\u{1b}[0m")
        } else {
            text.to_owned()
        }
    }

    fn gap(&mut self) {
        self.out.push('\n');
    }
}

fn verdict_line(page: &Sheet, run: &Report<'_>) -> String {
    let summary = &run.summary;
    let (sign, code) = match run.verdict() {
        Verdict::Valid if summary.weakness().is_some() => ("✓", "1;33"),
        Verdict::Valid => ("✓", "1;32"),
        Verdict::Invalid => ("✗", "1;31"),
        Verdict::Unknown => ("?", "1;33"),
        Verdict::NotExercised => ("○", "1;33"),
        Verdict::HarnessFailure => ("!", "1;35"),
    };
    let word = run.verdict().to_string();
    // A qualifier of the verdict follows in lower case.
    let more = summary.headline().split_off(word.len());
    let verdict = page.painted(&format!("{sign} {}{more}", word.to_uppercase()), code);
    format!("{verdict}  {}\n", display::printable(&summary.run))
}

fn head(page: &mut Sheet, run: &Report<'_>) {
    page.out += &verdict_line(page, run);
    if let Some(why) = run.summary.weakness() {
        page.paragraph(&run.sentence(&why), 2);
    }
    page.reason(&Headline::of(run).whole(), 2);
    for note in &run.all_notes() {
        page.paragraph(note, 2);
    }
    page.gap();
}

fn explanation(page: &mut Sheet, run: &Report<'_>, is_verbose: bool) {
    if let Some(note) = &run.summary.facts.missing_failover {
        page.paragraph(note, 2);
        page.gap();
    }
    if let Some((crash, stack)) = run.stack() {
        if let Some(crash) = crash {
            page.paragraph(&crash, 2);
        }
        // A CI's log takes a line that begins with `::` for a command, also behind blanks.
        for line in stack.lines().map(display::printable) {
            let _ = writeln!(page.out, "{}", format!("  | {line}").trim_end());
        }
        page.gap();
    }
    story(page, run, is_verbose);
    let lines = run.violation_lines();
    if !lines.is_empty() {
        let line = |(follows, line): (bool, String)| if follows { format!("then {line}") } else { line };
        page.fact_in_lines("violations", lines.into_iter().map(line));
        page.gap();
    }
    if let Some(cause_confidence) = cause_confidence(run) {
        page.reason(&cause_confidence, 2);
        page.gap();
    }
}

fn story(page: &mut Sheet, run: &Report<'_>, is_verbose: bool) {
    if let Some((check, anomaly)) = run.anomalies().next() {
        let title = headline::title(anomaly);
        let title = page.painted(&title, "1");
        let _ = writeln!(page.out, "  {title}");
        page.paragraph(anomaly.unsaid().unwrap_or_default(), 2);
        page.paragraph(&display::story(&anomaly.story), 2);
        page.paragraph(
            &anomaly_context::evidence(run, run.timeline(), anomaly)
                .sentences
                .join(" "),
            2,
        );
        for line in anomaly
            .severity
            .iter()
            .filter(|_| is_verbose)
            .flat_map(Severity::lines)
        {
            page.paragraph(&line, 4);
        }
        if let Some(test_case) = run.sql_test_case(check, anomaly) {
            // Not wrapped, since the rest of a comment would become a statement.
            page.gap();
            for line in test_case.script.lines().map(display::printable) {
                let _ = writeln!(page.out, "{}", format!("    {line}").trim_end());
            }
            page.gap();
        }
        if let Some(table) = item_table::of(run, check, anomaly, ITEMS_MAX) {
            for line in &table.rows {
                page.paragraph(&line.sentence(), 4);
            }
            if !table.more.is_empty() {
                page.paragraph(&format!("Also {}.", table.more), 4);
            }
        }
        if let Some(more) = run.more_violations(1) {
            page.paragraph(&more, 2);
        }
        page.gap();
    }
}

fn operations(page: &mut Sheet, run: &Report<'_>) {
    let summary = &run.summary;
    if summary.operations.is_empty() {
        page.fact("operations", "none");
        page.gap();
        return;
    }
    let _ = writeln!(
        page.out,
        "  {:<14}{:>10}{:>10}{:>10}",
        "operations", "ok", "failed", "unknown"
    );
    for (f, count) in &summary.operations {
        let f = display::clip(&display::printable(f), 13);
        let [ok, fail, info] = [count.ok, count.fail, count.info].map(display::thousands);
        let _ = writeln!(page.out, "  {f:<14}{ok:>10}{fail:>10}{info:>10}");
    }
    page.fact("rate", &display::rates(&summary.rate));
    figures(page, run);
    page.gap();
}

fn figures(page: &mut Sheet, run: &Report<'_>) {
    for (name, text) in run.summary.facts.figures() {
        page.fact(name, text);
    }
    for (name, text) in run.check_figures() {
        page.fact("figure", &format!("{name}: {text}"));
    }
}

fn faults(page: &mut Sheet, run: &Report<'_>) {
    let summary = &run.summary;
    if summary.faults.is_empty() {
        page.fact("faults", "none");
    } else {
        let _ = writeln!(
            page.out,
            "  {:<14}{:>9}{:>10}{:>9}{:>13}{:>8}  hit",
            "faults", "planned", "injected", "skipped", "unconfirmed", "healed"
        );
    }
    for (name, count) in &summary.faults {
        let counts = format!(
            "  {:<14}{:>9}{:>10}{:>9}{:>13}{:>8}",
            display::clip(&display::printable(name), 13),
            count.planned,
            count.took,
            count.skipped,
            count.uncertain,
            count.healed,
        );
        let hit = display::printable(&display::roles(count)).into_owned();
        page.out.push_str(&counts);
        if hit.is_empty() {
            page.gap();
        } else if counts.chars().count() + 2 + hit.chars().count() <= page.width {
            let _ = writeln!(page.out, "  {hit}");
        } else {
            page.gap();
            page.paragraph(&format!("nodes hit: {hit}"), LABEL);
        }
    }
    page.gap();
    if let Some(installed) = summary.snapshots_installed {
        page.fact("snapshots", &display::installed(installed));
        page.gap();
    }
    if !summary.not_exercised.is_empty() {
        page.fact("not tested", &summary.not_exercised.join("; "));
        page.gap();
    }
}

fn check(page: &mut Sheet, run: &Report<'_>, check: &Analysis) {
    let keys = match check.keys.len() {
        // Transactions are judged together, and so is all that a weaker level speaks of.
        _ if check.isolation.is_some() || display::is_weaker_level(check) => String::new(),
        // A model with a check of its own sees the whole history at once.
        _ if Model::by_name(&check.model).is_some_and(|it| !it.has_specification()) => String::new(),
        0 => String::new(),
        1 if check.model == check.checker && check.keys[0].key.is_none() => String::new(),
        keys => format!(", {}", display::counted(keys as u64, "key")),
    };
    let name = format!("{}: {}{keys}", display::check(check), check.verdict);
    let is_told =
        run.first_step().is_some_and(|it| std::ptr::eq(it.1, check)) && check.checker != "processes";
    let reason = if check.reason == run.summary.reason {
        String::new()
    } else if is_told {
        // The headline has its first line.
        String::from_iter(check.reason.lines().skip(1).map(|it| format!("\n{it}")))
    } else {
        format!(". {}", run.sentence(&check.reason))
    };
    page.fact_in_lines(
        "check",
        display::lines(&format!("{}{reason}", display::printable(&name))),
    );
}

fn foot(page: &mut Sheet, run: &Report<'_>, with_evidence: bool) {
    if !run.directory.as_os_str().is_empty() {
        let report = RunFile::Report.of(&run.directory);
        page.whole("report", &report.display().to_string());
    }
    for (name, text) in run.summary.facts.evidence().filter(|_| with_evidence) {
        page.fact(name, text);
    }
    if !run.summary.command.is_empty() {
        page.whole("reproduce", &run.summary.command);
    }
}

fn end(page: &mut Sheet, run: &Report<'_>) {
    page.out += &verdict_line(page, run);
    if run.verdict() == Verdict::Invalid {
        let headline = Headline::of(run);
        page.reason(
            &if headline.is_title {
                headline.whole()
            } else {
                headline.brief()
            },
            2,
        );
    }
}
