//! The table of Maelstrom's workloads. A row has all that Maelstrom's protocol, command line and store prescribe for one of them.
//!
//! The operations and their model are those of the workload with the same name in `partita-workloads`, which any target can run.

use std::time::Duration;

use partita_history::object::{self, ObjectType};

use super::client::{Rpc, Translation};
use super::client_names::NameReuse;
use super::kafka::Kafka;
use super::translations::{AddAndRead, Echo, KeyNumbers, Registers, Transactions, UniqueIds};
use crate::Client;

/// A row of [the table](ALL).
#[derive(Clone, Copy)]
pub struct MaelstromWorkload {
    /// Its name for `maelstrom test`, and that of its folder in a store.
    pub name: &'static str,
    /// Partita's workloads for which `partita new` writes the same node.
    pub aliases: &'static [&'static str],
    /// Any workload on this type of object can test its nodes.
    pub object: ObjectType,
    /// Whether `--consistency-models` applies.
    pub has_transactions: bool,
    /// Whether Maelstrom's checker fails a test for any request that did not succeed.
    pub needs_total_availability: bool,
    /// How it appears in a store.
    pub store: StoreFormat,
    /// The node that `partita new` writes.
    pub template: NodeTemplate,
    pub(super) client: fn(ClientBuilder) -> Box<dyn Client>,
    pub(super) protocol: Protocol,
    pub(super) marker: Marker,
}

/// What nodes offer, and how they are called. Rows with the same object must agree on it: a target is asked by object.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Protocol {
    /// The functions that nodes have, unless they have all of the object's.
    pub(super) functions: Option<&'static [&'static str]>,
    pub(super) has_keys: bool,
    /// Whether nodes get `topology` after `init`.
    pub(super) sends_topology: bool,
    /// Whether a client tries the next node while its own is down.
    pub(super) fails_over: bool,
    pub(super) name_reuse: NameReuse,
    /// Defaults of `partita run`, if not the general ones.
    pub(super) timeout: Option<Duration>,
    pub(super) rate: Option<f64>,
}

/// What a node's program contains if it is for a workload.
#[derive(Clone, Copy)]
pub(super) enum Marker {
    /// This type of request.
    Request(&'static str),
    /// This type of request, and the name of this member.
    RequestWith(&'static str, &'static str),
    /// A type of request that other nodes send to services. It counts only if no other marker is found.
    ServiceRequest(&'static str),
}

/// How a workload appears in Maelstrom's store.
#[derive(Clone, Copy)]
pub struct StoreFormat {
    /// The form of `:workload` in `results.edn`.
    pub results: ResultsForm,
    /// Functions that Maelstrom calls otherwise: our name, and its name.
    pub renamed_functions: &'static [(&'static str, &'static str)],
    /// Whether the value of an operation in `history.edn` is a pair of key and value.
    pub pairs_key_and_value: bool,
    /// Whether the name of its folder chooses the model, because the operations alone would suggest another.
    pub folder_chooses_model: bool,
}

/// The checker whose results a `results.edn` has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResultsForm {
    /// Wrong echoes.
    Echo,
    /// Duplicated ids.
    UniqueIds,
    /// Jepsen's `set-full`: lost and stale elements.
    Set,
    /// Final reads, and the sums that they may have.
    Counter,
    /// The errors of Jepsen's test of Kafka.
    Log,
    /// A verdict for each key.
    Registers,
    /// Elle's anomalies.
    Transactions,
}

/// The simplest node that passes a workload when it is alone.
#[derive(Clone, Copy)]
pub struct NodeTemplate {
    /// Its source in Python.
    pub python: &'static str,
    /// Its source in Go, which needs [`GO_RUNTIME`].
    pub go: &'static str,
    /// Whether several such nodes pass too.
    pub passes_as_cluster: bool,
}

/// Reads and writes the messages for the templates in Go.
pub const GO_RUNTIME: &str = include_str!("../../templates/maelstrom/go/node.go");

macro_rules! template {
    ($file:literal) => {
        NodeTemplate {
            python: include_str!(concat!("../../templates/maelstrom/python/", $file, ".py")),
            go: include_str!(concat!("../../templates/maelstrom/go/", $file, ".go")),
            passes_as_cluster: false,
        }
    };
}

/// A client that only lacks its translation.
pub(super) struct ClientBuilder {
    pub(super) rpc: Rpc,
    pub(super) keys: KeyNumbers,
    pub(super) timeout: Duration,
    /// The workload that runs, which may be any on the row's object.
    pub(super) workload: &'static str,
}

impl ClientBuilder {
    fn with(self, translation: impl Translation) -> Box<dyn Client> {
        self.rpc.into_client(translation, self.timeout)
    }
}

const WITH_KEYS: Protocol = Protocol {
    functions: None,
    has_keys: true,
    sends_topology: false,
    fails_over: false,
    name_reuse: NameReuse::UnlessOutcomeUnknown,
    // As long as Maelstrom's clients wait.
    timeout: Some(Duration::from_secs(5)),
    // That of most of the Gossip Glomers, whose nodes may send many messages for each operation.
    rate: Some(100.0),
};

const ONE_OBJECT: Protocol = Protocol {
    has_keys: false,
    ..WITH_KEYS
};

const fn stored_as(results: ResultsForm) -> StoreFormat {
    StoreFormat {
        results,
        renamed_functions: &[],
        pairs_key_and_value: false,
        folder_chooses_model: false,
    }
}

/// All rows, from the easiest workload to the hardest.
pub static ALL: &[MaelstromWorkload] = &[
    ECHO,
    UNIQUE_IDS,
    BROADCAST,
    G_SET,
    G_COUNTER,
    PN_COUNTER,
    KAFKA,
    TXN_RW_REGISTER,
    TXN_LIST_APPEND,
    LIN_KV,
];

/// The workload of `maelstrom test` without `--workload`.
pub const DEFAULT: &str = LIN_KV.name;

const ECHO: MaelstromWorkload = MaelstromWorkload {
    name: "echo",
    aliases: &[],
    object: object::ECHO,
    client: |client| client.with(Echo),
    protocol: WITH_KEYS,
    marker: Marker::Request("echo"),
    has_transactions: false,
    needs_total_availability: true,
    store: stored_as(ResultsForm::Echo),
    template: NodeTemplate {
        passes_as_cluster: true,
        ..template!("echo")
    },
};

const UNIQUE_IDS: MaelstromWorkload = MaelstromWorkload {
    name: "unique-ids",
    aliases: &[],
    object: object::IDS,
    client: |client| client.with(UniqueIds),
    protocol: Protocol {
        name_reuse: NameReuse::Always,
        ..ONE_OBJECT
    },
    marker: Marker::Request("generate"),
    has_transactions: false,
    needs_total_availability: false,
    store: stored_as(ResultsForm::UniqueIds),
    template: template!("unique_ids"),
};

const BROADCAST: MaelstromWorkload = MaelstromWorkload {
    name: "broadcast",
    aliases: &[],
    object: object::BROADCAST,
    client: |client| {
        client.with(AddAndRead {
            add: ("broadcast", "message"),
            contents: "messages",
            is_count: false,
            trusts_errors: true,
        })
    },
    protocol: Protocol {
        sends_topology: true,
        ..ONE_OBJECT
    },
    marker: Marker::Request("topology"),
    has_transactions: false,
    needs_total_availability: false,
    store: StoreFormat {
        renamed_functions: &[("add", "broadcast")],
        ..G_SET.store
    },
    template: template!("broadcast"),
};

const G_SET: MaelstromWorkload = MaelstromWorkload {
    name: "g-set",
    aliases: &[],
    object: object::SET,
    client: |client| {
        client.with(AddAndRead {
            add: ("add", "element"),
            contents: "value",
            is_count: false,
            trusts_errors: false,
        })
    },
    protocol: Protocol {
        functions: Some(&["add", "read"]),
        ..ONE_OBJECT
    },
    marker: Marker::RequestWith("add", "element"),
    has_transactions: false,
    needs_total_availability: false,
    store: StoreFormat {
        folder_chooses_model: true,
        ..stored_as(ResultsForm::Set)
    },
    template: template!("g_set"),
};

const G_COUNTER: MaelstromWorkload = MaelstromWorkload {
    name: "g-counter",
    aliases: &[],
    object: object::COUNTER,
    client: |client| {
        client.with(AddAndRead {
            add: ("add", "delta"),
            contents: "value",
            is_count: true,
            trusts_errors: false,
        })
    },
    protocol: ONE_OBJECT,
    marker: Marker::RequestWith("add", "delta"),
    has_transactions: false,
    needs_total_availability: false,
    store: StoreFormat {
        folder_chooses_model: true,
        ..stored_as(ResultsForm::Counter)
    },
    template: template!("counter"),
};

const PN_COUNTER: MaelstromWorkload = MaelstromWorkload {
    name: "pn-counter",
    ..G_COUNTER
};

const KAFKA: MaelstromWorkload = MaelstromWorkload {
    name: "kafka",
    aliases: &[],
    object: object::LOG,
    client: |client| client.with(Kafka::default()),
    protocol: Protocol {
        functions: Some(&["send", "poll", "assign"]),
        // A new consumer has lost its positions, and a node may keep them by its name.
        name_reuse: NameReuse::Never,
        ..WITH_KEYS
    },
    marker: Marker::Request("commit_offsets"),
    has_transactions: false,
    needs_total_availability: false,
    store: stored_as(ResultsForm::Log),
    template: template!("kafka"),
};

const TXN_RW_REGISTER: MaelstromWorkload = MaelstromWorkload {
    name: "txn-rw-register",
    aliases: &["txn-register"],
    object: object::MULTI_REGISTER,
    client: |client| {
        // Other workloads on this object may write 0.
        let (keys, zero_is_null) = (client.keys.clone(), TXN_RW_REGISTER.is_called(client.workload));
        client.with(Transactions { keys, zero_is_null })
    },
    store: StoreFormat {
        folder_chooses_model: true,
        ..stored_as(ResultsForm::Transactions)
    },
    template: template!("txn_rw_register"),
    ..TXN_LIST_APPEND
};

const TXN_LIST_APPEND: MaelstromWorkload = MaelstromWorkload {
    name: "txn-list-append",
    aliases: &["txn-append"],
    object: object::MULTI_LIST,
    client: |client| {
        let (keys, zero_is_null) = (client.keys.clone(), false);
        client.with(Transactions { keys, zero_is_null })
    },
    protocol: Protocol {
        name_reuse: NameReuse::Always,
        ..WITH_KEYS
    },
    marker: Marker::Request("txn"),
    has_transactions: true,
    needs_total_availability: false,
    store: stored_as(ResultsForm::Transactions),
    template: template!("txn_list_append"),
};

const LIN_KV: MaelstromWorkload = MaelstromWorkload {
    name: "lin-kv",
    aliases: &["register"],
    object: object::REGISTER,
    client: |client| {
        // Only this workload's check is a search in any case: the others write unique values.
        let (keys, checks_refusals) = (client.keys.clone(), client.workload == LIN_KV.name);
        client.with(Registers {
            keys,
            checks_refusals,
        })
    },
    protocol: Protocol {
        // All nodes must show the same register. Elsewhere, the test is about what each one shows.
        fails_over: true,
        name_reuse: NameReuse::Always,
        timeout: None,
        rate: None,
        ..WITH_KEYS
    },
    marker: Marker::ServiceRequest("cas"),
    has_transactions: false,
    needs_total_availability: false,
    store: StoreFormat {
        pairs_key_and_value: true,
        ..stored_as(ResultsForm::Registers)
    },
    template: template!("lin_kv"),
};

/// Maelstrom's names of all workloads, in alphabetical order.
pub fn names() -> Vec<&'static str> {
    let mut names = Vec::from_iter(ALL.iter().map(|row| row.name));
    names.sort_unstable();
    names
}

/// The workload that Maelstrom calls so.
pub fn find(name: &str) -> Option<&'static MaelstromWorkload> {
    ALL.iter().find(|row| row.name == name)
}

/// The first row with this type of object.
pub(super) fn on_object(object: &str) -> Option<&'static MaelstromWorkload> {
    ALL.iter().find(|row| row.object.name == object)
}

/// The row by which any workload speaks to nodes: its own, or else that of its object.
pub(super) fn serving(workload: &str, object: &str) -> Option<&'static MaelstromWorkload> {
    let own = ALL
        .iter()
        .find(|row| row.is_called(workload) && row.object.name == object);
    own.or_else(|| on_object(object))
}

impl MaelstromWorkload {
    /// Whether this is its name or an alias.
    pub fn is_called(&self, name: &str) -> bool {
        self.name == name || self.aliases.contains(&name)
    }

    /// The functions that its nodes have.
    pub fn functions(&self) -> &'static [&'static str] {
        self.protocol.functions.unwrap_or(self.object.functions)
    }

    /// Maelstrom's name for a function of ours.
    pub fn function_name<'a>(&self, f: &'a str) -> &'a str {
        let renamed = self.store.renamed_functions.iter().find(|(ours, _)| *ours == f);
        renamed.map_or(f, |(_, theirs)| theirs)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_unique_and_rows_with_one_object_share_their_protocol() {
        for row in ALL {
            for name in row.aliases.iter().chain([&row.name]) {
                assert_eq!(ALL.iter().filter(|it| it.is_called(name)).count(), 1, "{name}");
            }
            assert_eq!(
                row.protocol,
                on_object(row.object.name).unwrap().protocol,
                "{}",
                row.name
            );
        }
    }

    #[test]
    fn a_workload_without_a_row_uses_that_of_its_object() {
        let row = |workload, object| serving(workload, object).map(|row| row.name);
        assert_eq!(row("pn-counter", "counter"), Some("pn-counter"));
        assert_eq!(row("long-fork", "multi-register"), Some("txn-rw-register"));
        assert_eq!(row("queue", "queue"), None);
    }
}
