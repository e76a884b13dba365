//! The result of a run on one screen: the verdict, what happened, the next step, and the report.
//!
//! Each thing to say is a [`Block`]. They get their rows in the order of their urgency, and what does not fit is left to `-v` and the report.

use partita_checker::Verdict;
use partita_stored_run::{FaultCount, Outcomes, Promise, RunFile, Standing};

use super::{LABEL, Sheet, foot, verdict_line};
use crate::anomaly_context;
use crate::cause::confidence::cause_confidence;
use crate::display::{self, thousands};
use crate::headline::{self, Headline};
use crate::report::Report;
use crate::run_words::RunWords;

/// A terminal has 24, and the prompt takes one.
const ROWS: usize = 23;
const STACK_ROWS: usize = 6;
const VIOLATION_ROWS: usize = 3;

/// Where a block stands, whatever its urgency.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Story,
    Remarks,
    Facts,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Sentences,
    /// Each part begins a line.
    List,
    /// Each part is a line of a file.
    Quote,
}

struct Block {
    place: Place,
    label: String,
    /// It is cut only between these, unless the first is too long.
    parts: Vec<String>,
    form: Form,
    rows_max: usize,
}

impl Block {
    fn prose(place: Place, label: &str, text: &str, rows_max: usize) -> Block {
        Block {
            place,
            label: label.into(),
            parts: display::sentences(&display::printable(&text.replace('\n', " "))),
            form: Form::Sentences,
            rows_max,
        }
    }

    fn quote(place: Place, lines: impl Iterator<Item = String>, rows_max: usize) -> Block {
        Block {
            parts: lines.collect(),
            form: Form::Quote,
            ..Block::prose(place, "", "", rows_max)
        }
    }

    fn laid_out(&self, parts: &[String], mark: &str, width: usize) -> String {
        let (mut sheet, text) = (Sheet::new(width, false), parts.join(" ") + mark);
        if self.form == Form::Quote {
            // A CI's log takes a line that begins with `::` for a command, also behind blanks.
            let lines = parts.iter().map(|it| format!("  | {it}"));
            sheet.out.extend(lines.map(|it| it.trim_end().to_owned() + "\n"));
        } else if self.form == Form::List {
            let (others, last) = parts.split_at(parts.len() - 1);
            sheet.fact_in_lines(&self.label, others.iter().cloned().chain([last.concat() + mark]));
        } else if self.label.is_empty() {
            sheet.paragraph(&text, 2);
        } else if self.label.len() + 2 < LABEL {
            sheet.fact(&self.label, &text);
        } else {
            sheet.paragraph(&format!("{}: {text}", self.label), 2);
        }
        sheet.out
    }

    /// As much of it as fits into so many rows. Only one that `must_show` is cut within a sentence.
    fn fitted(&self, most: usize, width: usize, must_show: bool) -> String {
        let longest = |parts: &[String], is_whole: bool| {
            let text = |count| {
                self.laid_out(
                    &parts[..count],
                    if is_whole && count == parts.len() {
                        ""
                    } else {
                        " ..."
                    },
                    width,
                )
            };
            // No row has room for more parts than it has columns.
            let counts = (1..=parts.len().min(most * width)).rev();
            counts
                .map(text)
                .find(|it| rows(it, width) <= most.min(self.rows_max))
        };
        let of_words = || longest(&display::words(self.parts.first()?, width), false);
        longest(&self.parts, true)
            .or_else(|| of_words().filter(|_| must_show && self.form == Form::Sentences))
            .unwrap_or_default()
    }
}

/// A terminal breaks a line that must stay whole, such as a command.
fn rows(text: &str, width: usize) -> usize {
    text.lines()
        .map(|it| it.chars().count().div_ceil(width).max(1))
        .sum()
}

/// Prints the parts of a result as they become known, and counts their rows.
#[derive(Debug)]
pub struct Screen {
    width: usize,
    color: bool,
    is_terminal: bool,
    rows_left: usize,
}

impl Screen {
    /// For so many columns. Unless it `is_terminal`, a program may read the path and the command.
    pub fn new(width: usize, color: bool, is_terminal: bool) -> Screen {
        Screen {
            width: Sheet::new(width, color).width,
            color,
            is_terminal,
            rows_left: ROWS,
        }
    }

    /// For a result that follows a long text anyway, as that of Maelstrom does.
    #[must_use]
    pub fn scrolling(self) -> Screen {
        Screen {
            rows_left: 10 * ROWS,
            ..self
        }
    }

    /// The verdict and its headline, which need no explanation.
    pub fn verdict(&mut self, run: &Report<'_>) -> String {
        let headline = Headline::of(run);
        let extent = headline.extent.as_deref().and_then(|it| it.lines().next());
        let texts = [
            (run.summary.weakness().map(|it| run.sentence(&it)), 4),
            (
                Some(format!(
                    "{} {}",
                    headline.first_lines(),
                    extent.unwrap_or_default()
                )),
                9,
            ),
        ];
        let blocks = texts
            .into_iter()
            .filter_map(|(text, most)| Some(Block::prose(Place::Story, "", &text?, most)));
        let text = String::from_iter(blocks.map(|it| it.fitted(ROWS, self.width, true))) + "\n";
        let line = |color| verdict_line(&Sheet::new(self.width, color), run);
        self.rows_left = self
            .rows_left
            .saturating_sub(rows(&(line(false) + &text), self.width));
        line(self.color) + &text
    }

    /// All else but the files. `remarks` are those of the caller, each with its name.
    pub fn story(&self, run: &Report<'_>, remarks: &[(&str, &String)]) -> String {
        // One row sets the facts apart.
        let mut left = self
            .rows_left
            .saturating_sub(rows(&self.files(run), self.width) + 1);
        let mut shown = Vec::from_iter(blocks(run, remarks, self.width).into_iter().map(|block| {
            let text = block.fitted(left, self.width, block.place != Place::Facts && left >= 3);
            left -= rows(&text, self.width);
            (block.place, text)
        }));
        shown.sort_by_key(|it| it.0);
        let (told, facts): (Vec<_>, Vec<_>) = shown.into_iter().partition(|it| it.0 != Place::Facts);
        let [told, facts] = [told, facts].map(|all| String::from_iter(all.into_iter().map(|it| it.1)));
        format!("{told}{}{facts}", if told.is_empty() { "" } else { "\n" })
    }

    /// The path of the report, and the command that repeats the run. On a terminal, neither breaks within a word if it can be helped.
    pub fn files(&self, run: &Report<'_>) -> String {
        let mut sheet = Sheet::new(self.width, false);
        if !self.is_terminal {
            foot(&mut sheet, run, false);
            return sheet.out;
        }
        let (report, here) = (
            RunFile::Report.of(&run.directory),
            std::env::current_dir().unwrap_or_default(),
        );
        sheet.whole(
            "report",
            &report.strip_prefix(here).unwrap_or(&report).display().to_string(),
        );
        let command = &run.summary.command;
        // A shell reads on after a backslash, but not within quotes.
        let lines = match command.contains('\'') {
            true => vec![command.clone()],
            false => display::wrap(command, self.width - LABEL - 2),
        };
        for (at, line) in lines.iter().enumerate() {
            let end = if at + 1 < lines.len() { " \\" } else { "" };
            sheet.whole(if at == 0 { "reproduce" } else { "" }, &format!("{line}{end}"));
        }
        sheet.out
    }
}

/// The most urgent first.
fn blocks(run: &Report<'_>, remarks: &[(&str, &String)], width: usize) -> Vec<Block> {
    use Place::{Facts, Remarks, Story};
    let (summary, is_invalid) = (&run.summary, run.verdict() == Verdict::Invalid);
    // Without a violation, the remarks are all that the user can act on.
    let of_remark = if is_invalid { 4 } else { 9 };
    let cause_confidence = cause_confidence(run).unwrap_or_default();
    let anomaly = run.anomalies().next();
    let mut work = work(run).map(|(label, text)| Block::prose(Facts, label, &text, 3));
    // How much was done is always said.
    let mut all = Vec::from_iter(work.next());

    let (crash, stack) = run.stack().unzip();
    all.extend(crash.flatten().map(|it| Block::prose(Story, "", &it, 3)));
    all.extend(stack.map(|stack| {
        // Python has the innermost call last.
        let skipped = if stack.starts_with("Traceback") {
            stack.lines().count().saturating_sub(STACK_ROWS)
        } else {
            0
        };
        let lines = stack
            .lines()
            .skip(skipped)
            .map(|it| display::printable(it).into());
        Block::quote(Story, lines, STACK_ROWS + 2)
    }));
    all.extend(anomaly.map(|(_, it)| {
        let (title, unsaid) = (headline::title(it), it.unsaid().unwrap_or_default());
        Block::prose(Story, "", &format!("{title}. {unsaid} {}", it.story), 6)
    }));
    all.push(Block::prose(Remarks, "", &cause_confidence, 4));
    all.extend(
        run.notes_with(None)
            .iter()
            .map(|it| Block::prose(Remarks, "", it, of_remark)),
    );
    for (name, text) in remarks {
        let mut lines = text.lines().map(|it| display::printable(it).into_owned());
        match text.contains('\n') {
            true => all.extend([
                Block::prose(Remarks, "", &format!("{name}:"), 1),
                Block::quote(Remarks, lines, 5),
            ]),
            false => all.push(Block::prose(
                Remarks,
                "",
                &format!("{name}: {}", lines.next().unwrap_or_default()),
                of_remark,
            )),
        }
    }
    all.extend((summary.facts.missing_failover.iter()).map(|it| Block::prose(Remarks, "", it, 3)));
    // A finding of its own must not lose its row to what has followed another.
    let mut later = run.violation_lines();
    let mut room = VIOLATION_ROWS.saturating_sub(later.iter().filter(|it| !it.0).count());
    let cut = Vec::from_iter(later.extract_if(.., |it| {
        let is_cut = it.0 && room == 0;
        room = room.saturating_sub(it.0.into());
        is_cut
    }));
    later.extend(cut);
    let later = (later.into_iter()).map(|(follows, it)| if follows { format!("then {it}") } else { it });
    all.push(Block {
        parts: later.collect(),
        form: Form::List,
        ..Block::prose(Facts, "violations", "", VIOLATION_ROWS)
    });
    all.extend(
        anomaly
            .and_then(|(check, it)| run.sql_test_case(check, it))
            .map(|it| {
                Block::prose(
                    Remarks,
                    "",
                    &format!(
                        "The report has its script, of {}.",
                        display::counted(it.script.lines().count() as u64, "line")
                    ),
                    1,
                )
            }),
    );
    all.extend(work);
    all.extend(gaps(run, width));
    all.extend(anomaly.map(|(_, it)| {
        let of_nodes = anomaly_context::evidence(run, run.timeline(), it).sentences;
        Block::prose(Story, "", &of_nodes.join(" "), 6)
    }));
    if stack.is_none() {
        all.push(Block::quote(Story, display::lines(&summary.reason).skip(1), 8));
    }
    all.extend(checks(run).map(|(label, text)| Block::prose(Facts, label, &text, 4)));
    all
}

fn gaps(run: &Report<'_>, width: usize) -> Option<Block> {
    let told = |it: Promise<'_>| match it.reason.len() > 4 * width {
        true => format!("a part of `{}`, which -v names", it.check),
        false => it.reason.into_owned(),
    };
    let mut gaps = Vec::from_iter(run.summary.promises_with(Standing::NotPromised).map(told));
    gaps.sort_by_key(String::len);
    (run.verdict() == Verdict::Valid && !gaps.is_empty()).then(|| {
        Block::prose(
            Place::Remarks,
            "",
            &format!("Not checked: {}.", gaps.join("; ")),
            7,
        )
    })
}

fn work(run: &Report<'_>) -> impl Iterator<Item = (&'static str, String)> {
    let summary = &run.summary;
    let operations = |count: fn(&Outcomes) -> u64| thousands(summary.operations.values().map(count).sum());
    let (ok, fail, info) = (
        operations(|it| it.ok),
        operations(|it| it.fail),
        operations(|it| it.info),
    );
    let faults = |outcome: &str, count: fn(&FaultCount) -> u64| {
        let each = summary.faults.iter().filter(|it| count(it.1) > 0);
        each.map(|(name, it)| format!("{} {name}", count(it)))
            .reduce(|all, next| format!("{all}, {next}"))
            .map(|it| format!("{outcome}{it}"))
    };
    let faults = [
        faults("", |it| it.took).or_else(|| Some("none".into())),
        faults("unconfirmed: ", |it| it.uncertain),
        faults("skipped: ", |it| it.skipped),
    ];
    let mut all = vec![
        ("operations", format!("{ok} ok, {fail} failed, {info} unknown")),
        ("faults", Vec::from_iter(faults.into_iter().flatten()).join("; ")),
    ];
    if run.verdict() != Verdict::Invalid {
        all.extend(
            summary
                .snapshots_installed
                .map(|it| ("snapshots", display::installed(it))),
        );
        all.extend(summary.facts.figures().map(|(name, text)| (name, text.clone())));
        all.extend(
            run.check_figures()
                .map(|(name, text)| ("figure", format!("{name}: {text}"))),
        );
        let is_untold = summary
            .not_exercised
            .iter()
            .any(|it| !summary.reason.contains(it));
        all.extend(is_untold.then(|| ("not tested", summary.not_exercised.join("; "))));
    }
    all.into_iter()
}

/// The checks that have neither passed nor been told, and then those that have passed.
fn checks(run: &Report<'_>) -> impl Iterator<Item = (&'static str, String)> {
    // The reason of `assertions` says which of them were never reached, and that is a gap.
    let checks = run.summary.promises().into_iter().filter_map(|it| it.analysis);
    let (passed, mut others): (Vec<_>, Vec<_>) =
        checks.partition(|it| it.verdict == Verdict::Valid && it.checker != "assertions");
    others.retain(|it| {
        it.reason != run.summary.reason && run.first_step().is_none_or(|first| first.1.checker != it.checker)
    });
    let others = others.into_iter().map(|it| {
        let reason = run.sentence(it.reason.lines().next().unwrap_or_default());
        (
            "check",
            format!("{}: {}. {reason}", display::check(it), it.verdict),
        )
    });
    let passed = passed
        .into_iter()
        .map(display::check)
        .reduce(|all, next| format!("{all}, {next}"));
    Vec::from_iter(others)
        .into_iter()
        .chain(passed.map(|it| ("checks passed", it)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_loses_whole_sentences_and_never_a_part_of_a_value() {
        let text = r#"It sent {"key": "a b", "value": [1, 2]} to n1 at 0.5 s. Nobody ever answered that."#;
        let block = Block::prose(Place::Story, "", text, 9);
        let first = "  It sent\n  {\"key\": \"a b\", \"value\": [1, 2]}";
        assert_eq!(
            block.fitted(9, 40, false),
            format!("{first} to n1\n  at 0.5 s. Nobody ever answered that.\n")
        );
        assert_eq!(block.fitted(2, 40, false), "");
        assert_eq!(block.fitted(2, 40, true), format!("{first} to ...\n"));
        assert_eq!(
            block.fitted(1, 70, false),
            "  It sent {\"key\": \"a b\", \"value\": [1, 2]} to n1 at 0.5 s. ...\n"
        );
    }
}
