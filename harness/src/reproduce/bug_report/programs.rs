//! Which of the user's files a run needs, where each goes in the archive, and whether it is still what the run had.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use anyhow::Context;
use partita_reports::bug_report::{Program, Supply};

use crate::os::files::sha256;
use crate::registry::target_and_fault_lookup::folder_of_definition;
use crate::run::cluster::program_fingerprints::sum;
use crate::run::finish::used_files::{UsedFiles, named_by};
use crate::script::modules::with_modules;

/// How large all packed programs may be together, in bytes. Compressed, they then fit a tracker.
/// The smallest programs are packed first.
const PACKED_MAX: u64 = 32 << 20;
const SYSTEM: &str = "system";

pub(super) struct Programs {
    /// By their paths here.
    pub(super) all: Vec<(PathBuf, Program)>,
    /// The text of the definition, with its folder in the archive.
    pub(super) definition: Option<String>,
    /// The definition's folder here, and in the archive.
    pub(super) folder: Option<(PathBuf, String)>,
}

impl Programs {
    /// `given` are the files that the plan names.
    pub(super) fn find(
        definition: Option<&str>,
        given: &[PathBuf],
        used: Option<&UsedFiles>,
    ) -> anyhow::Result<Programs> {
        let (mut places, mut portable, mut folders) = (BTreeMap::new(), None, None);
        if let Some(text) = definition {
            let key = folder_of_definition(text).context("the run's definition.toml has no `folder`")?;
            let folder = Path::new(key.get_ref());
            let folder = folder.canonicalize().unwrap_or_else(|_| folder.to_owned());
            let mut named = named_by(text, &folder)?;
            named.extend(used.iter().flat_map(|used| used.named.iter().cloned()));
            // Below this, relative paths between them still hold.
            let top = folder
                .ancestors()
                .find(|top| named.iter().all(|path| path.starts_with(top)));
            let top = top.unwrap_or(&folder);
            let place = |path: &Path| {
                let within = Path::new(SYSTEM).join(path.strip_prefix(top).unwrap_or(path));
                within.display().to_string().trim_end_matches('/').to_owned()
            };
            places.extend(named.iter().map(|path| (path.clone(), place(path))));
            let mut text = text.to_owned();
            text.replace_range(key.span(), &toml::Value::from(place(&folder)).to_string());
            (portable, folders) = (Some(text), Some((folder.clone(), place(&folder))));
        }
        // Two releases of a program have the same name.
        let homes = Vec::from_iter(BTreeSet::from_iter(given.iter().map(|path| path.parent())));
        for path in given.iter().cloned().flat_map(with_modules) {
            let number = homes.iter().position(|home| *home == path.parent()).unwrap_or(0) + 1;
            let place = format!("programs/{number}/{}", file_name(&path));
            places.entry(path).or_insert(place);
        }
        let installed = used.and_then(|used| used.program.clone());
        let installed = installed.filter(|path| !places.contains_key(path));
        let installed = installed.map(|path| {
            let program = describe(&path, file_name(&path), Supply::Installed, used);
            (path, program)
        });
        let describe = |(path, place): (PathBuf, String)| {
            let program = describe(&path, place, Supply::Packed, used);
            (path, program)
        };
        let mut all = Vec::from_iter(places.into_iter().map(describe));
        all.sort_by_key(|(_, program)| program.bytes);
        let mut bytes = 0;
        for (_, program) in &mut all {
            bytes += program.bytes;
            if bytes > PACKED_MAX {
                program.supply = Supply::TooLarge;
            }
        }
        all.extend(installed);
        Ok(Programs {
            all,
            definition: portable,
            folder: folders,
        })
    }

    /// The paths here and in the archive of those that go into it.
    pub(super) fn packed(&self) -> impl Iterator<Item = (&Path, &str)> {
        let packed = self.all.iter().filter(|(_, it)| it.supply == Supply::Packed);
        packed.map(|(path, program)| (path.as_path(), program.name.as_str()))
    }

    /// Where a file is in the archive, or must be put.
    pub(super) fn place(&self, path: &Path) -> Option<&str> {
        let found = self
            .all
            .iter()
            .find(|(own, it)| own == path && it.supply != Supply::Installed);
        found.map(|(_, program)| program.name.as_str())
    }

    /// Each path here, with its name for the reader.
    pub(super) fn private_paths(&self) -> Vec<(String, String)> {
        let is_public = |path: &Path| ["/usr", "/bin", "/sbin"].iter().any(|top| path.starts_with(top));
        let files = self.all.iter().map(|(path, program)| (path, &program.name));
        let all = files.chain(self.folder.iter().map(|(path, place)| (path, place)));
        let private = all.filter(|(path, _)| !is_public(path));
        private
            .map(|(path, name)| (path.display().to_string(), name.clone()))
            .collect()
    }

    /// The definition's absolute paths to private files, which no other machine has.
    pub(super) fn caveats(&self) -> Vec<String> {
        let text = self.definition.as_deref().unwrap_or_default();
        let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
        let words = lines.flat_map(|line| line.split(|c: char| c.is_whitespace() || "\"'=,;".contains(c)));
        let is_private = |path: &&Path| {
            let is_usual = ["/usr", "/bin", "/sbin", "/lib", "/etc", "/proc", "/sys"];
            path.is_absolute() && path.is_file() && !is_usual.iter().any(|top| path.starts_with(top))
        };
        let caveat = |path: &Path| {
            format!(
                "The definition names {} by an absolute path, so the archive lacks it.",
                path.display()
            )
        };
        let named = BTreeSet::from_iter(words.map(Path::new).filter(is_private));
        named.into_iter().map(caveat).collect()
    }
}

fn file_name(path: &Path) -> String {
    path.file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}

fn describe(path: &Path, name: String, supply: Supply, used: Option<&UsedFiles>) -> Program {
    let digest = sha256(path).ok();
    let then = used.and_then(|used| used.crc32.get(path));
    Program {
        name,
        bytes: path.metadata().map_or(0, |file| file.len()),
        supply: if digest.is_none() && supply == Supply::Packed {
            Supply::Gone
        } else {
            supply
        },
        has_changed: digest.is_some() && then.is_some_and(|&then| then != sum(path).ok()),
        sha256: digest,
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn small_files_are_packed_where_relative_paths_find_them_and_changes_are_noticed() {
        let temporary = tempfile::tempdir().unwrap();
        let home = temporary.path().canonicalize().unwrap();
        let at = |name: &str| home.join(name);
        fs::create_dir(at("test")).unwrap();
        for (name, text) in [
            ("test/client.py", "abc"),
            ("kv.conf", "1"),
            ("python", ""),
            ("next", "22"),
        ] {
            fs::write(at(name), text).unwrap();
        }
        fs::File::create(at("test/server"))
            .unwrap()
            .set_len(PACKED_MAX)
            .unwrap();
        let text = format!(
            "folder = {:?}\nnode.command = './server ../kv.conf gone.txt {}'\nclient.command = 'python client.py'\n",
            at("test"),
            at("next").display()
        );
        let used = UsedFiles {
            program: Some(at("python")),
            named: [at("test/gone.txt")].into(),
            crc32: [(at("kv.conf"), Some(7)), (at("next"), sum(&at("next")).ok())].into(),
            ..UsedFiles::default()
        };
        let programs = Programs::find(Some(&text), &[at("next")], Some(&used)).unwrap();
        let all = programs
            .all
            .iter()
            .map(|(_, it)| (it.name.as_str(), it.supply, it.has_changed));
        assert_eq!(
            Vec::from_iter(all),
            [
                ("system/test/gone.txt", Supply::Gone, false),
                ("system/kv.conf", Supply::Packed, true),
                ("programs/1/next", Supply::Packed, false),
                ("system/test/client.py", Supply::Packed, false),
                ("system/test/server", Supply::TooLarge, false),
                ("python", Supply::Installed, false),
            ]
        );
        let of_abc = programs.all[3].1.sha256.as_deref().unwrap();
        assert!(of_abc.starts_with("ba7816bf8f01cfea"), "{of_abc}");
        assert!(programs.caveats()[0].contains("/next by an absolute path"));
        assert!(
            programs
                .definition
                .unwrap()
                .starts_with("folder = \"system/test\"\n")
        );
    }
}
