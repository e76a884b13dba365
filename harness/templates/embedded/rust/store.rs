//! YOUR ENGINE GOES HERE. Keep the public methods, and make them call your engine. The server calls one at a time.
//!
//! This engine has its entries in memory, and its changes in a log. A line of the log is a checksum and the words of some
//! changes, which a crash leaves whole or not at all.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};

pub type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;
pub type Entry = (String, String);
/// A space, a key, and a value or `None` to delete the key.
pub type Write<'a> = (&'a str, &'a str, Option<&'a str>);

pub struct Options {
    /// Whether a write is durable when it returns.
    pub synced: bool,
    /// `crc32` or `crc32c`.
    pub checksum: String,
    /// The number of writes between compactions.
    pub compact_after: usize,
}

/// The reads, which the store and its snapshots have in common. Dropping a snapshot releases it.
#[derive(Clone, Default, PartialEq)]
pub struct View(BTreeMap<String, BTreeMap<String, String>>);

impl View {
    pub fn get(&self, space: &str, key: &str) -> Result<Option<String>> {
        Ok(self.space(space)?.get(key).cloned())
    }

    pub fn scan(&self, space: &str) -> Result<Vec<Entry>> {
        Ok(self.space(space)?.clone().into_iter().collect())
    }

    pub fn range(&self, space: &str, from: &str, to: &str, reverse: bool) -> Result<Vec<Entry>> {
        let bounds = from.to_owned()..to.max(from).to_owned(); // a map panics if the end comes first
        let entries = self.space(space)?.range(bounds);
        let mut entries = Vec::from_iter(entries.map(|(key, value)| (key.clone(), value.clone())));
        if reverse {
            entries.reverse();
        }
        Ok(entries)
    }

    pub fn spaces(&self) -> Result<Vec<String>> {
        Ok(self.0.keys().cloned().collect())
    }

    fn space(&self, space: &str) -> Result<&BTreeMap<String, String>> {
        Ok(self.0.get(space).ok_or("no such space")?)
    }

    /// Each change is four words: what to do, a space, a key and a value.
    fn apply(&mut self, words: &[&str]) {
        for change in words.chunks_exact(4) {
            let entries = self.0.entry(change[1].to_owned()).or_default(); // `create` needs no more
            match *change {
                ["put", _, key, value] => _ = entries.insert(key.to_owned(), value.to_owned()),
                ["delete", _, key, _] => _ = entries.remove(key),
                ["clear", ..] => entries.clear(),
                ["drop", space, ..] => _ = self.0.remove(space),
                _ => {}
            }
        }
    }
}

pub struct Store {
    view: View,
    folder: PathBuf,
    options: Options,
    log: File,
    /// Since the last compaction.
    writes: usize,
}

impl Store {
    /// Opens the store, or recovers it after a crash. Keep all files in this folder: faults strike only there.
    pub fn open(folder: &Path, options: Options) -> Result<Store> {
        let view = replay(folder, &options)?;
        // Nobody may read what a power cut can still undo. Syncing the old log would not do: its end may be torn, and what
        // a failed sync has left in the cache is never written. So a new log replaces it.
        File::open(folder)?.sync_all()?;
        let log = rewrite(folder, &options, &view)?;
        Ok(Store {
            view,
            folder: folder.to_owned(),
            options,
            log,
            writes: 0,
        })
    }

    pub fn view(&self) -> &View {
        &self.view
    }

    pub fn snapshot(&self) -> Result<View> {
        Ok(self.view.clone())
    }

    /// Makes all of these writes or none.
    pub fn write(&mut self, batch: &[Write]) -> Result<()> {
        let mut words = Vec::new();
        for &(space, key, value) in batch {
            self.view.space(space)?;
            words.extend(value.map_or(["delete", space, key, ""], |value| ["put", space, key, value]));
        }
        self.commit(&words)
    }

    /// Gets sorted and distinct keys of one space.
    pub fn load(&mut self, batch: &[Write]) -> Result<()> {
        self.write(batch)
    }

    pub fn delete_range(&mut self, space: &str, from: &str, to: &str) -> Result<()> {
        let entries = self.view.range(space, from, to, false)?;
        let deletions = entries.iter().map(|(key, _)| (space, key.as_str(), None));
        self.write(&Vec::from_iter(deletions))
    }

    pub fn clear(&mut self, space: &str) -> Result<()> {
        self.view.space(space)?;
        self.commit(&["clear", space, "", ""])
    }

    pub fn create_space(&mut self, space: &str) -> Result<()> {
        self.commit(&["create", space, "", ""])
    }

    pub fn drop_space(&mut self, space: &str) -> Result<()> {
        self.commit(&["drop", space, "", ""])
    }

    pub fn sync(&mut self) -> Result<()> {
        or_exit(self.log.sync_all());
        Ok(())
    }

    pub fn compact(&mut self) -> Result<()> {
        self.log = or_exit(rewrite(&self.folder, &self.options, &self.view));
        self.writes = 0;
        Ok(())
    }

    pub fn verify(&self) -> Result<()> {
        if replay(&self.folder, &self.options)? != self.view {
            return Err("the log differs from the memory".into());
        }
        Ok(())
    }

    pub fn close(mut self) -> Result<()> {
        self.sync()
    }

    fn commit(&mut self, words: &[&str]) -> Result<()> {
        if words.iter().any(|word| word.contains(['\t', '\n'])) {
            return Err("the log can't hold a tab or a line break".into());
        }
        or_exit(self.log.write_all(line(&self.options, words).as_bytes()));
        if self.options.synced {
            self.sync()?;
        }
        self.view.apply(words);
        self.writes += 1;
        if self.writes >= self.options.compact_after {
            self.compact()?;
        }
        Ok(())
    }
}

fn line(options: &Options, words: &[&str]) -> String {
    let polynomial: u32 = match options.checksum.as_str() {
        "crc32c" => 0x82f6_3b78,
        _ => 0xedb8_8320,
    };
    let add = |sum, byte| (0..8).fold(sum ^ u32::from(byte), |it, _| (it >> 1) ^ ((it & 1) * polynomial));
    let text = words.join("\t");
    format!("{:08x}\t{text}\n", !text.bytes().fold(!0, add))
}

/// The log ends at its first damaged line. Later lines may have survived, but no write may outlive an earlier one.
fn replay(folder: &Path, options: &Options) -> io::Result<View> {
    let bytes = match fs::read(folder.join("log")) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        read => read?,
    };
    let mut view = View::default();
    for found in String::from_utf8_lossy(&bytes).split_inclusive('\n') {
        let words = Vec::from_iter(found.trim_end_matches('\n').split('\t').skip(1));
        if found != line(options, &words) {
            break;
        }
        view.apply(&words);
    }
    Ok(view)
}

/// Replaces the log by one that has each entry once.
fn rewrite(folder: &Path, options: &Options, view: &View) -> io::Result<File> {
    let mut words = Vec::new();
    for (space, entries) in &view.0 {
        words.extend(["create", space, "", ""]);
        words.extend(entries.iter().flat_map(|(key, value)| ["put", space, key, value]));
    }
    let path = folder.join("log.new");
    let _ = fs::remove_file(&path); // a crash may have left one; if it stays, the next call fails
    let mut log = File::options().write(true).create_new(true).open(&path)?;
    log.write_all(line(options, &words).as_bytes())?;
    log.sync_all()?; // the content must be durable before the name, and the name before any later write
    fs::rename(path, folder.join("log"))?;
    File::open(folder)?.sync_all()?;
    Ok(log)
}

/// After a failed write or sync, only a recovery can tell what the files hold. So the process ends.
fn or_exit<T>(result: io::Result<T>) -> T {
    result.unwrap_or_else(|error| {
        eprintln!("{error}");
        std::process::exit(1)
    })
}
