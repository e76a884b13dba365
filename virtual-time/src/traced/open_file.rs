//! What a descriptor of a node stands for.

use std::os::fd::OwnedFd;
use std::sync::Arc;

use crate::network::SocketId;

/// The last two have our copy of the descriptor.
#[derive(Clone, Debug)]
pub(super) enum Open {
    /// A regular file or a directory, which never blocks. We keep no copy, since closing that would be a call to the node's disk.
    Stored,
    /// A file whose content we make up.
    MadeUp,
    /// A socket that the [network](crate::network) carries.
    Carried(SocketId, Arc<OwnedFd>),
    Kernel(Kind, Arc<OwnedFd>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Pipe {
        inode: u64,
        has_name: bool,
    },
    Socket {
        inode: u64,
        is_stream: bool,
    },
    Timer,
    /// An eventfd.
    Counter,
    Epoll,
    Other,
}

impl Kind {
    /// Whether only a call of its own node that we see can make it ready. For an epoll, that also depends on what is in it.
    pub(super) fn is_predictable(self) -> bool {
        matches!(
            self,
            Kind::Pipe { has_name: false, .. } | Kind::Timer | Kind::Counter | Kind::Epoll
        )
    }
}

/// What may have happened to the files of a node.
#[derive(Debug, Default)]
pub(super) struct FileChanges {
    /// The count grows whenever a [predictable](Kind::is_predictable) file may have become ready. Until then, polling it again is in vain.
    pub(super) count: u64,
    /// Whether a file that is not predictable was ever in one of its epolls.
    pub(super) has_unpredictable: bool,
    /// Whether the last descriptor of a socket may be gone.
    pub(super) may_have_closed: bool,
}
