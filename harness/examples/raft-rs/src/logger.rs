//! Prints the log of raft-rs.

use slog::{Drain, Level, Logger, Never, OwnedKVList, Record};

struct StandardError;

impl Drain for StandardError {
    type Ok = ();
    type Err = Never;

    fn log(&self, record: &Record, _: &OwnedKVList) -> Result<(), Never> {
        if record.level().is_at_least(Level::Info) {
            // With a single write, a kill can't cut off the digits of a term.
            let line = format!("{} {}\n", record.level(), record.msg());
            eprint!("{line}");
        }
        Ok(())
    }
}

pub fn logger() -> Logger {
    Logger::root(StandardError, slog::o!())
}
