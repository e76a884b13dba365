//! The graph of dependencies between transactions.
//!
//! Its vertices are transactions and helpers. Each reader of a key's last known version comes before each writer of a later,
//! unread version, but not before itself. Two chains of helpers per key express that with few edges: one reaches all versions
//! from a given one on, the other all up to a given one.

use rustc_hash::FxHashMap;

use crate::real_time_order::Timeline;
use crate::version_index::{Access, Dependency, NONE, Txn, VersionIndex};

/// The dependencies, as adjacency lists.
pub(crate) struct Graph {
    /// How many transactions there are; helpers have the numbers from here on.
    pub(crate) txns: u32,
    first: Vec<u32>,
    /// The target of each edge, with its kind in the lowest bits.
    edges: Vec<u32>,
    pub(crate) timeline: Timeline,
}

const KIND_BITS: u32 = 3;

impl Graph {
    /// The most transactions that fit, leaving room for helpers.
    pub(crate) const TXNS_MAX: usize = 1 << (u32::BITS - KIND_BITS - 2);

    pub(crate) fn new(index: &VersionIndex<'_>) -> Graph {
        let builder = Builder::new(index);
        let mut first = vec![0_u32; builder.vertices as usize + 1];
        builder.each(&mut |from, _, _| first[from as usize + 1] += 1);
        for vertex in 1..first.len() {
            first[vertex] += first[vertex - 1];
        }
        let mut edges = vec![0; first[first.len() - 1] as usize];
        // While edges are inserted, each list's start advances to its end, which is the start of the next list.
        builder.each(&mut |from, to, kind| {
            let place = &mut first[from as usize];
            edges[*place as usize] = to << KIND_BITS | kind as u32;
            *place += 1;
        });
        first.rotate_right(1);
        first[0] = 0;
        Graph {
            txns: index.len() as u32,
            first,
            edges,
            timeline: Timeline::new(index.history),
        }
    }

    /// How many transactions and helpers there are.
    pub(crate) fn len(&self) -> u32 {
        self.first.len() as u32 - 1
    }

    /// The edge of that number from a vertex.
    pub(crate) fn edge(&self, from: u32, number: u32) -> Option<(u32, Dependency)> {
        let place = self.first[from as usize] + number;
        let is_there = place < self.first[from as usize + 1];
        is_there.then(|| {
            let edge = self.edges[place as usize];
            let kind = Dependency::ALL[(edge & ((1 << KIND_BITS) - 1)) as usize];
            (edge >> KIND_BITS, kind)
        })
    }

    /// The transactions that overwrote what this one read, also by way of helpers. They may repeat.
    pub(crate) fn overwriters(&self, reader: Txn) -> impl Iterator<Item = Txn> {
        let anti = self.edges(reader).filter(|(_, kind)| kind.is_anti());
        let mut open: Vec<u32> = anti.map(|(to, _)| to).collect();
        std::iter::from_fn(move || {
            loop {
                match open.pop()? {
                    writer if writer < self.txns => return Some(writer),
                    helper => open.extend(self.edges(helper).map(|(to, _)| to)),
                }
            }
        })
    }

    /// All edges from a vertex.
    pub(crate) fn edges(&self, from: u32) -> impl Iterator<Item = (u32, Dependency)> {
        (0..).map_while(move |number| self.edge(from, number))
    }
}

struct Builder<'s, 'a> {
    index: &'s VersionIndex<'a>,
    /// The first helper of each key that has any.
    helpers: Vec<u32>,
    vertices: u32,
    /// The previous transaction of each transaction's client.
    before: Vec<Txn>,
}

impl<'s, 'a> Builder<'s, 'a> {
    fn new(index: &'s VersionIndex<'a>) -> Builder<'s, 'a> {
        let mut vertices = index.len() as u32;
        let helpers = (0..index.keys.len() as u32).map(|key| {
            let loose = loose_count(index, key);
            let first = vertices;
            vertices += if loose > 1 { 2 * loose } else { 0 };
            first
        });
        Builder {
            helpers: helpers.collect(),
            vertices,
            index,
            before: process_order(index),
        }
    }

    fn each(&self, add: &mut impl FnMut(u32, u32, Dependency)) {
        let index = self.index;
        for key in 0..index.keys.len() as u32 {
            self.versions(key, add);
        }
        for txn in 0..index.len() as Txn {
            for read in index.reads(txn) {
                self.read(txn, read, add);
            }
            if self.before[txn as usize] != NONE {
                add(self.before[txn as usize], txn, Dependency::Process);
            }
        }
        for &(first, second, kind) in &index.extra {
            add(first, second, kind);
        }
    }

    /// The order of the versions of a key.
    fn versions(&self, key: u32, add: &mut impl FnMut(u32, u32, Dependency)) {
        let index = self.index;
        let ordered = index.ordered[key as usize] as usize;
        let mut last = NONE;
        for &writer in &index.writers_of(key)[..ordered] {
            if writer != NONE && writer != last {
                if last != NONE {
                    add(last, writer, Dependency::Ww);
                }
                last = writer;
            }
        }
        if last != NONE {
            for writer in index.loose_writers(key).filter(|&writer| writer != last) {
                add(last, writer, Dependency::Ww);
            }
        }
        let loose = loose_count(index, key);
        if loose > 1 {
            let versions = index.writers_of(key)[ordered..].iter().zip(0..);
            for (&writer, place) in versions {
                for helper in [self.onwards(key, place), self.up_to(key, place)] {
                    if writer != NONE {
                        add(helper, writer, Dependency::Helper);
                    }
                }
                if place > 0 {
                    let previous = self.onwards(key, place - 1);
                    add(previous, self.onwards(key, place), Dependency::Helper);
                    add(
                        self.up_to(key, place),
                        self.up_to(key, place - 1),
                        Dependency::Helper,
                    );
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
        self.helpers[key as usize] + loose_count(self.index, key) + place
    }

    fn writes(&self, txn: Txn, key: u32) -> bool {
        self.index
            .writes(txn)
            .any(|access| access.key() == key && access.at != NONE)
    }

    fn read(&self, reader: Txn, read: Access, add: &mut impl FnMut(u32, u32, Dependency)) {
        let (index, key) = (self.index, read.key());
        if let Some(writer) = index.source(read).filter(|&writer| writer != reader) {
            add(writer, reader, Dependency::Wr);
        }
        let ordered = index.ordered[key as usize];
        if read.at > ordered {
            return;
        }
        if let Some(writer) = index.next_writer(key, read.at) {
            if writer != reader {
                add(reader, writer, Dependency::Rw);
                // Nobody may write between its read and its own write.
                if self.writes(reader, key) {
                    add(reader, writer, Dependency::CursorWw);
                }
            }
            return;
        }
        let loose = loose_count(index, key);
        if loose < 2 {
            for writer in index.loose_writers(key).filter(|&writer| writer != reader) {
                add(reader, writer, Dependency::Rw);
            }
            return;
        }
        let accesses = index.accesses_of(reader).iter();
        let mine = accesses
            .filter(|access| {
                access.is_write() && access.key() == key && access.at != NONE && access.at >= ordered
            })
            .map(|access| access.at - ordered);
        match (mine.clone().min(), mine.max()) {
            (Some(least), Some(greatest)) => {
                if least > 0 {
                    add(reader, self.up_to(key, least - 1), Dependency::Rw);
                }
                if greatest + 1 < loose {
                    add(reader, self.onwards(key, greatest + 1), Dependency::Rw);
                }
            }
            _ => add(reader, self.onwards(key, 0), Dependency::Rw),
        }
    }
}

/// How many versions of a key came after the others in an unknown order.
fn loose_count(index: &VersionIndex<'_>, key: u32) -> u32 {
    index.writers_of(key).len() as u32 - index.ordered[key as usize]
}

/// The previous transaction of each transaction's client. One with an unknown outcome may take effect at any later time, so it
/// precedes nothing.
fn process_order(index: &VersionIndex<'_>) -> Vec<Txn> {
    let mut last: FxHashMap<u64, Txn> = FxHashMap::default();
    let operations = index.history.operations().zip(0..);
    operations
        .map(|(operation, txn)| match operation.outcome {
            partita_history::Outcome::Ok => last.insert(operation.process, txn).unwrap_or(NONE),
            partita_history::Outcome::Info => last.get(&operation.process).copied().unwrap_or(NONE),
            partita_history::Outcome::Fail => NONE,
        })
        .collect()
}
