//! Makes a sequence of calls on a real file system in an image, and shuts that down without writing its journal or its pages.

use std::fs::{self, File, Permissions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use nix::mount::{MsFlags, mount, umount};
use nix::time::ClockId;
use rustix::fs::{CWD, FallocateFlags, RenameFlags, fallocate, renameat_with};

use super::calls::{CELL, Call, PRELUDE, Sequence, State, byte};
use super::ours::{bytes, flags, look};

pub(super) struct Image {
    kind: &'static str,
    options: &'static str,
    folder: PathBuf,
    device: PathBuf,
    /// The kernel frees the loop device when this is closed, however the test ends.
    _held: File,
}

fn run(command: &str, paths: &[&Path]) -> io::Result<String> {
    let words = Vec::from_iter(command.split(' '));
    let failed = |why: &str| io::Error::other(format!("{}: {why}", words[0]));
    let output = Command::new(words[0]).args(&words[1..]).args(paths).output();
    let output = output.map_err(|error| failed(&error.to_string()))?;
    match output.status.success() {
        true => Ok(String::from_utf8_lossy(&output.stdout).trim().into()),
        false => Err(failed(&String::from_utf8_lossy(&output.stderr))),
    }
}

impl Image {
    /// Mounts memory over `home`, and an image below that. Call it in a mount namespace.
    pub(super) fn mount(kind: &'static str, home: &Path) -> io::Result<Image> {
        let (make, options, size) = match kind {
            // No timer commits the journal, however slow the test is.
            "ext4" => (
                "mkfs.ext4 -q -T default -b 4096 -E lazy_itable_init=0",
                "commit=600",
                64 << 20,
            ),
            _ => ("mkfs.xfs -q", "nouuid", 320 << 20),
        };
        run("xfs_io -V", &[])?;
        run("mount -t tmpfs tmpfs", &[home])?;
        let (image, folder) = (home.join("image"), home.join("mounted"));
        fs::create_dir(&folder)?;
        File::create(&image)?.set_len(size)?;
        run(make, &[&image])?;
        run(&format!("mount -t {kind} -o loop,{options}"), &[&image, &folder])?;
        let device = PathBuf::from(run("findmnt -n -o SOURCE", &[&folder])?);
        Ok(Image {
            kind,
            options,
            folder,
            _held: File::open(&device)?,
            device,
        })
    }

    pub(super) fn cut(&self, sequence: &Sequence) -> io::Result<State> {
        let data = self.folder.join("data");
        fs::create_dir(&data)?;
        // Closing a descriptor is a call of its own, so all stay open until the cut.
        let (mut open, mut inodes) = (Vec::new(), Vec::new());
        for (position, call) in sequence.calls.iter().enumerate() {
            if sequence.is_ticking && position >= PRELUDE.len() {
                wait_for_tick()?;
            }
            open.extend(perform(&data, position, call.clone())?);
            if let Call::Create(name) = call {
                inodes.push(data.join(name).metadata()?.ino());
            }
        }
        run("xfs_io -x -c shutdown", &[&self.folder])?;
        drop(open);
        umount(&self.folder)?;
        mount(
            Some(&self.device),
            &self.folder,
            Some(self.kind),
            MsFlags::empty(),
            Some(self.options),
        )?;
        let left = look(&data, &inodes).expect("whole cells");
        fs::remove_dir_all(data).map(|()| left)
    }
}

fn wait_for_tick() -> nix::Result<()> {
    let began = ClockId::CLOCK_MONOTONIC.now()?;
    while ClockId::CLOCK_MONOTONIC_COARSE.now()? <= began {
        std::thread::sleep(Duration::from_millis(2));
    }
    Ok(())
}

/// Returns the descriptor that it has opened for the call.
fn perform(data: &Path, position: usize, call: Call) -> io::Result<Option<File>> {
    #[repr(align(4096))]
    struct Aligned([u8; 16 * CELL]);
    let at = |name| data.join(name);
    let with = |name, flags, work: &dyn Fn(&File) -> io::Result<()>| {
        let file = File::options().write(true).custom_flags(flags).open(at(name))?;
        work(&file).map(|()| Some(file))
    };
    let allocate = |name, cells: Range<usize>, mode| {
        with(name, 0, &|file| {
            Ok(fallocate(file, mode, bytes(cells.start), bytes(cells.len()))?)
        })
    };
    match call {
        Call::Mkdir(name) => fs::create_dir(at(name))?,
        Call::Rmdir(name) => fs::remove_dir(at(name))?,
        Call::Unlink(name) => fs::remove_file(at(name))?,
        Call::Link(from, to) => fs::hard_link(at(from), at(to))?,
        Call::Rename(from, to) => fs::rename(at(from), at(to))?,
        Call::Exchange(one, other) => renameat_with(CWD, at(one), CWD, at(other), RenameFlags::EXCHANGE)?,
        Call::Chmod(name) => fs::set_permissions(at(name), Permissions::from_mode(0o600))?,
        Call::Close(name) => drop(File::options().write(true).open(at(name))?),
        Call::SyncDirectory(name) => File::open(at(name))?.sync_all()?,
        Call::Syncfs => nix::unistd::syncfs(File::open(data)?)?,
        Call::Create(name) => return File::create_new(at(name)).map(Some),
        Call::Write(name, cells, how) => {
            let buffer = Aligned([byte(position, how); 16 * CELL]);
            return with(name, flags(how).bits(), &|file| {
                file.write_all_at(&buffer.0[..cells.len() * CELL], bytes(cells.start))
            });
        }
        Call::Truncate(name, size) => return with(name, 0, &|file| file.set_len(bytes(size))),
        Call::Allocate(name, cells) => return allocate(name, cells, FallocateFlags::empty()),
        Call::Reserve(name, cells) => return allocate(name, cells, FallocateFlags::KEEP_SIZE),
        Call::Punch(name, cells) => {
            return allocate(
                name,
                cells,
                FallocateFlags::KEEP_SIZE | FallocateFlags::PUNCH_HOLE,
            );
        }
        Call::Fsync(name) => return with(name, 0, &File::sync_all),
        Call::Fdatasync(name) => return with(name, 0, &File::sync_data),
    }
    Ok(None)
}
