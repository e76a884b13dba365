//! The graph of dependencies between transactions.
//!
//! Its vertices are the transactions, and helpers between who read the last known version of a key and those who wrote
//! later ones that nobody read: each reader comes before each such writer, but not before itself. Two chains of helpers
//! for each key say that with few edges: one reaches all from a certain version on, the other all up to one.

use rustc_hash::FxHashMap;

use crate::real_time::Timeline;
use crate::version_index::{Act, NONE, Scene, Txn};

/// Why one vertex comes before another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub(crate) enum Kind {
    /// It overwrote what the other wrote.
    Ww,
    /// It read what the other wrote.
    Wr,
    /// It overwrote what the other read.
    Rw,
    /// The same client did the other one before.
    Process,
    /// From a helper: the second part of an `Rw`.
    Helper,
    /// As `Ww`, if no update was lost.
    CursorWw,
}

impl Kind {
    const ALL: [Kind; 6] = [
        Kind::Ww,
        Kind::Wr,
        Kind::Rw,
        Kind::Process,
        Kind::Helper,
        Kind::CursorWw,
    ];

    /// Its bit in a set of kinds.
    pub(crate) const fn bit(self) -> u8 {
        1 << self as u8
    }

    /// Does it say that the earlier one read what the later one overwrote?
    pub(crate) fn is_anti(self) -> bool {
        self == Kind::Rw
    }
}

/// The dependencies, by where they begin.
pub(crate) struct Graph {
    /// How many transactions there are; helpers have the numbers from here on.
    pub(crate) txns: u32,
    first: Vec<u32>,
    /// Where an edge leads, and its kind in the lowest bits.
    edges: Vec<u32>,
    pub(crate) timeline: Timeline,
}

const KIND_BITS: u32 = 3;

impl Graph {
    /// So many transactions have numbers, with helpers beside them.
    pub(crate) const TXNS_MAX: usize = 1 << (u32::BITS - KIND_BITS - 2);

    pub(crate) fn new(scene: &Scene<'_>) -> Graph {
        let builder = Builder::new(scene);
        let mut first = vec![0_u32; builder.vertices as usize + 1];
        builder.each(&mut |from, _, _| first[from as usize + 1] += 1);
        for vertex in 1..first.len() {
            first[vertex] += first[vertex - 1];
        }
        let mut edges = vec![0; first[first.len() - 1] as usize];
        // Each beginning moves to its end while edges are put in, which is the next one's beginning.
        builder.each(&mut |from, to, kind| {
            let place = &mut first[from as usize];
            edges[*place as usize] = to << KIND_BITS | kind as u32;
            *place += 1;
        });
        first.rotate_right(1);
        first[0] = 0;
        Graph {
            txns: scene.len() as u32,
            first,
            edges,
            timeline: Timeline::new(scene.history),
        }
    }

    /// How many transactions and helpers there are.
    pub(crate) fn len(&self) -> u32 {
        self.first.len() as u32 - 1
    }

    /// The edge of that number from a vertex.
    pub(crate) fn edge(&self, from: u32, number: u32) -> Option<(u32, Kind)> {
        let place = self.first[from as usize] + number;
        let is_there = place < self.first[from as usize + 1];
        is_there.then(|| {
            let edge = self.edges[place as usize];
            let kind = Kind::ALL[(edge & ((1 << KIND_BITS) - 1)) as usize];
            (edge >> KIND_BITS, kind)
        })
    }

    /// All edges from a vertex.
    pub(crate) fn edges(&self, from: u32) -> impl Iterator<Item = (u32, Kind)> {
        (0..).map_while(move |number| self.edge(from, number))
    }
}

struct Builder<'s, 'a> {
    scene: &'s Scene<'a>,
    /// The first helper of each key that has any.
    helpers: Vec<u32>,
    vertices: u32,
    /// What the client of each transaction did before.
    before: Vec<Txn>,
}

impl<'s, 'a> Builder<'s, 'a> {
    fn new(scene: &'s Scene<'a>) -> Builder<'s, 'a> {
        let mut vertices = scene.len() as u32;
        let helpers = (0..scene.keys.len() as u32).map(|key| {
            let loose = loose_count(scene, key);
            let first = vertices;
            vertices += if loose > 1 { 2 * loose } else { 0 };
            first
        });
        Builder {
            helpers: helpers.collect(),
            vertices,
            scene,
            before: process_order(scene),
        }
    }

    fn each(&self, add: &mut impl FnMut(u32, u32, Kind)) {
        let scene = self.scene;
        for key in 0..scene.keys.len() as u32 {
            self.versions(key, add);
        }
        for txn in 0..scene.len() as Txn {
            for &act in scene.acts_of(txn) {
                if !act.is_write() {
                    self.read(txn, act, add);
                }
            }
            if self.before[txn as usize] != NONE {
                add(self.before[txn as usize], txn, Kind::Process);
            }
        }
        for &(first, second, kind) in &scene.extra {
            add(first, second, kind);
        }
    }

    /// The order of the versions of a key.
    fn versions(&self, key: u32, add: &mut impl FnMut(u32, u32, Kind)) {
        let scene = self.scene;
        let ordered = scene.ordered[key as usize] as usize;
        let mut last = NONE;
        for &writer in &scene.writers_of(key)[..ordered] {
            if writer != NONE && writer != last {
                if last != NONE {
                    add(last, writer, Kind::Ww);
                }
                last = writer;
            }
        }
        if last != NONE {
            for writer in scene.loose_writers(key).filter(|&writer| writer != last) {
                add(last, writer, Kind::Ww);
            }
        }
        let loose = loose_count(scene, key);
        if loose > 1 {
            let versions = scene.writers_of(key)[ordered..].iter().zip(0..);
            for (&writer, place) in versions {
                for helper in [self.onwards(key, place), self.up_to(key, place)] {
                    if writer != NONE {
                        add(helper, writer, Kind::Helper);
                    }
                }
                if place > 0 {
                    add(
                        self.onwards(key, place - 1),
                        self.onwards(key, place),
                        Kind::Helper,
                    );
                    add(self.up_to(key, place), self.up_to(key, place - 1), Kind::Helper);
                }
            }
        }
    }

    /// The helper before all loose versions from a place on.
    fn onwards(&self, key: u32, place: u32) -> u32 {
        self.helpers[key as usize] + place
    }

    /// The helper before all loose versions up to a place.
    fn up_to(&self, key: u32, place: u32) -> u32 {
        self.helpers[key as usize] + loose_count(self.scene, key) + place
    }

    fn writes(&self, txn: Txn, key: u32) -> bool {
        let mut acts = self.scene.acts_of(txn).iter();
        acts.any(|act| act.is_write() && act.key() == key && act.at != NONE)
    }

    fn read(&self, reader: Txn, read: Act, add: &mut impl FnMut(u32, u32, Kind)) {
        let (scene, key) = (self.scene, read.key());
        let writers = scene.writers_of(key);
        if let Some(&writer) = read
            .at
            .checked_sub(1)
            .and_then(|place| writers.get(place as usize))
            && writer != NONE
            && writer != reader
        {
            add(writer, reader, Kind::Wr);
        }
        let ordered = scene.ordered[key as usize];
        if read.at > ordered {
            return;
        }
        if let Some(writer) = scene.next_writer(key, read.at) {
            if writer != reader {
                add(reader, writer, Kind::Rw);
                // Nobody may write between its read and its own write.
                if self.writes(reader, key) {
                    add(reader, writer, Kind::CursorWw);
                }
            }
            return;
        }
        let loose = loose_count(scene, key);
        if loose < 2 {
            for writer in scene.loose_writers(key).filter(|&writer| writer != reader) {
                add(reader, writer, Kind::Rw);
            }
            return;
        }
        let acts = scene.acts_of(reader).iter();
        let mine = acts
            .filter(|act| act.is_write() && act.key() == key && act.at != NONE && act.at >= ordered)
            .map(|act| act.at - ordered);
        match (mine.clone().min(), mine.max()) {
            (Some(least), Some(greatest)) => {
                if least > 0 {
                    add(reader, self.up_to(key, least - 1), Kind::Rw);
                }
                if greatest + 1 < loose {
                    add(reader, self.onwards(key, greatest + 1), Kind::Rw);
                }
            }
            _ => add(reader, self.onwards(key, 0), Kind::Rw),
        }
    }
}

/// How many versions of a key came after the others in an unknown order.
fn loose_count(scene: &Scene<'_>, key: u32) -> u32 {
    scene.writers_of(key).len() as u32 - scene.ordered[key as usize]
}

/// What the client of each transaction had done directly before. What ended in an unknown outcome may take effect at any
/// later time, so nothing comes after it.
fn process_order(scene: &Scene<'_>) -> Vec<Txn> {
    let mut last: FxHashMap<u64, Txn> = FxHashMap::default();
    let operations = scene.history.operations().zip(0..);
    operations
        .map(|(operation, txn)| match operation.outcome {
            partita_history::Outcome::Ok => last.insert(operation.process, txn).unwrap_or(NONE),
            partita_history::Outcome::Info => last.get(&operation.process).copied().unwrap_or(NONE),
            partita_history::Outcome::Fail => NONE,
        })
        .collect()
}
