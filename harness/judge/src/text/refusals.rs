//! The words with which nodes refuse, in the form in which they tell one failed recovery from another.

use std::collections::BTreeMap;

use partita_history::printable;
use serde::{Deserialize, Deserializer};

use super::log_templates::template;

/// A refusal without what differs between runs and nodes: numbers, addresses, and the names of these `nodes`.
pub fn normalised(refusal: &str, nodes: &[String]) -> String {
    let is_part = |it: char| it.is_alphanumeric() || "-_.".contains(it);
    let unnamed = String::from_iter(refusal.split_inclusive(|it| !is_part(it)).map(|word| {
        let name = word.trim_end_matches(|it: char| !it.is_alphanumeric());
        match nodes.iter().any(|it| it == name) {
            true => format!("0{}", &word[name.len()..]),
            false => word.to_owned(),
        }
    }));
    without_http_status(&printable(&template(&unnamed).unwrap_or_default())).into()
}

/// Reads the refusal of a stored signature or suppression. Earlier releases left the blanked status in it.
pub(crate) fn stored<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    Ok(without_http_status(&String::deserialize(from)?).into())
}

/// A library refuses with the same words in a host as behind a server, and the bug must have one signature.
fn without_http_status(refusal: &str) -> &str {
    refusal
        .trim_start_matches("HTTP #: ")
        .trim_start_matches("HTTP # ")
}

/// Counts refusals that are alike.
#[derive(Clone, Debug, Default)]
pub struct Refusals(BTreeMap<String, (u64, String)>);

impl Refusals {
    pub fn add(&mut self, refusal: &str) {
        let (count, _) = (self.0.entry(normalised(refusal, &[]))).or_insert_with(|| (0, refusal.to_owned()));
        *count += 1;
    }

    pub fn add_all(&mut self, others: &Refusals) {
        for (words, (count, example)) in &others.0 {
            self.0
                .entry(words.clone())
                .or_insert_with(|| (0, example.clone()))
                .0 += count;
        }
    }

    /// An example of the most frequent kind. Which one comes last is chance.
    pub fn commonest(&self) -> Option<String> {
        self.0.values().max_by_key(|it| it.0).map(|it| it.1.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_is_the_same_from_every_node_and_in_every_run() {
        let nodes = ["east", "west"].map(String::from);
        for refusal in [
            "east is not the leader of term 7: ask west at 10.0.0.2:80",
            "west is not the leader of term 12: ask east at 10.0.7.1:81",
        ] {
            assert_eq!(
                normalised(refusal, &nodes),
                "is not the leader of term #: ask # at #"
            );
        }
    }

    #[test]
    fn the_commonest_refusal_is_not_the_last() {
        let mut refusals = Refusals::default();
        assert_eq!(refusals.commonest(), None);
        ["log 1 is full", "log 2 is full", "shutting down"]
            .into_iter()
            .for_each(|it| refusals.add(it));
        assert_eq!(refusals.commonest().unwrap(), "log 1 is full");
    }
}
