//! [`coded!`](crate::coded), which implements [`Encode`](super::Encode) and [`Decode`](super::Decode) from a list of fields.

/// Implements [`Encode`](crate::Encode) and [`Decode`](crate::Decode) for a struct or an enum.
///
/// Fields are written in the order in which they are listed here, after a one-byte tag for the variant. `field as Format`
/// chooses a [format](crate::codec::formats) other than that of the field's type, usually to set a limit. The text after an
/// enum's name is used in errors.
///
/// ```
/// use partita_protocols::codec::formats::List;
/// use partita_protocols::{Decode, Encode, coded};
///
/// #[derive(Debug, PartialEq)]
/// struct Entry { term: u64, value: i64 }
/// coded!(Entry { term, value });
///
/// #[derive(Debug, PartialEq)]
/// enum Message { Ping, Ack(u64), Append { commit: u64, entries: Vec<Entry> } }
/// coded!(enum Message, "a message" {
///     0 => Ping,
///     1 => Ack(index),
///     2 => Append { commit, entries as List<1024> },
/// });
///
/// assert_eq!(Message::Ack(7).to_bytes(), [1, 7]);
/// assert_eq!(Message::from_bytes(&[0]), Ok(Message::Ping));
/// ```
///
/// A last line `_ => Variant(Inner)` gives all other tags to the coded enum `Inner`. An enum also gets the private methods
/// `tag`, `encode_fields` and `decode_fields`, for formats that put a header between the tag and the fields.
#[macro_export]
macro_rules! coded {
    (@put $out:ident, $value:expr) => { $crate::Encode::encode($value, $out) };
    (@put $out:ident, $value:expr, $format:ty) => { <$format as $crate::codec::formats::Format<_>>::put($value, $out) };
    (@get $input:ident, $owner:ident, $field:tt) => { $crate::Decode::decode($input)? };
    (@get $input:ident, $owner:ident, $field:tt, $format:ty) => {
        <$format as $crate::codec::formats::Format<_>>::get($input, concat!(stringify!($owner), ".", stringify!($field)))?
    };

    (enum $name:ident $(<$generic:ident>)?, $what:literal {
        $($tag:literal => $variant:ident
            $({ $($field:ident $(as $format:ty)?),+ })?
            $(($item:ident $(as $item_format:ty)?))?,
        )+
        $(_ => $other:ident($inner:ident),)?
    }) => {
        impl<$($generic: $crate::Encode)?> $name<$($generic)?> {
            fn tag(&self) -> u8 {
                match self {
                    $(Self::$variant { .. } => $tag,)+
                    $(Self::$other(inner) => inner.tag(),)?
                }
            }

            fn encode_fields(&self, _out: &mut Vec<u8>) {
                match self {
                    $(Self::$variant { $($($field),+)? $(0: $item)? } => {
                        $($($crate::coded!(@put _out, $field $(, $format)?);)+)?
                        $($crate::coded!(@put _out, $item $(, $item_format)?);)?
                    })+
                    $(Self::$other(inner) => inner.encode_fields(_out),)?
                }
            }
        }

        impl<$($generic: $crate::Decode)?> $name<$($generic)?> {
            fn decode_fields(tag: u8, _input: &mut $crate::codec::Reader<'_>) -> Result<Self, $crate::DecodeError> {
                match tag {
                    $($tag => Ok(Self::$variant
                        $({ $($field: $crate::coded!(@get _input, $variant, $field $(, $format)?)),+ })?
                        $(($crate::coded!(@get _input, $variant, $item $(, $item_format)?)))?
                    ),)+
                    _ => $crate::coded!(@other tag, _input, $what $(, $other, $inner)?),
                }
            }
        }

        impl<$($generic: $crate::Encode)?> $crate::Encode for $name<$($generic)?> {
            fn encode(&self, out: &mut Vec<u8>) {
                out.push(self.tag());
                self.encode_fields(out);
            }

            fn coded_variant(&self) -> ::core::option::Option<&'static str> {
                match self {
                    $(Self::$variant { .. } => ::core::option::Option::Some(stringify!($variant)),)+
                    $(Self::$other(inner) => $crate::Encode::coded_variant(inner),)?
                }
            }
        }

        impl<$($generic: $crate::Decode)?> $crate::Decode for $name<$($generic)?> {
            fn decode(input: &mut $crate::codec::Reader<'_>) -> Result<Self, $crate::DecodeError> {
                Self::decode_fields(input.byte($what)?, input)
            }
        }
    };
    (@other $tag:ident, $input:ident, $what:literal) => {
        Err($crate::DecodeError::UnknownTag { what: $what, tag: $tag })
    };
    (@other $tag:ident, $input:ident, $what:literal, $other:ident, $inner:ident) => {
        $inner::decode_fields($tag, $input).map(Self::$other)
    };

    ($name:ident $(<$generic:ident>)? { $($field:tt $(as $format:ty)?),+ $(,)? }) => {
        impl<$($generic: $crate::Encode)?> $crate::Encode for $name<$($generic)?> {
            fn encode(&self, out: &mut Vec<u8>) {
                $($crate::coded!(@put out, &self.$field $(, $format)?);)+
            }
        }

        impl<$($generic: $crate::Decode)?> $crate::Decode for $name<$($generic)?> {
            fn decode(input: &mut $crate::codec::Reader<'_>) -> Result<Self, $crate::DecodeError> {
                Ok(Self { $($field: $crate::coded!(@get input, $name, $field $(, $format)?)),+ })
            }
        }
    };
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use crate::{Decode, Encode, NodeId};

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
