//! A lock with fencing tokens.
//!
//! A holder that was paused may believe that it still has a lock that has since passed to another. So each acquisition
//! returns a token larger than all earlier ones, and the protected resource refuses tokens smaller than one that it has
//! seen (Kleppmann, "How to do distributed locking", 2016). Locks don't expire, because state machines have no clock.
//! Anyone who knows the token may release the lock, so the lock of a dead holder can be freed: a failed acquisition
//! reports the token.

use super::answer::Answer;
use super::command::Name;
use crate::codec::formats::Format;
use crate::codec::{DecodeError, Encode, Reader};
use crate::coded;

/// The holder of a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    /// The name that the holder gave.
    pub owner: String,
    /// The token that it was given.
    pub token: i64,
}

/// A lock.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Lock {
    /// The largest token so far.
    last: i64,
    owner: Option<String>,
}

impl Lock {
    pub(super) fn holder(&self) -> Option<Hold> {
        self.owner.clone().map(|owner| Hold {
            owner,
            token: self.last,
        })
    }

    /// The lock is not reentrant.
    pub(super) fn acquire(&mut self, owner: String) -> Answer {
        if let Some(hold) = self.holder() {
            return Answer::Held(hold);
        }
        self.last += 1;
        self.owner = Some(owner);
        Answer::Acquired(self.last)
    }

    pub(super) fn release(&mut self, token: i64) -> Answer {
        if self.owner.is_none() || token != self.last {
            return Answer::NotHeld(self.holder());
        }
        self.owner = None;
        Answer::Released
    }
}

coded!(Hold { owner as Name, token });
coded!(Lock { last as LastToken, owner as Option<Name> });

/// A lock's last token, which must leave room for larger ones.
struct LastToken;

impl Format<i64> for LastToken {
    fn put(token: &i64, out: &mut Vec<u8>) {
        token.encode(out);
    }

    fn get(input: &mut Reader<'_>, what: &'static str) -> Result<i64, DecodeError> {
        let token = Some(input.signed(what)?).filter(|token| (0..i64::MAX / 2).contains(token));
        token.ok_or(DecodeError::Impossible("a lock's token is out of range"))
    }
}
