//! The comparison of two sides, as a table and as JSON.

use std::fmt::Write as _;

use comfy_table::CellAlignment::{Left, Right};
use comfy_table::{Table, presets};

use super::measurements::Side;
use super::significance::{Change, Interval, change, difference};

/// One measure of both sides, and how they differ.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Line {
    pub(crate) what: String,
    /// The values of the first side and of the other.
    pub(crate) a: String,
    pub(crate) b: String,
    /// How the other side differs from the first.
    pub(crate) change: String,
    /// Whether the interval excludes that there is no difference.
    pub(crate) differs: bool,
}

/// Every measure that both have.
pub(crate) fn lines(a: &Side, b: &Side) -> Vec<Line> {
    // Hunts choose their runs by what they have seen, so their runs have no pairs and no rate.
    let mut lines = Vec::from_iter((!a.verdicts.is_empty() || !b.verdicts.is_empty()).then(|| found(a, b)));
    for (name, of_a) in &a.measures {
        let Some(of_b) = b.measures.get(name) else {
            continue;
        };
        let pairs: Vec<_> = of_a
            .iter()
            .filter_map(|(key, value)| Some((*value, *of_b.get(key)?)))
            .collect();
        let mean = |side: fn(&(f64, f64)) -> f64| match pairs.len() {
            0 => "-".to_owned(),
            count => format!("{:.1}", pairs.iter().map(side).sum::<f64>() / count as f64),
        };
        let (change, differs) = match (change(&pairs), pairs.as_slice()) {
            (Some(Change::Ratio(it)), _) => describe(it, 1.0, percent, pairs.len()),
            (Some(Change::Difference(it)), _) => describe(it, 0.0, points, pairs.len()),
            (None, &[(a, b)]) => (
                format!("{} (a single pair gives no confidence interval)", single(a, b)),
                false,
            ),
            (None, _) => ("no measures with the same key".to_owned(), false),
        };
        lines.push(Line {
            what: (*name).to_owned(),
            a: mean(|pair| pair.0),
            b: mean(|pair| pair.1),
            change,
            differs,
        });
    }
    lines
}

/// An interval in words, and whether it excludes `same`, the value without a difference.
fn describe(it: Interval, same: f64, format: fn(f64) -> String, pairs: usize) -> (String, bool) {
    let differs = it.low > same || it.high < same;
    let change = if differs {
        format(it.mean)
    } else {
        "no difference shown".to_owned()
    };
    let interval = format!("95 %: {} to {}, {pairs} pairs", format(it.low), format(it.high));
    (format!("{change} ({interval})"), differs)
}

/// How one value differs from one other.
fn single(a: f64, b: f64) -> String {
    if a > 0.0 && b > 0.0 {
        percent(b / a)
    } else {
        points(b - a)
    }
}

/// A difference.
fn points(difference: f64) -> String {
    format!("{difference:+.1}")
}

/// How often something was found.
fn found(a: &Side, b: &Side) -> Line {
    let (change, differs) = match difference((a.found, a.trials), (b.found, b.trials)) {
        None => ("too few runs to say more".to_owned(), false),
        Some((low, high)) => {
            let differs = low > 0.0 || high < 0.0;
            let change = match differs {
                true if low > 0.0 => "more often",
                true => "less often",
                false => "no difference shown",
            };
            let points = |part: f64| format!("{:+.0}", 100.0 * part);
            let interval = format!("95 %: {} to {} percentage points", points(low), points(high));
            (format!("{change} ({interval})"), differs)
        }
    };
    let counts = |side: &Side| format!("{} of {}", side.found, side.trials);
    Line {
        what: "runs with a violation".into(),
        a: counts(a),
        b: counts(b),
        change,
        differs,
    }
}

/// A ratio as a change in percent, or in words if it is very large.
fn percent(ratio: f64) -> String {
    if ratio >= 10.0 {
        return "ten times as much or more".to_owned();
    }
    format!("{:+.0} %", 100.0 * (ratio - 1.0))
}

/// The name of a side by its position: A to Z, then numbers.
pub(crate) fn letter(place: usize) -> String {
    let letter = ('A'..='Z').nth(place);
    letter.map_or_else(|| format!("No. {}", place + 1), String::from)
}

/// For people: a table with a column for each side, and one that says how the other side differs from A, the first.
/// `has_more`: findings or troubles follow, which may be a difference.
pub(crate) fn text(a: &Side, b: &Side, letter: &str, has_more: bool) -> String {
    let verdicts = |side: &Side| {
        let counts = side
            .verdicts
            .iter()
            .filter(|(_, count)| **count > 0)
            .map(|(verdict, count)| format!("{count} {verdict}"));
        counts.collect::<Vec<_>>().join(", ")
    };
    let (lines, names) = (lines(a, b), format!("A = {}\n{letter} = {}\n", a.name, b.name));
    if lines.is_empty() {
        return names;
    }
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.add_row(["", "A", letter, &format!("{letter} compared with A")]);
    table.add_row(["verdicts", &verdicts(a), &verdicts(b)]);
    table.add_rows(lines.iter().map(|it| [&it.what, &it.a, &it.b, &it.change]));
    for (column, alignment) in table.column_iter_mut().zip([Left, Right, Right, Left]) {
        column.set_padding((0, 2)).set_cell_alignment(alignment);
    }
    let mut out = format!("{names}\n{}\n", table.trim_fmt());
    if a.trials.max(b.trials) <= 1 && a.measures.values().all(|pairs| pairs.len() <= 1) {
        out.push_str("\nA single run per side gives no confidence interval: any difference may be chance.\n");
    } else if !has_more && lines.iter().all(|line| !line.differs) {
        let _ = writeln!(out, "\nNo difference between A and {letter} is shown.");
    }
    out
}

/// For a program: each of the others beside the first (docs/reference/formats.md).
pub(crate) fn json(base: &Side, others: &[Side]) -> serde_json::Value {
    let comparisons = others.iter().map(|side| {
        let lines = lines(base, side);
        let lines = lines.iter().map(|line| {
            let text = format!("a: {}, b: {}; b compared with a: {}", line.a, line.b, line.change);
            serde_json::json!({"what": line.what, "text": text, "differs": line.differs})
        });
        serde_json::json!({
            "a": base.name, "b": side.name,
            "verdicts": [base.verdicts, side.verdicts],
            "measures": [base.measures, side.measures],
            "lines": lines.collect::<Vec<_>>(),
        })
    });
    serde_json::json!({"format": partita_stored_run::FORMAT, "comparisons": comparisons.collect::<Vec<_>>()})
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::cli::tests::pretty;
    use crate::text::documented_formats::assert_documented;

    fn side(name: &str, found: u64, rates: &[f64]) -> Side {
        let rates = rates.iter().zip(0..);
        let rates: BTreeMap<_, _> = rates.map(|(rate, at)| (format!("seed {at}"), *rate)).collect();
        Side {
            name: name.into(),
            verdicts: [("valid".to_owned(), 10 - found), ("invalid".to_owned(), found)].into(),
            trials: 10,
            found,
            measures: [("ok operations per second", rates)].into(),
        }
    }

    #[test]
    fn what_differs_and_what_does_not() {
        let old = side("old", 0, &[400.0, 390.0, 410.0]);
        let new = side("new", 9, &[200.0, 196.0, 204.0]);
        insta::assert_snapshot!(
            [
                text(&old, &new, "B", false),
                text(&old, &old, "C", false),
                text(&old, &side("one", 1, &[300.0]), "D", false),
                text(&old, &side("dead", 0, &[0.0, 0.0, 0.0]), "E", false)
            ]
            .join("\n")
        );
    }

    #[test]
    fn comparisons_for_programs() {
        let old = side("old", 0, &[400.0, 390.0, 410.0]);
        let new = side("new", 9, &[200.0, 196.0, 204.0]);
        let output = json(&old, &[new, old.clone()]);
        assert_documented("partita compare --json", &output);
        insta::assert_snapshot!(pretty(&output));
    }
}
