//! A set of secrets, which finds all of them in one pass over a text.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;

use aho_corasick::AhoCorasick;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use crate::{HIDDEN, Secret, find, spelling};

/// How far from a plain word the name may stand that makes it a secret, in bytes.
const NAME_DISTANCE_MAX: usize = 256;

/// Secrets, ready to be searched for. A copy is cheap.
#[derive(Clone, Debug, Default)]
pub struct Secrets {
    /// Each is smaller than the one before. So a further secret seldom rebuilds a large one, and there are few.
    groups: Vec<Arc<Group>>,
    reach: usize,
}

#[derive(Debug)]
struct Group {
    /// In order.
    secrets: Vec<Secret>,
    searcher: AhoCorasick,
    patterns: Vec<Pattern>,
}

/// What a match of the searcher means.
#[derive(Debug)]
enum Pattern {
    Whole,
    Word,
    /// The anchor of the secret with this index, which has so many bytes before it.
    Anchor {
        index: usize,
        before: usize,
    },
}

impl Group {
    fn of(mut secrets: Vec<Secret>) -> Group {
        secrets.sort();
        secrets.dedup();
        let mut all = Vec::new();
        for (index, secret) in secrets.iter().enumerate() {
            match secret {
                Secret::Word(text) => all.push((text.clone(), Pattern::Word)),
                Secret::Printed(text) => all.push((text.clone(), Pattern::Whole)),
                Secret::Value(text) => {
                    let anchor = spelling::anchor(text);
                    let before = anchor.start;
                    all.push((text[anchor].to_owned(), Pattern::Anchor { index, before }));
                    all.extend(
                        spelling::in_base64(text)
                            .into_iter()
                            .map(|it| (it, Pattern::Whole)),
                    );
                }
            }
        }
        let (texts, patterns): (Vec<_>, Vec<_>) = all.into_iter().unzip();
        Group {
            searcher: AhoCorasick::new(texts).expect("the secrets have less than two gigabytes"),
            secrets,
            patterns,
        }
    }

    fn places(&self, bytes: &[u8]) -> impl Iterator<Item = Range<usize>> {
        let found = self.searcher.find_overlapping_iter(bytes);
        found.filter_map(|it| match self.patterns[it.pattern().as_usize()] {
            Pattern::Whole => Some(it.range()),
            Pattern::Anchor { index, before } => {
                spelling::around(self.secrets[index].text(), before, bytes, it.start())
            }
            Pattern::Word => {
                let start = it.start().saturating_sub(NAME_DISTANCE_MAX);
                let near = &bytes[start..bytes.len().min(it.end() + NAME_DISTANCE_MAX)];
                find::is_named(near, it.start() - start).then(|| it.range())
            }
        })
    }
}

impl Extend<Secret> for Secrets {
    fn extend<T: IntoIterator<Item = Secret>>(&mut self, secrets: T) {
        let mut new = Vec::from_iter(secrets.into_iter().filter(|it| !self.contains(it)));
        let reaches = new
            .iter()
            .map(|it| NAME_DISTANCE_MAX + spelling::ESCAPE_MAX * it.text().len());
        self.reach = reaches.fold(self.reach, usize::max);
        while let Some(last) = self.groups.pop_if(|it| it.secrets.len() <= new.len()) {
            new.extend(last.secrets.iter().cloned());
        }
        if !new.is_empty() {
            self.groups.push(Arc::new(Group::of(new)));
        }
    }
}

impl FromIterator<Secret> for Secrets {
    fn from_iter<T: IntoIterator<Item = Secret>>(secrets: T) -> Secrets {
        Secrets::default().with(secrets)
    }
}

impl Secrets {
    /// A copy that also has these.
    #[must_use]
    pub fn with(&self, secrets: impl IntoIterator<Item = Secret>) -> Secrets {
        let mut all = self.clone();
        all.extend(secrets);
        all
    }

    /// Each of them.
    pub fn iter(&self) -> impl Iterator<Item = &Secret> {
        self.groups.iter().flat_map(|it| &it.secrets)
    }

    /// Whether there is nothing to mask.
    pub fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    /// Whether this is one of them.
    pub fn contains(&self, secret: &Secret) -> bool {
        self.groups
            .iter()
            .any(|it| it.secrets.binary_search(secret).is_ok())
    }

    /// Where they stand in these bytes. The places are in order, and don't overlap.
    pub fn places(&self, bytes: &[u8]) -> Vec<Range<usize>> {
        let mut places = Vec::from_iter(self.groups.iter().flat_map(|it| it.places(bytes)));
        places.sort_by_key(|it| it.start);
        places.dedup_by(|next, last| {
            let overlaps = next.start < last.end;
            if overlaps {
                last.end = last.end.max(next.end);
            }
            overlaps
        });
        places
    }

    /// How many bytes on each side of a place decide whether it holds a secret.
    pub fn reach(&self) -> usize {
        self.reach
    }

    /// Whether this text has one of them.
    pub fn is_in(&self, text: &str) -> bool {
        self.groups
            .iter()
            .any(|it| it.places(text.as_bytes()).next().is_some())
    }

    /// The text with `***` for each of them.
    pub fn hide<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let (mut hidden, mut done) = (String::new(), 0);
        for place in self.places(text.as_bytes()) {
            hidden.extend([&text[done..place.start], HIDDEN]);
            done = place.end;
        }
        match done {
            0 => text.into(),
            _ => (hidden + &text[done..]).into(),
        }
    }

    /// So many of the first bytes of a text of any length, after they were hidden in it.
    pub fn hide_beginning(&self, bytes: &[u8], length: usize) -> Vec<u8> {
        let (mut hidden, mut done) = (Vec::new(), 0);
        // What is hidden makes room for more, which may have a further secret.
        while hidden.len() < length && done < bytes.len() {
            let end = bytes.len().min(done + length - hidden.len());
            let places = self.places(&bytes[..bytes.len().min(end + self.reach)]);
            for place in places.iter().filter(|it| it.start < end) {
                if place.start >= done {
                    hidden.extend([&bytes[done..place.start], HIDDEN.as_bytes()].concat());
                }
                done = done.max(place.end);
            }
            hidden.extend(&bytes[done.min(end)..end]);
            done = done.max(end);
        }
        hidden
    }

    /// Makes each byte of a secret a `*`, so that all else keeps its offset and its line. Returns whether there was one.
    pub fn overwrite(&self, bytes: &mut [u8]) -> bool {
        let places = self.places(bytes);
        for at in places.iter().flat_map(Range::clone) {
            if bytes[at] != b'\n' {
                bytes[at] = b'*';
            }
        }
        !places.is_empty()
    }

    /// Hides them in each text of some data.
    pub fn hide_in<T: Serialize + DeserializeOwned>(&self, data: &mut T) {
        if !self.is_empty()
            && let Ok(mut json) = serde_json::to_value(&*data)
            && self.hide_in_json(&mut json, &|_| false)
            && let Ok(hidden) = serde_json::from_value(json)
        {
            *data = hidden;
        }
    }

    /// Hides them in each string and name that is not to be kept. Returns whether there was one.
    pub fn hide_in_json(&self, json: &mut Json, is_kept: &dyn Fn(&str) -> bool) -> bool {
        let hide = |text: &mut String| {
            let has_any = self.is_in(text) && !is_kept(text);
            if has_any {
                *text = self.hide(text).into_owned();
            }
            has_any
        };
        let mut has_any = false;
        match json {
            Json::String(text) => has_any = hide(text),
            Json::Array(items) => items
                .iter_mut()
                .for_each(|it| has_any |= self.hide_in_json(it, is_kept)),
            Json::Object(members) => {
                for (mut name, mut value) in std::mem::take(members) {
                    has_any |= hide(&mut name) | self.hide_in_json(&mut value, is_kept);
                    members.insert(name, value);
                }
            }
            _ => {}
        }
        has_any
    }
}

/// The value that an export has [overwritten](Secrets::overwrite), if it is among these. Any other value stays as it is.
pub fn unmasked<'a>(value: &'a str, listed: &'a [String]) -> &'a str {
    let fits = |it: &&String| {
        let mut pairs = it.bytes().zip(value.bytes());
        it.len() == value.len() && pairs.all(|(a, b)| a == b || b == b'*')
    };
    let found = listed.iter().find(fits).filter(|_| value.contains(HIDDEN));
    found.map_or(value, String::as_str)
}
