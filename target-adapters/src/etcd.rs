//! etcd 3.4 and later. Clients speak gRPC, and all else goes over the JSON gateway of its v3 API (`/v3/...`).
//!
//! `etcd-leased` attaches every key that is written to a lease, which is kept alive.

mod administrator;
mod differing_keys;
mod errors;
mod grpc_messages;
pub(crate) mod join_cluster;
mod lease_keepalive;
mod members;
mod mvcc_client;
mod mvcc_translation;
mod procedures;
mod register_client;
mod side_load;
mod status_observer;
mod stress_flags;
mod transactions;
mod upgrades;
mod variables;

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use partita_history::object::{ACCOUNTS, MULTI_LIST, MULTI_REGISTER, MVCC, REGISTER};
use partita_target::{EventLogs, MemberFacts, ProcedureFacts, SnapshotEvidence, Url};
use serde::Deserialize;

use tokio::time::Instant;

use self::administrator::EtcdAdministrator;
use self::lease_keepalive::Lease;
use self::members::peer_url;
use self::mvcc_client::MvccClient;
use self::register_client::RegisterClient;
use self::side_load::SideLoad;
use self::status_observer::EtcdObserver;
use self::variables::{Setup, VARIABLES};
use crate::bank_over_registers;
use crate::client_skeleton::{Driver, OpError};
use crate::constant_methods_macro::facts;
use crate::executable;
use crate::http;
use crate::{
    Administrator, BoxFuture, Capability, Client, ClientError, ClientOptions, Compatibility, Completion,
    Node, Observer, Options, Program, Request, Start, Target,
};

/// etcd.
pub(crate) struct Etcd {
    name: &'static str,
    summary: &'static str,
    /// Whether all keys are attached to one lease.
    is_leased: bool,
    /// The lease of the cluster that this was made for.
    lease: Option<Arc<Lease>>,
    setup: Setup,
    /// The side load of the cluster that this was made for, if it is for a run.
    side_load: Option<Arc<SideLoad>>,
}

/// Keys have no lease.
pub(crate) const PLAIN: Etcd = Etcd {
    name: "etcd",
    summary: "etcd 3.4 or later (Debian: apt-get install etcd-server; another version: --binary PATH)",
    is_leased: false,
    lease: None,
    setup: Setup::USUAL,
    side_load: None,
};
/// Keys are attached to a lease.
pub(crate) const LEASED: Etcd = Etcd {
    name: "etcd-leased",
    summary: "etcd with all keys attached to one lease, which is kept alive: no key may disappear",
    is_leased: true,
    lease: None,
    setup: Setup::USUAL,
    side_load: None,
};

/// The target of this name with these values for its variables; `None` if it is not etcd.
pub(crate) fn with_variables(
    name: &str,
    values: &BTreeMap<String, String>,
) -> Option<Result<&'static dyn Target, String>> {
    let usual = [PLAIN, LEASED].into_iter().find(|it| it.name == name)?;
    Some(Setup::of(values).map(|setup| &*Box::leak(Box::new(Etcd { setup, ..usual })) as _))
}

impl Etcd {
    /// The lease that all clients of a cluster share. Without [`Target::for_cluster`], each client keeps it alive on its own.
    fn lease(&self) -> Option<Arc<Lease>> {
        self.is_leased.then(|| self.lease.clone().unwrap_or_default())
    }
}

const PACKAGE: &str = "etcd-server";
/// Short times, which are reasonable on a network without latency: a test of half a minute must see many elections.
const HEARTBEAT_MS: u32 = 50;
const ELECTION_MS: u32 = 500;

impl Driver for RegisterClient {
    async fn execute(&mut self, request: Request<'_>, deadline: Instant) -> Result<Completion, OpError> {
        match request.f {
            "txn" => transactions::perform(self, request, deadline).await,
            _ => self.perform(request).await,
        }
    }
}

impl Target for Etcd {
    facts! { self;
        name: self.name,
        summary: self.summary,
        url: Some(Url::plain("http")),
        package: Some(PACKAGE),
        has_stable_leader: true,
        unstable_with: Some(("pre_vote", "false")),
        // If the lease ended, nobody could tell whether a transaction's writes depend on keys that were lost with it.
        objects: if self.is_leased { &[REGISTER] } else { &[REGISTER, MULTI_REGISTER, MULTI_LIST, ACCOUNTS, MVCC] },
        // Its status does not show that: a new leader first reports an old term.
        logs_one_leader_a_term: Some(true),
        has_monotonic_status: true,
        alarms: crate::alarms::ETCD,
        election_log: Some(r" became leader at term ([0-9]+)"),
        event_logs: EventLogs {
            candidate: Some(" became candidate at term ([0-9]+)"),
            vote: Some(" cast MsgVote for "),
            truncation: Some("found conflict at index "),
        },
        // The lease has the same id in every run.
        can_be_attached: !self.is_leased,
        reads_locally: true,
        // Not `EmptyDisks`: a member that lost its disk has forgotten its votes.
        administers: &[Capability::Members, Capability::Leadership, Capability::Snapshots],
        named_faults: &["lost-disk"],
        // The lease would not outlast them.
        procedures: ProcedureFacts {
            restores: !self.is_leased,
            restores_online: false,
            forces_new_cluster: !self.is_leased,
            commands: Some(&procedures::EtcdProcedures),
        },
        is_maintained: true,
        ends_when_removed: true,
        members: MemberFacts { has_learners: true, can_move: true, can_grow_from_one: true, ..MemberFacts::default() },
        // `applySnapshot` in etcdserver/server.go.
        snapshot_evidence: Some(SnapshotEvidence::Log(r#""applied snapshot""#)),
        has_atomic_checksums: true,
        variables: &*VARIABLES,
        works_alone: true,
        takes_padded_values: true,
    }

    fn for_cluster(&self, options: &Options) -> Option<Arc<dyn Target>> {
        Some(Arc::new(Etcd {
            lease: self.is_leased.then(Arc::default),
            side_load: Some(Arc::new(SideLoad::new(self.setup, options.object))),
            ..*self
        }))
    }

    fn compatibility(&self, from: &Program, to: &Program) -> Compatibility {
        upgrades::compatibility(from, to)
    }

    fn locate(&self, options: &Options) -> Result<Program, String> {
        let path = options.binary.as_deref().unwrap_or(Path::new("etcd"));
        executable::ask(path, "etcd", PACKAGE, |text| {
            let version = text
                .lines()
                .find_map(|line| line.strip_prefix("etcd Version: "))?;
            Some(format!("etcd {}", version.trim()))
        })
    }

    fn command(
        &self,
        program: &Program,
        options: &Options,
        cluster: &[Node],
        node: &Node,
        data: &Path,
        start: Start,
    ) -> Vec<String> {
        let data = data.join("etcd");
        let mut command = vec![program.path.display().to_string()];
        let mut option = |name: &str, value: String| command.extend([format!("--{name}"), value]);
        option("name", node.name.clone());
        option("data-dir", data.display().to_string());
        option("listen-peer-urls", format!("http://{}", node.peer_listen));
        option("initial-advertise-peer-urls", format!("http://{}", node.peer));
        option("listen-client-urls", format!("http://{}", node.client_listen));
        option("advertise-client-urls", format!("http://{}", node.client));
        option("initial-cluster-token", "partita".into());
        option("logger", "zap".into());
        option("heartbeat-interval", HEARTBEAT_MS.to_string());
        option("election-timeout", ELECTION_MS.to_string());
        let index = cluster.iter().position(|other| other == node).unwrap_or(0);
        command.extend(stress_flags::flags(&program.version, index, self.setup));
        let members = join_cluster::Joining {
            nodes: cluster
                .iter()
                .map(|node| (node.name.clone(), peer_url(node)))
                .collect(),
            name: node.name.clone(),
            data,
        };
        match start {
            Start::Member => members.bootstrap(command),
            Start::Joining => members.command(options, command),
        }
    }

    /// A node that waits until it is added to the cluster.
    fn helper<'a>(&'a self, arguments: &'a [String]) -> BoxFuture<'a, io::Result<u8>> {
        Box::pin(async move {
            let (joining, etcd) = join_cluster::parse(arguments)?;
            joining.run(etcd).await
        })
    }

    /// Begins the side load, grants the lease and keeps it alive.
    fn initialize<'a>(
        &'a self,
        cluster: &'a [Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            if let Some(side_load) = &self.side_load {
                side_load.begin(cluster, source, timeout).await?;
            }
            match self.lease() {
                None => Ok(()),
                Some(lease) => lease.keepalives(cluster, source, timeout).await.map(drop),
            }
        })
    }

    fn client(
        &self,
        cluster: &[Node],
        node: usize,
        _name: &str,
        options: ClientOptions,
    ) -> Result<Box<dyn Client>, ClientError> {
        if options.object == MVCC.name {
            return Ok(MvccClient::new(cluster, node, options.reads).into_client(options.timeout));
        }
        let client = RegisterClient::new(cluster, node, options, self.lease());
        Ok(bank_over_registers::wrap(client, options))
    }

    fn observer(
        &self,
        cluster: &[Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> Result<Box<dyn Observer>, ClientError> {
        let http = http::client(timeout, source)?;
        Ok(Box::new(EtcdObserver::new(cluster, http, timeout)))
    }

    fn administrator(
        &self,
        cluster: &[Node],
        timeout: Duration,
    ) -> Result<Option<Box<dyn Administrator>>, ClientError> {
        Ok(Some(Box::new(EtcdAdministrator::new(
            cluster, self.setup, timeout,
        )?)))
    }
}

/// The gateway's response to a request that failed.
#[derive(Default, Deserialize)]
#[serde(default)]
struct GatewayResponse {
    error: String,
    message: String,
}

impl GatewayResponse {
    /// An error response; empty if it is no JSON.
    fn parse(bytes: &[u8]) -> GatewayResponse {
        serde_json::from_slice(bytes).unwrap_or_default()
    }

    /// The error message. 3.4 has it in both fields, later releases in one.
    fn refusal(&self) -> &str {
        if self.error.is_empty() {
            &self.message
        } else {
            &self.error
        }
    }
}

/// What etcd says of a revision that is too old to be read, or does not exist yet.
const COMPACTED: &str = "etcdserver: mvcc: required revision has been compacted";
const FUTURE: &str = "etcdserver: mvcc: required revision is a future revision";
