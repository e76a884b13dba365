//! Writes a sequence diagram as SVG.

use std::fmt::Write as _;

use partita_history::printable;
use partita_stored_run::diagram::{Diagram, StateKind};

use super::layout::{Layout, TIMES_END, TOP, shorten, wrapped};
use crate::markup::escape_line;

/// The height of a line of the legend, how many characters it has at most, and how many lines an entry has.
const LINE: f64 = 15.0;
const LINE_MAX: usize = 162;
const LINES_MAX: usize = 5;
/// The characters that the legend keeps for the numbers of arrows.
const NUMBERS: usize = 13;
/// The least distance between two times in the margin.
const TIMES_APART: f64 = 24.0;

/// The style sheet, which the report has too.
const STYLE: &str = include_str!("../../assets/sequence.css");

/// The SVG, with or without its style sheet.
pub(super) fn svg(diagram: &Diagram, styled: bool) -> String {
    let layout = Layout::of(diagram);
    let bottom = layout.places.values().next_back().copied().unwrap_or(TOP) + 60.0;
    let legend = legend(diagram, &layout);
    let (width, height) = (layout.width, bottom + legend.len() as f64 * LINE);
    let mut out = String::new();
    // Writing to a string can not fail.
    let _ = write!(
        out,
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {width:.0} {height:.0}\" width=\"{width:.0}\" \
         height=\"{height:.0}\" class=\"sequence\" role=\"img\"><title>{title}</title>{style}\
         <defs><marker id=\"h\" markerWidth=\"8\" markerHeight=\"8\" refX=\"7\" refY=\"3\" orient=\"auto\">\
         <path d=\"M0,0 L7,3 L0,6 z\" fill=\"#4573b0\"/></marker></defs>\
         <rect class=\"sheet\" width=\"100%\" height=\"100%\"/><text class=\"title\" x=\"12\" y=\"24\">{title}</text>",
        title = escape_line(&shorten(&diagram.title, 140)),
        style = if styled {
            format!("<style>{STYLE}</style>")
        } else {
            String::new()
        },
    );
    lanes(diagram, &layout, bottom, &mut out);
    arrows(diagram, &layout, &mut out);
    for label in &layout.labels {
        if let Some(lane) = label.dot {
            let (class, x, y) = (label.class, layout.x_of(lane), label.y - 3.0);
            let _ = write!(
                out,
                "<circle class=\"{class}\" cx=\"{x}\" cy=\"{y:.0}\" r=\"3\"/>"
            );
        }
        let anchor = if label.ends { "end" } else { "start" };
        let _ = write!(
            out,
            "<text class=\"label {}\" x=\"{:.0}\" y=\"{:.0}\" text-anchor=\"{anchor}\">{}</text>",
            label.class,
            label.x,
            label.y,
            escape_line(&label.text)
        );
    }
    for (number, text) in (0..).zip(&legend) {
        let _ = write!(
            out,
            "<text x=\"12\" y=\"{:.0}\" xml:space=\"preserve\">{}</text>",
            bottom + LINE * f64::from(number),
            escape_line(text)
        );
    }
    out.push_str("</svg>\n");
    out
}

fn lanes(diagram: &Diagram, layout: &Layout, bottom: f64, out: &mut String) {
    for (lane, name) in diagram.lanes.iter().enumerate() {
        let x = layout.x_of(lane);
        let name = escape_line(name);
        // At the bottom as well: a long diagram is read from its end.
        for y in [50.0, bottom - 18.0] {
            let _ = write!(out, "<text class=\"node\" x=\"{x}\" y=\"{y:.0}\">{name}</text>");
        }
        // Before its first state a node had not started. A lane without any is a client's, or nothing is known of it.
        let mut kind = match diagram.states.iter().any(|state| state.lane == lane) {
            true => StateKind::Down,
            false => StateKind::Follows,
        };
        let mut above = TOP - 12.0;
        for state in diagram.states.iter().filter(|state| state.lane == lane) {
            if let Some(&place) = layout.places.get(&state.from_us) {
                segment(x, above, place, kind, out);
                above = place;
            }
            kind = state.kind;
        }
        segment(x, above, bottom - 32.0, kind, out);
    }
    let mut last = f64::NEG_INFINITY;
    for (&time, &place) in &layout.places {
        if place - last >= TIMES_APART {
            last = place;
            let _ = write!(
                out,
                "<text class=\"time\" x=\"{TIMES_END}\" y=\"{:.0}\">{:.3} ms</text>",
                place + 3.0,
                time as f64 / 1e3
            );
        }
    }
}

fn arrows(diagram: &Diagram, layout: &Layout, out: &mut String) {
    for arrow in &diagram.arrows {
        let Some(&sent) = layout.places.get(&arrow.sent_us) else {
            continue;
        };
        let (x1, x2) = (layout.x_of(arrow.from), layout.x_of(arrow.to));
        let toward = if x2 > x1 { 1.0 } else { -1.0 };
        let title = escape_line(&arrow.label);
        match arrow.arrived_us.and_then(|time| layout.places.get(&time)) {
            Some(arrived) => {
                let _ = write!(
                    out,
                    "<line class=\"arrived\" x1=\"{x1}\" y1=\"{sent:.0}\" x2=\"{:.0}\" y2=\"{arrived:.0}\" \
                     marker-end=\"url(#h)\"><title>{title}</title></line>",
                    x2 - 3.0 * toward,
                );
            }
            None => {
                let end = x1 + (x2 - x1) * 0.6;
                let _ = write!(
                    out,
                    "<line class=\"lost\" x1=\"{x1}\" y1=\"{sent:.0}\" x2=\"{end:.0}\" y2=\"{:.0}\"><title>{title}</title>\
                     </line><text class=\"label cross\" x=\"{:.0}\" y=\"{:.0}\">×</text>",
                    sent + 6.0,
                    end - 3.0,
                    sent + 10.0
                );
            }
        }
    }
}

/// The lines of the legend: the full text of each message, and between them that of long marks.
fn legend(diagram: &Diagram, layout: &Layout) -> Vec<String> {
    let name = |lane: usize| diagram.lanes.get(lane).map_or("", String::as_str);
    let marks = layout
        .long_marks
        .iter()
        .map(|&at| &diagram.marks[at])
        .map(|mark| {
            let node = mark
                .lane
                .map_or(String::new(), |lane| format!("{}: ", name(lane)));
            (mark.time_us, String::new(), node + &mark.text)
        });
    let messages = layout.legend.iter().map(|line| {
        let to = Vec::from_iter(line.to.iter().map(|&lane| name(lane))).join(", ");
        let text = format!("{} to {to}  {}", name(line.from), line.label);
        (line.sent_us, line.numbers.to_string(), text)
    });
    let mut entries = Vec::from_iter(marks.chain(messages));
    entries.sort_by_key(|(time_us, ..)| *time_us);
    let mut lines = Vec::new();
    for (time_us, mut numbers, text) in entries {
        let text = format!("{:.3} ms  {}", time_us as f64 / 1e3, printable(&text));
        for row in wrapped(&text, LINE_MAX, LINES_MAX).0 {
            lines.push(format!("{:>NUMBERS$}  {row}", std::mem::take(&mut numbers)));
        }
    }
    lines
}

fn segment(x: f64, above: f64, below: f64, kind: StateKind, out: &mut String) {
    let class = match kind {
        StateKind::Follows => "follows",
        StateKind::Stands => "stands",
        StateKind::Leads => "leads",
        StateKind::Down => "down",
    };
    let _ = write!(
        out,
        "<line class=\"{class}\" x1=\"{x}\" y1=\"{above:.0}\" x2=\"{x}\" y2=\"{below:.0}\"/>"
    );
}
