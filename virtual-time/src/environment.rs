//! The environment variables of a node.
//!
//! One more variable, or a longer one, changes when Go collects its garbage, and so the whole run. Yet a node must find what it finds in
//! real time. So each variable that a server inherits keeps its meaning, but has the same length in every shell, even where it is unset.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::Path;

use crate::Launch;

/// Shells and CI set these anew for each command.
const CHANGING: [&str; 5] = ["_", "OLDPWD", "PWD", "SHLVL", "GITHUB_STEP_SUMMARY"];

/// How a variable gets its length.
#[derive(Clone, Copy)]
enum Form {
    /// A list of folders gets more, which do not exist.
    Folders,
    /// A folder is reached through this link.
    Link(&'static str),
    /// Blanks follow.
    Words,
}

/// A server inherits only these.
const STEADY: [(&str, Form); 8] = [
    ("PATH", Form::Folders),
    ("LD_LIBRARY_PATH", Form::Folders),
    ("PYTHONPATH", Form::Folders),
    ("NODE_PATH", Form::Folders),
    ("HOME", Form::Link("/dev/shm/.home")),
    ("TMPDIR", Form::Link("/dev/shm/.tmp")),
    ("JAVA_HOME", Form::Link("/dev/shm/.java")),
    ("JAVA_TOOL_OPTIONS", Form::Words),
];

/// Values are filled up to a multiple of these.
const FOLDERS_LENGTH: usize = 2_048;
const WORDS_LENGTH: usize = 256;
/// The filling is spread over so many folders, since some programs have small buffers for one.
const FILLERS: usize = 8;
const NOWHERE: &[u8] = b"/nonexistent/";
/// Begins the name of what takes the room of a variable that is not set.
const UNSET: &str = "UNSET_";

type Variables = BTreeMap<OsString, OsString>;

fn inherited() -> Variables {
    let mut variables = Variables::from_iter(std::env::vars_os());
    variables.retain(|name, _| CHANGING.iter().all(|changing| name != changing));
    variables.entry("TMPDIR".into()).or_insert("/tmp".into());
    variables
}

/// Makes the links through which nodes reach folders such as `HOME`. `/dev/shm` must be ours alone.
pub fn link_folders() -> io::Result<()> {
    let variables = inherited();
    for (name, form) in STEADY {
        let folder = variables.get(OsStr::new(name)).map(Path::new);
        if let (Form::Link(link), Some(folder)) = (form, folder.filter(|it| it.is_absolute())) {
            std::os::unix::fs::symlink(folder, link)?;
        }
    }
    Ok(())
}

/// Each as `NAME=value`.
pub(crate) fn of_node(launch: &Launch) -> Vec<OsString> {
    let mut variables = inherited();
    variables.retain(|name, _| launch.is_piped || STEADY.iter().any(|(it, _)| name == it));
    variables.extend(launch.variables.iter().cloned());
    // Otherwise each of these runtimes leaves files that change its next start: a cache, and the JVM's counters in /tmp.
    variables.insert("PYTHONDONTWRITEBYTECODE".into(), "1".into());
    variables
        .entry("JAVA_TOOL_OPTIONS".into())
        .or_insert("-XX:-UsePerfData".into());
    steadied(variables)
}

fn steadied(variables: Variables) -> Vec<OsString> {
    let line = |name: &OsStr, value: &OsStr| [name, value].join(OsStr::new("="));
    let mut lines = Variables::from_iter(variables.iter().map(|(name, it)| (name.clone(), line(name, it))));
    for (name, form) in STEADY {
        let steady = match variables.get(OsStr::new(name)).filter(|it| !it.is_empty()) {
            Some(value) => line(name.as_ref(), &form.steady(value)),
            None => format!("{UNSET}{name}={}", "-".repeat(form.length() - UNSET.len())).into(),
        };
        lines.insert(name.into(), steady);
    }
    lines.into_values().collect()
}

impl Form {
    fn length(self) -> usize {
        match self {
            Form::Folders => FOLDERS_LENGTH,
            Form::Link(link) => link.len(),
            Form::Words => WORDS_LENGTH,
        }
    }

    fn steady(self, value: &OsStr) -> OsString {
        match self {
            Form::Link(link) if std::fs::read_link(link).is_ok_and(|to| to == value) => link.into(),
            Form::Link(_) => value.to_owned(),
            Form::Words => {
                let mut bytes = value.as_bytes().to_vec();
                bytes.resize(bytes.len().next_multiple_of(WORDS_LENGTH), b' ');
                OsString::from_vec(bytes)
            }
            Form::Folders => {
                // A definition's PATH is made of the controller's, which is filled already.
                let folders = value.as_bytes().split(|&byte| byte == b':');
                let mut bytes = Vec::from_iter(folders.filter(|it| !it.starts_with(NOWHERE))).join(&b':');
                let length = (bytes.len() + FILLERS * (1 + NOWHERE.len())).next_multiple_of(FOLDERS_LENGTH);
                for left in (1..=FILLERS).rev() {
                    let end = bytes.len() + (length - bytes.len()) / left;
                    bytes.extend([b":", NOWHERE].concat());
                    bytes.resize(end, b'/');
                }
                OsString::from_vec(bytes)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_keep_their_meaning_and_take_the_same_room_in_any_shell() {
        let of =
            |set: &[(&str, &str)]| steadied(set.iter().map(|&(name, it)| (name.into(), it.into())).collect());
        let lengths = |lines: &[OsString]| Vec::from_iter(lines.iter().map(|line| line.len()));
        let other = of(&[
            ("PATH", "/opt/go:/bin"),
            ("PYTHONPATH", "/lib"),
            ("NODE_PATH", ""),
        ]);
        assert_eq!(lengths(&of(&[("PATH", "/bin")])), lengths(&other));
        let path = other
            .iter()
            .find_map(|it| it.to_str()?.strip_prefix("PATH="))
            .unwrap();
        let mut folders = Vec::from_iter(std::env::split_paths(path));
        folders.dedup();
        assert_eq!(folders, ["/opt/go", "/bin", "/nonexistent"].map(Path::new));
        assert_eq!(Form::Folders.steady(path.as_ref()), path);
    }
}
