//! YOUR ENGINE GOES HERE. Keep the public methods, and make them call your engine. Many threads call them at once.
//!
//! This engine has its entries in memory, and its changes in a log. A line of the log is a checksum and the words of some
//! changes, which a crash leaves whole or not at all. Writers take turns, and readers never wait for the disk.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

pub type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;
pub type Entry = (String, String);
/// A space, a key, and a value or `None` to delete the key.
pub type Write<'a> = (&'a str, &'a str, Option<&'a str>);

#[derive(Clone)]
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
    /// A writer copies the view if somebody still reads it.
    view: Mutex<Arc<View>>,
    log: Mutex<Log>,
    folder: PathBuf,
    options: Options,
}

struct Log {
    file: File,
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
            view: Mutex::new(Arc::new(view)),
            log: Mutex::new(log),
            folder: folder.to_owned(),
            options,
        })
    }

    pub fn view(&self) -> Arc<View> {
        self.view.lock().unwrap().clone()
    }

    pub fn snapshot(&self) -> Result<Arc<View>> {
        Ok(self.view())
    }

    /// Makes all of these writes or none.
    pub fn write(&self, batch: &[Write]) -> Result<()> {
        let log = self.log();
        let mut words = Vec::new();
        for &(space, key, value) in batch {
            self.view().space(space)?;
            words.extend(value.map_or(["delete", space, key, ""], |value| ["put", space, key, value]));
        }
        self.commit(log, &words)
    }

    /// Gets sorted and distinct keys of one space.
    pub fn load(&self, batch: &[Write]) -> Result<()> {
        self.write(batch)
    }

    pub fn delete_range(&self, space: &str, from: &str, to: &str) -> Result<()> {
        let log = self.log();
        let entries = self.view().range(space, from, to, false)?;
        let words = entries.iter().flat_map(|(key, _)| ["delete", space, key, ""]);
        self.commit(log, &Vec::from_iter(words))
    }

    pub fn clear(&self, space: &str) -> Result<()> {
        let log = self.log();
        self.view().space(space)?;
        self.commit(log, &["clear", space, "", ""])
    }

    pub fn create_space(&self, space: &str) -> Result<()> {
        self.commit(self.log(), &["create", space, "", ""])
    }

    pub fn drop_space(&self, space: &str) -> Result<()> {
        self.commit(self.log(), &["drop", space, "", ""])
    }

    pub fn sync(&self) -> Result<()> {
        or_exit(self.log().file.sync_all());
        Ok(())
    }

    pub fn compact(&self) -> Result<()> {
        let mut log = self.log();
        *log = or_exit(rewrite(&self.folder, &self.options, &self.view()));
        Ok(())
    }

    pub fn verify(&self) -> Result<()> {
        let _log = self.log();
        if replay(&self.folder, &self.options)? != *self.view() {
            return Err("the log differs from the memory".into());
        }
        Ok(())
    }

    pub fn close(self) -> Result<()> {
        Ok(self.log().file.sync_all()?)
    }

    /// Only the holder of the log changes the view.
    fn log(&self) -> MutexGuard<'_, Log> {
        self.log.lock().unwrap()
    }

    fn commit(&self, mut log: MutexGuard<Log>, words: &[&str]) -> Result<()> {
        if words.iter().any(|word| word.contains(['\t', '\n'])) {
            return Err("the log can't hold a tab or a line break".into());
        }
        or_exit(append(&log.file, &self.options, words));
        if self.options.synced {
            or_exit(log.file.sync_all());
        }
        Arc::make_mut(&mut self.view.lock().unwrap()).apply(words);
        log.writes += 1;
        if log.writes >= self.options.compact_after {
            *log = or_exit(rewrite(&self.folder, &self.options, &self.view()));
        }
        Ok(())
    }
}

/// A line has a break at each end, so that no damaged byte can join two lines.
fn append(mut file: &File, options: &Options, words: &[&str]) -> io::Result<()> {
    file.write_all(format!("\n{}\n", line(options, words)).as_bytes())
}

fn line(options: &Options, words: &[&str]) -> String {
    let polynomial: u32 = match options.checksum.as_str() {
        "crc32c" => 0x82f6_3b78,
        _ => 0xedb8_8320,
    };
    let add = |sum, byte| (0..8).fold(sum ^ u32::from(byte), |it, _| (it >> 1) ^ ((it & 1) * polynomial));
    let text = words.join("\t");
    format!("{:08x}\t{text}", !text.bytes().fold(!0, add))
}

/// The log ends at its first bad line, as no write may outlive an earlier one. But a crash tears only what was not synced.
fn replay(folder: &Path, options: &Options) -> Result<View> {
    let bytes = match fs::read(folder.join("log")) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(View::default()),
        read => read?,
    };
    let (mut view, mut has_begun, mut has_ended) = (View::default(), false, false);
    let text = String::from_utf8_lossy(&bytes);
    for found in text.split('\n').filter(|it| !it.is_empty()) {
        let words = Vec::from_iter(found.split('\t').skip(1));
        if found != line(options, &words) {
            has_ended = true;
        } else if !has_ended {
            view.apply(&words);
            has_begun = true;
        } else if options.synced {
            return Err("the log is damaged before its last line".into());
        }
    }
    if !has_begun {
        return Err("the log is damaged in its first line".into());
    }
    Ok(view)
}

/// Replaces the log by one that has each entry once.
fn rewrite(folder: &Path, options: &Options, view: &View) -> io::Result<Log> {
    let mut words = Vec::new();
    for (space, entries) in &view.0 {
        words.extend(["create", space, "", ""]);
        words.extend(entries.iter().flat_map(|(key, value)| ["put", space, key, value]));
    }
    let path = folder.join("log.new");
    let _ = fs::remove_file(&path); // a crash may have left one; if it stays, the next call fails
    let file = File::options().write(true).create_new(true).open(&path)?;
    append(&file, options, &words)?;
    file.sync_all()?; // the content must be durable before the name, and the name before any later write
    fs::rename(path, folder.join("log"))?;
    File::open(folder)?.sync_all()?;
    Ok(Log { file, writes: 0 })
}

/// After a failed write or sync, only a recovery can tell what the files hold. So the process ends.
fn or_exit<T>(result: io::Result<T>) -> T {
    result.unwrap_or_else(|error| {
        eprintln!("{error}");
        std::process::exit(1)
    })
}
