//! The assertion for tests.

use std::fmt;

use partita_history::History;

use crate::checking::check;
use crate::specification::{Model, Options};
use crate::verdict::Verdict;

/// Asserts that a history is linearizable. If it is not, the panic explains the violation in a few lines.
///
/// The model is a [`Model`], or the name of one of [`model::ALL`](crate::model::ALL). A message may follow, as in
/// [`assert!`]. Objects start in the model's own initial state. For other [`Options`], call [`check`], and print the
/// [`Analysis`](crate::Analysis) if its verdict is not [`Verdict::Valid`].
///
/// ```should_panic
/// use partita_checker::history::{Call, History};
/// use partita_checker::assert_linearizable;
///
/// let history = History::from_calls([
///     Call::new(1, 0..10, "write", 7),
///     Call::new(2, 20..30, "read", ()).returned(5),
/// ])?;
/// assert_linearizable!(history, "register", "after {} faults", 3);
/// # Ok::<(), partita_checker::history::PairingError>(())
/// ```
#[macro_export]
macro_rules! assert_linearizable {
    ($history:expr, $model:expr $(,)?) => {
        $crate::assertion::linearizable(&$history, $model, ::core::option::Option::None)
    };
    ($history:expr, $model:expr, $($message:tt)+) => {
        $crate::assertion::linearizable(
            &$history,
            $model,
            ::core::option::Option::Some(::core::format_args!($($message)+)),
        )
    };
}

/// What [`assert_linearizable!`](crate::assert_linearizable) does.
#[track_caller]
pub fn linearizable(
    history: &History,
    model: impl TryInto<Model, Error: fmt::Display>,
    message: Option<fmt::Arguments<'_>>,
) {
    let model: Result<Model, String> = model.try_into().map_err(|error| error.to_string());
    let analysis = model.and_then(|model| {
        check(history, &model, &Options::default(), &|| false).map_err(|error| error.to_string())
    });
    let why = match analysis {
        Ok(analysis) if analysis.verdict == Verdict::Valid => return,
        Ok(analysis) => analysis.to_string(),
        Err(error) => error,
    };
    match message {
        Some(message) => panic!("{message}\n{why}"),
        None => panic!("{why}"),
    }
}
