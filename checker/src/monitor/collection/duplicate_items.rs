//! Handles items that are inserted more than once, by guessing which copy each operation saw.
//!
//! If `a` is put in twice, the copies can be called `a1` and `a2`. Once it is chosen which copy each operation saw or took, all items
//! are distinct, and the monitor can judge them. The first guess is the likeliest that real time allows. If it leads to no order, the
//! conflict shows for which items another guess may help, and only these are tried in their other *ways*.
//!
//! An order that is found is a linearization, whatever was guessed. Finding none proves nothing, as a conflict may also depend on
//! guesses for other items. So this never reports a violation, and leaves such histories to the search.

use rustc_hash::FxHashMap;

use super::item_table::{Failure, ItemTable};
use super::{CollectionStep, Kind, NONE, Operation, crashed_removals};

/// The most ways to try of distinguishing an item's copies.
const WAYS_MAX: usize = 32;
/// How many guesses are tried at most, and how many operations are looked at for that.
const GUESSES_MAX: usize = 24;
const EFFORT_MAX: usize = 1 << 21;

const TOO_MANY: &str = "too many items are put in more than once";
const NO_GUESS: &str =
    "an item is put in more than once, and no way to tell the copies apart leads to an order";

/// One way to tell the copies of an item apart: for each operation that sees or takes one, which.
type Way = Vec<u32>;

/// An item that is put in more than once.
struct Repeated {
    /// The number of its first copy.
    first: u32,
    /// What takes or sees a copy.
    uses: Vec<u32>,
    ways: Vec<Way>,
    /// Whether there may be more ways than are listed.
    is_cut: bool,
}

/// Why no order was found.
enum Stuck {
    /// The operations that allow no order.
    Operations(Vec<u32>),
    GaveUp(&'static str),
}

struct Guesses<'a> {
    kind: &'a Kind,
    operations: &'a [Operation],
    /// The operations, with a number of its own for each copy.
    renamed: Vec<Operation>,
    initial: Vec<u32>,
    copies: usize,
    repeated: Vec<Repeated>,
    /// Where each repeated item is in that list.
    places: FxHashMap<u32, usize>,
    /// For each, the way that is settled for now.
    settled: Vec<Option<usize>>,
    left: usize,
}

/// A linearization, if a guess leads to one.
pub(super) fn judge(
    kind: &Kind,
    operations: &[Operation],
    items: usize,
    initial: &[u32],
) -> Result<Vec<u32>, Failure> {
    let mut guesses = Guesses::new(kind, operations, items, initial)?;
    guesses.search().map_err(|stuck| match stuck {
        Stuck::Operations(_) => Failure::NotApplicable(NO_GUESS),
        Stuck::GaveUp(why) => Failure::NotApplicable(why),
    })
}

impl<'a> Guesses<'a> {
    fn new(
        kind: &'a Kind,
        operations: &'a [Operation],
        items: usize,
        initial: &[u32],
    ) -> Result<Guesses<'a>, Failure> {
        // What put in each copy, those that were there from the beginning first.
        let mut copies = vec![0u32; items];
        for &item in initial {
            copies[item as usize] += 1;
        }
        let put = |operation: &Operation| match operation.step {
            CollectionStep::Put(item) => Some(item),
            _ => None,
        };
        for item in operations.iter().filter_map(put) {
            copies[item as usize] += 1;
        }
        // Copies get neighbouring numbers, for where the order of items counts.
        let mut first = Vec::with_capacity(items);
        let mut next = 0;
        for &copies in &copies {
            first.push(next);
            next += copies.max(1);
        }
        let mut places = FxHashMap::default();
        let mut puts: Vec<Vec<Option<u32>>> = Vec::new();
        let mut uses: Vec<Vec<u32>> = Vec::new();
        for (item, _) in (0..).zip(&copies).filter(|(_, copies)| **copies > 1) {
            places.insert(item, puts.len());
            puts.push(Vec::new());
            uses.push(Vec::new());
        }
        let mut copy_of = |item: u32, by: Option<u32>| match places.get(&item) {
            Some(&place) => {
                puts[place].push(by);
                first[item as usize] + puts[place].len() as u32 - 1
            }
            None => first[item as usize],
        };
        let initial = initial.iter().map(|&item| copy_of(item, None)).collect();
        let mut renamed = Vec::with_capacity(operations.len());
        for (i, operation) in (0..).zip(operations) {
            let step = match operation.step {
                CollectionStep::Put(item) => CollectionStep::Put(copy_of(item, Some(i))),
                step => step.renamed(|item| first[item as usize]),
            };
            if let CollectionStep::Take(item) | CollectionStep::Peek(item) = operation.step
                && let Some(&place) = places.get(&item)
            {
                uses[place].push(i);
            }
            renamed.push(Operation { step, ..*operation });
        }
        let mut guesses = Guesses {
            kind,
            operations,
            renamed,
            initial,
            copies: next as usize,
            settled: Vec::with_capacity(puts.len()),
            repeated: Vec::with_capacity(puts.len()),
            left: GUESSES_MAX.min(EFFORT_MAX / operations.len().max(1)).max(4),
            places: FxHashMap::default(),
        };
        let mut items: Vec<(u32, usize)> = places.iter().map(|(&item, &place)| (item, place)).collect();
        items.sort_unstable_by_key(|&(_, place)| place);
        for ((item, _), (puts, uses)) in items.into_iter().zip(puts.into_iter().zip(uses)) {
            let (ways, is_cut) = CopyMatching::new(kind, operations, &puts, &uses).ways();
            if ways.is_empty() {
                return Err(Failure::NotApplicable(NO_GUESS));
            }
            // If real time allows only one way, there is nothing to guess.
            let is_known = ways.len() == 1 && !is_cut;
            guesses.settled.push(is_known.then_some(0));
            guesses.repeated.push(Repeated {
                first: first[item as usize],
                uses,
                ways,
                is_cut,
            });
        }
        guesses.places = places;
        Ok(guesses)
    }

    /// The repeated item that an operation is about.
    fn place(&self, operation: u32) -> Option<&usize> {
        let item = self.operations.get(operation as usize)?.step.item()?;
        self.places.get(&item)
    }

    /// Tries all that is not settled in its likeliest way, and in others as far as that can help.
    fn search(&mut self) -> Result<Vec<u32>, Stuck> {
        let mut found = match self.judge() {
            Err(Stuck::Operations(found)) => found,
            other => return other,
        };
        let open = found
            .iter()
            .filter_map(|&operation| self.place(operation).copied());
        let open = open.filter(|&place| self.settled[place].is_none());
        let Some(place) = open.min_by_key(|&place| (self.repeated[place].ways.len(), place)) else {
            return Err(Stuck::Operations(found));
        };
        for way in 1..self.repeated[place].ways.len() {
            self.settled[place] = Some(way);
            match self.search() {
                Err(Stuck::Operations(more)) => {
                    if !more
                        .iter()
                        .any(|&operation| self.place(operation) == Some(&place))
                    {
                        self.settled[place] = None;
                        return Err(Stuck::Operations(more));
                    }
                    found.extend(more);
                }
                other => return other,
            }
        }
        if self.repeated[place].is_cut {
            return Err(Stuck::GaveUp(TOO_MANY));
        }
        // In its likeliest way, too, other items may have been the reason.
        self.settled[place] = Some(0);
        let first = self.search();
        self.settled[place] = None;
        match first {
            Err(Stuck::Operations(more)) => {
                found.extend(more);
                found.sort_unstable();
                found.dedup();
                Err(Stuck::Operations(found))
            }
            other => other,
        }
    }

    /// Checks the current labelling of the copies.
    fn judge(&mut self) -> Result<Vec<u32>, Stuck> {
        if self.left == 0 {
            return Err(Stuck::GaveUp(TOO_MANY));
        }
        self.left -= 1;
        for (repeated, way) in self.repeated.iter().zip(&self.settled) {
            for (&operation, copy) in repeated.uses.iter().zip(&repeated.ways[way.unwrap_or(0)]) {
                let step = &mut self.renamed[operation as usize].step;
                *step = step.renamed(|_| repeated.first + copy);
            }
        }
        let found = ItemTable::new(&self.renamed, self.copies, &self.initial)
            .and_then(|table| crashed_removals::judge(self.kind, &table));
        found.map_err(|failure| match failure {
            Failure::Conflict(conflict) => Stuck::Operations(super::close(
                &self.renamed,
                self.copies,
                &self.initial,
                conflict.operations,
            )),
            Failure::Repeated => Stuck::GaveUp(TOO_MANY),
            Failure::NotApplicable(why) => Stuck::GaveUp(why),
        })
    }
}

/// Tells the copies of one item apart.
struct CopyMatching<'a> {
    kind: &'a Kind,
    operations: &'a [Operation],
    /// What put each copy in; none if it was there from the beginning.
    puts: &'a [Option<u32>],
    /// What takes one, by return; and then what sees one.
    uses: Vec<(usize, &'a Operation)>,
    /// For each copy, what took it.
    taken: Vec<Option<&'a Operation>>,
    way: Way,
    ways: Vec<Way>,
    effort: usize,
}

impl<'a> CopyMatching<'a> {
    fn new(
        kind: &'a Kind,
        operations: &'a [Operation],
        puts: &'a [Option<u32>],
        uses: &[u32],
    ) -> CopyMatching<'a> {
        let mut numbered: Vec<(usize, &Operation)> = uses
            .iter()
            .map(|&operation| &operations[operation as usize])
            .enumerate()
            .collect();
        numbered.sort_by_key(|(_, operation)| {
            let is_peek = matches!(operation.step, CollectionStep::Peek(_));
            (is_peek, operation.returned.unwrap_or(u32::MAX))
        });
        CopyMatching {
            kind,
            operations,
            puts,
            taken: vec![None; puts.len()],
            way: vec![NONE; uses.len()],
            uses: numbered,
            ways: Vec::new(),
            effort: 0,
        }
    }

    /// All ways, or as many as are tried; and whether there may be more.
    fn ways(mut self) -> (Vec<Way>, bool) {
        let is_cut = !self.assign(0);
        (self.ways, is_cut)
    }

    fn put(&self, copy: usize) -> Option<&'a Operation> {
        self.puts[copy].map(|put| &self.operations[put as usize])
    }

    /// Assigns the uses from this one on; false if there are too many ways.
    fn assign(&mut self, at: usize) -> bool {
        let Some(&(place, operation)) = self.uses.get(at) else {
            self.ways.push(self.way.clone());
            return self.ways.len() < WAYS_MAX;
        };
        self.effort += 1;
        if self.effort > WAYS_MAX * (self.uses.len() + 1) * 4 {
            return false;
        }
        let takes = matches!(operation.step, CollectionStep::Take(_));
        let mut copies: Vec<usize> = (0..self.puts.len())
            .filter(|&copy| self.is_possible(copy, operation, takes))
            .collect();
        if self.kind.takes_last {
            copies.reverse();
        }
        if copies.is_empty() && operation.returned.is_none() {
            // It took none.
            copies.push(0);
        }
        for copy in copies {
            let before = self.taken[copy];
            if takes && operation.returned.is_some() {
                self.taken[copy] = Some(operation);
            }
            self.way[place] = copy as u32;
            let goes_on = self.assign(at + 1);
            self.taken[copy] = before;
            if !goes_on {
                return false;
            }
        }
        true
    }

    fn is_possible(&self, copy: usize, operation: &Operation, takes: bool) -> bool {
        let ends = operation.returned.unwrap_or(u32::MAX);
        let has_begun = self.put(copy).is_none_or(|put| put.invoked <= ends);
        let is_free = match self.taken[copy] {
            None => true,
            Some(taken) => !takes && taken.returned.is_none_or(|taken| taken >= operation.invoked),
        };
        has_begun && is_free
    }
}
