//! The errors that a disk can be made to give.

use serde::{Deserialize, Serialize};

/// The error of a refused call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum IoError {
    Io = nix::libc::EIO as isize,
    NoSpace = nix::libc::ENOSPC as isize,
}

impl From<IoError> for std::io::Error {
    fn from(error: IoError) -> std::io::Error {
        std::io::Error::from_raw_os_error(error as i32)
    }
}
