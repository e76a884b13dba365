//! Sequences of calls, what a reader sees after each, and what they promise.

use std::collections::BTreeMap;
use std::ops::Range;

use partita_generator::{Random, random};
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

/// Offsets and sizes are counted in cells of so many bytes. All bytes of a cell are the same.
pub(super) const CELL: usize = 1024;
/// The cells of a page.
const PAGE: usize = 4;
const NAMES: [&str; 6] = ["a", "b", "x", "d/c", "d/y", "e/z"];

pub(super) type Name = &'static str;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum How {
    Plain,
    Zeros,
    Dsync,
    Direct,
}

#[derive(Clone, Debug)]
pub(super) enum Call {
    Create(Name),
    Mkdir(Name),
    Rmdir(Name),
    Unlink(Name),
    Link(Name, Name),
    Rename(Name, Name),
    Exchange(Name, Name),
    Write(Name, Range<usize>, How),
    Truncate(Name, usize),
    Allocate(Name, Range<usize>),
    /// With `FALLOC_FL_KEEP_SIZE`.
    Reserve(Name, Range<usize>),
    Punch(Name, Range<usize>),
    Chmod(Name),
    Close(Name),
    Fsync(Name),
    Fdatasync(Name),
    SyncDirectory(Name),
    Syncfs,
}
use Call::*;

/// Every sequence begins with a file of whole pages, one that ends within a page, and one with written zeros, a hole and a reserve.
pub(super) const PRELUDE: [Call; 9] = [
    Mkdir("d"),
    Create("a"),
    Create("b"),
    Create("d/c"),
    Write("a", 0..8, How::Plain),
    Write("b", 0..5, How::Plain),
    Write("d/c", 0..4, How::Zeros),
    Allocate("d/c", 8..12),
    Syncfs,
];

/// The byte that the call at this position writes: `o` in the prelude, and then `A`, `B` and so on.
pub(super) fn byte(position: usize, how: How) -> u8 {
    match position.checked_sub(PRELUDE.len()) {
        _ if how == How::Zeros => 0,
        Some(later) => b'A' + later as u8,
        None => b'o',
    }
}

/// All that is on a disk. Files are numbered as they were created, and directories have no number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct State {
    pub(super) names: BTreeMap<String, Option<usize>>,
    pub(super) files: BTreeMap<usize, Vec<u8>>,
}

impl State {
    pub(super) fn file(&self, name: Name) -> usize {
        self.names[name].unwrap()
    }

    /// The cells of a file, with a dot for zeros.
    pub(super) fn text(&self, name: &str) -> String {
        let Some(&Some(file)) = self.names.get(name) else {
            return "-".into();
        };
        String::from_utf8_lossy(&self.files[&file]).replace('\0', ".")
    }

    pub(super) fn listing(&self) -> String {
        self.names
            .keys()
            .map(|name| format!("{name}={} ", self.text(name)))
            .collect::<Vec<_>>()
            .concat()
    }

    fn cells(&mut self, name: Name, least: usize) -> &mut Vec<u8> {
        let cells = self.files.get_mut(&self.file(name)).unwrap();
        cells.resize(cells.len().max(least), 0);
        cells
    }

    fn size(&self, file: usize) -> usize {
        self.files.get(&file).map_or(0, Vec::len)
    }

    fn cell(&self, file: usize, at: usize) -> u8 {
        self.files
            .get(&file)
            .and_then(|cells| cells.get(at))
            .map_or(0, |&cell| cell)
    }

    fn apply(&mut self, position: usize, call: Call) {
        match call {
            Create(name) => {
                self.names.insert(name.into(), Some(self.files.len()));
                self.files.insert(self.files.len(), Vec::new());
            }
            Mkdir(name) => _ = self.names.insert(name.into(), None),
            Rmdir(name) | Unlink(name) => _ = self.names.remove(name),
            Link(from, to) => _ = self.names.insert(to.into(), self.names[from]),
            Rename(from, to) => {
                let file = self.names.remove(from).unwrap();
                self.names.insert(to.into(), file);
            }
            Exchange(one, other) => {
                let file = self.names.insert(one.into(), self.names[other]).unwrap();
                self.names.insert(other.into(), file);
            }
            Write(name, cells, how) => self.cells(name, cells.end)[cells].fill(byte(position, how)),
            Truncate(name, size) => self.cells(name, size).truncate(size),
            Allocate(name, cells) => _ = self.cells(name, cells.end),
            Punch(name, cells) => self
                .cells(name, 0)
                .iter_mut()
                .take(cells.end)
                .skip(cells.start)
                .for_each(|cell| *cell = 0),
            Reserve(..) | Chmod(_) | Close(_) | Fsync(_) | Fdatasync(_) | SyncDirectory(_) | Syncfs => {}
        }
    }

    /// One call, or a few that programs make together. None if the drawn one is not possible.
    fn draw(&self, rng: &mut Random) -> Vec<Call> {
        let has = |name: Name| self.names.contains_key(name);
        let [name, other] = [(); 2].map(|()| *NAMES.choose(rng).unwrap());
        if !has("e") && [name, other].contains(&"e/z") {
            return Vec::from_iter(rng.random_ratio(1, 10).then_some(Mkdir("e")));
        }
        let grain = *[1, PAGE].choose(rng).unwrap();
        let (start, length) = (
            rng.random_range(0..12) / grain * grain,
            rng.random_range(1..7_usize).next_multiple_of(grain),
        );
        if !has(name) {
            return match rng.random_range(0..12) {
                0 => vec![Create(name)],
                1 | 2 => vec![Create(name), Write(name, 0..length, How::Plain)],
                3 if name == "e/z" => vec![Rmdir("e")],
                _ => Vec::new(),
            };
        }
        let (size, cells) = (self.size(self.file(name)), start..start + length);
        let is_other = self.names.get(other) != self.names.get(name);
        vec![match rng.random_range(0..40) {
            0..5 => Write(name, cells, How::Plain),
            5..9 => Write(name, size..size + length, How::Plain),
            9..11 => Write(name, cells, How::Dsync),
            11 if grain == PAGE => Write(name, cells, How::Direct),
            12..15 => Truncate(name, start),
            15 => Allocate(name, cells),
            16 => Reserve(name, cells),
            17 => Punch(name, cells),
            18..24 if is_other => Rename(name, other),
            24 if is_other && has(other) => Exchange(name, other),
            25 if !has(other) => Link(name, other),
            26 if self.names.values().flatten().count() > 1 => Unlink(name),
            27 => Chmod(name),
            28 => Close(name),
            29..32 => Fsync(name),
            32..35 => Fdatasync(name),
            35..37 => SyncDirectory(name.split_once('/').map_or("", |it| it.0)),
            37 => return vec![Write(name, 0..1, How::Plain), Fdatasync(name)],
            38 => return vec![Truncate(name, 0), Write(name, 0..length, How::Plain), Close(name)],
            39 if rng.random() => Syncfs,
            _ => return Vec::new(),
        }]
    }
}

pub(super) struct Sequence {
    pub(super) calls: Vec<Call>,
    /// What a reader sees before each call, and after the last. A *moment* is a position in this list.
    pub(super) states: Vec<State>,
    /// Whether the kernel's clock ticks between any two calls.
    pub(super) is_ticking: bool,
}

impl Sequence {
    pub(super) fn of(calls: &[Call]) -> Sequence {
        let mut sequence = Sequence {
            calls: Vec::new(),
            states: vec![State::default()],
            is_ticking: true,
        };
        sequence.extend(&PRELUDE);
        sequence.extend(calls);
        sequence
    }

    pub(super) fn draw(seed: u64) -> Sequence {
        let (mut sequence, rng) = (Sequence::of(&[]), &mut random(seed, "calls"));
        let length = PRELUDE.len() + rng.random_range(3..=10);
        while sequence.calls.len() < length {
            sequence.extend(&sequence.states.last().unwrap().draw(rng));
        }
        sequence.is_ticking = rng.random_ratio(3, 4);
        sequence
    }

    fn extend(&mut self, calls: &[Call]) {
        for call in calls {
            let mut state = self.states.last().unwrap().clone();
            state.apply(self.calls.len(), call.clone());
            self.states.push(state);
            self.calls.push(call.clone());
        }
    }

    /// The moments since the prelude at which this part of the disk was as it is in `left`.
    fn moments(&self, part: Part, left: &State) -> Vec<usize> {
        let fits = |&moment: &usize| {
            let (before, then) = (&self.states[moment - 1], &self.states[moment]);
            match part {
                Part::Names => then.names == left.names,
                Part::Cell(file, at) => then.cell(file, at) == left.cell(file, at),
                Part::Size(file) => {
                    then.size(file) == left.size(file)
                        || (before.size(file) + 1..then.size(file)).contains(&left.size(file))
                }
            }
        };
        (PRELUDE.len()..self.states.len()).filter(fits).collect()
    }

    fn parts(&self, files: impl Iterator<Item = usize>) -> Vec<Part> {
        let of_file = |file| {
            let cells = 0..self.states.iter().map(|it| it.size(file)).max().unwrap();
            cells
                .map(move |at| Part::Cell(file, at))
                .chain([Part::Size(file)])
        };
        files.flat_map(of_file).chain([Part::Names]).collect()
    }

    /// A part in which `ours` has kept a change that `real` has lost.
    pub(super) fn kept_more(&self, ours: &State, real: &State) -> Option<Part> {
        let files = ours
            .files
            .keys()
            .copied()
            .filter(|file| real.files.contains_key(file));
        let is_newer = |&part: &Part| self.moments(part, ours).first() > self.moments(part, real).last();
        self.parts(files).into_iter().find(is_newer)
    }

    /// A part that is older than its last sync, or as it never was. Names are judged only for a disk with one journal.
    pub(super) fn broken_promise(&self, left: &State, has_journal: bool) -> Option<Part> {
        let is_broken = |&part: &Part| {
            let syncs = |(call, state): (&Call, &State)| match (call, part) {
                (Syncfs, _) | (SyncDirectory(_), Part::Names) => true,
                (Fsync(name) | Fdatasync(name), Part::Size(file) | Part::Cell(file, _)) => {
                    state.file(name) == file
                }
                (Write(name, cells, How::Dsync), Part::Cell(file, at)) => {
                    state.file(name) == file && cells.contains(&at)
                }
                _ => false,
            };
            let synced = self.calls.iter().zip(&self.states).rposition(syncs);
            (has_journal || part != Part::Names) && self.moments(part, left).pop() <= synced
        };
        self.parts(left.files.keys().copied()).into_iter().find(is_broken)
    }
}

/// What can be lost apart from the rest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    Names,
    Size(usize),
    Cell(usize, usize),
}
