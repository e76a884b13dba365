//! The types of objects that clients operate on, each declared once.
//!
//! Workloads and targets name these constants. Definition files accept a table for each type in [`ALL`], and
//! `partita check-target` runs its example. A new type is one entry at the end of this file.

/// A type of object, such as a register or a queue.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct ObjectType {
    /// Its name in workloads, targets and definition files.
    pub name: &'static str,
    /// The names of its functions.
    pub functions: &'static [&'static str],
    /// What a read returns.
    pub contents: Contents,
    /// Operations on a new object, to be run in this order.
    pub example: &'static [ExampleCall],
    /// In the order of `functions`.
    signatures: &'static [Signature],
}

/// The shape of what a read of an object returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Contents {
    /// One item; null if there is none.
    Item,
    /// A list of items.
    Items,
    /// A number that starts at 0.
    Count,
    /// A balance for each account.
    Balances,
}

/// A function, its argument as JSON, and its result as JSON. The result is empty if any will do, and `None` if the
/// operation must fail.
pub type ExampleCall = (&'static str, &'static str, Option<&'static str>);

/// What a function takes, changes and returns. It is the same in every type that has a function of that name, except for the
/// [`ORDERED_MAP`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Signature {
    /// Whether the function never changes the object.
    pub is_read_only: bool,
    /// The history needs its result.
    pub has_result: bool,
    /// Its result shows what clients wrote.
    pub returns_written: bool,
    /// Its argument is one item to store or to look for.
    pub takes_item: bool,
    /// Whether the function only prepares the client for other operations, so that a run needs few of them.
    pub is_preparation: bool,
}

/// A function of no object: a new client takes the place of the one that is asked. It ends `info`, and reaches no target.
pub const CRASH: &str = "crash";

/// In place of a type of object: the calls that must change nothing. The target names them.
pub const MAINTENANCE: &str = "maintenance";

const UPDATE: Signature = Signature {
    is_read_only: false,
    has_result: false,
    returns_written: false,
    takes_item: false,
    is_preparation: false,
};
const STORE: Signature = Signature {
    takes_item: true,
    ..UPDATE
};
const PREPARE: Signature = Signature {
    is_preparation: true,
    ..UPDATE
};
const ALLOCATE: Signature = Signature {
    has_result: true,
    ..UPDATE
};
const EXCHANGE: Signature = Signature {
    returns_written: true,
    ..ALLOCATE
};
const QUERY: Signature = Signature {
    is_read_only: true,
    ..EXCHANGE
};

/// The start of the error of a `cas` that was refused because the register had another value, without saying which.
pub const OTHER_VALUE: &str = "found another value";

/// The type with this name.
pub fn find(name: &str) -> Option<&'static ObjectType> {
    ALL.iter().find(|object| object.name == name)
}

/// The signature of the function with this name. An unknown function counts as an update without a result.
pub fn signature(f: &str) -> Signature {
    // Users' own types may have a `get` or a `scan` that changes the object, so the ordered map does not speak for those names.
    signature_among(ALL.iter().filter(|object| object.name != ORDERED_MAP.name), f)
}

/// The signature of the function with this name in this type of object.
pub fn signature_in(object: &str, f: &str) -> Signature {
    match object == ORDERED_MAP.name {
        true => signature_among([&ORDERED_MAP], f),
        false => signature(f),
    }
}

fn signature_among<'a>(objects: impl IntoIterator<Item = &'a ObjectType>, f: &str) -> Signature {
    let objects = objects.into_iter();
    let mut all = objects.flat_map(|object| object.functions.iter().zip(object.signatures));
    all.find(|(name, _)| **name == f)
        .map_or(UPDATE, |(_, signature)| *signature)
}

macro_rules! object_types {
    ($($(#[$doc:meta])* $constant:ident = $name:literal of $contents:ident {
        $($f:literal: $signature:expr),*;
        $($step:expr),*
    })*) => {
        $($(#[$doc])* pub const $constant: ObjectType = ObjectType {
            name: $name,
            functions: &[$($f),*],
            contents: Contents::$contents,
            example: &[$($step),*],
            signatures: &[$($signature),*],
        };)*

        /// All types of objects.
        pub const ALL: &[ObjectType] = &[$($constant),*];
    };
}

const ANY: Option<&str> = Some("");

object_types! {
    /// A value that can be read, overwritten, and compared and set.
    REGISTER = "register" of Item {
        "read": QUERY, "write": STORE, "cas": UPDATE;
        ("read", "null", Some("null")), ("write", "1", ANY), ("read", "null", Some("1")),
        ("cas", "[1,2]", ANY), ("cas", "[1,3]", None), ("cas", "[null,4]", None)
    }
    /// A register that keeps the first value proposed.
    WRITE_ONCE_REGISTER = "write-once-register" of Item {
        "propose": Signature { takes_item: true, ..EXCHANGE }, "read": QUERY;
        ("read", "null", Some("null")), ("propose", "1", Some("1")), ("read", "null", Some("1"))
    }
    /// A list that only grows at its end.
    LIST = "list" of Items {
        "append": STORE, "read": QUERY;
        ("read", "null", Some("[]")), ("append", "1", ANY), ("read", "null", Some("[1]"))
    }
    /// A set.
    SET = "set" of Items {
        "add": STORE, "remove": STORE, "contains": Signature { takes_item: true, ..QUERY }, "read": QUERY;
        ("add", "1", ANY), ("read", "null", Some("[1]")), ("contains", "1", ANY), ("remove", "1", ANY)
    }
    /// A counter.
    COUNTER = "counter" of Count {
        "add": STORE, "read": QUERY;
        ("read", "null", Some("0")), ("add", "2", ANY), ("read", "null", Some("2"))
    }
    /// A first-in, first-out queue.
    QUEUE = "queue" of Item {
        "enqueue": STORE, "dequeue": EXCHANGE, "peek": QUERY;
        ("enqueue", "1", ANY), ("peek", "null", Some("1")), ("dequeue", "null", Some("1")),
        ("dequeue", "null", Some("null"))
    }
    /// A lock with fencing tokens. It has no example, because a release needs the token of its acquisition.
    LOCK = "lock" of Item {
        "acquire": ALLOCATE, "release": UPDATE;
    }
    /// Registers that are read and written in transactions.
    MULTI_REGISTER = "multi-register" of Item {
        "txn": EXCHANGE;
        ("txn", r#"[["w","x",1]]"#, Some(r#"[["w","x",1]]"#)),
        ("txn", r#"[["r","x",null]]"#, Some(r#"[["r","x",1]]"#))
    }
    /// Lists that are read and appended to in transactions.
    MULTI_LIST = "multi-list" of Items {
        "txn": EXCHANGE;
        ("txn", r#"[["append","l",1]]"#, Some(r#"[["append","l",1]]"#)),
        ("txn", r#"[["r","l",null]]"#, Some(r#"[["r","l",[1]]]"#))
    }
    /// Bank accounts.
    ACCOUNTS = "accounts" of Balances {
        "transfer": UPDATE, "read": QUERY;
        ("read", "null", ANY)
    }
    /// A source of unique ids.
    IDS = "ids" of Item {
        "generate": ALLOCATE;
        ("generate", "null", ANY)
    }
    /// Messages that every node must get: a set that only grows, in a system that is told which nodes are neighbours.
    BROADCAST = "broadcast" of Items {
        "add": STORE, "read": QUERY;
        ("read", "null", Some("[]")), ("add", "1", ANY)
    }
    /// A service that returns what it is sent.
    ECHO = "echo" of Item {
        "echo": Signature { takes_item: true, ..EXCHANGE };
        ("echo", "1", Some("1"))
    }
    /// Logs in Kafka's style. A client keeps the keys assigned to it, and its position in each.
    LOG = "log" of Items {
        "send": ALLOCATE, "poll": EXCHANGE, "assign": PREPARE, "txn": EXCHANGE;
        ("assign", r#"["0"]"#, ANY), ("send", r#"[["send","0",1]]"#, ANY), ("poll", r#"[["poll"]]"#, ANY),
        ("txn", r#"[["poll"],["send","0",2]]"#, ANY)
    }
    /// A store in etcd's style: every change has a revision, and clients watch the changes.
    MVCC = "mvcc" of Item {
        "put": ALLOCATE, "delete": ALLOCATE, "range": QUERY, "txn": EXCHANGE,
        "compact": PREPARE, "grant": PREPARE, "revoke": PREPARE,
        "watch": PREPARE, "poll": EXCHANGE, "progress": PREPARE, "cancel": PREPARE;
        ("watch", r#"{"watch":1,"key":"a"}"#, ANY), ("put", r#"{"key":"a","value":1}"#, ANY),
        ("range", r#"{"key":"a"}"#, ANY), ("delete", r#"{"key":"a"}"#, ANY), ("poll", "null", ANY)
    }
    /// A whole store with sorted keys. A store offers any part of it. The example is that of a store with spaces.
    ORDERED_MAP = "ordered-map" of Item {
        "put": UPDATE, "get": QUERY, "delete": UPDATE, "batch": UPDATE, "load": UPDATE,
        "scan": QUERY, "range": QUERY, "reverse-range": QUERY, "delete-range": UPDATE, "clear": UPDATE,
        "snapshot": PREPARE, "snapshot-get": QUERY, "snapshot-scan": QUERY, "release": PREPARE,
        "create-space": PREPARE, "drop-space": UPDATE, "spaces": QUERY, "multi-batch": UPDATE, "sync": UPDATE;
        ("create-space", r#"{"space":"s1"}"#, ANY), ("spaces", "null", ANY),
        ("get", r#"{"space":"s1","key":"a"}"#, Some("null")),
        ("put", r#"{"space":"s1","key":"a","value":1}"#, ANY), ("put", r#"{"space":"s1","key":"b","value":2}"#, ANY),
        ("put", r#"{"space":"s1","key":"c","value":3}"#, ANY), ("get", r#"{"space":"s1","key":"a"}"#, Some("1")),
        ("scan", r#"{"space":"s1"}"#, ANY),
        ("range", r#"{"space":"s1","from":"a","to":"c"}"#, Some(r#"[["a",1],["b",2]]"#)),
        ("reverse-range", r#"{"space":"s1","from":"a","to":"c"}"#, Some(r#"[["b",2],["a",1]]"#)),
        ("snapshot", r#"{"snapshot":1}"#, ANY), ("delete", r#"{"space":"s1","key":"a"}"#, ANY),
        ("snapshot-get", r#"{"space":"s1","snapshot":1,"key":"a"}"#, Some("1")),
        ("snapshot-scan", r#"{"space":"s1","snapshot":1}"#, ANY), ("release", r#"{"snapshot":1}"#, ANY),
        ("batch", r#"{"space":"s1","value":[["a",4],["b",5]]}"#, ANY), ("multi-batch", r#"{"value":[["s1","a",6]]}"#, ANY),
        ("load", r#"{"space":"s1","value":[["a",7],["d",8]]}"#, ANY), ("sync", "null", ANY),
        ("delete-range", r#"{"space":"s1","from":"a","to":"c"}"#, ANY), ("clear", r#"{"space":"s1"}"#, ANY),
        ("drop-space", r#"{"space":"s1"}"#, ANY)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Value;

    #[test]
    fn a_name_means_one_thing_and_examples_call_declared_functions() {
        for object in ALL {
            assert_eq!(ALL.iter().filter(|other| other.name == object.name).count(), 1);
            for (f, declared) in object.functions.iter().zip(object.signatures) {
                assert_eq!(signature_in(object.name, f), *declared, "{} {f}", object.name);
            }
            for (f, argument, _) in object.example {
                assert!(object.functions.contains(f), "{} {f}", object.name);
                assert!(Value::from_json(argument).is_ok(), "{argument}");
            }
        }
    }

    /// Clients retry these at other nodes, and record their errors as `fail`.
    #[test]
    fn only_reads_are_read_only() {
        let functions = ALL
            .iter()
            .flat_map(|object| object.functions)
            .chain(&["unheard-of"]);
        let mut read_only: Vec<_> = functions.copied().filter(|f| signature(f).is_read_only).collect();
        read_only.sort_unstable();
        read_only.dedup();
        assert_eq!(read_only, ["contains", "peek", "range", "read"]);
    }
}
