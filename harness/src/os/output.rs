//! The files that a command writes where the user says. Partita replaces only a file that it wrote itself, for the same purpose, and
//! that nobody has edited since.
//!
//! Each written file gets a mark with its kind and checksum. The mark is an extended attribute, so that it fits any format. Where the
//! file system has none, it is a hidden file beside the output.

use std::fs::{self, File};
use std::io::{self, Read, Write as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use rustix::fs::{Access, XattrFlags};

use super::files;

const ATTRIBUTE: &str = "user.partita.output";

/// What an output holds. A mark has the name, so a renamed kind no longer replaces its older files.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Kind {
    Archive,
    BugReport,
    Drawing,
    History,
    ManualPage,
    Plan,
    Report,
    Scenario,
    Schema,
    Trace,
    Witness,
}

/// A path that may be written.
#[derive(Debug)]
pub(crate) struct Output {
    path: PathBuf,
    kind: Kind,
}

/// The path holds something that must stay.
#[derive(Debug)]
struct Taken(PathBuf, &'static str);

impl std::fmt::Display for Taken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Taken(path, why) = self;
        write!(f, "`{}` is not replaced, since {why}", path.display())
    }
}

impl std::error::Error for Taken {}

impl Output {
    /// Checks the path before any work is done. `in_use` has the command's inputs and its other outputs.
    ///
    /// # Errors
    /// When the path holds something that must stay, or can't be written.
    pub(crate) fn claim(path: &Path, kind: Kind, in_use: &[&Path]) -> anyhow::Result<Output> {
        let output = Output {
            path: path.to_owned(),
            kind,
        };
        if output.is_stream() {
            return Ok(output);
        }
        if in_use.iter().any(|other| is_same(path, other)) {
            let why = "this command also uses it for something else; name another file";
            bail!(Taken(output.path, why));
        }
        output.check_replaceable()?;
        let cannot = || format!("`{}` can't be written", path.display());
        let folder = folder_of(path);
        ensure!(folder.is_dir(), "{}: its folder does not exist", cannot());
        let changed = if path.exists() { path } else { folder };
        rustix::fs::access(changed, Access::WRITE_OK).with_context(cannot)?;
        Ok(output)
    }

    /// Claims the path that was given, or else the default name, which gets a number if it is taken.
    pub(crate) fn given_or(
        given: Option<&Path>,
        (stem, extension): (&str, &str),
        kind: Kind,
        in_use: &[&Path],
    ) -> anyhow::Result<Output> {
        match given {
            Some(path) => Output::claim(path, kind, in_use),
            None => numbered(stem, |stem| {
                Output::claim(format!("{stem}.{extension}").as_ref(), kind, in_use)
            }),
        }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn write(&self, contents: impl AsRef<[u8]>) -> anyhow::Result<()> {
        self.copy(contents.as_ref())
    }

    /// Writes all that `contents` gives.
    pub(crate) fn copy(&self, mut contents: impl Read) -> anyhow::Result<()> {
        let cannot = || format!("`{}` can't be written", self.path.display());
        if self.is_stream() {
            let stream = File::options().append(true).open(&self.path);
            let copied = stream.and_then(|mut it| io::copy(&mut contents, &mut it));
            return copied.map(drop).with_context(cannot);
        }
        // The work may have taken minutes, in which somebody has edited the file.
        self.check_replaceable()?;
        let mut write = || {
            let mut file = File::create(&self.path)?;
            // The values of variables may be secrets. Some file systems have no modes.
            if self.kind == Kind::Plan {
                let _ = file.set_permissions(fs::Permissions::from_mode(0o600));
            }
            io::copy(&mut contents, &mut file)?;
            let mark = self.mark()?;
            rustix::fs::fsetxattr(&file, ATTRIBUTE, mark.as_bytes(), XattrFlags::empty())
                .or_else(|_| File::create(self.mark_file())?.write_all(mark.as_bytes()))
        };
        write().with_context(cannot)
    }

    /// Whether the path is a pipe or a device, where nothing is replaced. `/dev/stdout` is one even if it leads to a file.
    fn is_stream(&self) -> bool {
        ["/dev/stdout", "/dev/stderr", "/dev/fd"]
            .iter()
            .any(|it| self.path.starts_with(it))
            || self.path.metadata().is_ok_and(|it| !it.is_file() && !it.is_dir())
    }

    fn check_replaceable(&self) -> Result<(), Taken> {
        let why = match self.path.metadata() {
            Ok(found) if found.is_dir() => "it is a folder; name a file",
            // `mktemp` leaves an empty file.
            Ok(found) if found.len() > 0 && !self.is_marked() => {
                "it is not an unedited output of this kind; delete it, or name another file"
            }
            _ => return Ok(()),
        };
        Err(Taken(self.path.clone(), why))
    }

    fn is_marked(&self) -> bool {
        let mut buffer = [0; 128];
        let stored = match rustix::fs::getxattr(&self.path, ATTRIBUTE, &mut buffer) {
            Ok(length) => Ok(buffer[..length].to_vec()),
            Err(_) => fs::read(self.mark_file()),
        };
        stored.is_ok_and(|stored| self.mark().is_ok_and(|mark| mark.as_bytes() == stored))
    }

    fn mark(&self) -> io::Result<String> {
        Ok(format!("{:?} {}", self.kind, files::sha256(&self.path)?))
    }

    fn mark_file(&self) -> PathBuf {
        let name = self.path.file_name().unwrap_or_default();
        self.path.with_file_name(format!(".{}.partita", name.display()))
    }
}

/// Claims the outputs of a default name: `stem`, or else `stem-2`, `stem-3` and so on, until none of them is taken.
pub(crate) fn numbered<T>(stem: &str, claim: impl Fn(&str) -> anyhow::Result<T>) -> anyhow::Result<T> {
    let (mut claimed, mut number) = (claim(stem), 1);
    while claimed.as_ref().is_err_and(anyhow::Error::is::<Taken>) {
        number += 1;
        claimed = claim(&format!("{stem}-{number}"));
    }
    claimed
}

fn folder_of(path: &Path) -> &Path {
    let parent = path.parent().filter(|it| !it.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}

/// Whether two paths lead to one file, through any link, or will do so once it is created.
fn is_same(a: &Path, b: &Path) -> bool {
    match (a.metadata(), b.metadata()) {
        (Ok(a), Ok(b)) => (a.dev(), a.ino()) == (b.dev(), b.ino()),
        (Err(_), Err(_)) => {
            let place = |path: &Path| Some(folder_of(path).canonicalize().ok()?.join(path.file_name()?));
            place(a).is_some_and(|a| Some(a) == place(b))
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(path: &Path, kind: Kind, in_use: &[&Path]) -> String {
        format!("{:#}", Output::claim(path, kind, in_use).unwrap_err())
    }

    #[test]
    fn only_an_unedited_output_of_the_same_kind_is_replaced() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("out");
        fs::write(&path, "").unwrap();
        for text in ["first", "second"] {
            let output = Output::claim(&path, Kind::Report, &[]).unwrap();
            output.write(text).unwrap();
        }
        assert!(refusal(&path, Kind::Witness, &[]).contains("is not replaced"));
        let claimed = Output::claim(&path, Kind::Report, &[]).unwrap();
        fs::write(&path, "edited").unwrap();
        assert!(refusal(&path, Kind::Report, &[]).contains("is not replaced"));
        assert!(claimed.write("third").is_err());
        assert_eq!(fs::read_to_string(&path).unwrap(), "edited");
        assert!(refusal(home.path(), Kind::Report, &[]).contains("it is a folder"));
        assert!(refusal(&path.join("x"), Kind::Report, &[]).contains("its folder does not exist"));
    }

    #[test]
    fn a_hidden_file_stands_in_for_the_attribute() {
        let home = tempfile::tempdir().unwrap();
        let output = Output::claim(&home.path().join("out"), Kind::Report, &[]).unwrap();
        fs::write(output.path(), "page").unwrap();
        assert!(!output.is_marked());
        fs::write(home.path().join(".out.partita"), output.mark().unwrap()).unwrap();
        assert!(output.is_marked());
    }

    #[test]
    fn a_file_in_use_is_refused_under_any_name() {
        let home = tempfile::tempdir().unwrap();
        let [input, soft, hard, new] = ["input", "soft", "hard", "new"].map(|it| home.path().join(it));
        let output = Output::claim(&input, Kind::History, &[]).unwrap();
        output.write("events").unwrap();
        std::os::unix::fs::symlink(&input, &soft).unwrap();
        fs::hard_link(&input, &hard).unwrap();
        for path in [&input, &soft, &hard, &home.path().join("./new")] {
            assert!(refusal(path, Kind::History, &[&input, &new]).contains("also uses it"));
        }
        let null = Path::new("/dev/null");
        let stream = Output::claim(null, Kind::History, &[null]).unwrap();
        stream.write("events").unwrap();
    }

    #[test]
    fn a_default_name_that_is_taken_gets_a_number() {
        let home = tempfile::tempdir().unwrap();
        let claim = |stem: &str| Output::claim(&home.path().join(stem), Kind::Plan, &[]);
        for name in ["small", "small-2"] {
            fs::write(home.path().join(name), "mine").unwrap();
        }
        for _ in 0..2 {
            let output = numbered("small", claim).unwrap();
            assert_eq!(output.path(), home.path().join("small-3"));
            output.write("plan").unwrap();
            assert_eq!(output.path().metadata().unwrap().mode() & 0o777, 0o600);
        }
        assert!(numbered("missing/small", claim).is_err());
    }
}
