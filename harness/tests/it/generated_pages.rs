//! The pages of the reference that come from the schemas and from the registry.

mod keys;
mod lists;

use std::fs;

use crate::support::root;

const REWRITE: &str = "PARTITA_REWRITE_PAGES";

/// Compares a page below `docs/reference` with its text, after rewriting it if that is asked for.
fn assert_current(page: &str, source: &str, text: &str) {
    let path = root().join(format!("docs/reference/{page}.md"));
    let command = format!("{REWRITE}=1 cargo test --test it generated_pages");
    let text = format!(
        "<!-- Generated from {source}. CONTRIBUTING.md says how to rewrite it. -->\n\n{}\n",
        text.trim_end()
    );
    if std::env::var_os(REWRITE).is_some() {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, &text).unwrap();
    }
    assert!(
        fs::read_to_string(&path).is_ok_and(|it| it == text),
        "{} is stale; run: {command}",
        path.display()
    );
}

/// Empty without rows.
fn table<const N: usize>(heads: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let line = |cells: [String; N]| format!("| {} |\n", cells.map(|it| escaped(&it)).join(" | "));
    match String::from_iter(rows.into_iter().map(line)) {
        rows if rows.is_empty() => rows,
        rows => format!("| {} |\n|{}\n{rows}\n", heads.join(" | "), "---|".repeat(N)),
    }
}

/// The registry's texts are written for a terminal, where `*` and `<` mean nothing.
fn escaped(cell: &str) -> String {
    let parts = cell.split('`').enumerate().map(|(at, part)| match at % 2 {
        0 => part.replace('*', "\\*").replace('<', "\\<"),
        _ => part.to_owned(),
    });
    Vec::from_iter(parts).join("`").replace('|', "\\|")
}

fn code(names: impl IntoIterator<Item = impl std::fmt::Display>) -> String {
    Vec::from_iter(names.into_iter().map(|name| format!("`{name}`"))).join(", ")
}
