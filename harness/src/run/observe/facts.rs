//! Collects the sentences that a run adds to its report. They can only be added and handed on, so nothing can depend on one.

use std::sync::Mutex;

use partita_stored_run::Summary;

use crate::run::lock;

#[derive(Default)]
pub(crate) struct Facts(Mutex<partita_stored_run::Facts>);

impl Facts {
    pub(crate) fn note(&self, name: &str, text: impl Into<String>) {
        lock(&self.0).note(name, text);
    }

    /// For a fact that has a field.
    pub(crate) fn set(&self, set: impl FnOnce(&mut partita_stored_run::Facts)) {
        let mut facts = partita_stored_run::Facts::default();
        set(&mut facts);
        self.add(facts);
    }

    pub(crate) fn add(&self, facts: partita_stored_run::Facts) {
        let mut all = lock(&self.0);
        *all = std::mem::take(&mut *all).and(facts);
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

    pub(crate) fn all(&self) -> partita_stored_run::Facts {
        lock(&self.0).clone()
    }

    /// Adds all facts to a summary, including those that came after its verdict.
    pub(crate) fn added_to(&self, mut summary: Summary) -> Summary {
        summary.facts = summary.facts.and(self.all());
        summary
    }
}
