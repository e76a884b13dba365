//! Finds the files that a script loads from its own folder.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

/// The extensions of scripts and schemas that load others of their kind by name.
const SCRIPTS: [&str; 9] = ["proto", "py", "rb", "js", "mjs", "cjs", "sh", "lua", "pl"];

/// A file and, if it is a script, the scripts of its kind beside it whose names it has on a line that loads something; and so on.
pub fn with_modules(file: PathBuf) -> BTreeSet<PathBuf> {
    const LOADS: [&str; 7] = [
        "import",
        "from",
        "require",
        "require_relative",
        "source",
        ".",
        "use",
    ];
    let (mut found, mut unread) = (BTreeSet::from([file.clone()]), vec![file]);
    while let Some(script) = unread.pop() {
        let Some(kind) = SCRIPTS
            .iter()
            .find(|&kind| script.extension().is_some_and(|it| it == *kind))
        else {
            continue;
        };
        let text = fs::read_to_string(&script).unwrap_or_default();
        for line in text
            .lines()
            .filter(|line| line.split([' ', '\t', '(']).any(|word| LOADS.contains(&word)))
        {
            for word in line.split(|c: char| !c.is_alphanumeric() && c != '_' && c != '-') {
                let module = script.with_file_name(format!("{word}.{kind}"));
                if module.is_file() && found.insert(module.clone()) {
                    unread.push(module);
                }
            }
        }
    }
    found
}
