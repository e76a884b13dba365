//! Which modules of a crate use which of their siblings, read from its source.

use std::collections::{BTreeMap, BTreeSet};

/// For each module, the siblings that it or its submodules use, each with a file that does. Modules are named by their
/// paths, such as `search::fifo_queue`. A module and its own submodules count as one, and may use each other.
pub(super) type Imports = BTreeMap<String, BTreeMap<String, String>>;

type ModulePath<'a> = Vec<&'a str>;

/// The imports of a crate, from the text of each file by its path below `src/`. Tests may use everything, and are left
/// out.
pub(super) fn imports(files: &BTreeMap<String, String>) -> Imports {
    let files = files.iter().filter(|(name, _)| !name.contains("tests"));
    let files: BTreeMap<&str, Vec<&str>> = files.map(|(name, text)| (name.as_str(), tokens(text))).collect();
    let mut names = Names {
        modules: files.keys().map(|name| module(name)).collect(),
        ..Names::default()
    };
    for (name, tokens) in &files {
        names.add_uses(module(name), tokens);
    }

    let modules = names.modules.iter().filter(|module| !module.is_empty());
    let mut imports: Imports = modules
        .map(|module| (module.join("::"), BTreeMap::new()))
        .collect();
    for (name, tokens) in &files {
        let own = module(name);
        let starts =
            (1..tokens.len()).filter(|&at| matches!(tokens[at], "crate" | "super") && tokens[at - 1] != "::");
        for (path, _) in starts.flat_map(|at| paths(&tokens[at..]).0) {
            for used in names.resolve(&own, own.clone(), &path) {
                let shared = own.iter().zip(&used).take_while(|(a, b)| a == b).count();
                if shared < own.len() && shared < used.len() {
                    let found = imports.get_mut(&own[..=shared].join("::")).unwrap();
                    found.insert(used[..=shared].join("::"), (*name).to_owned());
                }
            }
        }
    }
    imports
}

#[derive(Default)]
struct Names<'a> {
    /// The modules that have a file.
    modules: BTreeSet<ModulePath<'a>>,
    /// The paths that a module imports under a name. An inline module stands for all that it re-exports.
    uses: BTreeMap<(ModulePath<'a>, &'a str), Vec<ModulePath<'a>>>,
}

impl<'a> Names<'a> {
    fn add_uses(&mut self, module: ModulePath<'a>, tokens: &[&'a str]) {
        let (mut depth, mut inline) = (0, None);
        for (at, &token) in tokens.iter().enumerate() {
            match token {
                "{" => depth += 1,
                "}" if depth == 1 => (depth, inline) = (0, None),
                "}" => depth -= 1,
                "mod" if depth == 0 && tokens[at + 2] == "{" => inline = Some(tokens[at + 1]),
                "use" if depth == 0 || inline.is_some() => {
                    for (mut path, name) in paths(&tokens[at + 1..]).0 {
                        if inline.is_some() && path[0] == "super" {
                            path.remove(0);
                        }
                        let key = (module.clone(), inline.unwrap_or(name));
                        self.uses.entry(key).or_default().push(path);
                    }
                }
                _ => {}
            }
        }
    }

    /// Follows `path` from `module` until it ends, or leaves `user` and the modules around that.
    fn resolve(&self, user: &[&str], mut module: ModulePath<'a>, path: &[&'a str]) -> Vec<ModulePath<'a>> {
        let Some((&first, rest)) = path.split_first().filter(|_| user.starts_with(&module)) else {
            return vec![module];
        };
        let child = [&module[..], &[first]].concat();
        match first {
            "crate" => module.clear(),
            "super" => drop(module.pop()),
            "self" => {}
            "*" => {
                let below = self.modules.iter().filter(|other| other.starts_with(&module));
                return below.cloned().collect();
            }
            _ if self.modules.contains(&child) => module = child,
            _ => {
                let Some(imported) = self.uses.get(&(module.clone(), first)) else {
                    return vec![module];
                };
                // `use name::name` starts in another crate.
                let imported = imported.iter().filter(|path| path[0] != first);
                return imported
                    .flat_map(|path| self.resolve(user, module.clone(), &[path, rest].concat()))
                    .collect();
            }
        }
        self.resolve(user, module, rest)
    }
}

/// The groups of modules that use each other, directly or through others: each as its names in order, separated by spaces.
pub(super) fn cycles(imports: &Imports) -> BTreeSet<String> {
    let reachable = |from: &str| {
        let (mut seen, mut open) = (BTreeSet::new(), vec![from.to_owned()]);
        while let Some(module) = open.pop() {
            open.extend(
                imports[&module]
                    .keys()
                    .filter(|&used| seen.insert(used.clone()))
                    .cloned(),
            );
        }
        seen
    };
    let reached: BTreeMap<&String, BTreeSet<String>> =
        imports.keys().map(|from| (from, reachable(from))).collect();
    let group = |(from, to): (&&String, &BTreeSet<String>)| {
        let both_ways: Vec<&str> = to
            .iter()
            .filter(|other| reached[other].contains(*from))
            .map(String::as_str)
            .collect();
        both_ways.join(" ")
    };
    reached
        .iter()
        .map(group)
        .filter(|group| !group.is_empty())
        .collect()
}

/// The path of the module in this file.
fn module(file: &str) -> ModulePath<'_> {
    let parts = file.trim_end_matches(".rs").split('/');
    parts
        .filter(|part| !matches!(*part, "mod" | "lib" | "main"))
        .collect()
}

/// The words and punctuation of a file, without comments, strings and the unit tests at its end.
pub(super) fn tokens(text: &str) -> Vec<&str> {
    let is_inline_module = |&(at, mark): &(usize, &str)| {
        let line = text[at + mark.len()..].lines().next();
        line.is_some_and(|line| line.contains("mod ") && line.ends_with('{'))
    };
    let tests = text.match_indices("\n#[cfg(test)]\n").find(is_inline_module);
    let mut rest = &text[..tests.map_or(text.len(), |(at, _)| at)];
    let mut tokens = Vec::new();
    while let Some(first) = rest.chars().next() {
        let until = |from: usize, end: &str| {
            rest[from..]
                .find(end)
                .map_or(rest.len(), |at| from + at + end.len())
        };
        let word = rest
            .find(|c: char| !c.is_alphanumeric() && c != '_')
            .unwrap_or(rest.len());
        let hashes = rest[word..].len() - rest[word..].trim_start_matches('#').len();
        let (length, is_code) = if rest.starts_with("//") {
            (until(0, "\n"), false)
        } else if matches!(&rest[..word], "r" | "br") && rest[word + hashes..].starts_with('"') {
            (
                until(word + hashes + 1, &format!("\"{}", "#".repeat(hashes))),
                false,
            )
        } else if let Some(quote) = ["'\"'", "'\\\"'"].iter().find(|quote| rest.starts_with(**quote)) {
            (quote.len(), false)
        } else if first == '"' {
            let mut is_escaped = true;
            let end = rest.find(|c| {
                let is_end = c == '"' && !is_escaped;
                is_escaped = c == '\\' && !is_escaped;
                is_end
            });
            (end.expect("a string ends") + 1, false)
        } else if rest.starts_with("::") {
            (2, true)
        } else {
            (word.max(first.len_utf8()), !first.is_whitespace())
        };
        tokens.extend(is_code.then(|| &rest[..length]));
        rest = &rest[length..];
    }
    tokens
}

/// The paths that these tokens begin with, groups expanded, each with the name that it gets; and how many tokens that took.
fn paths<'a>(tokens: &[&'a str]) -> (Vec<(Vec<&'a str>, &'a str)>, usize) {
    match tokens {
        ["{", ..] => {
            let (mut all, mut at) = (Vec::new(), 1);
            while tokens[at] != "}" {
                let (found, length) = paths(&tokens[at..]);
                all.extend(found);
                at += length + usize::from(tokens[at + length] == ",");
            }
            (all, at + 1)
        }
        [first, "::", rest @ ..] => {
            let (mut found, length) = paths(rest);
            found.iter_mut().for_each(|(path, _)| path.insert(0, first));
            (found, length + 2)
        }
        [last, "as", name, ..] => (vec![(vec![*last], *name)], 3),
        _ => (vec![(vec![tokens[0]], tokens[0])], 1),
    }
}

#[test]
fn imports_are_found_however_they_are_written() {
    let files = [
        (
            "lib.rs",
            "pub use c::{One, Two as Other}; pub mod facade { pub use crate::d::X; }",
        ),
        ("a.rs", "use crate::{b::{self, X}, Other};"),
        (
            "b/mod.rs",
            "use other::Y; // crate::a\nconst X: (char, &str) = ('\"', \"\\\" crate::a\");",
        ),
        ("b/inner.rs", "use super::{a, Y}; fn f() { super::super::c::f() }"),
        ("b/other.rs", "use crate::b::inner::f;"),
        ("b/tests.rs", "use crate::a;"),
        (
            "c.rs",
            "use crate::facade::X;\n#[cfg(test)]\npub(crate) mod tests {\nuse crate::a; }",
        ),
        (
            "d.rs",
            "pub(super) use super::b::X; const Y: &str = r#\"\"crate::a\"#;",
        ),
    ];
    let imports = imports(
        &files
            .map(|(name, text)| (name.to_owned(), text.to_owned()))
            .into(),
    );
    let arrows: Vec<String> = imports
        .iter()
        .flat_map(|(from, used)| used.keys().map(move |to| format!("{from}>{to}")))
        .collect();
    assert_eq!(
        arrows,
        [
            "a>b",
            "a>c",
            "b>c",
            "b::inner>b::other",
            "b::other>b::inner",
            "c>d",
            "d>b"
        ]
    );
    assert_eq!(
        cycles(&imports),
        BTreeSet::from(["b c d".to_owned(), "b::inner b::other".to_owned()])
    );
}
