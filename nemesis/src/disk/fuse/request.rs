//! Decodes FUSE requests. The layouts are those of `linux/fuse.h`, in native byte order.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;

use nix::errno::Errno;
use nix::sys::time::TimeSpec;

pub(crate) const FALLOCATE: &str = "a mode of fallocate";
pub(crate) const MKNOD: &str = "mknod of a device";
const TMPFILE: &str = "O_TMPFILE";
const CHATTR: &str = "ioctl (as of chattr)";
const REMOVEXATTR: &str = "removexattr";
const SETXATTR: &str = "setxattr";
/// The calls that are refused and reported.
pub(crate) const UNSUPPORTED_CALLS: [&str; 6] = [TMPFILE, FALLOCATE, CHATTR, MKNOD, REMOVEXATTR, SETXATTR];

/// One request.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct FuseRequest<'a> {
    /// The answer names it.
    pub(crate) unique: u64,
    /// The inode that is asked about; where a name is given, its directory.
    pub(crate) inode: u64,
    /// The caller's user and group.
    pub(crate) user: u32,
    pub(crate) group: u32,
    /// The caller's thread; 0 if it is not in our PID namespace.
    pub(crate) thread: u32,
    pub(crate) operation: Operation<'a>,
}

/// What is to be done.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Operation<'a> {
    Lookup {
        name: &'a OsStr,
    },
    /// Inodes, and how often each was looked up.
    Forget(Vec<(u64, u64)>),
    GetAttr,
    SetAttr(SetAttributes),
    ReadLink,
    Symlink {
        name: &'a OsStr,
        target: &'a OsStr,
    },
    MkNod {
        name: &'a OsStr,
        mode: u32,
    },
    MkDir {
        name: &'a OsStr,
        mode: u32,
    },
    Unlink {
        name: &'a OsStr,
    },
    RmDir {
        name: &'a OsStr,
    },
    Rename {
        name: &'a OsStr,
        to: u64,
        new_name: &'a OsStr,
        flags: u32,
    },
    Link {
        inode: u64,
        name: &'a OsStr,
    },
    Open,
    Read {
        flags: i32,
        offset: u64,
        size: u32,
    },
    Write {
        handle: u64,
        offset: u64,
        flags: i32,
        /// Whether the kernel writes mapped pages back, and not a process.
        of_pages: bool,
        data: &'a [u8],
    },
    StatFs,
    Release,
    Fsync {
        handle: u64,
        data_only: bool,
    },
    Init(Kernel),
    OpenDir,
    ReadDir {
        handle: u64,
        offset: u64,
        size: u32,
    },
    ReleaseDir {
        handle: u64,
    },
    FsyncDir,
    Create {
        name: &'a OsStr,
        flags: i32,
        mode: u32,
    },
    Fallocate {
        offset: u64,
        length: u64,
        mode: i32,
    },
    Lseek {
        offset: i64,
        whence: i32,
    },
    /// A call that we refuse, by its name in the system's API, with the error that its caller gets.
    Unsupported(&'static str, Errno),
    /// An unknown one. The kernel does without it, or returns an error to the caller.
    Other,
}

/// What the kernel can do.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Kernel {
    pub(crate) major: u32,
    pub(crate) minor: u32,
    pub(crate) max_readahead: u32,
    pub(crate) flags: u32,
}

/// The new values of attributes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct SetAttributes {
    pub(crate) mode: Option<u32>,
    pub(crate) user: Option<u32>,
    pub(crate) group: Option<u32>,
    pub(crate) size: Option<u64>,
    /// The times of access and of modification, as `utimensat` takes them.
    pub(crate) accessed: TimeSpec,
    pub(crate) modified: TimeSpec,
}

impl<'a> FuseRequest<'a> {
    /// `None` if the message ends too early.
    pub(super) fn parse(message: &'a [u8]) -> Option<FuseRequest<'a>> {
        let mut fields = Fields(message);
        let (_length, opcode) = (fields.u32()?, fields.u32()?);
        let (unique, inode) = (fields.u64()?, fields.u64()?);
        let (user, group) = (fields.u32()?, fields.u32()?);
        let [thread, _] = fields.u32s()?;
        Some(FuseRequest {
            unique,
            inode,
            user,
            group,
            thread,
            operation: Operation::parse(opcode, inode, fields)?,
        })
    }
}

impl<'a> Operation<'a> {
    /// The numbers are those of `enum fuse_opcode`.
    fn parse(opcode: u32, inode: u64, mut fields: Fields<'a>) -> Option<Operation<'a>> {
        let fields = &mut fields;
        Some(match opcode {
            1 => Operation::Lookup { name: fields.name()? },
            2 => Operation::Forget(vec![(inode, fields.u64()?)]),
            3 => Operation::GetAttr,
            4 => Operation::SetAttr(SetAttributes::parse(fields)?),
            5 => Operation::ReadLink,
            6 => Operation::Symlink {
                name: fields.name()?,
                target: fields.name()?,
            },
            8 => {
                let [mode, _device, _umask, _] = fields.u32s()?;
                Operation::MkNod {
                    name: fields.name()?,
                    mode,
                }
            }
            9 => {
                let [mode, _umask] = fields.u32s()?;
                Operation::MkDir {
                    name: fields.name()?,
                    mode,
                }
            }
            10 => Operation::Unlink { name: fields.name()? },
            11 => Operation::RmDir { name: fields.name()? },
            12 | 45 => {
                let to = fields.u64()?;
                // Only the second of the two has flags.
                let [flags, _] = if opcode == 45 { fields.u32s()? } else { [0; 2] };
                Operation::Rename {
                    name: fields.name()?,
                    to,
                    new_name: fields.name()?,
                    flags,
                }
            }
            13 => Operation::Link {
                inode: fields.u64()?,
                name: fields.name()?,
            },
            14 => Operation::Open,
            15 => {
                let (_, offset, size) = fields.range()?;
                let [_, _, _, flags] = fields.u32s()?;
                Operation::Read {
                    flags: flags.cast_signed(),
                    offset,
                    size,
                }
            }
            16 => {
                let (handle, offset, size) = fields.range()?;
                let [how, _, _, flags, _] = fields.u32s()?;
                Operation::Write {
                    handle,
                    offset,
                    flags: flags.cast_signed(),
                    // FUSE_WRITE_CACHE
                    of_pages: how & 1 != 0,
                    data: fields.take(usize::try_from(size).ok()?)?,
                }
            }
            17 => Operation::StatFs,
            18 => Operation::Release,
            20 => Operation::Fsync {
                handle: fields.u64()?,
                data_only: fields.u32()? & 1 != 0,
            },
            // Not those that read them: the kernel does so by itself, and so does `ls`.
            21 => Operation::Unsupported(SETXATTR, Errno::EOPNOTSUPP),
            24 => Operation::Unsupported(REMOVEXATTR, Errno::EOPNOTSUPP),
            26 => {
                let [major, minor, max_readahead, flags] = fields.u32s()?;
                Operation::Init(Kernel {
                    major,
                    minor,
                    max_readahead,
                    flags,
                })
            }
            27 => Operation::OpenDir,
            28 => {
                let (handle, offset, size) = fields.range()?;
                Operation::ReadDir { handle, offset, size }
            }
            29 => Operation::ReleaseDir {
                handle: fields.u64()?,
            },
            30 => Operation::FsyncDir,
            35 => {
                let [flags, mode, _umask, _] = fields.u32s()?;
                Operation::Create {
                    name: fields.name()?,
                    flags: flags.cast_signed(),
                    mode,
                }
            }
            39 => {
                let [_, _, _, command] = fields.u32s()?;
                // Many programs ask of every file whether it is a terminal, and ext4 refuses that, too.
                match command.to_le_bytes()[1] {
                    b'f' | b'X' => Operation::Unsupported(CHATTR, Errno::ENOTTY),
                    _ => Operation::Other,
                }
            }
            42 => {
                let [count, _] = fields.u32s()?;
                let forgotten = (0..count).map(|_| Some((fields.u64()?, fields.u64()?)));
                Operation::Forget(forgotten.collect::<Option<_>>()?)
            }
            43 => {
                let _handle = fields.u64()?;
                Operation::Fallocate {
                    offset: fields.u64()?,
                    length: fields.u64()?,
                    mode: fields.u32()?.cast_signed(),
                }
            }
            46 => {
                let _handle = fields.u64()?;
                Operation::Lseek {
                    offset: fields.u64()?.cast_signed(),
                    whence: fields.u32()?.cast_signed(),
                }
            }
            51 => Operation::Unsupported(TMPFILE, Errno::EOPNOTSUPP),
            _ => Operation::Other,
        })
    }
}

impl SetAttributes {
    /// A bit for each attribute that is to change (`FATTR_*`) comes first.
    fn parse(fields: &mut Fields<'_>) -> Option<SetAttributes> {
        let [valid, _] = fields.u32s()?;
        let has = |bit: u32| valid & (1 << bit) != 0;
        let _handle = fields.u64()?;
        let size = fields.u64()?;
        let _owner = fields.u64()?;
        let seconds = [fields.u64()?, fields.u64()?, fields.u64()?];
        let [accessed, modified, _changed, mode, _, user, group, _] = fields.u32s()?;
        let time = |set: u32, now: u32, seconds: u64, nanoseconds: u32| match (has(set), has(now)) {
            (false, _) => TimeSpec::UTIME_OMIT,
            (true, true) => TimeSpec::UTIME_NOW,
            (true, false) => TimeSpec::new(seconds.cast_signed(), nanoseconds.into()),
        };
        Some(SetAttributes {
            mode: has(0).then_some(mode),
            user: has(1).then_some(user),
            group: has(2).then_some(group),
            size: has(3).then_some(size),
            accessed: time(4, 7, seconds[0], accessed),
            modified: time(5, 8, seconds[1], modified),
        })
    }
}

/// What is left of a message.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(taken)
    }

    fn u32(&mut self) -> Option<u32> {
        Some(u32::from_ne_bytes(self.take(4)?.try_into().ok()?))
    }

    fn u64(&mut self) -> Option<u64> {
        Some(u64::from_ne_bytes(self.take(8)?.try_into().ok()?))
    }

    fn u32s<const N: usize>(&mut self) -> Option<[u32; N]> {
        let mut values = [0; N];
        for value in &mut values {
            *value = self.u32()?;
        }
        Some(values)
    }

    /// What reads and writes begin with: a handle, an offset, and a size.
    fn range(&mut self) -> Option<(u64, u64, u32)> {
        Some((self.u64()?, self.u64()?, self.u32()?))
    }

    /// A name, which ends with a zero.
    fn name(&mut self) -> Option<&'a OsStr> {
        let length = self.0.iter().position(|&byte| byte == 0)?;
        let name = self.take(length)?;
        self.take(1)?;
        Some(OsStr::from_bytes(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A request about inode 7 by user 1000 and group 100.
    fn message(opcode: u32, body: &[u8]) -> Vec<u8> {
        let mut message = Vec::new();
        for value in [40 + body.len() as u32, opcode] {
            message.extend(value.to_ne_bytes());
        }
        for value in [5_u64, 7] {
            message.extend(value.to_ne_bytes());
        }
        for value in [1000_u32, 100, 4242, 0] {
            message.extend(value.to_ne_bytes());
        }
        message.extend(body);
        message
    }

    #[test]
    fn a_message_that_ends_early_is_no_request() {
        let mut body = 9_u64.to_ne_bytes().to_vec();
        body.extend([1, 0, 0, 0, 0, 0, 0, 0]);
        body.extend(b"old\0new\0");
        let whole = message(45, &body);
        let request = FuseRequest::parse(&whole).unwrap();
        assert_eq!(
            (request.unique, request.inode, request.user, request.group),
            (5, 7, 1000, 100)
        );
        let expected = Operation::Rename {
            name: OsStr::new("old"),
            to: 9,
            new_name: OsStr::new("new"),
            flags: 1,
        };
        assert_eq!(request.operation, expected);
        for length in 0..whole.len() {
            assert_eq!(FuseRequest::parse(&whole[..length]), None, "{length} bytes");
        }
        // Neither is one that says it has more bytes to write than it has.
        let mut write = [0_u8; 40];
        write[16] = 2;
        assert_eq!(
            FuseRequest::parse(&message(16, &[&write[..], b"x"].concat())),
            None
        );
        assert!(FuseRequest::parse(&message(16, &[&write[..], b"xy"].concat())).is_some());
    }
}
