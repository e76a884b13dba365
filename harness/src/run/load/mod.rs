//! What makes the load of a run: its operations, and the faults among them.
//!
//! - [`clients`] work at a rate, while [`pacing`] decides when each fault of the schedule comes. Faults may wait for [`node_events`].
//! - [`test_cases`] are lists of steps, each on an empty store.
//! - [`sql`] interleaves a few transactions at a time.

mod clients;
mod node_events;
mod pacing;
mod sql;
mod test_cases;

use futures_util::future::LocalBoxFuture;
use partita_stored_run::evidence::{self, Recovery};

use super::cluster::replica_progress::Progress;
use super::cluster::setup::RunContext;
use super::cluster::startup::{LiveCluster, Needs};
use super::watchers::Watchers;
use crate::plan::{Load, Plan};

/// Carries out one kind of [`Load`], on any clock.
pub(super) trait RunLoad {
    fn needs(&self, plan: &Plan) -> Needs;

    /// Runs until the time limit, an interruption, or a violation that ends it. Afterwards none of its faults is in force.
    fn apply<'a>(
        &self,
        run: &'a RunContext<'_>,
        live: &'a LiveCluster,
        watchers: &'a Watchers,
    ) -> LocalBoxFuture<'a, anyhow::Result<Applied>>;
}

/// What a load leaves to the later steps.
#[derive(Default)]
pub(super) struct Applied {
    pub(super) load: evidence::Load,
    /// The evidence of the recovery, if the load recovers by itself.
    pub(super) recovery: Recovery,
    /// The first process number for the final reads; `None` if the load has made its own.
    pub(super) final_reader: Option<u64>,
    /// How the replicas' checksums have moved meanwhile, if that was followed.
    pub(super) checksums: Option<Progress>,
}

pub(super) fn of(plan: &Plan) -> &'static dyn RunLoad {
    match plan.load() {
        Load::Clients => &clients::Clients,
        Load::TestCases => &test_cases::TestCases,
        Load::Sql => &sql::Sql,
    }
}
