//! Masks files of any size. Each byte of a secret becomes a `*`, because the manifest lists the length of a file, and other files give
//! times to its offsets.

use std::fs::{File, Permissions};
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, PermissionsExt as _};

use flate2::Compression;
use flate2::write::GzEncoder;
use partita_history::format::decompressed;
use partita_secrets::Secrets;
use rustix::fs::seek;
use rustix::io::Errno;

/// How much of a file is searched at once, in bytes.
const PIECE: usize = 1 << 20;
/// So many zeros become a hole: the logs of stores are preallocated.
const HOLE: usize = 4 << 10;

/// A copy of a file without these secrets. It has no name, so nothing is left of it once it is closed.
///
/// # Errors
/// When the file can't be read, or the copy can't be written.
pub fn masked(secrets: &Secrets, file: &File) -> io::Result<File> {
    let mut copy = tempfile::tempfile()?;
    copy_file(secrets, file, &copy)?;
    copy.rewind().map(|()| copy)
}

/// Everyone may read the copy. A compressed file with a secret is unpacked, masked, and packed with gzip.
pub(crate) fn copy_file(secrets: &Secrets, from: &File, to: &File) -> io::Result<()> {
    let about = from.metadata()?;
    if let Some(mut content) = masked_content(secrets, from)? {
        let mut packed = GzEncoder::new(to, Compression::default());
        io::copy(&mut content, &mut packed)?;
        packed.finish()?;
    } else {
        let end = each_part(from, |start, part| copy_bytes(secrets, part, to, start).map(drop))?;
        to.set_len(end.max(about.len()))?;
    }
    to.set_permissions(Permissions::from_mode(0o644 | about.permissions().mode() & 0o111))?;
    to.set_modified(about.modified()?)
}

/// `take` gets each part of a file between its holes, into which no secret reaches. Returns where the last ends.
fn each_part(
    mut file: &File,
    mut take: impl FnMut(u64, io::Take<&File>) -> io::Result<()>,
) -> io::Result<u64> {
    let mut end = 0;
    loop {
        let start = match seek(file, rustix::fs::SeekFrom::Data(end)) {
            Err(Errno::NXIO) => return Ok(end),
            start => start?,
        };
        end = seek(file, rustix::fs::SeekFrom::Hole(start))?;
        file.seek(SeekFrom::Start(start))?;
        take(start, file.take(end - start))?;
    }
}

/// What a compressed file holds, if that had a secret.
fn masked_content(secrets: &Secrets, file: &File) -> io::Result<Option<File>> {
    let mut magic = [0; 2];
    if secrets.is_empty() || file.read_at(&mut magic, 0)? < 2 || !matches!(magic, [0x1f, 0x8b] | [0x28, 0xb5])
    {
        return Ok(None);
    }
    let mut content = tempfile::tempfile()?;
    let unpacked = UpToDamage(decompressed(BufReader::new(file.try_clone()?))?);
    let has_any = copy_bytes(secrets, unpacked, &content, 0)?;
    content.rewind()?;
    Ok(has_any.then_some(content))
}

/// Writes them from `start` on. Returns whether there was a secret.
fn copy_bytes(secrets: &Secrets, from: impl Read, to: &File, start: u64) -> io::Result<bool> {
    let (mut has_any, mut length) = (false, start);
    each_piece(secrets, from, |at, piece, masked| {
        let at = start + at;
        (has_any, length) = (has_any || piece != masked, at + piece.len() as u64);
        let parts = (at..).step_by(HOLE).zip(masked.chunks(HOLE));
        let mut written = parts.filter(|it| it.1 != &[0; HOLE][..it.1.len()]);
        written.try_for_each(|(at, part)| to.write_all_at(part, at))
    })?;
    to.set_len(length).map(|()| has_any)
}

/// Masks a stream. `take` gets the offset of each piece, its bytes, and those without their secrets.
pub(super) fn each_piece(
    secrets: &Secrets,
    from: impl Read,
    mut take: impl FnMut(u64, &[u8], &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    each_window(secrets, from, |at, window, piece| {
        let mut masked = window.to_vec();
        secrets.overwrite(&mut masked);
        take(at + piece.start as u64, &window[piece.clone()], &masked[piece])
    })
}

/// `take` gets the offset and the bytes of each secret in a file.
pub(super) fn each_place(secrets: &Secrets, file: &File, mut take: impl FnMut(u64, &[u8])) -> io::Result<()> {
    let searched = each_part(file, |start, part| {
        each_window(secrets, part, |at, window, piece| {
            let places = secrets
                .places(window)
                .into_iter()
                .filter(|it| piece.contains(&it.start));
            places.for_each(|it| take(start + at + it.start as u64, &window[it]));
            Ok(())
        })
    });
    searched.map(drop)
}

/// A secret may lie across two pieces of a stream. So `take` gets a window that also has what comes before and after: its offset, its
/// bytes, and where the piece is in it.
fn each_window(
    secrets: &Secrets,
    mut from: impl Read,
    mut take: impl FnMut(u64, &[u8], Range<usize>) -> io::Result<()>,
) -> io::Result<()> {
    let (mut window, mut before, mut at, reach) = (Vec::new(), 0, 0, secrets.reach());
    loop {
        let wanted = PIECE + 2 * reach;
        let is_last = from.by_ref().take(wanted as u64).read_to_end(&mut window)? < wanted;
        let end = window.len() - if is_last { 0 } else { reach };
        take(at, &window, before..end)?;
        if is_last {
            return Ok(());
        }
        (at, before) = (at + (end - reach) as u64, reach);
        window.drain(..end - reach);
    }
}

/// Reads as much of a compressed file as can be unpacked: a file that is cut still gives away what it has.
pub(super) struct UpToDamage<R>(pub(super) R);

impl<R: Read> Read for UpToDamage<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        Ok(self.0.read(buffer).unwrap_or(0))
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt as _;

    use partita_secrets::Secret;

    use super::*;

    #[test]
    fn a_secret_between_two_pieces_is_masked_and_zeros_take_no_room() {
        let secret = "Made\\Up1Token";
        let secrets = Secrets::from_iter(Secret::of(secret));
        for at in [14, 13, 7, 1, 0].map(|it| PIECE + secrets.reach() - it) {
            let (file, mut bytes) = (tempfile::tempfile().unwrap(), vec![0; 2 * PIECE]);
            bytes[at..at + secret.len()].copy_from_slice(secret.as_bytes());
            file.write_all_at(&bytes, 0).unwrap();
            let (mut copy, mut found, mut places) =
                (masked(&secrets, &file).unwrap(), Vec::new(), Vec::new());
            copy.read_to_end(&mut found).unwrap();
            bytes[at..at + secret.len()].fill(b'*');
            assert!(found == bytes, "{at}");
            assert!(copy.metadata().unwrap().blocks() * 512 < PIECE as u64);
            each_place(&secrets, &file, |start, _| places.push(start)).unwrap();
            assert_eq!(places, [at as u64]);
        }
    }
}
