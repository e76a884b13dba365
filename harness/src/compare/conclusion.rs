//! The whole result of a comparison: its tables, its findings and its exit code.

use partita_checker::Verdict;
use partita_history::{counted, printable};
use serde_json::{Value, json};

use super::findings::{Finding, LETTERS, Troubles};
use super::measurements::Side;
use super::table;
use crate::results::listing::headline;

#[derive(Default)]
pub(crate) struct Comparison {
    pub(super) sides: Vec<Side>,
    /// Only two releases and two hunts have them.
    pub(super) findings: Option<Vec<Finding>>,
    /// Whether two hunts have the same program.
    pub(super) has_one_program: bool,
    /// The positions of the sides that have no run with a result.
    pub(super) untested: Vec<usize>,
    pub(super) troubles: Troubles,
}

impl Comparison {
    /// Of the runs of these sides alone.
    pub(super) fn of(sides: Vec<Side>) -> Comparison {
        Comparison {
            untested: Vec::from_iter((0..sides.len()).filter(|&at| sides[at].trials == 0)),
            sides,
            ..Comparison::default()
        }
    }

    /// The verdict that gives the exit code, and why it is not 0. No trouble undoes a new finding.
    pub(crate) fn failure(&self) -> Option<(Verdict, String)> {
        let findings = |verdict| {
            let open = self
                .findings
                .iter()
                .flatten()
                .filter(|it| it.case.known.is_none());
            open.filter(|it| it.standing().verdict() == verdict).count() as u64
        };
        let Troubles { broken, unjudged } = self.troubles;
        let with = |verdict, count: u64, noun, what| {
            (count > 0).then(|| (verdict, format!("{} {what}", counted(count, noun))))
        };
        let of_findings = |verdict, what| with(verdict, findings(verdict), "finding", what);
        let untested = self.untested.first().map(|&at| {
            let why = format!("no run of {} has tested enough for a result", table::letter(at));
            (Verdict::NotExercised, why)
        });
        with(
            Verdict::Invalid,
            findings(Verdict::Invalid),
            "new finding",
            "on B",
        )
        .or_else(|| with(Verdict::HarnessFailure, broken, "run", "broke"))
        .or_else(|| {
            let what =
                "showed only on B, but the tries can't rule out that A has it too; more --runs may tell";
            of_findings(Verdict::Unknown, what)
        })
        .or_else(|| with(Verdict::Unknown, unjudged, "run", "could not be judged"))
        .or(untested)
        .or_else(|| of_findings(Verdict::NotExercised, "could not be tried on B"))
    }

    pub(crate) fn text(&self) -> String {
        let (base, failure) = (&self.sides[0], self.failure());
        let has_more = failure.is_some() || self.findings.as_ref().is_some_and(|it| !it.is_empty());
        let tables = self.sides.iter().enumerate().skip(1);
        let mut parts =
            Vec::from_iter(tables.map(|(at, side)| table::text(base, side, &table::letter(at), has_more)));
        if self.has_one_program {
            parts.push("A and B run the same program, so this compares no releases.\n".into());
        }
        match self.findings.as_deref() {
            Some([]) => parts.push("Neither side has a finding.\n".into()),
            Some(findings) => parts.push((1..).zip(findings).map(text).collect()),
            None => {}
        }
        parts
            .extend(failure.map(|(verdict, why)| format!("{}: {why}\n", verdict.to_string().to_uppercase())));
        parts.join("\n")
    }

    pub(crate) fn json(&self) -> Value {
        let mut all = table::json(&self.sides[0], &self.sides[1..]);
        if let Some(findings) = &self.findings {
            let findings = findings.iter().map(|it| {
                json!({
                    "headline": headline(&it.case), "signature": it.case.signature, "status": it.standing(),
                    "suppressed": it.case.known.is_some(), "counts": it.counts,
                    "run_dir": it.run.as_ref().map(|it| it.to_string_lossy()),
                })
            });
            all["comparisons"][0]["findings"] = findings.collect();
            all["comparisons"][0]["same_program"] = self.has_one_program.into();
        }
        let (verdict, reason) = self.failure().unzip();
        all["exit_code"] = verdict.unwrap_or_default().exit_code().into();
        all["reason"] = reason.into();
        all
    }
}

fn text((number, finding): (u64, &Finding)) -> String {
    let suppressed = finding.case.known.as_ref().map_or("", |_| "suppressed, ");
    let mut text = format!(
        "finding {number} ({suppressed}{}): {}\n",
        finding.standing().words(),
        headline(&finding.case)
    );
    for (letter, counts) in LETTERS.iter().zip(finding.counts) {
        let tries = match counts.tries {
            0 => "no run of its plan counts as a try".into(),
            tries => format!(
                "its plan showed it in {} of {}",
                counts.hits,
                counted(tries, "run")
            ),
        };
        let elsewhere = match counts.seen && counts.hits == 0 {
            true => ", but another run had it",
            false => "",
        };
        text += &format!("  {letter}: {tries}{elsewhere}\n");
    }
    let run = finding.run.iter();
    text.extend(run.map(|it| format!("  run: {}\n", printable(&it.to_string_lossy()))));
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare::standing::Counts;
    use crate::sample_cases::case;

    /// Two hunts, with one finding whose plan has these hits in five tries.
    fn compared(hits: [u64; 2], known: Option<&str>, broken: u64) -> Comparison {
        let mut case = case("lost write", "kill");
        case.known = known.map(str::to_owned);
        let counts = hits.map(|hits| Counts {
            seen: hits > 0,
            hits,
            tries: 5,
        });
        Comparison {
            sides: vec![Side::new("old"), Side::new("new")],
            findings: Some(vec![Finding {
                case,
                counts,
                run: None,
            }]),
            troubles: Troubles { broken, unjudged: 0 },
            ..Comparison::default()
        }
    }

    #[test]
    fn no_broken_run_hides_a_new_finding_and_a_suppressed_one_fails_nothing() {
        for (hits, known, broken, code) in [
            ([0, 5], None, 1, 1),
            ([0, 5], Some(""), 0, 0),
            ([0, 1], None, 0, 2),
            ([0, 1], Some(""), 0, 0),
            ([5, 0], None, 1, 255),
            ([5, 5], None, 0, 0),
        ] {
            let told = compared(hits, known, broken).json();
            assert_eq!(told["exit_code"], code, "{told}");
        }
    }

    #[test]
    fn a_finding_is_told_with_the_counts_of_both_sides() {
        let text = compared([0, 4], None, 0).text();
        assert!(
            text.starts_with("A = old\nB = new\n\nfinding 1 (new): lost write"),
            "{text}"
        );
        let end = "  A: its plan showed it in 0 of 5 runs\n  B: its plan showed it in 4 of 5 runs\n\nINVALID: 1 new finding on B\n";
        assert!(text.ends_with(end), "{text}");
    }
}
