//! Cuts findings down for storing, so that their size does not grow with the number of operations.

use std::collections::BTreeMap;

use partita_history::Value;

use super::{Findings, Item, Series};

const ITEMS_MAX: usize = 20_000;
/// How many items of each key are kept before any others, so that one key can't empty the table of another.
const ROWS_OF_A_KEY: usize = 100;
/// For all lanes of a series together.
const POINTS_MAX: usize = 100_000;
const VALUE_CHARS_MAX: usize = 200;
const LIST_MAX: usize = 1_000;

impl Findings {
    /// The form that is stored. Counts stay exact, and so does the greatest value of each lane.
    #[must_use]
    pub fn bounded(&self) -> Findings {
        let mut items: Vec<&Item> = self.items.iter().collect();
        if items.len() > ITEMS_MAX {
            items = most_important_first(items);
        }
        let (kept, rest) = items.split_at(ITEMS_MAX.min(items.len()));
        let short_lists = |values: &BTreeMap<String, Value>| {
            values
                .iter()
                .map(|(name, value)| (name.clone(), short_list(value)))
                .collect()
        };
        let mut bounded = Findings {
            model: self.model.clone(),
            verdict: self.verdict,
            options: self.options.clone(),
            kinds: self.kinds.clone(),
            items: kept.iter().map(|item| with_short_value(item)).collect(),
            unlisted: self.unlisted.clone(),
            series: self.series.iter().cloned().map(thinned).collect(),
            figures: short_lists(&self.figures),
            details: short_lists(&self.details),
            permanent_loss: self.permanent_loss.clone(),
            wrong_answers: self.wrong_answers.clone(),
            watches: self.watches.clone(),
            lives: self.lives.iter().take(LIST_MAX).cloned().collect(),
        };
        bounded.add_unlisted(rest.iter().map(|it| (it.key.as_ref(), it.fate)));
        bounded
    }
}

fn most_important_first(mut items: Vec<&Item>) -> Vec<&Item> {
    items.sort_by_key(|it| it.fate);
    let mut rows: BTreeMap<Option<&Value>, usize> = BTreeMap::new();
    let (first, rest): (Vec<&Item>, Vec<&Item>) = items.into_iter().partition(|&it| {
        it.contradicted_by.is_some() && {
            let rows = rows.entry(it.key.as_ref()).or_default();
            *rows += 1;
            *rows <= ROWS_OF_A_KEY
        }
    });
    [first, rest].concat()
}

fn with_short_value(item: &Item) -> Item {
    let (mut item, text) = (item.clone(), item.value.to_string());
    if let Some((end, _)) = text.char_indices().nth(VALUE_CHARS_MAX) {
        item.value = Value::Str(format!("{}…", &text[..end]));
    }
    item
}

fn short_list(value: &Value) -> Value {
    match value {
        Value::List(items) => Value::List(items.iter().take(LIST_MAX).cloned().collect()),
        value => value.clone(),
    }
}

/// Keeps the least, the median and the greatest of each group of neighbouring points. Without the least, medians would drift upwards.
fn thinned(mut series: Series) -> Series {
    let all: usize = series.lanes.values().map(Vec::len).sum();
    for points in series.lanes.values_mut().filter(|_| all > POINTS_MAX) {
        points.sort_by_key(|&(time, _)| time);
        let groups = points.chunks_mut((3 * all).div_ceil(POINTS_MAX));
        let kept = groups.flat_map(|group| {
            group.sort_by(|a, b| a.1.total_cmp(&b.1));
            [group[0], group[group.len() / 2], group[group.len() - 1]]
                .into_iter()
                .take(group.len())
        });
        *points = kept.collect();
    }
    series
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::findings::Fate;

    #[test]
    fn large_findings_keep_their_counts_their_peaks_and_the_rows_of_each_key() {
        let item = |key: &str, value, fate| Item {
            contradicted_by: Some(0),
            ..Item::new(Some(&key.into()), value, fate)
        };
        let mut findings = Findings::default();
        findings
            .items
            .extend((0..30_000).map(|it| item("a", Value::Int(it), Fate::Lost)));
        findings
            .items
            .push(item("b", Value::Str("é".repeat(9_000)), Fate::Late));
        let mut points: Vec<_> = (0..250_000).map(|time| (time, 1.0)).collect();
        points[77_777].1 = 9.0;
        findings.series.push(Series {
            lanes: [("n1".to_owned(), points)].into(),
            ..Series::default()
        });
        let bounded = findings.bounded();
        assert_eq!(
            (bounded.items.len(), bounded.count(Fate::is_loss)),
            (ITEMS_MAX, 30_000)
        );
        let late = bounded.items.iter().find(|it| it.fate == Fate::Late).unwrap();
        assert_eq!(late.value.to_string().chars().count(), VALUE_CHARS_MAX + 1);
        let points = &bounded.series[0].lanes["n1"];
        assert!(points.len() <= POINTS_MAX && points.contains(&(77_777, 9.0)));
    }
}
