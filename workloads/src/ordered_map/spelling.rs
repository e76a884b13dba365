//! Makes the keys of a test case long or binary, in the notation of `partita_target::internal::keys`.

use partita_generator::Random;
use rand::RngExt;

/// No word has more letters.
const WORD_MAX: usize = 6;
/// A shorter run of `x` has another notation.
const RUN_MIN: usize = 8;
/// The least binary key, and one that is greater than all.
pub(super) const BINARY_BOUNDS: [&str; 2] = ["%00", "~ff~ff~ff~ff~ff~ff~ff"];
/// What may stand for the letters `a` to `d`. A zero ends a string in C, a signed comparison errs from 0x80 on, and 0xff has no successor.
const ALPHABETS: [[&str; 4]; 3] = [
    ["%00", "%01", "~fe", "~ff"],
    ["%00", "~7f", "~80", "~ff"],
    ["%00", "%0a", "a", "~ff"],
];

/// How the words of one test case become its keys. By default they stay as they are.
#[derive(Default)]
pub(super) struct Spelling {
    alphabet: Option<[&'static str; 4]>,
    /// The length of the prefix that all keys share.
    prefix: usize,
    /// Some keys are filled up to at most this length.
    pub(super) longest: usize,
}

impl Spelling {
    pub(super) fn draw(longest: Option<usize>, may_be_binary: bool, rng: &mut Random) -> Spelling {
        let mut spelling = Spelling::default();
        if may_be_binary && rng.random_ratio(1, 3) {
            spelling.alphabet = Some(ALPHABETS[rng.random_range(0..ALPHABETS.len())]);
        }
        let least = WORD_MAX + RUN_MIN;
        if let Some(most) = longest.filter(|&it| it >= least && rng.random_ratio(1, 4)) {
            spelling.longest = if rng.random() {
                most
            } else {
                rng.random_range(least..=most)
            };
            let room = spelling.longest - WORD_MAX;
            spelling.prefix = [0, room, rng.random_range(RUN_MIN..=room)][rng.random_range(0..3)];
        }
        spelling
    }

    /// Ask once for each word: two runs of different lengths after the same word would not sort as their bytes do.
    pub(super) fn key(&self, word: &str, rng: &mut Random) -> String {
        let run = |length| match length {
            ..RUN_MIN => String::new(),
            _ => format!("x{{{length}}}"),
        };
        let tail = match self.longest.saturating_sub(self.prefix + word.len()) {
            0 => 0,
            room => [0, room, rng.random_range(0..room)][rng.random_range(0..3)],
        };
        let letters = self
            .alphabet
            .map(|all| String::from_iter(word.bytes().map(|it| all[usize::from(it - b'a')])));
        run(self.prefix) + letters.as_deref().unwrap_or(word) + &run(tail)
    }

    /// A key that is greater than all others, if no word is.
    pub(super) fn end(&self) -> Option<&'static str> {
        self.alphabet.map(|_| BINARY_BOUNDS[1])
    }
}
