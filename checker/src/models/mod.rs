//! The built-in models, one file each. The top of a file describes the `f` and `value` of each operation.
//!
//! A model is a sequential specification and nothing else: `registry.rs` pairs it with algorithms and explanations. The
//! crate's README says how to add one.

pub(crate) mod append_log;
pub(crate) mod bag;
pub(crate) mod bank;
pub(crate) mod cas_register;
pub(crate) mod counter;
pub(crate) mod fenced_lock;
pub(crate) mod fifo_queue;
pub(crate) mod grow_only_set;
mod helpers;
pub(crate) mod kv;
pub(crate) mod kv_pieces;
pub(crate) mod list;
pub(crate) mod list_append;
pub(crate) mod lock_common;
pub(crate) mod multi_register;
pub(crate) mod mutex;
pub(crate) mod owned_mutex;
pub(crate) mod priority_queue;
pub(crate) mod queue_and_stack_common;
pub(crate) mod reentrant_mutex;
pub(crate) mod register;
mod register_common;
pub(crate) mod semaphore;
pub(crate) mod set;
pub(crate) mod stack;
pub(crate) mod tag_owners;
pub(crate) mod tagged_register;
pub(crate) mod transaction;
pub(crate) mod transaction_initial_state;
pub(crate) mod txn_rw_register;
pub(crate) mod unique_ids;
mod unknown_initial_state;
pub(crate) mod versioned_register;
pub(crate) mod write_once_register;
