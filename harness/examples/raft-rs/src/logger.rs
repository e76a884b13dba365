//! Passes the log of raft-rs to the node's log.

use partita_host::Io;
use slog::{Drain, Logger, Never, OwnedKVList, Record};

struct NodeLog(Io);

impl Drain for NodeLog {
    type Ok = ();
    type Err = Never;

    fn log(&self, record: &Record, _: &OwnedKVList) -> Result<(), Never> {
        self.0.log(format_args!("{} {}", record.level(), record.msg()));
        Ok(())
    }
}

pub fn logger(io: &Io) -> Logger {
    Logger::root(NodeLog(io.clone()), slog::o!())
}
