//! Remembers what the descriptors of a process stand for, from their first use until they are closed. Asking the kernel at each call
//! would take three calls of our own.

use std::ops::RangeInclusive;
use std::sync::Arc;

use nix::sys::socket::{SockType, getsockopt, sockopt};
use partita_kernel::procfs;
use rustix::fs::FileType;

use super::file_calls::{is_made_up, path_of};
use super::open_file::{Kind, Open};
use super::state::{Call, Traced};
use super::waits::{After, Answer};
use crate::world::World;

impl Traced {
    /// A process has ended or started a program, either of which closes descriptors without a call.
    pub(super) fn forget_descriptors(&mut self, process: i32) {
        if let Some(process) = self.processes.get_mut(&process) {
            process.descriptors.clear();
        }
        self.file_changes.count += 1;
        self.file_changes.may_have_closed = true;
        self.hasten_retries();
    }

    /// `None` if its files can change unseen, as the pipes do that lead to our caller.
    pub(super) fn count_of_changes(&self) -> Option<u64> {
        (self.output.is_none() && !self.file_changes.has_unpredictable).then_some(self.file_changes.count)
    }

    /// Ends the sockets that it has closed, and notes whether the others have changed.
    pub(super) fn follow_sockets(&mut self, world: &mut World<'_>) {
        let Some(server) = &mut world.server else { return };
        if std::mem::take(&mut self.file_changes.may_have_closed) {
            server.network.look_at(server.host, self.now);
        }
        self.file_changes.count += u64::from(server.network.take_change(server.host));
    }
}

impl Call<'_, '_> {
    pub(super) fn open(&mut self, descriptor: u64) -> nix::Result<Open> {
        let process = self.node.processes.get(&self.process);
        if let Some(open) = process.and_then(|it| it.descriptors.get(&(descriptor as u32))) {
            return Ok(open.clone());
        }
        let open = self.examine(descriptor)?;
        self.remember(descriptor, open.clone());
        Ok(open)
    }

    /// The file on which a call may block. As on Linux, the call keeps that even if another thread closes the descriptor.
    pub(super) fn subject(&mut self, descriptor: u64) -> nix::Result<Open> {
        let open = match self.progress().subject.clone() {
            Some(open) => open,
            None => self.open(descriptor)?,
        };
        Ok(self.progress().subject.insert(open).clone())
    }

    pub(super) fn remember(&mut self, descriptor: u64, open: Open) {
        if let Some(process) = self.node.processes.get_mut(&self.process) {
            process.descriptors.insert(descriptor as u32, open);
        }
    }

    fn examine(&mut self, descriptor: u64) -> nix::Result<Open> {
        let (file, status) = self.file_and_status(descriptor)?;
        let (inode, path) = (status.st_ino, || path_of(&file).unwrap_or_default());
        let kind = match FileType::from_raw_mode(status.st_mode) {
            _ if is_made_up(&file, &status) => return Ok(Open::MadeUp),
            FileType::RegularFile | FileType::Directory => return Ok(Open::Stored),
            FileType::Fifo => Kind::Pipe {
                inode,
                has_name: path().is_absolute(),
            },
            FileType::Socket => {
                if let Ok(network) = self.network()
                    && let Some(id) = network.find(inode)
                {
                    return Ok(Open::Carried(
                        id,
                        network.change(id, |it| it.share(Arc::new(file))),
                    ));
                }
                let is_stream = getsockopt(&file, sockopt::SockType) == Ok(SockType::Stream);
                Kind::Socket { inode, is_stream }
            }
            _ => match path().to_str() {
                Some("anon_inode:[timerfd]") => Kind::Timer,
                Some("anon_inode:[eventfd]") => Kind::Counter,
                Some("anon_inode:[eventpoll]") => Kind::Epoll,
                _ => Kind::Other,
            },
        };
        Ok(Open::Kernel(kind, Arc::new(file)))
    }

    /// For a call that may close these descriptors.
    pub(super) fn close(&mut self, descriptors: RangeInclusive<u32>) -> Answer {
        let Some(process) = self
            .node
            .processes
            .get_mut(&self.process)
            .filter(|_| !descriptors.is_empty())
        else {
            return Answer::Pass;
        };
        let known = process
            .descriptors
            .extract_if(descriptors.clone(), |_, _| true)
            .last();
        self.node.file_changes.count += 1;
        self.node.hasten_retries();
        let may_end_socket = match known {
            _ if self.world.server.is_none() => false,
            _ if descriptors.start() != descriptors.end() => true,
            // One of ours may be on its way through a Unix socket.
            Some((_, open)) => matches!(open, Open::Carried(..) | Open::Kernel(Kind::Socket { .. }, _)),
            None => procfs::descriptor_name(self.process, *descriptors.start()).starts_with("socket:"),
        };
        // The socket must have left its epolls before the thread goes on, since it can look into those without stopping.
        if may_end_socket {
            Answer::Then(None, After::Close)
        } else {
            Answer::Pass
        }
    }
}
