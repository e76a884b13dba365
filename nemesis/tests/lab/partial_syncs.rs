//! Syncs that leave a part of a file unwritten, through the kernel: it asks FUSE for the same fsync as for a whole file.

use std::fs::File;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;

use nix::libc;
use partita_generator::settings::Value;

use crate::disks::{ask, beneath};
use crate::fixture::Fixture;

/// The argument on which this program calls [`write`].
pub(crate) const COMMAND: &str = "partial-syncs";
const PAGE: usize = 4096;

pub(crate) async fn run_scenario(fixture: &Fixture) {
    println!("  syncs of a part");
    let folder = fixture.cluster().folder(0).join("data");
    // In a process of its own: one that maps a file of a disk that it serves may wait for itself.
    let mut writer = std::process::Command::new(std::env::current_exe().unwrap());
    writer.arg(COMMAND).arg(folder);
    let status = tokio::task::spawn_blocking(move || writer.status());
    assert!(status.await.unwrap().unwrap().success());

    let on = [("on", Value::Text("fsync".into()))];
    let errors = fixture.inject_with("io-errors", "n1", 799, 1, &on).await;
    assert_eq!(ask(fixture, 0, "write retried 10 r").await, "done");
    assert!(ask(fixture, 0, "sync retried").await.contains("os error 5"));
    fixture.heal(errors).await;
    assert_eq!(ask(fixture, 0, "sync retried").await, "done");
    assert_eq!(ask(fixture, 0, "read retried").await, "r".repeat(10));

    let cut = fixture.inject("power-cut", "n1", 800, 1).await;
    for (name, pages) in [
        ("dsync", [1, 3, 1]),
        ("dsync-then-fsync", [2, 3, 2]),
        ("msync", [1, 3, 1]),
    ] {
        let left = std::fs::read(fixture.cluster().data(0).join(name)).unwrap();
        assert!(
            left == pages.map(|byte| [byte; PAGE]).concat(),
            "{name}: {}",
            cut.evidence
        );
    }
    assert_eq!(beneath(fixture, 0)["retried"], [0; 10]);
    fixture.heal(cut).await;
}

pub(crate) fn write(folder: &Path) {
    for name in ["dsync", "dsync-then-fsync"] {
        let file = with_unsynced_ends(&folder.join(name));
        let mut options = File::options();
        let synced = options
            .write(true)
            .custom_flags(libc::O_DSYNC)
            .open(folder.join(name));
        synced.unwrap().write_all_at(&[3; PAGE], PAGE as u64).unwrap();
        if name != "dsync" {
            file.sync_data().unwrap();
        }
    }
    msync_the_middle(&with_unsynced_ends(&folder.join("msync")));
}

/// Three durable pages of ones, of which the first and the last were overwritten with twos.
fn with_unsynced_ends(path: &Path) -> File {
    let file = File::create_new(path).unwrap();
    file.write_all_at(&[1; 3 * PAGE], 0).unwrap();
    file.sync_all().unwrap();
    for page in [0, 2] {
        file.write_all_at(&[2; PAGE], page * PAGE as u64).unwrap();
    }
    file
}

#[expect(
    unsafe_code,
    reason = "it writes within its own mapping, and then removes that"
)]
fn msync_the_middle(file: &File) {
    let access = libc::PROT_READ | libc::PROT_WRITE;
    unsafe {
        let start = libc::mmap(
            std::ptr::null_mut(),
            3 * PAGE,
            access,
            libc::MAP_SHARED,
            file.as_raw_fd(),
            0,
        );
        assert_ne!(start, libc::MAP_FAILED);
        let middle = start.cast::<u8>().add(PAGE);
        middle.write_bytes(3, PAGE);
        assert_eq!(libc::msync(middle.cast(), PAGE, libc::MS_SYNC), 0);
        libc::munmap(start, 3 * PAGE);
    }
}
