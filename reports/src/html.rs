//! The HTML report: one self-contained file.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use partita_history::is_printable;
use partita_stored_run::Run;
use sha2::{Digest, Sha256};

use crate::report::Report;
use crate::{markup, view};

const STYLE: &str = concat!(
    include_str!("../assets/report.css"),
    include_str!("../assets/frame.css"),
    include_str!("../assets/cause.css"),
    include_str!("../assets/replicated-log.css"),
    include_str!("../assets/sessions.css"),
    include_str!("../assets/sequence.css")
);
/// The parts of the script, in order of dependency.
const SCRIPT: &[&str] = &[
    include_str!("../assets/dom.js"),
    include_str!("../assets/selection.mjs"),
    include_str!("../assets/columns.js"),
    include_str!("../assets/virtual-list.js"),
    include_str!("../assets/layout.js"),
    include_str!("../assets/drawing.js"),
    include_str!("../assets/cycle.js"),
    include_str!("../assets/revisions.js"),
    include_str!("../assets/sessions.js"),
    include_str!("../assets/anomaly.js"),
    include_str!("../assets/cause.js"),
    include_str!("../assets/transactions.js"),
    include_str!("../assets/timeline.js"),
    include_str!("../assets/performance.js"),
    include_str!("../assets/history.js"),
    include_str!("../assets/traffic.mjs"),
    include_str!("../assets/steps.mjs"),
    include_str!("../assets/clients.mjs"),
    include_str!("../assets/messages.js"),
    include_str!("../assets/linearizations.js"),
    include_str!("../assets/tables.js"),
    include_str!("../assets/propagation.js"),
    include_str!("../assets/log-table.mjs"),
    include_str!("../assets/replicated-log.mjs"),
    include_str!("../assets/banner.mjs"),
    include_str!("../assets/evidence.mjs"),
    include_str!("../assets/tabs.mjs"),
    include_str!("../assets/report.mjs"),
];

/// The report as one HTML page, which needs no network and no other file. The same run gives the same bytes.
///
/// Everything from the run is put into the page as escaped JSON or escaped text, and the page's content
/// security policy names the digests of its one script and one style, so that nothing else can run.
pub fn html(run: &Run) -> String {
    Report::of(run).html()
}

impl Report<'_> {
    /// As [`html`](fn@html).
    pub fn html(&self) -> String {
        render(self)
    }
}

fn render(run: &Report<'_>) -> String {
    // One script can have no modules, so they share its scope.
    let lines = SCRIPT
        .iter()
        .flat_map(|it| it.split_inclusive('\n'))
        .filter(|it| !it.starts_with("import "));
    let script = String::from_iter(lines.map(|it| it.strip_prefix("export ").unwrap_or(it)));
    let contents = view::contents(run);
    // A struct of strings and numbers always has a JSON form.
    let data = escape_json(&serde_json::to_string(&contents.page).unwrap_or_default());
    let messages = run
        .messages
        .as_ref()
        .map(|diagram| crate::view::sequence_diagram::figure(diagram, run));
    let body = format!(
        r#"<main id="page"></main>
<div id="messages" hidden>{messages}</div>
<div id="orders" hidden>{orders}</div>
<noscript><pre>{plain}</pre></noscript>
<script type="application/json" id="data">{data}</script>
<script type="text/plain" id="operations">{operations}</script>
<script type="text/plain" id="lines">{lines}</script>
<script>{script}</script>
"#,
        messages = messages.unwrap_or_default(),
        orders = run.orders.iter().map(|order| image(order)).collect::<String>(),
        plain = markup::escape(&run.text(100, false)),
        operations = contents.operations,
        lines = contents.lines,
    );
    let digest = |text: &str| format!("'sha256-{}'", STANDARD.encode(Sha256::digest(text)));
    let images = if run.orders.is_empty() {
        ""
    } else {
        "img-src data:; "
    };
    let (script, style) = (digest(&script), digest(STYLE));
    let allowed = format!("script-src {script}; style-src {style}; {images}form-action 'none'");
    let title = format!("{}: {}", run.summary.headline(), run.summary.run);
    markup::page(&title, &allowed, STYLE, &body)
}

/// Embeds an SVG as an image, so that it can neither run scripts nor change the page's style.
fn image(svg: &str) -> String {
    let data = STANDARD.encode(svg);
    format!("<img alt=\"The order, drawn\" src=\"data:image/svg+xml;base64,{data}\">")
}

/// Escapes JSON for a script element, and for whoever looks at the file itself. These characters occur only inside strings.
fn escape_json(json: &str) -> String {
    let mut out = String::with_capacity(json.len());
    for char in json.chars() {
        match matches!(char, '<' | '>' | '&') || !is_printable(char) {
            true => out.push_str(&format!("\\u{:04x}", u32::from(char))),
            false => out.push(char),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_loses_nothing_by_being_escaped() {
        let text = "</script><!-- & \u{2028}\u{2029} \" \\";
        let escaped = escape_json(&serde_json::to_string(text).unwrap());
        assert!(
            !escaped.contains(['<', '>', '&', '\u{2028}', '\u{2029}']),
            "{escaped}"
        );
        assert_eq!(serde_json::from_str::<String>(&escaped).unwrap(), text);
    }
}
