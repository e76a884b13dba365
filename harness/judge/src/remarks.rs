//! What the target noticed about its nodes, as facts for the user.

use partita_checker::Verdict;
use partita_history::counted;
use partita_stored_run::{Facts, Summary};
use partita_target::Remark;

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
pub(super) fn facts(remarks: &[Remark], verdict: Verdict) -> Facts {
    let worded = Vec::from_iter(remarks.iter().map(|remark| match *remark {
        Remark::Resent(0) => Remark::Note(
            "No request was sent again, so nothing shows that a repeated {sequence} is applied once.".into(),
        ),
        Remark::Resent(count) => Remark::Note(format!(
            "Clients sent {} again with the same {{sequence}}.",
            counted(count, "request")
        )),
        _ => remark.clone(),
    }));
    let notes = joined(&worded, |remark| match remark {
        Remark::Note(text) => Some(text),
        _ => None,
    });
    let hints = joined(remarks, |remark| match remark {
        Remark::Hint(text) if verdict == Verdict::Invalid => Some(text),
        _ => None,
    });
    Facts {
        breach: breach(remarks),
        hint: hints,
        remark: notes,
        ..Facts::default()
    }
}

/// The remarks to print on the terminal: those that the verdict's reason does not already contain.
pub fn shown(summary: &Summary) -> impl Iterator<Item = (&'static str, &String)> {
    (summary.facts.remarks()).filter(|(_, text)| !summary.reason.contains(*text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_result_says_how_many_requests_were_sent_again() {
        for (count, expected) in [
            (0, "No request was sent again"),
            (2, "Clients sent 2 requests again"),
        ] {
            let told = facts(&[Remark::Resent(count)], Verdict::Valid).remark.unwrap();
            assert!(told.starts_with(expected), "{told}");
        }
    }
}
