//! Goes through a recording, and says what a crash would leave. It touches no file.

use super::tree::{Link, Pages, Tree};
use super::{Entry, Recording};
use crate::disk::Options;
use crate::disk::rules::{Change, Extent, PAGE, Record, UndoLog};
use crate::disk::undo_record::NAME_BYTES;

/// A recording up to some position.
#[derive(Debug)]
pub struct Replay<'a> {
    recording: &'a Recording,
    position: usize,
    /// What the node sees.
    tree: Tree,
    log: UndoLog<Pages, Vec<Link>>,
}

impl<'a> Replay<'a> {
    /// At its beginning.
    pub fn new(recording: &'a Recording) -> Replay<'a> {
        Replay {
            recording,
            position: 0,
            tree: Tree::default(),
            log: UndoLog::new(Options::default()),
        }
    }

    /// What a crash at this position leaves: a power cut that loses so much, or else a kill. It is quickest for ascending positions.
    ///
    /// Only a mark knows which pages a failed fsync has left unwritten.
    pub fn crash(&mut self, position: usize, loss: Option<Extent>) -> Tree {
        if position < self.position {
            *self = Replay::new(self.recording);
        }
        let entries = &self.recording.entries[..position];
        for (ms, entry) in &entries[std::mem::replace(&mut self.position, position)..] {
            self.log.advance_to(*ms);
            self.take(entry);
            self.log.take_durable();
        }
        let mut tree = self.tree.clone();
        let Some(extent) = loss else { return tree };
        let cut = self.log.clone().cut(extent);
        for (&key, &size) in &cut.sizes {
            tree.file(key).resize(size);
        }
        for change in cut.lost.into_iter().rev() {
            match change {
                Change::Data(key, Record { edit, undo }) => {
                    for part in edit.pending.within(&(0..cut.sizes[&key])) {
                        tree.file(key).restore(&part, &undo);
                    }
                }
                Change::Name(links) => links.into_iter().for_each(|link| drop(tree.link(link))),
            }
        }
        if let Some((_, Entry::Mark(failed))) = entries.last() {
            for (key, page, bytes) in failed {
                tree.file(*key).write(page * PAGE, bytes);
            }
        }
        tree
    }

    fn take(&mut self, entry: &Entry) {
        let Replay { tree, log, .. } = self;
        match entry {
            Entry::Whole(whole, empty) => (*tree, *log) = (whole.clone(), (**empty).clone()),
            Entry::Edit {
                key,
                edit,
                data,
                undo_bytes,
                time,
            } => {
                let file = tree.file(*key);
                let record = Record {
                    edit: edit.clone(),
                    undo: file.pages_with(&edit.bytes),
                };
                log.push_edit(*key, *undo_bytes, record, |_, page| file.has_data(page));
                file.resize(edit.new_size());
                match data.is_empty() {
                    true => file.restore(&edit.bytes, &Pages::new()),
                    false => file.write(edit.bytes.start, data),
                }
                file.modified = Some(*time);
            }
            Entry::NewFile(key, file) => *tree.file(*key) = (**file).clone(),
            Entry::Access(key, access) => tree.file(*key).access = *access,
            Entry::Names {
                links,
                directories,
                is_barrier,
            } => {
                let undo = links.iter().map(|link| tree.link(link.clone())).collect();
                log.push_name(*directories, *is_barrier, NAME_BYTES, undo);
            }
            Entry::Event(key, event) => log.note(*key, *event),
            Entry::SyncedFile {
                key,
                bytes,
                data_only,
                begun,
            } => log.synced_file(*key, bytes, *data_only, *begun),
            Entry::SyncedDirectory(key, begun) => log.synced_directory(*key, *begun),
            Entry::SyncedEverything => log.synced_everything(),
            Entry::Start | Entry::Call(_) | Entry::Return(_) | Entry::Mark(_) => {}
        }
    }
}
