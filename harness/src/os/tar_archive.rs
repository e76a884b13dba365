//! Streams a directory as a tar file.

use std::fs::File;
use std::io::{self, ErrorKind, Read, Seek, Write};

use partita_secrets::Secrets;
use partita_stored_run::secrets::masked;
use rustix::fs::{SeekFrom, seek};
use tar::{Builder, Header, HeaderMode};

use crate::os::safe_open::{Entry, entries, open_in};

/// Writes all files of a run without its secrets. The run is called `name` in the archive.
pub(crate) fn write(run: &File, name: &str, secrets: &Secrets, out: &mut impl Write) -> io::Result<()> {
    let mut archive = Builder::new(out);
    append_masked(&mut archive, run, name, secrets)?;
    archive.into_inner()?;
    Ok(())
}

/// Adds all files of a directory without these secrets.
pub(crate) fn append_masked(
    archive: &mut Builder<impl Write>,
    directory: &File,
    name: &str,
    secrets: &Secrets,
) -> io::Result<()> {
    each_file(directory, name, &mut |name, file| {
        add(masked(secrets, &file)?, name, archive)
    })
}

/// Adds all files of a directory as they are, for a machine of the same user.
pub(crate) fn append(archive: &mut Builder<impl Write>, directory: &File, name: &str) -> io::Result<()> {
    each_file(directory, name, &mut |name, file| add(file, name, archive))
}

/// Adds a file that has this text.
#[cfg(target_os = "linux")]
pub(crate) fn append_text(archive: &mut Builder<impl Write>, name: &str, text: &str) -> io::Result<()> {
    let mut header = Header::new_gnu();
    header.set_size(text.len() as u64);
    header.set_mode(0o644);
    header.set_mtime(std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs());
    archive.append_data(&mut header, name, text.as_bytes())
}

/// How many bytes of files the archive has.
pub(crate) fn size(directory: &File) -> io::Result<u64> {
    let mut bytes = 0;
    each_file(directory, "", &mut |_, file| {
        bytes += written(&file)?;
        Ok(())
    })?;
    Ok(bytes)
}

/// Visits all files. Links are left out, and so is what goes away in the meantime, as in a run that is still going on.
fn each_file(
    directory: &File,
    name: &str,
    visit: &mut dyn FnMut(&str, File) -> io::Result<()>,
) -> io::Result<()> {
    let entries = match entries(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        read => read?,
    };
    for (entry, kind) in entries {
        if !kind.is_dir() && !kind.is_file() {
            continue;
        }
        let name = format!("{name}/{}", entry.to_string_lossy());
        match open_in(directory, &entry) {
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(error),
            Ok(Entry::Directory(directory)) => each_file(&directory, &name, visit)?,
            Ok(Entry::File(file)) => visit(&name, file)?,
        }
    }
    Ok(())
}

/// Adds one file.
pub(crate) fn add(mut file: File, name: &str, archive: &mut Builder<impl Write>) -> io::Result<()> {
    let metadata = file.metadata()?;
    let size = metadata.len();
    let hole = seek(&file, SeekFrom::Hole(0)).unwrap_or(size);
    file.rewind()?;
    if hole < size {
        // Logs are preallocated. Their holes take no room in the archive either.
        archive.append_file(name, &mut file)?;
        let is_whole = file.metadata()?.len() >= size;
        return is_whole.then_some(()).ok_or(ErrorKind::UnexpectedEof.into());
    }
    let mut header = Header::new_gnu();
    header.set_metadata_in_mode(&metadata, HeaderMode::Complete);
    // It may grow or shrink while it is read, but the header has said how long it is.
    archive.append_data(&mut header, name, file.chain(io::repeat(0)).take(size))
}

/// How much of a file was written, in bytes. Room that was only reserved counts as a hole.
fn written(file: &File) -> io::Result<u64> {
    let end = file.metadata()?.len();
    let (mut bytes, mut at) = (0, 0);
    // After the last data there is none.
    while let Ok(data) = seek(file, SeekFrom::Data(at)) {
        at = seek(file, SeekFrom::Hole(data)).unwrap_or(end);
        bytes += at.abs_diff(data);
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::process::{Command, Stdio};

    use nix::fcntl::{FallocateFlags, fallocate};

    use super::*;

    #[test]
    fn tar_unpacks_what_was_packed() {
        let home = tempfile::tempdir().unwrap();
        let run = home.path().join("run");
        let long = "x".repeat(120);
        fs::create_dir_all(run.join("nodes").join(&long)).unwrap();
        fs::write(run.join("plan.toml"), "seed = 7\n").unwrap();
        fs::write(run.join("nodes").join(&long).join("node.log"), vec![b'y'; 1_536]).unwrap();
        fs::write(run.join("empty"), "").unwrap();
        // A log as nodes make them: reserved, and written at its beginning.
        let log = File::create(run.join("log")).unwrap();
        fallocate(&log, FallocateFlags::empty(), 0, 64 << 20).unwrap();
        (&log).write_all(&[b'z'; 10_000]).unwrap();
        log.sync_all().unwrap();
        // One that is sparse: data at its end.
        let sparse = File::create(run.join("sparse")).unwrap();
        std::os::unix::fs::FileExt::write_all_at(&sparse, b"end", 64 << 20).unwrap();
        fs::write(home.path().join("secret"), "secret").unwrap();
        std::os::unix::fs::symlink(home.path().join("secret"), run.join("link")).unwrap();

        let directory = File::open(&run).unwrap();
        let mut tar = Vec::new();
        write(&directory, "run", &Secrets::default(), &mut tar).unwrap();
        let listed = size(&directory).unwrap();
        assert!(listed < 100_000, "{listed}");
        // Each file costs a header and is rounded up, and the end is marked.
        assert!(
            (listed..listed + 20_000).contains(&(tar.len() as u64)),
            "{}",
            tar.len()
        );

        let into = home.path().join("unpacked");
        fs::create_dir(&into).unwrap();
        let mut child = Command::new("tar")
            .args(["-x", "-C"])
            .arg(&into)
            .stdin(Stdio::piped())
            .spawn()
            .unwrap();
        child.stdin.take().unwrap().write_all(&tar).unwrap();
        assert!(child.wait().unwrap().success());
        let read = |name: &str| fs::read(into.join("run").join(name)).unwrap();
        for name in [
            "plan.toml",
            "empty",
            "log",
            "sparse",
            &format!("nodes/{long}/node.log"),
        ] {
            assert!(read(name) == fs::read(run.join(name)).unwrap(), "{name}");
        }
        assert!(!into.join("run/link").exists());
    }
}
