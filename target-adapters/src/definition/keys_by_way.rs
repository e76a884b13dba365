//! What each [way of running](crate::ways) does with each key of a definition.

use std::collections::BTreeSet;

use partita_history::object;
use toml::de::DeTable;

use super::toml_schema::{Cluster, Definition, Host, Node, Run, Status};
use crate::settings;
use crate::ways::Setting;

/// The tables whose keys are treated one by one.
const BY_KEY: [&str; 5] = ["node", "host", "cluster", "run", "status"];
/// Stands for `[register]`, `[list]` and the other tables of calls.
const CALLS: &str = "the tables of calls";

/// All keys. A table that only says how to start or call processes counts as one.
pub fn keys() -> Vec<Setting> {
    let at_top = |field| match field {
        "objects" | "object" => (field == "objects").then(|| CALLS.to_owned()),
        _ if BY_KEY.contains(&field) || field == "written" => None,
        _ => Some(top_name(field.trim_start_matches('_'))),
    };
    let within = |table: &'static str| move |key: &str| Some(format!("[{table}] {key}"));
    [
        settings!(Definition, at_top;
            [Obeyed, Obeyed, Obeyed]: _format name summary folder default_variant variables node host cluster run status written;
            [Obeyed, Obeyed, Elsewhere]: installation requires role fault first joining client ready change maintenance object objects;
            [Obeyed, Refused, Elsewhere]: attach;
            [Obeyed, Obeyed, Untested]: checksum;
        ),
        settings!(Node, within("node");
            [Obeyed, Obeyed, Obeyed]: trace;
            [Obeyed, Refused, Elsewhere]: image;
            [Obeyed, Obeyed, Elsewhere]: command environment files setup after_start peers separator own_address directory port peer_port
                waits_for_first ports version diagnostics stop user;
        ),
        settings!(Host, within("host");
            [Elsewhere, Elsewhere, Obeyed]: command recovery_limit actions failure_points promises needs_all_nodes;
        ),
        settings!(Cluster, within("cluster");
            [Obeyed, Obeyed, Obeyed]: least_nodes recovery_limit;
            [Obeyed, Obeyed, Elsewhere]: bootstrap setup settle after_lost_majority start_limit url_scheme;
        ),
        settings!(Run, within("run");
            [Obeyed, Obeyed, Obeyed]: nodes max_outage max_outage_per_key stable_leader consistency without_faults;
            [Obeyed, Obeyed, Refused]: model;
            [Obeyed, Obeyed, Untested]: forbidden_logs;
            [Obeyed, Obeyed, Elsewhere]: concurrency rate operation_timeout time_limit nemesis_interval spread_keys lease overdraft
                cold_keys sanitizers alarms named_faults value_size workload durability bypass_log atomic_bytes checksums key_size binary_keys;
        ),
        settings!(Status, within("status");
            [Obeyed, Obeyed, Obeyed]: one_leader_a_term fixed_leader monotonic durable_term;
            [Obeyed, Obeyed, Elsewhere]: get post grpc redis line port body command program groups group leads leader term position
                election_log candidate_log vote_log truncation_log members learners members_from id snapshot snapshots_installed;
        ),
    ]
    .concat()
}

fn top_name(key: &str) -> String {
    match key {
        "format" | "name" | "summary" | "folder" | "default_variant" | "installation" => key.to_owned(),
        table => format!("[{table}]"),
    }
}

/// The names of the [`keys`] that a file has.
pub(super) fn written(root: &DeTable<'_>) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for (key, value) in root {
        match (&**key.get_ref(), value.get_ref().as_table()) {
            (table, Some(keys)) if BY_KEY.contains(&table) => {
                names.extend(
                    keys.keys()
                        .map(|it| format!("[{table}] {}", it.get_ref().replace('-', "_"))),
                );
            }
            (key, _) if key == "object" || object::ALL.iter().any(|it| it.name == key) => {
                names.extend([CALLS.into()])
            }
            (key, _) => names.extend([top_name(key)]),
        }
    }
    names
}
