//! The `txn-append` workload: transactions that read lists and append to them.

use partita_history::object;

use crate::builtin_definition::Builtin;
use crate::transactions::Mixed;

/// Every item is appended once. A list shows the order of all appends to it, so nothing about the order of transactions has to
/// be guessed: this finds the most anomalies.
pub(crate) const TXN_APPEND: Builtin = Builtin {
    name: "txn-append",
    summary: "transactions that read several lists and append unique items to them: finds every isolation anomaly",
    object: object::MULTI_LIST,
    functions: None,
    model: "list-append",
    remembers: false,
    settings: Mixed::SETTINGS,
    generator: |settings| Box::new(Mixed::new("append", false, settings)),
};
