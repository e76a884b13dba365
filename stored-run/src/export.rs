//! The one way by which files leave a run: bug reports, `serve` and the artifacts of CI all get their copies here.
//!
//! Each byte of a secret becomes a `*`. A file keeps its length, because the manifest lists that, and other files give times to offsets.

use std::fs::{self, File, Permissions};
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::os::unix::fs::{FileExt as _, PermissionsExt as _};
use std::path::Path;

use flate2::Compression;
use flate2::write::GzEncoder;
use partita_history::format::decompressed;
use rustix::fs::seek;
use rustix::io::Errno;

use crate::secrets::Secrets;
use crate::write::OWNER_ONLY;
use crate::{DIAGNOSTICS_FOLDER, LoadError, NODES, looks_like_run};

/// How much of a file is searched at once, in bytes.
const PIECE: usize = 1 << 20;
/// So many zeros become a hole: the logs of stores are preallocated.
const HOLE: usize = 4 << 10;

/// Copies a run, a hunt or a matrix run into an empty directory, without its secrets and without links.
///
/// # Errors
/// When a file can't be read or written.
pub fn export(from: &Path, to: &Path) -> Result<(), LoadError> {
    copy_folder(from, to, &Secrets::within(from), !looks_like_run(from))
}

/// Copies a run into an empty directory of the same user, with its secrets but without links.
///
/// # Errors
/// As [`export`].
pub fn copy(from: &Path, to: &Path) -> Result<(), LoadError> {
    copy_folder(from, to, &Secrets::default(), false)
}

/// If the folder `has_runs`, each of them has secrets of its own.
fn copy_folder(from: &Path, to: &Path, secrets: &Secrets, has_runs: bool) -> Result<(), LoadError> {
    for entry in fs::read_dir(from).map_err(LoadError::io(from))? {
        let (kind, entry) = entry
            .and_then(|it| Ok((it.file_type()?, it)))
            .map_err(LoadError::io(from))?;
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if kind.is_dir() {
            fs::create_dir(&to).map_err(LoadError::unwritable(&to))?;
            match has_runs && looks_like_run(&from) {
                true => export(&from, &to)?,
                false => copy_folder(&from, &to, secrets, has_runs)?,
            }
        } else if kind.is_file() {
            let file = File::open(&from).map_err(LoadError::io(&from))?;
            let copied = File::create_new(&to).and_then(|it| secrets.copy_file(file, &it));
            copied.map_err(LoadError::unwritable(&to))?;
        }
    }
    Ok(())
}

impl Secrets {
    /// A copy of a file without these secrets. It has no name, so nothing is left of it once it is closed.
    ///
    /// # Errors
    /// When the file can't be read, or the copy can't be written.
    pub fn masked(&self, file: File) -> io::Result<File> {
        let mut copy = tempfile::tempfile()?;
        self.copy_file(file, &copy)?;
        copy.rewind().map(|()| copy)
    }

    /// Everyone may read the copy. A compressed file with a secret is unpacked, masked, and packed with gzip.
    fn copy_file(&self, mut from: File, to: &File) -> io::Result<()> {
        let about = from.metadata()?;
        if let Some(mut content) = self.masked_content(&from)? {
            let mut packed = GzEncoder::new(to, Compression::default());
            io::copy(&mut content, &mut packed)?;
            packed.finish()?;
        } else {
            // No secret reaches into a hole.
            let mut end = 0;
            loop {
                let start = match seek(&from, rustix::fs::SeekFrom::Data(end)) {
                    Err(Errno::NXIO) => break,
                    start => start?,
                };
                end = seek(&from, rustix::fs::SeekFrom::Hole(start))?;
                from.seek(SeekFrom::Start(start))?;
                self.copy_bytes((&from).take(end - start), to, start)?;
            }
            to.set_len(end.max(about.len()))?;
        }
        to.set_permissions(Permissions::from_mode(0o644 | about.permissions().mode() & 0o111))?;
        to.set_modified(about.modified()?)
    }

    /// What a compressed file holds, if that had a secret.
    fn masked_content(&self, file: &File) -> io::Result<Option<File>> {
        let mut magic = [0; 2];
        if self.is_empty()
            || file.read_at(&mut magic, 0)? < 2
            || !matches!(magic, [0x1f, 0x8b] | [0x28, 0xb5])
        {
            return Ok(None);
        }
        let mut content = tempfile::tempfile()?;
        let has_any = self.copy_bytes(
            UpToDamage(decompressed(BufReader::new(file.try_clone()?))?),
            &content,
            0,
        )?;
        content.rewind()?;
        Ok(has_any.then_some(content))
    }

    /// Writes them from `start` on. Returns whether there was a secret.
    fn copy_bytes(&self, from: impl Read, to: &File, start: u64) -> io::Result<bool> {
        let (mut has_any, mut length) = (false, start);
        self.each_piece(from, |at, piece, is_masked| {
            let at = start + at;
            (has_any, length) = (has_any || is_masked, at + piece.len() as u64);
            let parts = (at..).step_by(HOLE).zip(piece.chunks(HOLE));
            let mut written = parts.filter(|it| it.1 != &[0; HOLE][..it.1.len()]);
            written.try_for_each(|(at, part)| to.write_all_at(part, at))
        })?;
        to.set_len(length).map(|()| has_any)
    }

    /// Masks a stream. `take` gets the offset of each piece, its bytes, and whether they had a secret.
    fn each_piece(
        &self,
        mut from: impl Read,
        mut take: impl FnMut(u64, &[u8], bool) -> io::Result<()>,
    ) -> io::Result<()> {
        // A secret may lie across two pieces, so the window also has what comes before and after.
        let (mut window, mut before, mut at) = (Vec::new(), 0, 0);
        loop {
            let wanted = PIECE + 2 * self.reach();
            let is_last = from.by_ref().take(wanted as u64).read_to_end(&mut window)? < wanted;
            let end = window.len() - if is_last { 0 } else { self.reach() };
            let mut masked = window.clone();
            for place in self.places(&window) {
                masked[place].fill(b'*');
            }
            take(
                at,
                &masked[before..end],
                masked[before..end] != window[before..end],
            )?;
            if is_last {
                return Ok(());
            }
            (at, before) = (at + (end - before) as u64, self.reach());
            window.drain(..end - before);
        }
    }
}

/// Reads as much of a compressed file as can be unpacked: a file that is cut still gives away what it has.
struct UpToDamage<R>(R);

impl<R: Read> Read for UpToDamage<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        Ok(self.0.read(buffer).unwrap_or(0))
    }
}

/// Leaves the logs of a run whose nodes have ended to their owner alone, and overwrites the secrets of the environment in them. A later
/// report or export may be made without that environment, and could not know them.
///
/// # Errors
/// When a log can't be changed.
pub fn close_logs(run: &Path) -> Result<(), LoadError> {
    let secrets = Secrets::given(run).of_environment();
    let entries = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten();
    let nodes = entries(&run.join(NODES)).filter(|it| it.file_type().is_ok_and(|it| it.is_dir()));
    let files = nodes.flat_map(|it| entries(&it.path()).chain(entries(&it.path().join(DIAGNOSTICS_FOLDER))));
    for log in files.filter(|it| it.file_type().is_ok_and(|it| it.is_file())) {
        let close = || {
            fs::set_permissions(log.path(), Permissions::from_mode(OWNER_ONLY))?;
            if secrets.is_empty() {
                return Ok(());
            }
            let file = File::options().read(true).write(true).open(log.path())?;
            secrets.each_piece(&file, |at, piece, is_masked| match is_masked {
                true => file.write_all_at(piece, at),
                false => Ok(()),
            })
        };
        close().map_err(LoadError::unwritable(&log.path()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt as _;

    use super::*;
    use crate::{RunFile, compression, seal};

    const DEFINITION: &str = "token = 'Made\\Up1Token'\nurl = 'postgres://postgres:postgres@db'\n";

    fn run_in(folder: &Path) -> std::path::PathBuf {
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

        export(from.path(), to.path()).unwrap();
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
    fn a_secret_between_two_pieces_is_masked_and_zeros_take_no_room() {
        let home = tempfile::tempdir().unwrap();
        let (run, secret) = (run_in(home.path()), b"Made\\Up1Token");
        let (secrets, path) = (Secrets::within(&run), run.join("nodes/n1/data/wal"));
        for at in (PIECE + secrets.reach() - 14..).take(16) {
            let mut bytes = vec![0; 3 * PIECE];
            bytes[at..at + secret.len()].copy_from_slice(secret);
            fs::write(&path, bytes).unwrap();
            let (mut copy, mut found) = (secrets.masked(File::open(&path).unwrap()).unwrap(), Vec::new());
            copy.read_to_end(&mut found).unwrap();
            let mut expected = vec![0; 3 * PIECE];
            expected[at..at + secret.len()].fill(b'*');
            assert!(found == expected, "{at}");
            assert!(copy.metadata().unwrap().blocks() * 512 < PIECE as u64);
        }
    }
}
