//! Writes `history.edn`, with operations in the form that they have in Maelstrom's.

use std::io::{BufWriter, Write};

use partita_history::format::edn;
use partita_history::{Event, OpEvent, Value};
use partita_stored_run::Run;
use partita_stored_run::RunFile;
use partita_targets::maelstrom_workloads;

use crate::reproduce::shrink::build_subhistory;

pub(super) fn write(run: &Run, workload: &str) -> std::io::Result<()> {
    let operations = build_subhistory::events(run.history.operations(), |operation| {
        (operation.input.clone(), operation.output.clone())
    });
    let mut faults = run.history.faults.iter().peekable();
    let mut file = BufWriter::new(RunFile::MaelstromHistory.create(&run.directory)?);
    for operation in operations {
        while let Some(fault) = faults.next_if(|fault| fault.index <= operation.index) {
            edn::write(&mut file, &Event::Fault(fault.clone()))?;
        }
        edn::write(&mut file, &Event::Op(reshaped(operation, workload)))?;
    }
    for fault in faults {
        edn::write(&mut file, &Event::Fault(fault.clone()))?;
    }
    file.flush()
}

/// Maelstrom's operations have no member for a key: most workloads have one object, and lin-kv pairs key and value.
fn reshaped(mut event: OpEvent, workload: &str) -> OpEvent {
    event.f = super::function(workload, &event.f).to_owned();
    let is_paired = maelstrom_workloads::find(workload).is_some_and(|row| row.store.pairs_key_and_value);
    if let Some(key) = event.key.take().filter(|_| is_paired) {
        event.value = Value::pair(key, event.value);
    }
    event
}
