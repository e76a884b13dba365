//! Guesses the workload that a node is for, from the types of messages that its program names.

use std::fs::File;
use std::io::Read as _;

use super::workloads::{self, MaelstromWorkload, Marker};

/// How much of a file is searched.
const BYTES_MAX: u64 = 64 << 20;

/// Advice, if the files among the words of a node's command seem to be for another type of object.
pub(super) fn advice(command: &[String], object: &str) -> Option<String> {
    let mut bytes = Vec::new();
    // Opening anything else could block.
    let files = command.iter().filter(|word| std::path::Path::new(word).is_file());
    for file in files.filter_map(|word| File::open(word).ok()) {
        file.take(BYTES_MAX).read_to_end(&mut bytes).ok()?;
    }
    let workloads = other_workloads(&String::from_utf8_lossy(&bytes), object)?;
    Some(format!(
        "This program seems to be for another workload: try --workload {workloads}."
    ))
}

fn other_workloads(program: &str, object: &str) -> Option<String> {
    let found = recognise(program);
    let is_other = !found.is_empty() && found.iter().all(|row| row.object.name != object);
    is_other.then(|| Vec::from_iter(found.iter().map(|row| row.name)).join(" or "))
}

/// The workloads whose markers a program contains.
fn recognise(program: &str) -> Vec<&'static MaelstromWorkload> {
    // Some libraries add the `_ok` themselves.
    let names = |kind: &str| {
        let spellings = [format!("{kind}_ok"), format!("\"{kind}\""), format!("'{kind}'")];
        spellings.iter().any(|spelling| program.contains(spelling))
    };
    let found = workloads::ALL.iter().filter(|row| match row.marker {
        Marker::Request(kind) | Marker::ServiceRequest(kind) => names(kind),
        Marker::RequestWith(kind, member) => names(kind) && program.contains(member),
    });
    let (ambiguous, clear): (Vec<_>, Vec<_>) =
        found.partition(|row| matches!(row.marker, Marker::ServiceRequest(_)));
    if clear.is_empty() { ambiguous } else { clear }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_template_is_recognised_as_a_node_for_its_workload() {
        for row in workloads::ALL {
            for source in [row.template.python, row.template.go] {
                assert!(recognise(source).iter().any(|it| it.name == row.name), "{source}");
            }
        }
    }

    #[test]
    fn a_program_is_known_by_its_messages_and_not_by_its_calls_of_services() {
        let counter = r#"on("add", delta => call("seq-kv", {type: "cas"}))"#;
        assert_eq!(
            other_workloads(counter, "register").unwrap(),
            "g-counter or pn-counter"
        );
        assert_eq!(other_workloads(counter, "counter"), None);
        assert_eq!(other_workloads("\0read_okcas_ok\0", "echo").unwrap(), "lin-kv");
        assert_eq!(other_workloads("echo_ok generate_ok", "ids"), None);
        assert_eq!(
            other_workloads("#!/bin/sh\necho generate; exec java -jar node.jar", "ids"),
            None
        );
    }
}
