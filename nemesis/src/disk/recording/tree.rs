//! A data directory in memory. Copies share the files and the pages that they have in common.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::{self, Metadata, Permissions};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _, lchown, symlink};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::SystemTime;

use nix::libc::{S_IFDIR, S_IFLNK, S_IFMT, S_IFREG};
use nix::sys::stat::{Mode, SFlag, mknod};
use partita_generator::random;
use rand::RngExt as _;
use rand::seq::{IndexedRandom as _, IteratorRandom as _};
use sha2::{Digest as _, Sha256};

use crate::disk::file_pattern::FilePattern;
use crate::disk::rules::{FileKey, PAGE, pages_of};
use crate::disk::undo_record::{is_zero, pieces};

/// The most that is read of a directory, without holes and zeros. Each crash state has to write it again.
const BYTES_MAX: usize = 32 << 20;
static ZEROS: [u8; PAGE as usize] = [0; PAGE as usize];

#[derive(Debug)]
pub(in crate::disk) struct Page {
    bytes: Vec<u8>,
    /// No CRC would do: all pages that end with their own CRC have the same.
    digest: OnceLock<[u8; 32]>,
}

/// The pages of a file that are not all zeros, by their numbers.
pub(in crate::disk) type Pages = BTreeMap<u64, Arc<Page>>;

/// The type, the mode and the owner of a file. No crash takes them back.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::disk) struct Access {
    mode: u32,
    user: u32,
    group: u32,
}

impl Access {
    pub(in crate::disk) fn of(metadata: &Metadata) -> Access {
        Access {
            mode: metadata.mode(),
            user: metadata.uid(),
            group: metadata.gid(),
        }
    }
}

/// What a name stands for.
#[derive(Clone, Debug)]
pub(in crate::disk) struct Link {
    pub(in crate::disk) directory: FileKey,
    pub(in crate::disk) name: OsString,
    pub(in crate::disk) file: Option<FileKey>,
}

/// A file of any type.
#[derive(Clone, Debug, Default)]
pub(in crate::disk) struct File {
    pub(super) access: Access,
    pub(super) modified: Option<SystemTime>,
    size: u64,
    /// Beyond the size there are only zeros.
    pages: Pages,
    /// The names in the file, if it is a directory.
    names: BTreeMap<OsString, FileKey>,
    /// Where the file points, if it is a symbolic link.
    target: PathBuf,
}

impl File {
    /// The file at this path, without its content.
    pub(in crate::disk) fn empty(path: &Path, metadata: &Metadata) -> io::Result<File> {
        let target = metadata.is_symlink().then(|| path.read_link());
        Ok(File {
            access: Access::of(metadata),
            modified: metadata.modified().ok(),
            target: target.transpose()?.unwrap_or_default(),
            ..File::default()
        })
    }

    pub(super) fn has_data(&self, page: u64) -> bool {
        self.pages.contains_key(&page)
    }

    pub(super) fn pages_with(&self, bytes: &Range<u64>) -> Pages {
        let pages = self.pages.range(pages_of(bytes));
        pages.map(|(&number, page)| (number, Arc::clone(page))).collect()
    }

    pub(super) fn resize(&mut self, size: u64) {
        self.restore(&(size..self.size), &Pages::new());
        self.size = size;
    }

    /// What lies beyond the size is left out.
    pub(super) fn write(&mut self, at: u64, data: &[u8]) {
        let written = at..self.size.min(at + data.len() as u64);
        for number in pages_of(&written) {
            let part = within_page(number, &written);
            let mut bytes = bytes_of(&self.pages, number).to_vec();
            let from = (number * PAGE + part.start as u64 - at) as usize;
            bytes[part.clone()].copy_from_slice(&data[from..from + part.len()]);
            let digest = OnceLock::new();
            match is_zero(&bytes) {
                true => self.pages.remove(&number),
                false => self.pages.insert(number, Arc::new(Page { bytes, digest })),
            };
        }
    }

    /// Gives these bytes the content that they have in other pages.
    pub(super) fn restore(&mut self, bytes: &Range<u64>, old: &Pages) {
        let both = self
            .pages
            .range(pages_of(bytes))
            .chain(old.range(pages_of(bytes)));
        for number in BTreeSet::from_iter(both.map(|(&number, _)| number)) {
            let part = within_page(number, bytes);
            match old.get(&number).filter(|_| part.len() == ZEROS.len()) {
                Some(page) => drop(self.pages.insert(number, Arc::clone(page))),
                None => self.write(number * PAGE + part.start as u64, &bytes_of(old, number)[part]),
            }
        }
    }

    fn write_to(&self, path: &Path) -> io::Result<()> {
        let (file, mut run) = (fs::File::create_new(path)?, Vec::new());
        for (&number, page) in &self.pages {
            run.extend_from_slice(&page.bytes);
            if !self.has_data(number + 1) || run.len() >= 1 << 16 {
                file.write_all_at(&run, (number + 1) * PAGE - run.len() as u64)?;
                run.clear();
            }
        }
        file.set_len(self.size)?;
        self.modified.map_or(Ok(()), |time| file.set_modified(time))
    }
}

fn bytes_of(pages: &Pages, number: u64) -> &[u8] {
    pages.get(&number).map_or(&ZEROS, |page| &page.bytes)
}

fn within_page(number: u64, bytes: &Range<u64>) -> Range<usize> {
    let start = number * PAGE;
    bytes.start.saturating_sub(start) as usize..(bytes.end - start).min(PAGE) as usize
}

/// A directory with all that is in it.
#[derive(Clone, Debug, Default)]
pub struct Tree {
    root: FileKey,
    /// All files, including those that have lost their names, since a power cut may give these back.
    files: BTreeMap<FileKey, Arc<File>>,
}

impl Tree {
    /// Reads a directory that nobody changes meanwhile.
    ///
    /// # Errors
    /// When that fails, or it is too large.
    pub fn read(folder: &Path) -> io::Result<Tree> {
        let mut tree = Tree::default();
        tree.root = tree.add(folder, &folder.metadata()?, &mut 0)?;
        Ok(tree)
    }

    fn add(&mut self, path: &Path, metadata: &Metadata, bytes: &mut usize) -> io::Result<FileKey> {
        let mut file = File::empty(path, metadata)?;
        if metadata.is_dir() {
            for entry in fs::read_dir(path)? {
                let entry = entry?;
                let key = self.add(&entry.path(), &entry.metadata()?, bytes)?;
                file.names.insert(entry.file_name(), key);
            }
        } else if metadata.is_file() {
            file.size = metadata.len();
            let open = fs::File::open(path)?;
            for start in (0..file.size).step_by(BYTES_MAX) {
                for (at, data) in pieces(&open, start, file.size.min(start + BYTES_MAX as u64))? {
                    file.write(at, &data);
                }
                if *bytes + file.pages.len() * ZEROS.len() > BYTES_MAX {
                    return Err(io::ErrorKind::FileTooLarge.into());
                }
            }
            *bytes += file.pages.len() * ZEROS.len();
        }
        let key = (metadata.dev(), metadata.ino());
        self.files.insert(key, Arc::new(file));
        Ok(key)
    }

    pub(super) fn bytes(&self) -> usize {
        self.files.values().map(|it| it.pages.len() * ZEROS.len()).sum()
    }

    pub(super) fn file(&mut self, key: FileKey) -> &mut File {
        Arc::make_mut(self.files.entry(key).or_default())
    }

    /// Returns what the name stood for before.
    pub(super) fn link(&mut self, link: Link) -> Link {
        let names = &mut self.file(link.directory).names;
        let file = match link.file {
            Some(file) => names.insert(link.name.clone(), file),
            None => names.remove(&link.name),
        };
        Link { file, ..link }
    }

    /// Each directory comes before what is in it.
    fn paths(&self) -> Vec<(PathBuf, FileKey, &File)> {
        let (mut paths, mut left) = (Vec::new(), vec![(PathBuf::new(), self.root)]);
        while let Some((path, key)) = left.pop() {
            let Some(file) = self.files.get(&key) else {
                continue;
            };
            left.extend(file.names.iter().map(|(name, &key)| (path.join(name), key)));
            paths.push((path, key, &**file));
        }
        paths
    }

    /// A hash that is equal for trees with the same names and contents.
    pub fn fingerprint(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        for (path, _, file) in self.paths() {
            (
                path.as_os_str(),
                file.access.mode & S_IFMT,
                file.size,
                file.target.as_os_str(),
            )
                .hash(&mut hasher);
            for (&number, page) in &file.pages {
                hasher.write_u64(number);
                hasher.write(&page.digest.get_or_init(|| Sha256::digest(&page.bytes).into())[..8]);
            }
        }
        hasher.finish()
    }

    /// Flips a bit in one of the files that match a pattern. Returns that file and the offset; `None` if none has data.
    pub fn flip_bit(&mut self, patterns: &[impl AsRef<str>], seed: u64) -> Option<(PathBuf, u64)> {
        let (rng, mut files) = (&mut random(seed, "bit"), self.paths());
        let matches = |path: &Path| {
            patterns
                .iter()
                .any(|it| FilePattern::new(it.as_ref()).matches(path))
        };
        files.retain(|(path, _, file)| !file.pages.is_empty() && matches(path));
        let (path, key, file) = files.choose(rng)?.clone();
        let (number, page) = file.pages.iter().choose(rng)?;
        // Zeros at the end of a page are mostly unused.
        let at = rng.random_range(0..=page.bytes.iter().rposition(|&byte| byte != 0)?);
        let (offset, byte) = (
            number * PAGE + at as u64,
            page.bytes[at] ^ (1 << rng.random_range(0..8)),
        );
        self.file(key).write(offset, &[byte]);
        Some((path, offset))
    }

    /// Replaces all that is in this folder.
    ///
    /// # Errors
    /// When a file can't be removed or written.
    pub fn write_to(&self, folder: &Path) -> io::Result<()> {
        for entry in Vec::from_iter(fs::read_dir(folder)?) {
            let entry = entry?;
            match entry.file_type()?.is_dir() {
                true => fs::remove_dir_all(entry.path())?,
                false => fs::remove_file(entry.path())?,
            }
        }
        let mut written = BTreeMap::new();
        for (path, key, file) in self.paths() {
            let (path, Access { mode, user, group }) = (folder.join(path), file.access);
            match (written.get(&key), mode & S_IFMT) {
                _ if key == self.root => {}
                (Some(first), _) => fs::hard_link(first, &path)?,
                (_, S_IFDIR) => fs::create_dir(&path)?,
                (_, S_IFLNK) => symlink(&file.target, &path)?,
                (_, S_IFREG) => file.write_to(&path)?,
                (_, other) => mknod(&path, SFlag::from_bits_truncate(other), Mode::empty(), 0)?,
            }
            lchown(&path, Some(user), Some(group))?;
            if mode & S_IFMT != S_IFLNK {
                fs::set_permissions(&path, Permissions::from_mode(mode & !S_IFMT))?;
            }
            written.insert(key, path);
        }
        Ok(())
    }
}
