//! Copies a run, a hunt or a matrix run without its secrets, as the artifacts of CI need it.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use partita_secrets::Secrets;

use crate::secrets::{self, copy_file};
use crate::{LoadError, RunFile, looks_like_run};

/// The folder in which a hunt or a matrix run has its runs. Users link it to a larger disk.
const RUNS: &str = "runs";

/// A file or a folder that a copy lacks.
#[derive(Debug, thiserror::Error)]
#[error("`{}` is left out, since {why}", path.display())]
pub struct LeftOut {
    pub path: PathBuf,
    pub why: Why,
}

#[derive(Debug, thiserror::Error)]
pub enum Why {
    #[error("it can't be read: {0}")]
    Unreadable(io::Error),
    #[error("it is a link; export what it leads to by itself")]
    Link,
    #[error("its secrets can't be told without its {}; put that file back", .0.name())]
    Lacks(RunFile),
    #[error(
        "its run has not ended, so it may still have the secret in {}; export with that in the environment",
        .0.join(" and ")
    )]
    Unmasked(Vec<String>),
}

/// Copies a run, a hunt or a matrix run into an empty directory, without its secrets and without links. Returns what it has left out.
///
/// # Errors
/// When the copy can't be written.
pub fn export(from: &Path, to: &Path) -> Result<Vec<LeftOut>, LoadError> {
    let (mut copier, link) = (Copier::default(), from.join(RUNS));
    // The copy must not be copied again.
    let is_apart = |it: &PathBuf| {
        ![from, to]
            .iter()
            .any(|inner| inner.canonicalize().is_ok_and(|inner| inner.starts_with(it)))
    };
    copier.followed = link
        .canonicalize()
        .ok()
        .filter(|it| it.is_dir() && is_apart(it))
        .map(|_| link);
    let mut outer = Secrets::default();
    if !looks_like_run(from) {
        let linked = copier.followed.iter().filter(|it| it.is_symlink());
        outer = secrets::within(from);
        linked.for_each(|it| outer.extend(secrets::within(it).iter().cloned()));
    }
    copier.folder(from, to, Some(&outer), false)?;
    Ok(copier.left_out)
}

/// Copies a run into an empty directory of the same user, with its secrets but without links.
///
/// # Errors
/// When a file can't be read or written.
pub fn copy(from: &Path, to: &Path) -> Result<(), LoadError> {
    let mut copier = Copier::default();
    copier.folder(from, to, None, true)?;
    match copier.left_out.pop() {
        Some(LeftOut {
            path,
            why: Why::Unreadable(source),
        }) => Err(LoadError::Io { path, source }),
        _ => Ok(()),
    }
}

#[derive(Default)]
struct Copier {
    /// The only link that is followed.
    followed: Option<PathBuf>,
    left_out: Vec<LeftOut>,
}

impl Copier {
    fn leave_out(&mut self, path: &Path, why: Why) {
        let path = path.to_owned();
        self.left_out.push(LeftOut { path, why });
    }

    /// `secrets` are those of the folders around it. Without any, all is copied as it is.
    fn folder(
        &mut self,
        from: &Path,
        to: &Path,
        secrets: Option<&Secrets>,
        is_in_run: bool,
    ) -> Result<(), LoadError> {
        let is_run = secrets.is_some() && looks_like_run(from);
        if let Some(file) = is_run.then(|| lacking_input(from)).flatten() {
            self.leave_out(from, Why::Lacks(file));
            return Ok(());
        }
        let entries = fs::read_dir(from).and_then(|all| {
            all.map(|it| it.and_then(|it| Ok((it.file_type()?, it))))
                .collect()
        });
        let entries: Vec<_> = entries.unwrap_or_else(|error| {
            self.leave_out(from, Why::Unreadable(error));
            Vec::new()
        });
        let own = secrets.filter(|_| is_run && !is_in_run);
        let own = own.map(|outer| outer.with(secrets::within(from).iter().cloned()));
        let (secrets, is_in_run) = (own.as_ref().or(secrets), is_in_run || is_run);
        let unmasked = if is_run {
            secrets::unmasked_variables(from)
        } else {
            Vec::new()
        };
        for (kind, entry) in entries {
            let (from, to) = (entry.path(), to.join(entry.file_name()));
            if kind.is_dir() && !unmasked.is_empty() && !looks_like_run(&from) {
                self.leave_out(&from, Why::Unmasked(unmasked.clone()));
            } else if kind.is_dir() || !is_in_run && self.followed.as_ref() == Some(&from) {
                fs::create_dir(&to).map_err(LoadError::unwritable(&to))?;
                self.folder(&from, &to, secrets, is_in_run)?;
            } else if kind.is_file() && !(is_run && entry.file_name() == RunFile::Secrets.name()) {
                self.file(&from, &to, secrets.unwrap_or(&Secrets::default()))?;
            } else if kind.is_symlink() && !is_in_run && entry.file_name() != "latest" {
                // The links in a run are its nodes' own.
                self.leave_out(&from, Why::Link);
            }
        }
        Ok(())
    }

    fn file(&mut self, from: &Path, to: &Path, secrets: &Secrets) -> Result<(), LoadError> {
        let copy = File::create_new(to).map_err(LoadError::unwritable(to))?;
        let is_full = |it: &io::Error| matches!(it.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded);
        match File::open(from).and_then(|it| copy_file(secrets, &it, &copy)) {
            Err(error) if is_full(&error) => Err(LoadError::unwritable(to)(error)),
            Err(error) => {
                self.leave_out(from, Why::Unreadable(error));
                fs::remove_file(to).map_err(LoadError::unwritable(to))
            }
            Ok(()) => Ok(()),
        }
    }
}

/// A file that tells the run's secrets, and that is gone or can't be read.
fn lacking_input(run: &Path) -> Option<RunFile> {
    let read = |it: RunFile| fs::read(it.find(run)?).ok();
    let naming = [RunFile::Manifest, RunFile::Plan].into_iter().filter_map(read);
    let naming = String::from_utf8_lossy(&Vec::from_iter(naming.flatten())).into_owned();
    let is_needed = |it: RunFile| it.is_in(run) || naming.contains(&format!("\"{}\"", it.name()));
    let inputs = [
        RunFile::Definition,
        RunFile::Plan,
        RunFile::Scenario,
        RunFile::Secrets,
    ];
    inputs.into_iter().find(|&it| is_needed(it) && read(it).is_none())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{compression, seal};

    const DEFINITION: &str = "token = 'Made\\Up1Token'\nurl = 'postgres://postgres:postgres@db'\n";

    fn run_in(folder: &Path) -> PathBuf {
        let run = folder.join("runs/a");
        fs::create_dir_all(run.join("nodes/n1/data")).unwrap();
        RunFile::Definition.write(&run, DEFINITION).unwrap();
        RunFile::Plan.write(&run, "").unwrap();
        run
    }

    #[test]
    fn no_file_of_an_export_has_a_secret_and_the_run_still_opens() {
        let (from, to) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let run = run_in(from.path());
        let event = |kind| {
            format!(r#"{{"time":0,"process":1,"type":"{kind}","f":"read","error":"no Made\\Up1Token"}}"#)
                + "\n"
        };
        RunFile::History
            .write(&run, event("invoke") + &event("fail"))
            .unwrap();
        fs::write(
            run.join("nodes/n1/node.log"),
            "postgres has Made\\Up1Token\npassword: postgres\n",
        )
        .unwrap();
        fs::write(from.path().join("summary.md"), "it said Made\\Up1Token").unwrap();
        std::os::unix::fs::symlink("../../definition.toml", run.join("nodes/n1/link")).unwrap();
        seal(&run).unwrap();
        compression::pack(&run).unwrap();

        assert!(export(from.path(), to.path()).unwrap().is_empty());
        let (run, read) = (to.path().join("runs/a"), |it| {
            fs::read_to_string(to.path().join(it)).unwrap()
        });
        assert_eq!(read("summary.md"), "it said *************");
        assert_eq!(
            read("runs/a/nodes/n1/node.log"),
            "postgres has *************\npassword: ********\n"
        );
        assert_eq!(
            read("runs/a/definition.toml"),
            "token = '*************'\nurl = 'postgres://postgres:********@db'\n"
        );
        assert!(!run.join("nodes/n1/link").is_symlink());
        let loaded = crate::load(&run).unwrap();
        assert_eq!(loaded.history.get(0).unwrap().error, Some("no **************"));
        assert_eq!(loaded.notes, [""; 0]);
    }

    #[test]
    fn linked_runs_are_exported_and_what_is_left_out_is_named() {
        let (home, to) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let (from, run) = (home.path().join("hunt"), run_in(home.path()));
        fs::create_dir(&from).unwrap();
        for link in ["runs", "other"] {
            std::os::unix::fs::symlink("../runs", from.join(link)).unwrap();
        }
        fs::write(from.join("summary.md"), "Made\\Up1Token Made2Up").unwrap();
        fs::write(from.join("corpus.json"), r#"{"drawn":["password=Made2Up"]}"#).unwrap();
        RunFile::Secrets
            .write(&run, "{\"variable\":\"GONE_TOKEN\"}\n")
            .unwrap();
        let lacking = home.path().join("runs/b");
        fs::create_dir(&lacking).unwrap();
        RunFile::Plan
            .write(&lacking, "target = \"definition.toml\"")
            .unwrap();

        let mut left_out = export(&from, to.path()).unwrap();
        left_out.sort_by_key(|it| it.path.clone());
        let paths = Vec::from_iter(left_out.iter().map(|it| it.path.strip_prefix(&from).unwrap()));
        assert_eq!(paths, ["other", "runs/a/nodes", "runs/b"].map(Path::new));
        let whys = Vec::from_iter(left_out.iter().map(|it| &it.why));
        assert!(
            matches!(
                whys[..],
                [Why::Link, Why::Unmasked(_), Why::Lacks(RunFile::Definition)]
            ),
            "{whys:?}"
        );
        let read = |it| fs::read_to_string(to.path().join(it)).ok();
        assert_eq!(read("summary.md").unwrap(), "************* *******");
        assert_eq!(read("corpus.json").unwrap(), r#"{"drawn":["password=*******"]}"#);
        assert_eq!(read("runs/a/plan.toml").unwrap(), "");
        assert_eq!(
            [read("runs/b/plan.toml"), read("runs/a/secrets.jsonl")],
            [None, None]
        );
    }

    #[test]
    fn a_further_run_has_secrets_of_its_own() {
        let (from, to) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let run = run_in(from.path());
        let control = run_in(&run.join("control"));
        let record = r#"{"secret":"Made3Up"}
            {"place":{"file":"nodes/n1/data/state","start":8,"length":7}}"#;
        RunFile::Secrets.write(&control, record).unwrap();
        let state = control.join("nodes/n1/data/state");
        fs::write(&state, "Made3Up Made4Up").unwrap();
        assert!(export(&run, to.path()).unwrap().is_empty());
        let copy = to.path().join(state.strip_prefix(&run).unwrap());
        assert_eq!(fs::read_to_string(copy).unwrap(), "******* *******");
    }

    #[test]
    fn a_file_that_cannot_be_read_is_left_out() {
        let (home, mut copier) = (tempfile::tempdir().unwrap(), Copier::default());
        let (from, to) = (home.path().join("gone"), home.path().join("copy"));
        copier.file(&from, &to, &Secrets::default()).unwrap();
        assert!(
            matches!(
                copier.left_out[..],
                [LeftOut {
                    why: Why::Unreadable(_),
                    ..
                }]
            ) && !to.exists()
        );
    }
}
