//! Builds the pages of `serve`, `hunt`, `matrix` and `calibrate`. Every value is escaped unless it is [`Html`] already, so text
//! from a run can't become markup by oversight.

use std::fmt::Display;

use partita_checker::Verdict;
use partita_reports::markup;

/// What these pages add to the report's style. On a phone each row of a table of `cards` is a block,
/// and a table of `pairs` has two columns below the name of each row.
pub(crate) const STYLE: &str = "
main > h1 { margin-top: 1rem } main > p, td p { margin: .3rem 0 } main > ul { padding-left: 1.2rem }
th[scope=row] { font-weight: normal; white-space: normal } .dim { color: var(--soft) } .wide { overflow-x: auto }
pre { white-space: pre-wrap; font: 12px/1.5 var(--mono) } td code { overflow-wrap: anywhere } td details, td details:last-of-type { border: 0 }
.cell { min-width: 6rem; text-align: center; border: 1px solid var(--line) }
.mark { border-radius: 10px; padding: 1px 8px; font-weight: 600; white-space: nowrap } .banner .mark { padding: 0 }
.bars { display: flex; flex-wrap: wrap; gap: 16px 40px; align-items: start; margin: 12px 0 } .bars table { width: auto }
.bars caption { text-align: left; font-weight: 650 } .bars i { display: block; height: 10px; margin-top: 5px; background: var(--ok) }
article { padding: 8px 0; border-bottom: 1px solid var(--line) } article h3 { margin: 0 } article p { margin: .3rem 0 } :is(article, .side) ul { padding-left: 1.2rem }
.side { grid-area: steps; border-left: 1px solid var(--line) } .strip .mark { display: inline-block; margin: 2px }
.findings a { display: block; padding: 3px 0; overflow: hidden; text-overflow: ellipsis; white-space: nowrap; color: var(--ink) }
@media (max-width: 40rem) {
  h1 { font-size: 1.5rem }
  .cards, .cards tbody, .pairs, .pairs thead, .pairs tbody { display: block }
  .cards thead { display: none } .cards td, .cards th { padding: 0; text-align: left }
  .cards tr { display: flex; flex-wrap: wrap; gap: .2rem .8rem; padding: .6rem 0 }
  .cards th[scope=row] { order: -1 } .cards th[scope=row], .cards .text { flex-basis: 100%; overflow-wrap: anywhere }
  .cards td:empty { display: none }
  .cards [data-name]::before { content: attr(data-name) \" \"; opacity: .75 }
  .pairs tr { display: grid; grid-template-columns: 1fr 1fr } .pairs td, .pairs th { overflow-wrap: anywhere }
  .pairs th[scope=row] { grid-column: 1 / -1; padding-bottom: 0; opacity: .75 } .pairs thead td { display: none }
  svg { max-width: 100% }
}
form { display: flex; flex-wrap: wrap; gap: .5rem; align-items: end; margin-top: 1rem } label { display: grid; font-size: .85rem }
";

/// Markup that is safe to put into a page. Make it with [`html!`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Html(pub(crate) String);

/// A value that can be put into a page.
pub(crate) trait Escape {
    fn escape(&self) -> String;
}

impl<T: Display> Escape for T {
    fn escape(&self) -> String {
        markup::escape(&self.to_string())
    }
}

impl Escape for Html {
    fn escape(&self) -> String {
        self.0.clone()
    }
}

impl FromIterator<Html> for Html {
    fn from_iter<T: IntoIterator<Item = Html>>(parts: T) -> Html {
        Html(parts.into_iter().map(|part| part.0).collect())
    }
}

/// Like `format!`, but escapes each value. `concat!` keeps the template from capturing a variable unescaped.
macro_rules! html {
    ($template:literal $(, $value:expr)* $(,)?) => {
        $crate::text::html_builder::Html(std::fmt::format(format_args!(concat!($template) $(, $crate::text::html_builder::Escape::escape(&$value))*)))
    };
}

/// A row of a [`table`].
macro_rules! cells {
    ($($value:expr),* $(,)?) => {
        [$($crate::text::html_builder::html!("{}", $value)),*]
    };
}
pub(crate) use {cells, html};

/// A whole page. It can have no script.
pub(crate) fn page(title: &str, body: &Html) -> String {
    document(title, &html!("<main>\n{}</main>\n", *body))
}

fn document(title: &str, main: &Html) -> String {
    let allowed = "style-src 'unsafe-inline'; form-action 'self'";
    markup::page(
        &format!("Partita: {title}"),
        allowed,
        &[markup::STYLE, STYLE].concat(),
        &main.0,
    )
}

/// A page in the frame of a report.
pub(crate) struct Frame<'a> {
    pub(crate) verdict: Verdict,
    /// What was tested, and when.
    pub(crate) subject: String,
    pub(crate) reason: &'a str,
    /// Links into the evidence.
    pub(crate) findings: Html,
    pub(crate) strip: Html,
    pub(crate) evidence: Html,
    pub(crate) side: Html,
}

impl Frame<'_> {
    pub(crate) fn page(&self, title: &str) -> String {
        let findings = (!self.findings.0.is_empty()).then(|| {
            html!(
                "<nav class=\"findings\" aria-label=\"Findings\">\n{}</nav>",
                self.findings
            )
        });
        let main = html!(
            "<main id=\"page\"><header class=\"banner {}\"><div class=\"told\" tabindex=\"0\"><h1>{}<span class=\"name\">{}</span></h1>\n\
             <p class=\"reason\">{}</div>{}</header>\n<div class=\"strip\">{}</div>\n\
             <div class=\"pane\"><section class=\"panel\" aria-label=\"Evidence\" tabindex=\"0\">\n{}</section></div>\n\
             <section class=\"panel side\" aria-label=\"What was tested\" tabindex=\"0\">\n{}</section></main>\n",
            self.verdict.to_string().replace(' ', "-"),
            mark(self.verdict),
            self.subject,
            self.reason,
            Html::from_iter(findings),
            self.strip,
            self.evidence,
            self.side
        );
        document(title, &main)
    }
}

/// Charts side by side, each with its title and its counts. Those that are zero share a line.
pub(crate) fn bars<'a>(charts: impl IntoIterator<Item = (&'a str, Vec<(String, u64)>)>) -> Html {
    let chart = |(title, rows): (&str, Vec<(String, u64)>)| {
        let most = rows.iter().map(|it| it.1).max()?;
        let (never, some): (Vec<_>, Vec<_>) = rows.iter().partition(|it| it.1 == 0);
        let some = some.into_iter().map(|(name, count)| {
            let width = (100 * count).div_ceil(most);
            html!(
                "<tr><th scope=\"row\">{}<td class=\"number\">{}<td><i style=\"width: {}px\"></i>\n",
                name,
                count,
                width
            )
        });
        let never = never
            .into_iter()
            .map(|it| it.0.clone())
            .reduce(|all, next| format!("{all}, {next}"));
        let never = never.map(|it| {
            html!(
                "<tr><td colspan=\"3\"><span class=\"mark unknown\">never</span> {}\n",
                it
            )
        });
        Some(html!(
            "<table><caption>{}</caption>\n{}</table>\n",
            title,
            Html::from_iter(some.chain(never))
        ))
    };
    let charts = Html::from_iter(charts.into_iter().filter_map(chart));
    if charts.0.is_empty() {
        return charts;
    }
    html!(
        "<h2>What was reached</h2>\n<div class=\"bars\">{}</div>\n",
        charts
    )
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
pub(crate) fn table<const N: usize>(columns: [Column; N], rows: impl Iterator<Item = [Html; N]>) -> Html {
    use Column::{Labeled, Long, Name, Number, Short};
    let heading = |column| match column {
        Number(name) => html!(r#"<th scope="col" class="number">{}"#, name),
        Name(name) | Short(name) | Long(name) | Labeled(name) => html!(r#"<th scope="col">{}"#, name),
    };
    let cell = |(column, cell): (Column, Html)| match column {
        Name(_) => html!(r#"<th scope="row">{}"#, cell),
        Short(_) => html!("<td>{}", cell),
        Long(_) => html!(r#"<td class="text">{}"#, cell),
        Labeled(name) => html!(r#"<td data-name="{}">{}"#, name, cell),
        Number(name) => html!(r#"<td class="number" data-name="{}">{}"#, name, cell),
    };
    let row = |cells| {
        html!(
            "<tr>{}\n",
            Html::from_iter(columns.into_iter().zip(cells).map(cell))
        )
    };
    html!(
        "<div class=\"wide\"><table class=\"cards\"><thead><tr>{}</thead>\n{}</table></div>\n",
        Html::from_iter(columns.map(heading)),
        Html::from_iter(rows.map(row))
    )
}

/// A verdict, with its sign.
pub(crate) fn mark(verdict: Verdict) -> Html {
    let sign = match verdict {
        Verdict::Valid => '✓',
        Verdict::Invalid => '✗',
        Verdict::Unknown => '?',
        Verdict::NotExercised => '○',
        Verdict::HarnessFailure => '!',
    };
    let class = verdict.to_string().replace(' ', "-");
    html!(r#"<span class="mark {}">{} {}</span>"#, class, sign, verdict)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// A page without what all pages have, for a snapshot.
    pub(crate) fn unstyled(page: &str) -> String {
        page.replace(STYLE, "").replace(markup::STYLE, "")
    }

    #[test]
    fn text_is_escaped_once_and_markup_never() {
        let bold = html!("<b>{}</b>", "<i>&\"");
        let table = table(
            [Column::Name("<"), Column::Short("")],
            [cells![bold, "'"]].into_iter(),
        );
        assert!(table.0.contains(r#"<th scope="col">&lt;<th"#), "{table:?}");
        assert!(
            table.0.contains("<b>&lt;i&gt;&amp;&quot;</b><td>&apos;"),
            "{table:?}"
        );
    }
}
