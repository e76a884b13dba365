//! Collects the sentences that a run adds to its report. They can only be added and handed on, so nothing can depend on one.

use std::collections::BTreeMap;
use std::sync::Mutex;

use partita_stored_run::Summary;

use crate::run::lock;

#[derive(Default)]
pub(crate) struct Facts(Mutex<BTreeMap<String, String>>);

impl Facts {
    pub(crate) fn note(&self, name: &str, text: impl Into<String>) {
        lock(&self.0).insert(name.to_owned(), text.into());
    }

    /// A fact that lists `items`, if there are any.
    pub(crate) fn list(&self, name: &str, items: &[String]) {
        if !items.is_empty() {
            self.note(name, items.join("; "));
        }
    }

    pub(crate) fn extend(&self, facts: impl IntoIterator<Item = (String, String)>) {
        lock(&self.0).extend(facts);
    }

    pub(crate) fn all(&self) -> BTreeMap<String, String> {
        lock(&self.0).clone()
    }

    /// Adds all facts to a summary, including those that came after its verdict.
    pub(crate) fn added_to(&self, mut summary: Summary) -> Summary {
        summary.facts.extend(self.all());
        summary
    }
}
