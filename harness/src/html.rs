//! What our own pages have in common.

use partita_checker::Verdict;

/// Their style: dark and light. Verdicts differ in more than colour. On a phone each row of a table of `cards` is a block,
/// and a table of `pairs` has two columns below the name of each row.
pub(crate) const STYLE: &str = "
:root { color-scheme: light dark }
body { font: 15px/1.5 system-ui, sans-serif; margin: 2rem auto; max-width: 90rem; padding: 0 1rem }
table { border-collapse: collapse } th, td { padding: .3rem .6rem; text-align: left; vertical-align: top }
tr { border-bottom: 1px solid #8884 } th[scope=row] { font-weight: normal }
.number { text-align: right; font-variant-numeric: tabular-nums; white-space: nowrap }
.dim { opacity: .75 } .wide { overflow-x: auto } h1, code { overflow-wrap: anywhere }
.mark { border: 1px solid; border-radius: .3rem; padding: 0 .3rem; white-space: nowrap }
.valid { color: #0072b2 } .invalid, .harness-failure { color: #c44900; font-weight: bold }
@media (prefers-color-scheme: dark) { .valid { color: #56b4e9 } .invalid, .harness-failure { color: #ff8a3d } }
@media (max-width: 40rem) {
  body { margin: 1rem auto } h1 { font-size: 1.5rem }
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

/// A verdict, with its sign.
pub(crate) fn mark(verdict: Verdict) -> String {
    let sign = match verdict {
        Verdict::Valid => '✓',
        Verdict::Invalid => '✗',
        Verdict::Unknown => '?',
        Verdict::NotExercised => '○',
        Verdict::HarnessFailure => '!',
    };
    let name = verdict.to_string();
    format!(
        "<span class=\"mark {}\">{sign} {name}</span>",
        name.replace(' ', "-")
    )
}
