//! The types of object that a key can hold.

use super::lock::Lock;
use super::queue::Queue;
use super::register::Register;
use super::set::Set;
use crate::coded;

/// A counter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Counter {
    count: i64,
}

impl Counter {
    pub(super) fn count(&self) -> i64 {
        self.count
    }

    /// The count after it.
    pub(super) fn add(&mut self, amount: i64) -> i64 {
        self.count = self.count.wrapping_add(amount);
        self.count
    }
}

coded!(Counter { count });

/// A type of object that a key may hold. An object in its initial state need not be stored.
pub(super) trait Typed: Default + PartialEq {
    /// The object as one of this type, if it is.
    fn of(object: &Object) -> Result<&Self, Kind>;
    /// The object as one of this type, if it is.
    fn of_mut(object: &mut Object) -> Result<&mut Self, Kind>;
    /// Wraps this in an object of any type.
    fn into_object(self) -> Object;
}

/// Declares the types of object, one per line.
macro_rules! objects {
    ($($kind:ident = $tag:literal, $name:literal;)*) => {
        /// The type of an object.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Kind {
            $(#[doc = concat!("A ", $name, ".")] $kind,)*
        }

        impl Kind {
            /// Its name.
            pub fn name(self) -> &'static str {
                match self {
                    $(Kind::$kind => $name,)*
                }
            }


        }

        /// What a key holds.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub(super) enum Object {
            $($kind($kind),)*
        }

        impl Object {
            fn kind(&self) -> Kind {
                match self {
                    $(Object::$kind(_) => Kind::$kind,)*
                }
            }
        }


        coded!(enum Kind, "an object" { $($tag => $kind,)* });
        coded!(enum Object, "an object" { $($tag => $kind(object),)* });

        $(impl Typed for $kind {
            fn of(object: &Object) -> Result<&Self, Kind> {
                match object {
                    Object::$kind(object) => Ok(object),
                    other => Err(other.kind()),
                }
            }

            fn of_mut(object: &mut Object) -> Result<&mut Self, Kind> {
                match object {
                    Object::$kind(object) => Ok(object),
                    other => Err(other.kind()),
                }
            }

            fn into_object(self) -> Object {
                Object::$kind(self)
            }
        })*
    };
}

objects! {
    Register = 0, "register";
    Set = 1, "set";
    Counter = 2, "counter";
    Queue = 3, "queue";
    Lock = 4, "lock";
}
