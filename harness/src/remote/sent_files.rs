//! The user's files that a shard needs on another machine: definitions with the files that they name, and programs.
//!
//! They keep their full paths there, below the folder [`ROOT`]. So relative paths between them still hold, and results name the
//! user's own files again once that prefix is taken out.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

use anyhow::Context;
use serde::{Deserialize, Serialize};
use tar::{Archive, Builder};
use toml::Value;

use crate::os::{files, tar_archive};
use crate::registry::target_and_fault_lookup::folder_of_definition;
use crate::run::cluster::program_fingerprints::sum;
use crate::run::finish::used_files::named_by;
use crate::script::{self, modules::with_modules};
use crate::triage::known;

/// The file that says what the shard is to do.
pub(super) const WORK: &str = "work";
const ROOT: &str = "files-sent-by-partita";
const LIST: &str = "files.json";

/// By their absolute paths.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct SentFiles {
    definitions: BTreeMap<PathBuf, Definition>,
    programs: BTreeSet<PathBuf>,
    /// With their modules. The copies are always used.
    scripts: BTreeSet<PathBuf>,
}

#[derive(Serialize, Deserialize)]
struct Definition {
    folder: PathBuf,
    named: BTreeSet<PathBuf>,
}

/// The path of a file's copy, from the directory in which the shard starts.
fn there(path: &Path) -> String {
    format!("{ROOT}{}", path.display())
}

fn canonical(path: &Path) -> anyhow::Result<PathBuf> {
    path.canonicalize()
        .with_context(|| format!("`{}` can't be sent", path.display()))
}

impl SentFiles {
    /// Adds a target if it is a definition, whose path starts at `base`. Returns what the shard is to call it.
    pub(crate) fn add_target(&mut self, base: &Path, target: &str) -> anyhow::Result<String> {
        let parts = target.rsplit_once(".toml");
        let Some((stem, variant)) = parts.filter(|_| partita_targets::is_definition(target)) else {
            return Ok(target.to_owned());
        };
        let path = canonical(&base.join(format!("{stem}.toml")))?;
        let text = files::read(&path)?;
        let folder = folder_of_definition(&text).map(toml::Spanned::into_inner);
        let folder = canonical(&path.with_file_name(folder.unwrap_or_default()))?;
        let mut named = named_by(&text, &folder)?;
        named.extend(Some(known::file(&path.to_string_lossy())).filter(|it| it.is_file()));
        self.definitions
            .insert(path.clone(), Definition { folder, named });
        Ok(there(&path) + variant)
    }

    /// Adds a script with its modules. Returns what the shard is to call it.
    pub(crate) fn add_script(&mut self, path: &Path) -> anyhow::Result<String> {
        let path = canonical(path)?;
        self.scripts.extend(with_modules(path.clone()));
        Ok(there(&path))
    }

    /// Adds the programs that these options of `run` name by a path, and makes the options name the copies.
    pub(crate) fn add_programs(&mut self, words: &mut [String]) -> anyhow::Result<()> {
        let is_option = |word: &str| ["--binary", "--binary-b", "--workload", "--model"].contains(&word);
        for at in 0..words.len() {
            let start = match words[at].split_once('=') {
                Some((option, _)) if is_option(option) => option.len() + 1,
                _ if at > 0 && is_option(&words[at - 1]) => 0,
                _ => continue,
            };
            let given = &words[at][start..];
            if !words[at - usize::from(start == 0)].starts_with("--binary") {
                if script::is_path(given) {
                    let copy = self.add_script(Path::new(given))?;
                    words[at].replace_range(start.., &copy);
                }
                continue;
            }
            // Anything else must be installed there. A link keeps its name, by which a program may know what to do.
            if let Some((folder, name)) = given.rsplit_once('/')
                && Path::new(given).is_file()
            {
                let path = canonical(Path::new(&format!("{folder}/")))?.join(name);
                words[at].replace_range(start.., &there(&path));
                self.scripts.extend(with_modules(path.clone()));
                self.programs.insert(path);
            }
        }
        Ok(())
    }

    /// Writes them into an archive, with the text of [`WORK`].
    pub(super) fn pack(&self, work: &str, to: impl Write) -> anyhow::Result<()> {
        let mut archive = Builder::new(to);
        for (name, text) in [(WORK, work), (LIST, &serde_json::to_string(self)?)] {
            tar_archive::append_text(&mut archive, name, text)?;
        }
        let named = self.definitions.values().flat_map(|definition| &definition.named);
        let named = named.chain(&self.scripts);
        for path in BTreeSet::from_iter(named.chain(self.definitions.keys()).chain(&self.programs)) {
            archive
                .append_path_with_name(path, there(path))
                .with_context(|| format!("`{}` can't be sent", path.display()))?;
        }
        Ok(archive.finish()?)
    }
}

/// At the far end: unpacks the archive into `home`. Where this machine has the same files at the same paths, those are used, since
/// their libraries and other files may be beside them.
pub(super) fn unpack(archive: impl Read, home: &Path) -> anyhow::Result<()> {
    Archive::new(archive).unpack(home)?;
    let sent: SentFiles = files::read_json(&home.join(LIST))?;
    let copy = |path: &Path| home.join(there(path));
    let is_here =
        |path: &PathBuf| matches!((sum(path), sum(&copy(path))), (Ok(own), Ok(sent)) if own == sent);
    let use_own = |path: &PathBuf| {
        fs::remove_file(copy(path)).and_then(|()| std::os::unix::fs::symlink(path, copy(path)))
    };
    for (path, Definition { folder, named }) in &sent.definitions {
        if is_here(path) && named.iter().all(is_here) {
            use_own(path)?;
            continue;
        }
        fs::create_dir_all(copy(folder))?;
        let mut text = files::read(&copy(path))?;
        if let Some(given) = folder_of_definition(&text) {
            text.replace_range(
                given.span(),
                &Value::from(copy(folder).display().to_string()).to_string(),
            );
            // It may be read-only.
            fs::remove_file(copy(path))?;
            files::save(&copy(path), text)?;
        }
    }
    for path in &sent.programs {
        let own = |sent: PathBuf| path.with_file_name(sent.file_name().unwrap_or_default());
        if with_modules(copy(path)).into_iter().all(|it| is_here(&own(it))) {
            use_own(path)?;
        }
    }
    Ok(())
}

/// A text of the shard that runs in `home`, with the user's paths for those of the copies; none if it names no copy.
pub(super) fn with_original_paths(text: &[u8], home: &Path) -> Option<String> {
    let text = str::from_utf8(text).ok().filter(|text| text.contains(ROOT))?;
    Some(text.replace(home.join(ROOT).to_str()?, "").replace(ROOT, ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_that_is_a_script_runs_with_the_modules_that_were_sent() {
        let home = tempfile::tempdir().unwrap();
        let [node, util, far] = ["node.py", "util.py", "far"].map(|name| home.path().join(name));
        fs::write(&node, "import util").unwrap();
        fs::write(&util, "new").unwrap();
        let (mut sent, mut archive) = (SentFiles::default(), Vec::new());
        let mut words = ["--binary".into(), node.display().to_string()];
        sent.add_programs(&mut words).unwrap();
        sent.pack("", &mut archive).unwrap();
        fs::write(&util, "old").unwrap();
        unpack(&archive[..], &far).unwrap();
        let used = far.join(&words[1]).canonicalize().unwrap();
        assert_eq!(fs::read_to_string(used.with_file_name("util.py")).unwrap(), "new");
    }

    #[test]
    fn what_is_named_is_sent_and_used_unless_the_machine_has_the_same() {
        let temporary = tempfile::tempdir().unwrap();
        let home = temporary.path().canonicalize().unwrap();
        let own = home.join("my store");
        fs::create_dir(&own).unwrap();
        let named = ["server", "my store/kv.conf", "my store/a client.py", "next"];
        for name in named.iter().chain(&["my store/secret"]) {
            fs::write(home.join(name), "new").unwrap();
        }
        let text = format!(
            "folder = {own:?}\nnode.command = '../server --config={{folder}}/kv.conf'\nclient.command = \"python3 'a client.py'\"\n"
        );
        fs::write(home.join("kv.toml"), &text).unwrap();
        let mut sent = SentFiles::default();
        assert_eq!(sent.add_target(&home, "consul:stale").unwrap(), "consul:stale");
        let definition = there(&home.join("kv.toml"));
        assert_eq!(
            sent.add_target(&own, "../kv.toml:fast").unwrap(),
            format!("{definition}:fast")
        );
        let mut words = [
            "--binary".into(),
            "etcd".into(),
            format!("--binary-b={}/next", home.display()),
        ];
        sent.add_programs(&mut words).unwrap();
        assert_eq!(
            words.join(" "),
            format!("--binary etcd --binary-b={}", there(&home.join("next")))
        );
        let mut archive = Vec::new();
        let [same, stale] = ["same", "stale"].map(|name| home.join(name));
        sent.pack("", &mut archive).unwrap();

        unpack(&archive[..], &same).unwrap();
        assert_eq!(
            same.join(&definition).canonicalize().unwrap(),
            home.join("kv.toml")
        );

        fs::write(home.join("server"), "old").unwrap();
        unpack(&archive[..], &stale).unwrap();
        let read = |name: &str| fs::read_to_string(stale.join(there(&home.join(name))));
        assert_eq!(named.map(|name| read(name).unwrap()), ["new"; 4]);
        assert!(read("my store/secret").is_err());
        let copy = read("kv.toml").unwrap();
        assert_eq!(
            Path::new(folder_of_definition(&copy).unwrap().get_ref()),
            stale.join(there(&own))
        );
        assert_eq!(with_original_paths(copy.as_bytes(), &stale), Some(text));
    }
}
