//! The command as a user meets it: the built binary, real processes, real faults.
//!
//! Long runs against other people's systems are the second tier: `cargo test --workspace --test it -- --ignored`.

mod architecture;
mod attached;
mod bed;
mod challenges;
mod change_stream;
mod checking;
mod config_file;
mod consistency_levels;
mod control_characters;
mod controller_killed;
mod defects;
mod definitions;
mod disks;
mod doc_commands;
mod doc_links;
mod early_verdict;
mod failpoints;
mod fault_pacing;
mod foreign_histories;
#[path = "../../src/documented_formats.rs"]
mod formats;
mod history_formats;
mod hunting;
mod invariants;
mod json_output;
mod known_bugs;
mod late_or_lost;
mod library;
mod life_cycle;
mod logs;
mod maelstrom;
mod maelstrom_command;
mod maelstrom_network;
mod maelstrom_workloads;
mod mariadb;
mod new_samples;
mod nightly;
mod online_checker;
mod postgres;
mod run_failures;
mod runs;
mod serving;
mod shards;
mod shipped_definitions;
mod shrinking;
mod simulate;
mod sql_logins;
mod support;
mod transactions;
mod twins;
mod unclear_answers;
mod upgrades;
