//! Notices a client that returns its own request as the result.

use partita_history::{History, Outcome, Value};

/// A history that somebody wrote by hand may well be all concurrent, or have only reads of nothing.
pub const BY_HAND_MAX: usize = 40;

/// Why nothing can be said of transactions, if each has returned exactly what it was sent. A client that takes an echo of its request for
/// the result is a far likelier cause than a store in which no read ever finds anything.
pub fn only_echoes(history: &History) -> Option<String> {
    let done = history
        .operations()
        .filter(|it| it.f == "txn" && it.outcome == Outcome::Ok);
    let is_read = |part: &Value| part.items().first() == Some(&"r".into());
    let (mut reads, mut writes) = (0, 0);
    for transaction in done {
        let parts = transaction.output.items();
        if parts
            .iter()
            .any(|part| is_read(part) && !is_nothing(part.items().get(2)))
        {
            return None;
        }
        reads += parts.iter().filter(|part| is_read(part)).count();
        writes += parts.iter().filter(|part| !is_read(part)).count();
    }
    (reads > BY_HAND_MAX && writes > 0).then(|| {
        format!(
            "none of {reads} reads in transactions found a value, as if the client took its own request for the result; `partita \
             check-target` shows what is sent and answered"
        )
    })
}

fn is_nothing(read: Option<&Value>) -> bool {
    read.is_none_or(|read| read.is_null() || *read == Value::List(Vec::new()))
}
