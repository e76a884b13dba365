//! What the target noticed about its nodes, as facts for the user.

use partita_checker::Verdict;
use partita_stored_run::Summary;
use partita_target::Remark;

/// The fact that the clients may have made a correct system look broken.
pub const DOUBT: &str = "look at the clients first";
/// The names of the facts that hold remarks.
pub const NOTE: &str = "note";
pub const HINT: &str = "hint";
const BREACH: &str = "against the protocol";

/// How nodes broke their protocol with Partita, if they did.
pub fn breach(remarks: &[Remark]) -> Option<String> {
    joined(remarks, |remark| match remark {
        Remark::Breach(text) => Some(text),
        _ => None,
    })
}

fn joined(remarks: &[Remark], text: impl Fn(&Remark) -> Option<&String>) -> Option<String> {
    let texts: Vec<_> = remarks.iter().filter_map(text).map(String::as_str).collect();
    (!texts.is_empty()).then(|| texts.join(" "))
}

/// The facts for a run with this verdict. Only a violation gets hints.
pub(super) fn facts(remarks: &[Remark], verdict: Verdict) -> impl Iterator<Item = (String, String)> {
    let notes = joined(remarks, |remark| match remark {
        Remark::Note(text) => Some(text),
        _ => None,
    });
    let hints = joined(remarks, |remark| match remark {
        Remark::Hint(text) if verdict == Verdict::Invalid => Some(text),
        _ => None,
    });
    let all = [(BREACH, breach(remarks)), (HINT, hints), (NOTE, notes)].into_iter();
    all.filter_map(|(name, text)| Some((name.to_owned(), text?)))
}

/// The remarks to print on the terminal: those that the verdict's reason does not already contain.
pub fn shown(summary: &Summary) -> impl Iterator<Item = (&'static str, &String)> {
    let facts = [BREACH, HINT, NOTE, DOUBT].into_iter();
    let facts = facts.filter_map(|name| Some((name, summary.facts.get(name)?)));
    facts.filter(|(_, text)| !summary.reason.contains(*text))
}
