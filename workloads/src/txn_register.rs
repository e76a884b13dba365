//! The `txn-register` and `txn-rw-register` workloads: transactions that read and write registers, checked for isolation anomalies.

use partita_history::object;

use crate::builtin_definition::Builtin;
use crate::transactions::Mixed;

/// Every value is written once. For systems without lists; a read reveals less here, as it shows only the last write.
pub(crate) const TXN_REGISTER: Builtin = Builtin {
    name: "txn-register",
    summary: "transactions that read several registers and write unique values to them: finds isolation anomalies",
    object: object::MULTI_REGISTER,
    functions: None,
    model: "rw-register",
    remembers: false,
    settings: Mixed::SETTINGS,
    generator: |settings| Box::new(Mixed::new("w", true, settings)),
};

/// Maelstrom's form, which assumes more of the order of writes.
pub(crate) const TXN_RW_REGISTER: Builtin = Builtin {
    name: "txn-rw-register",
    summary: "the same as txn-register, but as in Maelstrom a write must follow what its transaction read",
    model: "rw-register-wfr",
    ..TXN_REGISTER
};
