//! The rules of our disks: when a change is durable, and what a power cut leaves of the others. They touch no file and read no
//! clock. `docs/reference/faults.md` has them as tables, and `linux_tests` holds them to real file systems.
//!
//! | module | says |
//! |---|---|
//! | `edit` | what a call changes in a file |
//! | `ext4` | what of that ext4 puts into its journal, and which syncs commit the journal |
//! | `undo_log` | what is not durable yet, under the rules of ext4 or, on a *strict* disk, under those of POSIX |
//! | `cut` | what survives of that |

mod cut;
mod edit;
mod ext4;
mod ranges;
mod undo_log;

pub(super) use cut::Cut;
pub use cut::Extent;
pub(crate) use edit::SECTOR;
pub(super) use edit::{ALL, Edit, FileKey, PAGE, pages_of};
pub(super) use ext4::Event;
pub(super) use undo_log::{Change, Moment, Record, UndoLog};
