//! The links and paths in the manual lead somewhere, and so do the references to it in the code.

use std::fs;
use std::path::{Path, PathBuf};

use crate::folder::Folder;
use crate::support::root;

/// The files below a folder that have one of these extensions. Skips links, hidden folders and build output.
pub(crate) fn files(folder: &Path, extensions: &[&str]) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap().flatten() {
        let (path, kind) = (entry.path(), entry.file_type().unwrap());
        let name = entry.file_name().to_string_lossy().into_owned();
        if kind.is_dir()
            && !name.starts_with('.')
            && !["target", "runs", "dist", "node_modules"].contains(&name.as_str())
        {
            found.extend(files(&path, extensions));
        } else if kind.is_file()
            && name
                .rsplit_once('.')
                .is_some_and(|(_, end)| extensions.contains(&end))
        {
            found.push(path);
        }
    }
    found
}

/// A Markdown file without its code blocks.
fn prose(page: &Path) -> String {
    let text = fs::read_to_string(page).unwrap();
    text.split("```").step_by(2).collect()
}

/// The anchors that GitHub gives to the headings.
fn anchors(prose: &str) -> Vec<String> {
    let headings = prose.lines().filter(|line| line.starts_with('#'));
    let anchor = |heading: &str| {
        let text = heading
            .trim_start_matches('#')
            .trim()
            .to_lowercase()
            .replace(' ', "-");
        text.replace(|c: char| !c.is_alphanumeric() && c != '-' && c != '_', "")
    };
    headings.map(anchor).collect()
}

/// The targets of a page's relative links and images.
fn links(prose: &str) -> Vec<&str> {
    let between = |open: &'static str, close: char| {
        let rests = prose.split(open).skip(1);
        rests.filter_map(move |rest| rest.split(close).next())
    };
    let all = between("](", ')').chain(between("src=\"", '"'));
    all.filter(|link| !link.contains("://")).collect()
}

/// The relative links of a page whose file or heading does not exist.
fn broken_links(page: &Path) -> Vec<String> {
    let is_broken = |link: &&str| {
        let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
        let target = match file {
            "" => page.to_owned(),
            file => page.with_file_name(file),
        };
        !target.exists() || !anchor.is_empty() && !anchors(&prose(&target)).iter().any(|it| it == anchor)
    };
    let text = prose(page);
    links(&text)
        .into_iter()
        .filter(is_broken)
        .map(str::to_owned)
        .collect()
}

/// Fails if `broken` finds anything in one of the files.
fn assert_none(files: &[PathBuf], broken: impl Fn(&Path) -> Vec<String>) {
    assert!(files.len() > 20, "{files:?}");
    let found = files.iter().map(|file| (file, broken(file)));
    let found: Vec<_> = found.filter(|(_, broken)| !broken.is_empty()).collect();
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn missing_files_and_headings_are_noticed() {
    let folder = Folder::new();
    let page = folder.path().join("a.md");
    fs::write(
        folder.path().join("b.md"),
        "## The `plan.toml` file\n```\n# comment\n```\n",
    )
    .unwrap();
    let text = "# Top\n[1](#top) [2](b.md#the-plantoml-file) [3](https://example.com/c.md)\n\
                [4](#bottom) [5](b.md#comment) [6](c.md) <img src=\"d.png\">\n";
    fs::write(&page, text).unwrap();
    assert_eq!(broken_links(&page), ["#bottom", "b.md#comment", "c.md", "d.png"]);
}

#[test]
fn relative_links_lead_to_files_and_headings() {
    assert_none(&files(&root(), &["md"]), broken_links);
}

#[test]
fn the_readme_links_to_the_index_and_the_index_to_every_page() {
    assert!(links(&prose(&root().join("README.md"))).contains(&"docs/README.md"));
    let docs = root().join("docs");
    let index = docs.join("README.md");
    let linked: Vec<_> = links(&prose(&index)).iter().map(|link| docs.join(link)).collect();
    for page in files(&docs, &["md"]).into_iter().filter(|page| *page != index) {
        assert!(linked.contains(&page), "{}", page.display());
    }
}

#[test]
fn paths_that_the_manual_cites_exist() {
    let mut pages = files(&root().join("docs"), &["md"]);
    pages.extend(["README.md", "CONTRIBUTING.md"].map(|name| root().join(name)));
    // A path of ours begins with a folder of the repository. `PROTOCOL` is a placeholder.
    let is_ours = |code: &&str| {
        let folder = code.split_once('/').map_or("", |(folder, _)| folder);
        !["", ".", "..", "runs", "target"].contains(&folder)
            && root().join(folder).is_dir()
            && !code.contains("PROTOCOL")
    };
    assert_none(&pages, |page| {
        let text = prose(page);
        let paths = text.split('`').skip(1).step_by(2).filter(is_ours);
        let missing = paths.filter(|path| !root().join(path).exists());
        missing.map(str::to_owned).collect()
    });
}

#[test]
fn pages_that_the_code_cites_exist() {
    assert_none(&files(&root(), &["rs", "toml", "yml"]), |file| {
        let text = fs::read_to_string(file).unwrap();
        let words = text.split(|c: char| !c.is_alphanumeric() && !"/.-".contains(c));
        let words = words.map(|word| word.trim_matches(['.', '/']));
        let pages = words.filter(|word| word.starts_with("docs/") && word.rsplit('.').next() == Some("md"));
        let missing = pages.filter(|page| !root().join(page).exists());
        missing.map(str::to_owned).collect()
    });
}
