//! Computes the coordinates of a sequence diagram.
//!
//! A label is beside the lane where its arrow starts, on the side to which the arrow points. That of a node's event is on the
//! right if there is room, and may run across other lanes and over a few rows. Labels of the same time that would meet are stacked,
//! and that time gets as much height as they need, so labels never overlap.

use std::collections::BTreeMap;
use std::fmt;

use partita_history::printable;
use partita_stored_run::diagram::{Arrow, Diagram, Mark, MarkKind};

pub(super) const TOP: f64 = 70.0;
/// What a page shows without scrolling in a window of 1300 pixels. Lanes move together to fit into it.
const WIDTH: f64 = 1_200.0;
/// Where times end, and where labels may begin.
pub(super) const TIMES_END: f64 = 92.0;
const LABELS_LEFT: f64 = 104.0;
/// The room before the first lane, and behind the last.
const LEFT: f64 = 170.0;
const RIGHT: f64 = 130.0;
/// The least and the greatest distance between two lanes.
const LANE_MIN: f64 = 125.0;
const LANE_MAX: f64 = 260.0;
/// How far a label stands from its lane.
const BESIDE: f64 = 8.0;
/// The height of a label.
const ROW: f64 = 11.0;
/// The width of a character in a label, and in the name of a lane.
const CHARACTER: f64 = 5.5;
const NAME_CHARACTER: f64 = 8.0;
/// The longest label of an arrow, in characters, and the most rows of an event's.
const LABEL_MAX: usize = 44;
const ROWS_MAX: usize = 3;
/// A long label stays on the right of its lane if so many characters fit there.
const ROOM_ENOUGH: usize = 60;
/// The least and the greatest distance between two times, unless labels need more.
const STEP_MIN: f64 = 12.0;
const STEP_MAX: f64 = 36.0;
/// How many microseconds are drawn as one pixel, between these two.
const US_PER_PIXEL: f64 = 60.0;

/// A text at its place.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Label {
    pub(super) x: f64,
    pub(super) y: f64,
    /// Whether the text ends at `x`, or begins there.
    pub(super) ends: bool,
    pub(super) class: &'static str,
    pub(super) text: String,
    /// The lane that gets a dot, because the label may run past others.
    pub(super) dot: Option<usize>,
}

/// What arrows are called: by the ids of their messages if they have those, as in `m456`, or else by their positions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Numbers {
    prefix: &'static str,
    first: u64,
    last: u64,
}

/// A line of the legend: messages that say the same, sent together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Line {
    pub(super) numbers: Numbers,
    pub(super) from: usize,
    pub(super) to: Vec<usize>,
    pub(super) sent_us: u64,
    pub(super) label: String,
}

/// The coordinates of everything in a diagram.
#[derive(Debug, Default)]
pub(super) struct Layout {
    pub(super) width: f64,
    /// The distance between two lanes.
    lane: f64,
    /// How far down each moment is drawn.
    pub(super) places: BTreeMap<u64, f64>,
    pub(super) labels: Vec<Label>,
    pub(super) legend: Vec<Line>,
    /// The marks that are too long for their labels, by their positions in the diagram.
    pub(super) long_marks: Vec<usize>,
}

/// Beside which lane, and whether on its left.
type Side = (Option<usize>, bool);

/// The labels of one moment.
#[derive(Default)]
struct Moment {
    /// The `y` of each is still unknown.
    rows: Vec<Vec<Label>>,
    /// The row below the last label of each side. Lines of a log must stay in order.
    next: BTreeMap<Side, usize>,
}

impl Label {
    pub(super) fn left(&self) -> f64 {
        if self.ends { self.x - self.width() } else { self.x }
    }

    pub(super) fn right(&self) -> f64 {
        self.left() + self.width()
    }

    fn width(&self) -> f64 {
        self.text.chars().count() as f64 * CHARACTER
    }
}

impl Moment {
    fn put(&mut self, side: Side, label: Label) {
        let is_apart = |other: &Label| {
            label.left() >= other.right() + 1.5 * BESIDE || other.left() >= label.right() + 1.5 * BESIDE
        };
        let next = self.next.entry(side).or_default();
        let free = (*next..self.rows.len()).find(|&row| self.rows[row].iter().all(is_apart));
        let row = free.unwrap_or(self.rows.len());
        self.rows.resize(self.rows.len().max(row + 1), Vec::new());
        self.rows[row].push(label);
        *next = row + 1;
    }
}

impl Layout {
    pub(super) fn of(diagram: &Diagram) -> Layout {
        let gaps = diagram.lanes.len().saturating_sub(1) as f64;
        let longest_name = diagram.lanes.iter().map(|name| name.chars().count()).max();
        let least = LANE_MIN.max((longest_name.unwrap_or(0) + 1) as f64 * NAME_CHARACTER);
        let lane = ((WIDTH - LEFT - RIGHT) / gaps).floor().max(least).min(LANE_MAX);
        let mut layout = Layout {
            width: WIDTH.max(LEFT + lane * gaps + RIGHT),
            lane,
            legend: legend(diagram),
            ..Layout::default()
        };
        let mut moments: BTreeMap<u64, Moment> = BTreeMap::new();
        for (side, numbers, sent_us, word) in grouped(diagram) {
            let text = format!("{numbers} {}", printable(word));
            let text = shorten(&text, layout.room(side).min(LABEL_MAX));
            let label = layout.label(side, "message", text);
            moments.entry(sent_us).or_default().put(side, label);
        }
        let marks = diagram.marks.iter().enumerate();
        for (at, mark) in marks.filter(|(_, mark)| within(diagram, mark.time_us)) {
            if !layout.put_mark(mark, moments.entry(mark.time_us).or_default()) {
                layout.long_marks.push(at);
            }
        }
        layout.places = places(diagram, &moments);
        for (time, moment) in moments {
            for (row, labels) in moment.rows.into_iter().enumerate() {
                // Above the arrow, and not through it.
                let y = layout.places[&time] + row as f64 * ROW - 2.0;
                let placed = labels.into_iter().map(|label| Label { y, ..label });
                layout.labels.extend(placed);
            }
        }
        layout
    }

    pub(super) fn x_of(&self, lane: usize) -> f64 {
        LEFT + self.lane * lane as f64
    }

    fn label(&self, (lane, ends): Side, class: &'static str, text: String) -> Label {
        let beside = if ends { -BESIDE } else { BESIDE };
        Label {
            x: lane.map_or(LABELS_LEFT, |lane| self.x_of(lane) + beside),
            y: 0.0,
            ends,
            class,
            text,
            dot: None,
        }
    }

    /// How many characters fit between a lane and the edge.
    fn room(&self, side: Side) -> usize {
        let Label { x, ends, .. } = self.label(side, "", String::new());
        let pixels = if ends {
            x - LABELS_LEFT
        } else {
            self.width - BESIDE - x
        };
        ((pixels / CHARACTER) as usize).max(2)
    }

    /// Returns whether all of its text has found room.
    fn put_mark(&self, mark: &Mark, moment: &mut Moment) -> bool {
        let text = printable(&mark.text);
        let [right, left] = [false, true].map(|ends| self.room((mark.lane, ends)));
        let is_cramped = right < text.chars().count().min(ROOM_ENOUGH) || !wrapped(&text, right, ROWS_MAX).1;
        let side = (mark.lane, is_cramped && left > right);
        let (rows, is_whole) = wrapped(&text, self.room(side), ROWS_MAX);
        for (row, text) in rows.into_iter().enumerate() {
            let mut label = self.label(side, class_of(mark.kind), text);
            label.dot = mark.lane.filter(|_| row == 0);
            moment.put(side, label);
        }
        is_whole
    }
}

impl Numbers {
    /// Adds the next one, if it follows without a gap.
    fn extend(&mut self, next: Numbers) -> bool {
        let follows = (self.prefix, self.last.checked_add(1)) == (next.prefix, Some(next.first));
        if follows {
            self.last = next.last;
        }
        follows
    }
}

impl fmt::Display for Numbers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Numbers { prefix, first, last } = self;
        match first == last {
            true => write!(f, "{prefix}{first}"),
            false => write!(f, "{prefix}{first}-{prefix}{last}"),
        }
    }
}

/// The arrows in the window, each with its number, and its label without that.
fn numbered(diagram: &Diagram) -> impl Iterator<Item = (Numbers, &Arrow, &str)> {
    let arrows = (1..).zip(&diagram.arrows);
    let arrows = arrows.filter(|(_, arrow)| within(diagram, arrow.sent_us));
    arrows.map(|(position, arrow)| {
        let id = arrow
            .label
            .strip_prefix('m')
            .and_then(|rest| rest.split_once(' '));
        let id = id.and_then(|(id, label)| Some(("m", id.parse().ok()?, label)));
        let (prefix, first, label) = id.unwrap_or(("", position, arrow.label.as_str()));
        let last = first;
        (Numbers { prefix, first, last }, arrow, label)
    })
}

fn within(diagram: &Diagram, time_us: u64) -> bool {
    (diagram.from_us..=diagram.to_us).contains(&time_us)
}

fn class_of(kind: MarkKind) -> &'static str {
    match kind {
        MarkKind::State => "state",
        MarkKind::Disk => "disk",
        MarkKind::Applied => "applied",
        MarkKind::Fault => "fault",
        MarkKind::Violation => "violation",
    }
}

/// How far down each moment is drawn.
fn places(diagram: &Diagram, labelled: &BTreeMap<u64, Moment>) -> BTreeMap<u64, f64> {
    let arrows = diagram.arrows.iter();
    let moments = arrows.flat_map(|arrow| [Some(arrow.sent_us), arrow.arrived_us]);
    let marks = diagram.marks.iter().map(|mark| Some(mark.time_us));
    let states = diagram.states.iter().map(|state| Some(state.from_us));
    let ends = [Some(diagram.from_us), Some(diagram.to_us)];
    let all = moments.chain(marks).chain(states).chain(ends).flatten();
    let mut places: BTreeMap<u64, f64> = all
        .filter(|&time| within(diagram, time))
        .map(|time| (time, TOP))
        .collect();
    let mut before: Option<(u64, f64)> = None;
    for (&time, place) in &mut places {
        if let Some((earlier, above)) = before {
            let step = ((time - earlier) as f64 / US_PER_PIXEL).clamp(STEP_MIN, STEP_MAX);
            let labels = labelled
                .get(&earlier)
                .map_or(0.0, |it| it.rows.len() as f64 * ROW + 1.0);
            *place = above + step.max(labels);
        }
        before = Some((time, *place));
    }
    places
}

/// The labels of arrows. Equal messages that are sent together in one direction share one.
fn grouped(diagram: &Diagram) -> Vec<(Side, Numbers, u64, &str)> {
    let mut groups: Vec<(Side, Numbers, u64, &str)> = Vec::new();
    for (number, arrow, _) in numbered(diagram) {
        let side = (Some(arrow.from), arrow.to < arrow.from);
        let joins = groups.last_mut().is_some_and(|(its, numbers, sent_us, word)| {
            (*its, *sent_us, *word) == (side, arrow.sent_us, arrow.word.as_str()) && numbers.extend(number)
        });
        if !joins {
            groups.push((side, number, arrow.sent_us, &arrow.word));
        }
    }
    groups
}

fn legend(diagram: &Diagram) -> Vec<Line> {
    let mut lines: Vec<Line> = Vec::new();
    for (numbers, arrow, label) in numbered(diagram) {
        if let Some(line) = lines.last_mut()
            && (line.from, line.sent_us, line.label.as_str()) == (arrow.from, arrow.sent_us, label)
            && line.numbers.extend(numbers)
        {
            line.to.push(arrow.to);
        } else {
            lines.push(Line {
                numbers,
                from: arrow.from,
                to: vec![arrow.to],
                sent_us: arrow.sent_us,
                label: label.to_owned(),
            });
        }
    }
    lines
}

/// A text in rows of at most `longest` characters, broken at spaces where it can be, and whether it is all there.
pub(super) fn wrapped(mut text: &str, longest: usize, rows_max: usize) -> (Vec<String>, bool) {
    let mut rows = Vec::new();
    while rows.len() + 1 < rows_max
        && let Some((end, _)) = text.char_indices().nth(longest)
    {
        let space = text[..end].rfind(' ').filter(|&at| at > end / 2);
        let (row, rest) = text.split_at(space.unwrap_or(end));
        rows.push(row.to_owned());
        text = rest.trim_start();
    }
    rows.push(shorten(text, longest));
    (rows, text.chars().count() <= longest)
}

pub(super) fn shorten(text: &str, longest: usize) -> String {
    match text.char_indices().nth(longest) {
        Some(_) => text.chars().take(longest - 1).chain(['…']).collect(),
        None => text.to_owned(),
    }
}
