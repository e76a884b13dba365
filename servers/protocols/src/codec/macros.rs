//! The binary form of what is put together from others, so that messages need not spell theirs out.

use std::sync::Arc;

use crate::codec::{Decode, DecodeError, Encode, Reader, command, put_bytes, put_optional, put_unsigned};

/// Gives a struct the binary form of its fields, one after another: `coded!(Vote { term, voted_for });`
#[macro_export]
macro_rules! coded {
    ($name:ident { $($field:ident),+ $(,)? }) => {
        impl $crate::Encode for $name {
            fn encode(&self, out: &mut Vec<u8>) {
                $($crate::Encode::encode(&self.$field, out);)+
            }
        }

        impl $crate::Decode for $name {
            fn decode(input: &mut $crate::codec::Reader<'_>) -> Result<Self, $crate::codec::DecodeError> {
                $(let $field = $crate::Decode::decode(input)?;)+
                Ok($name { $($field),+ })
            }
        }
    };
}

/// A number that is counted up to: a length, an index, a term.
impl Encode for u64 {
    fn encode(&self, out: &mut Vec<u8>) {
        put_unsigned(out, *self);
    }
}

impl Decode for u64 {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.unsigned("a number")
    }
}

/// A client's command.
impl Encode for Arc<[u8]> {
    fn encode(&self, out: &mut Vec<u8>) {
        put_bytes(out, self);
    }
}

impl Decode for Arc<[u8]> {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        command(input)
    }
}

impl<T: Encode> Encode for Option<T> {
    fn encode(&self, out: &mut Vec<u8>) {
        put_optional(out, self.as_ref(), |out, value| value.encode(out));
    }
}

impl<T: Decode> Decode for Option<T> {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.optional("a value", T::decode)
    }
}

impl<T: Encode> Encode for Vec<T> {
    fn encode(&self, out: &mut Vec<u8>) {
        put_unsigned(out, self.len() as u64);
        self.iter().for_each(|item| item.encode(out));
    }
}

impl<T: Decode> Decode for Vec<T> {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.list("a list", usize::MAX, T::decode)
    }
}

impl<A: Encode, B: Encode> Encode for (A, B) {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
        self.1.encode(out);
    }
}

impl<A: Decode, B: Decode> Decode for (A, B) {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok((A::decode(input)?, B::decode(input)?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NodeId;

    #[derive(Debug, PartialEq)]
    struct Message {
        term: u64,
        voted_for: Option<NodeId>,
        entries: Vec<(u64, Option<Arc<[u8]>>)>,
    }
    coded!(Message {
        term,
        voted_for,
        entries
    });

    #[test]
    fn a_struct_survives_the_round_trip_and_nothing_shorter_does() {
        let message = Message {
            term: 300,
            voted_for: NodeId::new("n2").ok(),
            entries: vec![(1, None), (300, Some(b"set x".as_slice().into()))],
        };
        let bytes = message.to_bytes();
        assert_eq!(Message::from_bytes(&bytes), Ok(message));
        for shorter in 0..bytes.len() {
            let cut = Message::from_bytes(&bytes[..shorter]);
            assert!(cut.is_err(), "cut to {shorter} bytes: {cut:?}");
        }
    }
}
