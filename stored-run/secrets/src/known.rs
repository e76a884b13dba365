//! The secrets that this process knows. They belong to the process as its environment and its console do.

use std::borrow::Cow;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};

use crate::{HIDDEN, Secret, Secrets, find};

struct Known {
    all: Arc<Secrets>,
    /// Those that a system has issued, in the order in which they were saved.
    saved: Vec<Secret>,
}

fn state() -> MutexGuard<'static, Known> {
    static KNOWN: LazyLock<Mutex<Known>> = LazyLock::new(|| {
        let variables = find::environment();
        let found = variables
            .iter()
            .flat_map(|(name, value)| find::in_variable(name, value));
        Mutex::new(Known {
            all: Arc::new(found.collect()),
            saved: Vec::new(),
        })
    });
    KNOWN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The secrets of the environment, and all that were learnt so far.
pub fn known() -> Arc<Secrets> {
    Arc::clone(&state().all)
}

/// The text with `***` for each [`known()`] secret.
pub fn hide(text: &str) -> Cow<'_, str> {
    known().hide(text)
}

/// The name in `NAME=VALUE`, if the whole value is a [`known()`] secret.
pub fn secret_variable(word: &str) -> Option<String> {
    let (name, value) = find::assignment(word)?;
    (hide(&value) == HIDDEN).then_some(name)
}

/// Masks these from now on.
pub fn learn(secrets: impl IntoIterator<Item = Secret>) {
    let secrets = Vec::from_iter(secrets);
    Arc::make_mut(&mut state().all).extend(secrets);
}

/// Masks a value that a step has saved under this name, unless it is an ordinary one.
pub fn learn_saved(name: &str, value: &str) {
    let (mut found, mut known) = (find::in_saved(name, value), state());
    found.retain(|it| !known.all.contains(it));
    found.dedup();
    known.saved.extend(found.clone());
    Arc::make_mut(&mut known.all).extend(found);
}

/// The secrets that steps have saved, without so many of the first.
pub fn saved(skipped: usize) -> Vec<Secret> {
    Vec::from_iter(state().saved.iter().skip(skipped).cloned())
}
