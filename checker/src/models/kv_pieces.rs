//! Splits a string that was read into the pieces that it is made of: a written or the initial string, and appended ones.

use std::collections::BTreeMap;

/// The strings that were written or appended, and the initial one.
pub(crate) struct Pieces<'a> {
    /// In ascending order. A piece's number is its place here.
    texts: Vec<&'a str>,
    /// For each, the longest other piece that it begins with.
    shorter: Vec<Option<u32>>,
}

/// One way to make a string.
pub(crate) struct Split {
    pub(crate) start: u32,
    pub(crate) appended: Vec<u32>,
    /// Whether there is no other way.
    pub(crate) is_unique: bool,
}

impl<'a> Pieces<'a> {
    pub(crate) fn new(texts: impl Iterator<Item = &'a str>) -> Pieces<'a> {
        let mut texts: Vec<&str> = texts.collect();
        texts.sort_unstable();
        texts.dedup();
        let mut this = Pieces {
            shorter: Vec::with_capacity(texts.len()),
            texts,
        };
        for number in 0..this.texts.len() {
            let shorter = this.prefixes_up_to(number, this.texts[number]).next();
            this.shorter.push(shorter);
        }
        this
    }

    pub(crate) fn len(&self) -> usize {
        self.texts.len()
    }

    pub(crate) fn text(&self, piece: u32) -> &'a str {
        self.texts[piece as usize]
    }

    /// The number of a string that is a piece.
    pub(crate) fn number(&self, text: &str) -> u32 {
        self.texts.partition_point(|other| *other < text) as u32
    }

    /// The pieces that `text` begins with, the longest first.
    fn prefixes(&self, text: &str) -> impl Iterator<Item = u32> {
        self.prefixes_up_to(self.texts.partition_point(|other| *other <= text), text)
    }

    /// A string that sorts between a prefix of `text` and `text` itself begins with that prefix too. So each piece before `end`
    /// that `text` begins with is a prefix of the last piece before `end`.
    fn prefixes_up_to(&self, end: usize, text: &str) -> impl Iterator<Item = u32> {
        let last = end.checked_sub(1).map(|last| last as u32);
        std::iter::successors(last, |&piece| self.shorter[piece as usize])
            .skip_while(move |&piece| !text.starts_with(self.text(piece)))
    }

    /// Makes `whole` of a piece that `may_start`, and pieces that `may_follow`. Empty pieces never follow.
    pub(crate) fn split(
        &self,
        whole: &str,
        may_start: impl Fn(u32) -> bool,
        may_follow: impl Fn(u32) -> bool,
    ) -> Option<Split> {
        // The first way to each length that is reached: its last piece, and the step before that.
        let mut steps: Vec<(u32, Option<usize>)> = Vec::new();
        // The lengths that are still to be continued, each with its step and whether no other way leads there.
        let mut ahead: BTreeMap<usize, (usize, bool)> = BTreeMap::new();
        for piece in self.prefixes(whole).filter(|&piece| may_start(piece)) {
            ahead.insert(self.text(piece).len(), (steps.len(), true));
            steps.push((piece, None));
        }
        loop {
            let (length, (step, is_unique)) = ahead.pop_first()?;
            if length == whole.len() {
                let backwards = std::iter::successors(Some(step), |&step| steps[step].1);
                let mut appended: Vec<u32> = backwards.map(|step| steps[step].0).collect();
                let start = appended.pop()?;
                appended.reverse();
                return Some(Split {
                    start,
                    appended,
                    is_unique,
                });
            }
            let next = self.prefixes(&whole[length..]);
            for piece in next.filter(|&piece| !self.text(piece).is_empty() && may_follow(piece)) {
                let reached = ahead.entry(length + self.text(piece).len());
                reached
                    .and_modify(|(_, is_unique)| *is_unique = false)
                    .or_insert_with(|| {
                        steps.push((piece, Some(step)));
                        (steps.len() - 1, is_unique)
                    });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Pieces;

    #[test]
    fn a_string_is_split_in_none_one_or_several_ways() {
        let pieces = Pieces::new(["", "a", "ab", "bc", "c", "é", "abd"].into_iter());
        let split = |whole| {
            let split = pieces.split(whole, |piece| piece == 0, |_| true)?;
            let texts: Vec<&str> = split.appended.iter().map(|&piece| pieces.text(piece)).collect();
            Some((texts.join("|"), split.is_unique))
        };
        assert_eq!(split(""), Some((String::new(), true)));
        assert_eq!(split("abéabda"), Some(("ab|é|abd|a".to_owned(), true)));
        assert_eq!(split("abcé"), Some(("a|bc|é".to_owned(), false)));
        assert_eq!(split("abe"), None);
    }
}
