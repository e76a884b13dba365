//! The formats that a field can have in [`coded!`](crate::coded), and the encoding of standard types.
//!
//! Formats compose like the types that they are for: `Option<Word>`, `List<1024, (Plain, Word)>`.

use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::sync::Arc;

use super::{
    COMMAND_BYTES_MAX, Decode, DecodeError, Encode, Reader, put_bytes, put_list, put_optional, put_signed,
    put_unsigned,
};

/// A way to encode values of type `T`.
pub trait Format<T> {
    /// Appends the encoded value.
    fn put(value: &T, out: &mut Vec<u8>);
    /// Reads a value. `what` names it in errors.
    fn get(input: &mut Reader<'_>, what: &'static str) -> Result<T, DecodeError>;
}

/// The type's own [`Encode`] and [`Decode`].
#[derive(Debug)]
pub struct Plain;

/// A `u64` of any size, such as a nonce. A plain `u64` is a counter, and is limited so that sums can't overflow.
#[derive(Debug)]
pub struct Word;

/// Bytes, at most `MAX` of them.
#[derive(Debug)]
pub struct Bytes<const MAX: usize = { usize::MAX }>;

/// UTF-8 of at most `MAX` bytes.
#[derive(Debug)]
pub struct Text<const MAX: usize>;

/// At most `MAX` items in format `F`.
#[derive(Debug)]
pub struct List<const MAX: usize, F = Plain>(PhantomData<F>);

/// The entries of a log that one message or record carries.
pub(crate) type Batch<F = Plain> = List<{ 1 << 20 }, F>;

/// The members of a cluster.
pub(crate) type Members<F = Plain> = List<1024, F>;

/// A map with keys in format `K`.
#[derive(Debug)]
pub struct Map<K>(PhantomData<K>);

/// The format of a field that is not stored: decoding gives the default.
#[derive(Debug)]
pub struct Skip;

impl<T: Encode + Decode> Format<T> for Plain {
    fn put(value: &T, out: &mut Vec<u8>) {
        value.encode(out);
    }

    fn get(input: &mut Reader<'_>, _: &'static str) -> Result<T, DecodeError> {
        T::decode(input)
    }
}

impl Format<u64> for Word {
    fn put(value: &u64, out: &mut Vec<u8>) {
        put_unsigned(out, *value);
    }

    fn get(input: &mut Reader<'_>, what: &'static str) -> Result<u64, DecodeError> {
        input.word(what)
    }
}

impl<T: AsRef<[u8]> + for<'a> TryFrom<&'a [u8]>, const MAX: usize> Format<T> for Bytes<MAX> {
    fn put(value: &T, out: &mut Vec<u8>) {
        put_bytes(out, value.as_ref());
    }

    fn get(input: &mut Reader<'_>, what: &'static str) -> Result<T, DecodeError> {
        T::try_from(input.bytes(what, MAX)?).map_err(|_| DecodeError::Truncated(what))
    }
}

impl<T: AsRef<str> + for<'a> From<&'a str>, const MAX: usize> Format<T> for Text<MAX> {
    fn put(value: &T, out: &mut Vec<u8>) {
        put_bytes(out, value.as_ref().as_bytes());
    }

    fn get(input: &mut Reader<'_>, what: &'static str) -> Result<T, DecodeError> {
        input.string(what, MAX).map(T::from)
    }
}

impl<T, F: Format<T>, const MAX: usize> Format<Vec<T>> for List<MAX, F> {
    fn put(items: &Vec<T>, out: &mut Vec<u8>) {
        put_list(out, items.iter(), F::put);
    }

    fn get(input: &mut Reader<'_>, what: &'static str) -> Result<Vec<T>, DecodeError> {
        input.list(what, MAX, |input| F::get(input, what))
    }
}

impl<T: Ord, V: Encode + Decode, K: Format<T>> Format<BTreeMap<T, V>> for Map<K> {
    fn put(map: &BTreeMap<T, V>, out: &mut Vec<u8>) {
        put_list(out, map.iter(), |(key, value), out| {
            K::put(key, out);
            value.encode(out);
        });
    }

    fn get(input: &mut Reader<'_>, what: &'static str) -> Result<BTreeMap<T, V>, DecodeError> {
        let entries = 0..input.unsigned(what)?;
        entries.map(|_| <(K, Plain)>::get(input, what)).collect()
    }
}

impl<T, F: Format<T>> Format<Option<T>> for Option<F> {
    fn put(value: &Option<T>, out: &mut Vec<u8>) {
        put_optional(out, value.as_ref(), |out, value| F::put(value, out));
    }

    fn get(input: &mut Reader<'_>, what: &'static str) -> Result<Option<T>, DecodeError> {
        input.optional(what, |input| F::get(input, what))
    }
}

impl<A, B, F: Format<A>, G: Format<B>> Format<(A, B)> for (F, G) {
    fn put(pair: &(A, B), out: &mut Vec<u8>) {
        F::put(&pair.0, out);
        G::put(&pair.1, out);
    }

    fn get(input: &mut Reader<'_>, what: &'static str) -> Result<(A, B), DecodeError> {
        Ok((F::get(input, what)?, G::get(input, what)?))
    }
}

impl<T: Default> Format<T> for Skip {
    fn put(_: &T, _: &mut Vec<u8>) {}

    fn get(_: &mut Reader<'_>, _: &'static str) -> Result<T, DecodeError> {
        Ok(T::default())
    }
}

/// Implements [`Encode`] and [`Decode`] for types that the reader has a method for.
macro_rules! primitives {
    ($($(#[$doc:meta])* $type:ty: |$value:ident, $out:ident| $put:expr, |$input:ident| $get:expr;)+) => {$(
        $(#[$doc])*
        impl Encode for $type {
            fn encode(&self, $out: &mut Vec<u8>) {
                let $value = self;
                $put;
            }
        }

        impl Decode for $type {
            fn decode($input: &mut Reader<'_>) -> Result<Self, DecodeError> {
                $get
            }
        }
    )+};
}

primitives! {
    /// A counter: a length, an index or a term. See [`Word`] for other numbers.
    u64: |number, out| put_unsigned(out, *number), |input| input.unsigned("a number");
    u32: |number, out| put_unsigned(out, u64::from(*number)), |input| {
        u32::try_from(input.word("a number")?).map_err(|_| DecodeError::Impossible("a number is longer than 32 bits"))
    };
    i64: |number, out| put_signed(out, *number), |input| input.signed("an integer");
    bool: |flag, out| out.push(u8::from(*flag)), |input| input.boolean("a boolean");
    /// A client's command.
    Arc<[u8]>: |bytes, out| put_bytes(out, bytes), |input| input.bytes("a command", COMMAND_BYTES_MAX).map(Arc::from);
}

impl<T: Encode> Encode for Arc<T> {
    fn encode(&self, out: &mut Vec<u8>) {
        T::encode(self, out);
    }
}

impl<T: Decode> Decode for Arc<T> {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        T::decode(input).map(Arc::new)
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
        put_list(out, self.iter(), T::encode);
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
