//! The parts that the pages of `serve`, `hunt`, `matrix` and `calibrate` share.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use maud::{Markup, PreEscaped, html};
use partita_checker::Verdict;
use partita_history::printable;
use partita_reports::markup;
use sha2::{Digest as _, Sha256};

const STYLE: &str = include_str!("html/page.css");
const SCRIPT: &str = include_str!("html/copy.mjs");

/// A row of a [`table`].
macro_rules! cells {
    ($($value:expr),* $(,)?) => {
        [$(maud::html! { ($value) }),*]
    };
}
pub(crate) use cells;

/// A whole page around its `main` element. It has a script only if it has something to copy, and can run no other.
pub(crate) fn page(title: &str, main: &Markup) -> String {
    let digest = STANDARD.encode(Sha256::digest(SCRIPT));
    let allowed = format!("script-src 'sha256-{digest}'; style-src 'unsafe-inline'; form-action 'self'");
    // Maud escapes markup, but not control characters, or those that reverse the direction of text.
    let lines = Vec::from_iter(main.0.split('\n').map(printable));
    let body = html! {
        (PreEscaped(lines.join("\n")))
        @if main.0.contains(r#"class="copied""#) { script { (PreEscaped(SCRIPT)) } }
    };
    let style = [markup::STYLE, STYLE].concat();
    markup::page(&format!("Partita: {title}"), &allowed, &style, &body.0)
}

/// A sentence that was written for the terminal. What it has between backticks becomes code.
pub(crate) fn prose(text: &str) -> Markup {
    let parts = Vec::from_iter(text.split('`'));
    html! {
        @for (at, part) in parts.iter().enumerate() {
            @if at % 2 == 0 { (part) } @else if at + 1 < parts.len() { code { (part) } } @else { "`" (part) }
        }
    }
}

/// A command, or lines for a file, with a button that copies them.
pub(crate) fn copied(text: &str) -> Markup {
    html! { div.copied { pre { (text) } } }
}

/// A column with its heading. The kind decides how it looks on a phone, where each row is a block.
#[derive(Clone, Copy)]
pub(crate) enum Column {
    /// Names the row.
    Name(&'static str),
    Short(&'static str),
    /// Takes a line of its own.
    Long(&'static str),
    /// Repeats its heading.
    Labeled(&'static str),
    /// Repeats its heading, and is aligned to the right.
    Number(&'static str),
}

/// A table with a heading for each column.
pub(crate) fn table<const N: usize>(columns: [Column; N], rows: impl Iterator<Item = [Markup; N]>) -> Markup {
    use Column::{Labeled, Long, Name, Number, Short};
    let heading = |column| match column {
        Number(name) => html! { th.number scope="col" { (name) } },
        Name(name) | Short(name) | Long(name) | Labeled(name) => html! { th scope="col" { (name) } },
    };
    let cell = |(column, cell): (Column, Markup)| match column {
        Name(_) => html! { th scope="row" { (cell) } },
        Short(_) => html! { td { (cell) } },
        Long(_) => html! { td.text { (cell) } },
        Labeled(name) => html! { td data-name=(name) { (cell) } },
        Number(name) => html! { td.number data-name=(name) { (cell) } },
    };
    html! {
        div.wide { table.cards {
            thead { tr { @for it in columns { (heading(it)) } } }
            @for row in rows { tr { @for it in columns.into_iter().zip(row) { (cell(it)) } } }
        } }
    }
}

/// The class that gives an element the colours of a verdict.
pub(crate) fn colours(verdict: Verdict) -> String {
    verdict.to_string().replace(' ', "-")
}

/// A verdict, with its sign.
pub(crate) fn mark(verdict: Verdict) -> Markup {
    let sign = match verdict {
        Verdict::Valid => '✓',
        Verdict::Invalid => '✗',
        Verdict::Unknown => '?',
        Verdict::NotExercised => '○',
        Verdict::HarnessFailure => '!',
    };
    html! { span.mark.(colours(verdict)) { (sign) " " (verdict) } }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// The `main` element of a page, broken into lines for a snapshot. Any other text stays as it is.
    pub(crate) fn unstyled(page: &str) -> String {
        let Some(start) = page.find("<main") else {
            return page.to_owned();
        };
        let main = &page[start..page.rfind("</main>").unwrap() + "</main>".len()];
        let blocks = regex::Regex::new("</(tr|p|li|h[1-4]|form|header)>").unwrap();
        blocks.replace_all(main, "$0\n").into_owned()
    }

    #[test]
    fn text_between_backticks_is_code_and_all_else_stays_text() {
        assert_eq!(prose("`a<b>` & `c").0, "<code>a&lt;b&gt;</code> &amp; `c");
        let page = page("", &copied("a\n\u{1b}[2J\u{202e}"));
        assert!(page.contains("<pre>a\n\\u{1b}[2J\\u{202e}</pre>"), "{page}");
        assert!(page.contains(SCRIPT), "{page}");
    }
}
