//! Makes a sequence of calls on our disk, and cuts its power.

use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;

use nix::fcntl::OFlag;
use nix::libc::{FALLOC_FL_KEEP_SIZE, FALLOC_FL_PUNCH_HOLE};
use rustix::fs::RenameFlags;

use super::calls::{CELL, Call, How, Sequence, State, byte};
use crate::disk::file_operations::Descriptor;
use crate::disk::inode::Inode;
use crate::disk::recording::Replay;
use crate::disk::rules::{Event, Extent};
use crate::disk::tests::{FOR_EVER, PLAIN, Setup, contents, strict};

pub(super) fn bytes(cells: usize) -> u64 {
    (cells * CELL) as u64
}

pub(super) fn flags(how: How) -> OFlag {
    match how {
        How::Plain | How::Zeros => OFlag::empty(),
        How::Dsync => OFlag::O_DSYNC,
        How::Direct => OFlag::O_DIRECT,
    }
}

/// What is in a folder, whose files were created with these inodes. `None` if the sectors of a cell differ.
pub(super) fn look(folder: &Path, inodes: &[u64]) -> Option<State> {
    let mut state = State::default();
    for (name, content) in contents(folder) {
        let inode = folder.join(&name).metadata().unwrap().ino();
        let file = content
            .as_ref()
            .map(|_| inodes.iter().position(|&it| it == inode).unwrap());
        if let Some((file, content)) = file.zip(content) {
            let cells = content
                .chunks(CELL)
                .map(|cell| (cell == [cell[0]; CELL]).then_some(cell[0]));
            state.files.insert(file, cells.collect::<Option<_>>()?);
        }
        state.names.insert(name, file);
    }
    Some(state)
}

fn disk(sequence: &Sequence, is_strict: bool) -> Setup {
    let setup = if is_strict { strict() } else { Setup::new(FOR_EVER) };
    setup.volume.log.lock().set_ticking(sequence.is_ticking);
    setup
}

/// Makes so many of the calls. Returns the files that they create, and the position after each if the disk is recorded.
fn make(setup: &Setup, sequence: &Sequence, count: usize) -> (Vec<Arc<Inode>>, Vec<usize>) {
    let (volume, mut files, mut marks) = (&setup.volume, Vec::new(), Vec::new());
    for (position, (call, state)) in sequence.calls[..count].iter().zip(&sequence.states).enumerate() {
        let (file, place) = (|name| &files[state.file(name)], |name| setup.place(name));
        let allocate = |name, cells: Range<usize>, mode| {
            volume.allocate(file(name), bytes(cells.start), bytes(cells.len()), mode)
        };
        let note = |name, event| {
            volume.note(file(name), event);
            Ok(())
        };
        let done = match call.clone() {
            Call::Create(name) => {
                let place = place(name);
                volume
                    .create(&place.directory, &place.name, 0o644)
                    .map(|_| files.push(setup.inode(name)))
            }
            Call::Mkdir(name) => volume.make_directory(&volume.root, name.as_ref(), 0o755),
            Call::Rmdir(name) => volume.remove(&volume.root, name.as_ref(), true),
            Call::Unlink(name) => volume.remove(&place(name).directory, &place(name).name, false),
            Call::Link(from, to) => volume.make_link(file(from), &place(to).directory, &place(to).name),
            Call::Rename(from, to) => volume.rename(&place(from), &place(to), RenameFlags::empty()),
            Call::Exchange(one, other) => volume.rename(&place(one), &place(other), RenameFlags::EXCHANGE),
            Call::Write(name, cells, how) => {
                let by = Descriptor {
                    flags: flags(how),
                    ..PLAIN
                };
                volume.write(
                    file(name),
                    bytes(cells.start),
                    &vec![byte(position, how); cells.len() * CELL],
                    by,
                )
            }
            Call::Truncate(name, size) => volume.set_size(file(name), bytes(size)),
            Call::Allocate(name, cells) => allocate(name, cells, 0),
            Call::Reserve(name, cells) => allocate(name, cells, FALLOC_FL_KEEP_SIZE),
            Call::Punch(name, cells) => allocate(name, cells, FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE),
            Call::Chmod(name) => note(name, Event::Touched),
            Call::Close(name) => note(name, Event::Closed),
            Call::Fsync(name) => volume.sync_file(file(name), false),
            Call::Fdatasync(name) => volume.sync_file(file(name), true),
            Call::SyncDirectory(name) => volume.sync_directory(&setup.inode(name)),
            Call::Syncfs => {
                volume.sync_everything();
                Ok(())
            }
        };
        done.unwrap();
        marks.extend(volume.mark());
    }
    (files, marks)
}

pub(super) fn cut(sequence: &Sequence, is_strict: bool, extent: Extent) -> Option<State> {
    let setup = disk(sequence, is_strict);
    let (files, _) = make(&setup, sequence, sequence.calls.len());
    setup.cut_to(extent);
    look(
        &setup.data(),
        &Vec::from_iter(files.iter().map(|file| file.key.1)),
    )
}

#[test]
fn a_recording_gives_what_a_crash_of_the_disk_itself_leaves() {
    let copy = tempfile::tempdir().unwrap();
    for seed in super::seeds(0..100) {
        let (sequence, is_strict) = (Sequence::draw(seed), seed % 2 == 0);
        let (recorded, count) = (disk(&sequence, is_strict), sequence.calls.len());
        recorded.volume.begin_recording();
        let (_, marks) = make(&recorded, &sequence, count);
        let recording = recorded.volume.recording.lock().take().unwrap();
        for (calls, loss) in [
            (count, None),
            (count, Some(Extent::Unwritten(seed))),
            (count, Some(Extent::Scattered(seed))),
            (count - 3, Some(Extent::Scattered(!seed))),
        ] {
            let setup = disk(&sequence, is_strict);
            make(&setup, &sequence, calls);
            loss.into_iter().for_each(|extent| drop(setup.cut_to(extent)));
            let tree = Replay::new(&recording).crash(marks[calls - 1], loss);
            tree.write_to(copy.path()).unwrap();
            let is_same = contents(copy.path()) == contents(&setup.data());
            assert!(
                is_same,
                "seed {seed}: {loss:?} after {:?}",
                &sequence.calls[..calls]
            );
        }
    }
}
