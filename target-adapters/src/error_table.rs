//! The form of the tables in which adapters list their system's errors. An error that is not listed is indefinite.

/// An error that a system can return, identified by a number or a text.
#[derive(Debug)]
pub(crate) struct KnownError<C> {
    pub(crate) code: C,
    /// Whether the request certainly had no effect.
    pub(crate) is_definite: bool,
    /// What it means.
    pub(crate) why: &'static str,
    /// Where in the system's code or documentation that was read.
    #[cfg_attr(not(test), expect(dead_code, reason = "it is for readers of the table"))]
    pub(crate) source: &'static str,
}

/// An error after which the request certainly had no effect.
pub(crate) const fn definite<C>(code: C, why: &'static str, source: &'static str) -> KnownError<C> {
    KnownError {
        code,
        is_definite: true,
        why,
        source,
    }
}

/// An error after which the request may have taken effect.
pub(crate) const fn indefinite<C>(code: C, why: &'static str, source: &'static str) -> KnownError<C> {
    KnownError {
        code,
        is_definite: false,
        why,
        source,
    }
}

/// Why the request certainly had no effect, if the first entry whose code matches is definite.
pub(crate) fn why_definite<C>(table: &[KnownError<C>], matches: impl Fn(&C) -> bool) -> Option<&'static str> {
    let known = table.iter().find(|error| matches(&error.code))?;
    known.is_definite.then_some(known.why)
}
