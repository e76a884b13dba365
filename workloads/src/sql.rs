//! The entry of the workload `sql`. Its test cases come from the crate `partita-sql-workload`, so its generator is empty.

use partita_generator::{Generator, UntilOk};

use crate::Workload;

/// The name of the workload, of its object and of its model.
pub const NAME: &str = "sql";
/// Runs a list of statements.
pub const EXECUTE: &str = "execute";
/// Returns the name of the database's dialect.
pub const DIALECT: &str = "dialect";

pub(crate) struct Sql;

impl Workload for Sql {
    fn name(&self) -> &'static str {
        NAME
    }

    fn summary(&self) -> &'static str {
        "a few interleaved SQL transactions at a time, with deletes, conditions, indexes and upserts"
    }

    fn object(&self) -> &'static str {
        NAME
    }

    fn functions(&self) -> &'static [&'static str] {
        &[EXECUTE, DIALECT]
    }

    fn model(&self) -> &'static str {
        NAME
    }

    fn generator(&self) -> Box<dyn Generator> {
        Box::new(UntilOk::new([], 0))
    }
}
