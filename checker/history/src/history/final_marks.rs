//! The operations that a test marked as final.

use super::{History, OpId};

impl History {
    /// Marks the operation that a process has open as final.
    pub(crate) fn mark_final(&mut self, process: u64) {
        let open = self.clients.get(&process).and_then(|client| client.open());
        self.finals.extend(open.map(|id| id as u32));
    }

    /// A copy in which the reads are final that began at this time or later, and after all other operations had begun.
    #[must_use]
    pub fn with_final_reads(&self, since: u64) -> History {
        let ids = (0..self.len()).rev();
        let last = ids.take_while(|&id| self.row(id).f() == "read" && self.row(id).invoked().time >= since);
        let mut marked = self.clone();
        marked.finals.extend(last.map(|id| id as u32));
        marked
    }

    /// Whether the test that wrote the history marked an operation as one of its final phase: with `:final? true`, or by
    /// calling it `final-read`.
    pub fn is_final(&self, id: OpId) -> bool {
        u32::try_from(id).is_ok_and(|id| self.finals.contains(&id))
    }
}

/// `final-read`, `read_final`, `finalRead`, ...
pub(crate) fn is_final_read(f: &str) -> bool {
    let letters = || {
        f.bytes()
            .filter(u8::is_ascii_alphabetic)
            .map(|it| it.to_ascii_lowercase())
    };
    f.len() >= 9
        && ["finalread", "readfinal"]
            .iter()
            .any(|name| letters().eq(name.bytes()))
}
