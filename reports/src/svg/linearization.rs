//! Draws a linearization of a valid history: each operation has its number at a point where it can have taken effect.

use std::fmt::Write as _;

use partita_history::{History, OpId, Operation, Value};

use super::layout::Layout;
use super::{BAR, LANE, TOP, WIDTH_MIN, bars, sheet, text};
use crate::display;

/// More operations than this can't be read in a drawing.
const DRAWN_MAX: usize = 60;
/// The radius of a number's disc, and its distance from the start of its bar, which is less than that of two events.
const RADIUS: f64 = 8.0;
const INSET: f64 = 10.0;

const STYLE: &str =
    ".disc{fill:var(--ink)}.way{fill:none;stroke:var(--soft);stroke-width:1.2;stroke-dasharray:2 3}";

/// Draws the operations on `key` in the order in which they took effect; none if there are none, or too many.
pub fn order(history: &History, key: Option<&Value>, order: &[OpId]) -> Option<String> {
    if order.is_empty() || order.len() > DRAWN_MAX {
        return None;
    }
    let mut operations: Vec<(OpId, Operation)> = order
        .iter()
        .map(|&id| Some((id, history.get(id)?)))
        .collect::<Option<_>>()?;
    let mut points = Vec::with_capacity(order.len());
    let layout = {
        let mut by_time = operations.clone();
        by_time.sort_by_key(|(_, operation)| operation.invoked.position);
        Layout::of(&by_time)
    };
    // Each takes effect as early as it can: after its invocation, and after the operations before it.
    let mut at = 0.0_f64;
    for (_, operation) in &operations {
        let (begin, _, top) = layout.place(operation);
        at = at.max(begin + INSET);
        points.push((at, top + BAR / 2.0));
    }
    operations.sort_by_key(|(_, operation)| operation.invoked.position);
    let width = layout.right.max(WIDTH_MIN);
    let mut body = String::new();
    bars(&mut body, None, &operations, &layout, width);
    let way: Vec<String> = points.iter().map(|(x, y)| format!("{x:.1} {y:.1}")).collect();
    let _ = writeln!(body, "<path class=\"way\" d=\"M{}\"/>", way.join("L"));
    for (number, (x, y)) in (1..).zip(&points) {
        let _ = writeln!(
            body,
            "<circle class=\"disc\" cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"{RADIUS}\"/>"
        );
        text(&mut body, "letter", *x, y + 3.8, &format!("{number}"));
    }
    let on = key.map_or(String::new(), |key| format!(" on key {}", display::value(key)));
    let title = format!("An order of the operations{on} that explains what the clients saw");
    let bottom = TOP + LANE * layout.lanes.len() as f64 + 10.0;
    Some(sheet(&title, STYLE, &body, width, bottom))
}

#[cfg(test)]
mod tests {
    use partita_history::jsonl;

    use super::*;

    #[test]
    fn each_number_stands_within_its_operation_and_none_before_the_one_before() {
        let line = |process, kind, f, value| {
            format!(r#"{{"process":{process},"type":"{kind}","f":"{f}","key":"<x>","value":{value}}}"#) + "\n"
        };
        // The write began first, and took effect last.
        let events = [
            line(1, "invoke", "write", "1"),
            line(2, "invoke", "read", "null"),
            line(2, "ok", "read", "null"),
            line(1, "ok", "write", "1"),
        ];
        let history = jsonl::read(events.concat().as_bytes(), false).unwrap();
        let key = Value::from("<x>");
        let svg = order(&history, Some(&key), &[1, 0]).unwrap();
        let discs: Vec<f64> = svg
            .split("<circle")
            .skip(1)
            .map(|disc| disc.split("cx=\"").nth(1).unwrap().split('"').next().unwrap())
            .map(|x| x.parse().unwrap())
            .collect();
        assert!(discs.len() == 2 && discs[0] <= discs[1], "{discs:?}");
        assert!(svg.contains("on key &lt;x&gt;") && !svg.contains("<x>"), "{svg}");
        assert_eq!(order(&history, None, &[]), None);
        assert_eq!(order(&history, None, &[7]), None);
        assert_eq!(order(&history, None, &[0; DRAWN_MAX + 1]), None);
    }
}
