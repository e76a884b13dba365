//! Files of records that survive a power cut. Each file has a thread that writes it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{ErrorKind, Result, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, mpsc};
use std::thread;
use std::time::Duration;

use super::{Event, Inbox};
use crate::io::{Change, Write};
use crate::{Input, WriteId};

const DELAY: Duration = Duration::from_millis(2);

pub(super) struct Disk {
    folder: PathBuf,
    writers: Mutex<BTreeMap<String, mpsc::Sender<Write>>>,
    pending: Arc<Pending>,
}

/// The writes that are not durable yet.
struct Pending {
    writes: Mutex<BTreeSet<WriteId>>,
    changed: Condvar,
    inbox: Inbox,
}

impl Pending {
    fn begin(&self, write: WriteId) {
        self.writes.lock().unwrap().insert(write);
    }

    fn end(&self, write: WriteId) {
        self.writes.lock().unwrap().remove(&write);
        self.changed.notify_all();
        let _ = self.inbox.send(Event::Input(Input::Stored(write)));
    }
}

impl Disk {
    pub fn new(folder: PathBuf, inbox: Inbox) -> Self {
        let pending = Pending {
            writes: Mutex::default(),
            changed: Condvar::new(),
            inbox,
        };
        Self {
            folder,
            writers: Mutex::default(),
            pending: Arc::new(pending),
        }
    }

    pub fn records(&self, name: &str) -> Vec<Vec<u8>> {
        let path = self.folder.join(name);
        let mut writers = self.writers.lock().unwrap();
        if !writers.contains_key(name) {
            writers.insert(name.to_owned(), self.open(path.clone()));
        }
        or_exit(&path, read_records(&path))
    }

    pub fn write(&self, name: String, write: Write) {
        self.pending.begin(write.id);
        let mut writers = self.writers.lock().unwrap();
        let writer = writers
            .entry(name)
            .or_insert_with_key(|name| self.open(self.folder.join(name)));
        writer.send(write).expect("a writer never ends");
    }

    pub fn delay(&self, id: WriteId) {
        self.pending.begin(id);
        let pending = self.pending.clone();
        thread::spawn(move || {
            thread::sleep(DELAY);
            pending.end(id);
        });
    }

    pub fn wait_for(&self, write: WriteId) {
        let writes = self.pending.writes.lock().unwrap();
        drop(self.pending.changed.wait_while(writes, |it| it.contains(&write)));
    }

    fn open(&self, path: PathBuf) -> mpsc::Sender<Write> {
        // A new file drops a torn tail. It also makes durable what a failed sync has left only in the cache.
        let records = or_exit(&path, read_records(&path));
        let mut file = or_exit(&path, replace(&path, &encode(&records)));
        let (writer, writes) = mpsc::channel::<Write>();
        let pending = self.pending.clone();
        thread::spawn(move || {
            for write in writes {
                or_exit(&path, store(&mut file, &path, write.change));
                pending.end(write.id);
            }
        });
        writer
    }
}

/// An error of the disk ends the process, since nobody knows what a failed write has left there.
fn or_exit<T>(path: &Path, result: Result<T>) -> T {
    result.unwrap_or_else(|error| crate::fail(format_args!("{}: {error}", path.display())))
}

fn store(file: &mut File, path: &Path, change: Change) -> Result<()> {
    match change {
        Change::Append(record) => {
            file.write_all(&encode(&[record]))?;
            file.sync_data()?;
        }
        Change::Replace(records) => *file = replace(path, &encode(&records))?,
    }
    Ok(())
}

pub(super) fn read(path: &Path) -> Result<Option<Vec<u8>>> {
    match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// Replaces a file atomically and durably, and returns it open at its end.
pub(super) fn replace(path: &Path, content: &[u8]) -> Result<File> {
    let draft = path.with_added_extension("new");
    // After an interrupted rename, the disk may still know an old draft as the real file, so it is not reused.
    if draft.try_exists()? {
        fs::remove_file(&draft)?;
    }
    let mut file = File::create_new(&draft)?;
    file.write_all(content)?;
    file.sync_all()?;
    fs::rename(draft, path)?;
    File::open(path.with_file_name("."))?.sync_all()?;
    Ok(file)
}

fn read_records(path: &Path) -> Result<Vec<Vec<u8>>> {
    Ok(decode(&read(path)?.unwrap_or_default()).collect())
}

/// Puts a length and a checksum before each record.
fn encode(records: &[Vec<u8>]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for record in records {
        bytes.extend((record.len() as u64).to_le_bytes());
        bytes.extend(checksum(record));
        bytes.extend(record);
    }
    bytes
}

/// The records before the first torn one. Each was synced before the next was begun.
fn decode(mut bytes: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    std::iter::from_fn(move || {
        let (length, rest) = bytes.split_first_chunk()?;
        let (sum, rest) = rest.split_first_chunk()?;
        let (record, rest) = rest.split_at_checked(u64::from_le_bytes(*length).try_into().ok()?)?;
        bytes = rest;
        (*sum == checksum(record)).then(|| record.to_vec())
    })
}

/// The sum is inverted so that a run of zeros is no valid empty record.
fn checksum(record: &[u8]) -> [u8; 4] {
    (!crc32fast::hash(record)).to_le_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_torn_or_zeroed_tail_is_no_record() {
        let records = [b"first".to_vec(), b"second".to_vec()];
        let bytes = encode(&records);
        assert_eq!(
            decode(&bytes[..bytes.len() - 1]).collect::<Vec<_>>(),
            records[..1]
        );
        assert_eq!(
            decode(&[bytes, vec![0; 40]].concat()).collect::<Vec<_>>(),
            records
        );
    }
}
