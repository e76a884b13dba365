//! Guesses the workload that a node is for, from the types of messages that its program names.

use std::fs::File;
use std::io::Read as _;

/// How much of a file is searched.
const BYTES_MAX: u64 = 64 << 20;

/// A type of request, a word that must also occur, the types of object that they stand for, and their workloads. The
/// last is what nodes of other workloads ask of services.
const SIGNS: [(&str, &str, &[&str], &str); 8] = [
    ("commit_offsets", "", &["log"], "kafka"),
    (
        "txn",
        "",
        &["multi-register", "multi-list"],
        "txn-rw-register or txn-list-append",
    ),
    ("topology", "", &["broadcast"], "broadcast"),
    ("generate", "", &["ids"], "unique-ids"),
    ("add", "delta", &["counter"], "g-counter or pn-counter"),
    ("add", "element", &["set"], "g-set"),
    ("echo", "", &["echo"], "echo"),
    ("cas", "", &["register"], "lin-kv"),
];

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
    // Some libraries add the `_ok` themselves.
    let names = |kind: &str| {
        let spellings = [format!("{kind}_ok"), format!("\"{kind}\""), format!("'{kind}'")];
        spellings.iter().any(|spelling| program.contains(spelling))
    };
    let found = SIGNS
        .iter()
        .filter(|(kind, word, ..)| names(kind) && program.contains(word));
    let mut found: Vec<_> = found
        .map(|&(.., objects, workloads)| (objects, workloads))
        .collect();
    if found.len() > 1 {
        found.retain(|(objects, _)| *objects != ["register"]);
    }
    let is_other = !found.is_empty() && found.iter().all(|(objects, _)| !objects.contains(&object));
    is_other.then(|| Vec::from_iter(found.iter().map(|(_, workloads)| *workloads)).join(" or "))
}

#[cfg(test)]
mod tests {
    use super::*;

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
