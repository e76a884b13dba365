//! The definitions that are part of the binary. Their files are in `target-adapters/definitions/`.

use std::fs;
use std::hash::{BuildHasher as _, DefaultHasher, Hash as _, Hasher as _, RandomState};
use std::io;
use std::path::{Path, PathBuf};

use super::installation;
use crate::Target;

/// A definition that comes with Partita.
#[derive(Clone, Copy, Debug)]
pub struct Shipped {
    name: &'static str,
    files: &'static [(&'static str, &'static str)],
}

macro_rules! shipped {
    ($name:literal $(, $file:literal)*) => {
        Shipped {
            name: $name,
            files: &[
                (concat!($name, ".toml"), include_str!(concat!("../../definitions/", $name, "/", $name, ".toml"))),
                $(($file, include_str!(concat!("../../definitions/", $name, "/", $file))),)*
            ],
        }
    };
}

/// All shipped definitions.
pub static SHIPPED: &[Shipped] = &[
    shipped!("kafka", "Client.java", "pom.xml"),
    shipped!("cassandra", "Client.java", "pom.xml"),
    shipped!("ceph-mon", "client.py"),
    shipped!("consul"),
    shipped!("vault"),
    shipped!("mongodb", "client.py"),
    shipped!("ovsdb", "client.py", "schema.json"),
    shipped!("rabbitmq", "client.py"),
    shipped!("s3", "client.py", "workload.py"),
];

impl Shipped {
    /// The shipped definition of this name.
    pub fn find(name: &str) -> Option<&'static Shipped> {
        SHIPPED.iter().find(|shipped| shipped.name == name)
    }

    /// The name on the command line.
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// What it is, in one line.
    pub fn summary(&self) -> &'static str {
        let mut lines = self.files[0].1.lines();
        let summary = lines.find_map(|line| line.strip_prefix("summary = "));
        summary.unwrap_or_default().trim_matches('"')
    }

    /// The name and text of each of its files. The definition is the first.
    pub fn files(&self) -> &'static [(&'static str, &'static str)] {
        self.files
    }

    /// Its target, in this variant or the default one. Its programs have to be files, so this writes them into the user's
    /// folder for data. They stay there, because runs refer to them.
    ///
    /// # Errors
    /// When they can't be written, or there is no such variant.
    pub fn target(&self, variant: Option<&str>) -> Result<&'static dyn Target, String> {
        let remedy = "set XDG_DATA_HOME to a folder that can be written";
        let home = installation::data_home().ok_or(format!("there is no home folder: {remedy}"))?;
        let folder = self.unpack(&home.join("definitions")).map_err(|error| {
            format!(
                "the files of `{}` can't be written into `{}`: {error}; {remedy}",
                self.name,
                home.display()
            )
        })?;
        Ok(super::target(&folder.join(self.files[0].0), variant)?)
    }

    /// Each version has a folder of its own. Each file appears at once, since other runs may be reading it.
    fn unpack(&self, all: &Path) -> io::Result<PathBuf> {
        let mut hasher = DefaultHasher::new();
        self.files.hash(&mut hasher);
        let folder = all.join(format!("{}-{:08x}", self.name, hasher.finish() >> 32));
        for (name, text) in self.files {
            let path = folder.join(name);
            if !fs::read(&path).is_ok_and(|bytes| bytes == text.as_bytes()) {
                // Runs in namespaces of their own may have the same process id.
                let new = folder.join(format!(".{name}-{:x}", RandomState::new().hash_one(name)));
                fs::create_dir_all(&folder)?;
                fs::write(&new, text)?;
                fs::rename(&new, &path)?;
            }
        }
        Ok(folder)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn files(folder: &Path) -> BTreeSet<String> {
        let files = fs::read_dir(folder)
            .unwrap()
            .flatten()
            .filter(|entry| entry.path().is_file());
        files
            .map(|entry| entry.file_name().into_string().unwrap())
            .collect()
    }

    #[test]
    fn each_is_unpacked_completely_and_restored_if_changed() {
        let home = tempfile::tempdir().unwrap();
        for shipped in SHIPPED {
            let source = Path::new(env!("CARGO_MANIFEST_DIR"))
                .join("definitions")
                .join(shipped.name);
            let folder = shipped.unpack(home.path()).unwrap();
            assert_eq!(files(&folder), files(&source));
            let path = folder.join(shipped.files[0].0);
            fs::write(&path, "").unwrap();
            assert_eq!(shipped.unpack(home.path()).unwrap(), folder);
            let target = super::super::target(&path, None).unwrap();
            assert_eq!(
                (target.name(), target.summary()),
                (shipped.name, shipped.summary())
            );
            assert!(!target.definition.requirements.is_empty(), "{}", shipped.name);
        }
    }
}
