//! The options that a program has set on a socket, and that the kernel has accepted (socket(7)).

use std::collections::BTreeMap;

use nix::libc::{self, SOL_SOCKET};

use crate::{MICROSECOND, SECOND, Time};

/// The most that a program can ask for as the size of a buffer. The machine's own `wmem_max` must not change a run.
const BUFFER_MAX: u32 = 4 << 20;
/// `SOCK_MIN_SNDBUF` and `SOCK_MIN_RCVBUF`
const SEND_BUFFER_MIN: u32 = 4_608;
const RECEIVE_BUFFER_MIN: u32 = 2_304;

/// The values by level and name.
#[derive(Clone, Debug, Default)]
pub(crate) struct Options(pub(crate) BTreeMap<(i32, i32), Vec<u8>>);

impl Options {
    fn number(&self, name: i32) -> Option<u32> {
        Some(u32::from_ne_bytes(
            *self.0.get(&(SOL_SOCKET, name))?.first_chunk()?,
        ))
    }

    pub(crate) fn is_on(&self, level: i32, name: i32) -> bool {
        (self.0.get(&(level, name))).is_some_and(|value| value.iter().take(4).any(|&byte| byte != 0))
    }

    /// `SO_SNDBUF` or `SO_RCVBUF`, which Linux doubles.
    pub(super) fn buffer(&self, name: i32) -> Option<usize> {
        let least = if name == libc::SO_SNDBUF {
            SEND_BUFFER_MIN
        } else {
            RECEIVE_BUFFER_MIN
        };
        Some((2 * self.number(name)?.min(BUFFER_MAX)).max(least) as usize)
    }

    /// How many bytes make a stream readable.
    pub(crate) fn low_water(&self) -> usize {
        self.number(libc::SO_RCVLOWAT)
            .map_or(1, |bytes| bytes.clamp(1, BUFFER_MAX) as usize)
    }

    /// `SO_SNDTIMEO` or `SO_RCVTIMEO`
    pub(crate) fn timeout(&self, name: i32) -> Option<Time> {
        let words = self.0.get(&(SOL_SOCKET, name))?.as_chunks().0;
        let [seconds, fraction] = words.first_chunk()?.map(i64::from_ne_bytes);
        Some(
            seconds
                .saturating_mul(SECOND)
                .saturating_add(fraction * MICROSECOND),
        )
        .filter(|&it| it != 0)
    }

    /// The seconds of `SO_LINGER`, if that is on.
    pub(crate) fn linger(&self) -> Option<u32> {
        let words = self.0.get(&(SOL_SOCKET, libc::SO_LINGER))?.as_chunks().0;
        let [is_on, seconds] = words.first_chunk()?.map(u32::from_ne_bytes);
        (is_on != 0).then_some(seconds)
    }

    pub(crate) fn is_urgent_inline(&self) -> bool {
        self.is_on(SOL_SOCKET, libc::SO_OOBINLINE)
    }
}
