//! The contexts in which a crash point was visited, such as during a batch, at a write of 8 KiB, or with compression.
//!
//! A hunt passes them on to each run, and a point can have a thousand. So they are a set of hashes. If two collide, the second
//! is only less urgent than it should be.

use serde::{Deserialize, Serialize};

use super::{Search, TEST_CASE};
use crate::disk::RecordedCall;

const WORDS: usize = 32;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub(crate) struct Contexts([u64; WORDS]);

/// Something about a visit besides its crash point.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Context(u32);

impl Context {
    /// The context that these words describe.
    pub fn of(words: &[&str]) -> Context {
        Context(crc32fast::hash(words.join(" ").as_bytes()))
    }

    fn word_and_bit(self) -> (usize, u64) {
        (self.0 as usize / 64 % WORDS, 1 << (self.0 % 64))
    }
}

impl Contexts {
    pub(super) fn is_empty(&self) -> bool {
        *self == Contexts::default()
    }

    pub(super) fn unite(&mut self, other: &Contexts) {
        self.0
            .iter_mut()
            .zip(other.0)
            .for_each(|(ours, theirs)| *ours |= theirs);
    }
}

impl From<Contexts> for String {
    fn from(contexts: Contexts) -> String {
        contexts.0.map(|word| format!("{word:x}")).join(" ")
    }
}

impl TryFrom<String> for Contexts {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Contexts, &'static str> {
        let words = Option::<Vec<_>>::from_iter(text.split(' ').map(|it| u64::from_str_radix(it, 16).ok()));
        let words = words.and_then(|it| it.try_into().ok());
        words.map(Contexts).ok_or("expected 32 hexadecimal numbers")
    }
}

impl Search {
    /// A test case has made so many calls like this one.
    pub fn saw(&mut self, call: &RecordedCall, count: u64) {
        self.update(&call.point, |it| {
            *it.seen.entry(TEST_CASE.into()).or_default() += count
        });
    }

    /// How often this fault has visited the point of a call, and in how many of these contexts nothing has.
    pub fn coverage(&self, call: &RecordedCall, fault: &str, contexts: &[Context]) -> (u64, usize) {
        // Points beyond the limit would be new for ever.
        let Some(counts) = self.all.0.get(&call.point) else {
            return (1, 0);
        };
        let ((before, after), bits) = (counts.visits(fault), contexts.iter().map(|it| it.word_and_bit()));
        let new = bits.filter(|&(word, bit)| counts.contexts.0[word] & bit == 0);
        (before + after, new.count())
    }

    /// Notes that the point of a call was tried in these contexts.
    pub fn cover(&mut self, call: &RecordedCall, contexts: &[Context]) {
        self.update(&call.point, |counts| {
            for (word, bit) in contexts.iter().map(|it| it.word_and_bit()) {
                counts.contexts.0[word] |= bit;
            }
        });
    }

    /// Counts a visit whose outcome was judged.
    pub fn visit(&mut self, call: &RecordedCall, fault: &str, is_after: bool) {
        self.update(&call.point, |it| it.visit(fault, is_after));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_run_knows_which_contexts_are_left() {
        let call = RecordedCall {
            positions: 0..0,
            bytes: 0,
            point: String::from("write of log following fsync").try_into().unwrap(),
            old_kind: "log".into(),
        };
        let [small, large] = ["small", "large"].map(|size| Context::of(&["batch", size]));
        let (mut first, mut later) = (Search::default(), Search::default());
        first.cover(&call, &[small]);
        first.visit(&call, "kill", true);
        later
            .all
            .add(&serde_json::from_value(serde_json::to_value(first.own).unwrap()).unwrap());
        assert_eq!(later.coverage(&call, "kill", &[small]), (1, 0));
        assert_eq!(later.coverage(&call, "power-cut", &[small, large]), (0, 1));
    }
}
