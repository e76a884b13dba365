//! A fault that is about to be injected: its victims are chosen, and its result is put together.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use partita_generator::faults::PlannedFault;
use partita_generator::possible_fault::FROM_START;
use partita_generator::settings::Settings;
use tokio::time::Instant;

use super::absences::Away;
use super::{BoxFuture, Capability, ClusterOperator, Context, Fault, Healed, Injected, LEADER};
use crate::cluster::Cluster;
use crate::fault_evidence::FaultEvidence;
use crate::network::Link;
use crate::shape::{
    Course, Draw, ShapeDef, Victims, is_grudge, links, names_by_role, nodes, parse_grudge, split_role,
};

/// How long to wait for a leader if a shape needs one.
const LEADER_TIMEOUT: Duration = Duration::from_secs(1);

/// Whether the length of a fault counts from its start, and not from the end of its probe.
pub(crate) fn counts_from_start(planned: &PlannedFault) -> bool {
    planned.settings.text(FROM_START.0) == Some(FROM_START.1)
}

/// A fault that was injected, or the reason why it was skipped.
pub(super) type Injection = Result<Injected, String>;

/// What a plan may name in place of one of a fault's shapes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ExplicitVictims {
    /// The node that is to take over. The victims are the leader and that node.
    Successor,
    /// A node, or any shape of processes.
    Node,
    /// A grudge, or a node for all its links with the others.
    Links,
    /// A node, or the links from it to the peers of its twin.
    Twin,
}

impl ExplicitVictims {
    /// What a fault hits if these nodes are named.
    fn of_nodes(self, nodes: Vec<usize>, leaders: &[usize], size: usize) -> Result<Victims, String> {
        match self {
            ExplicitVictims::Node | ExplicitVictims::Twin => Ok(nodes.into()),
            ExplicitVictims::Links if nodes.len() == size => Err("there are no other nodes".into()),
            ExplicitVictims::Links => Ok(links::apart(&nodes, size)),
            ExplicitVictims::Successor => {
                let leader = leaders.first().ok_or("no leader is known")?;
                Ok(Vec::from_iter([*leader].into_iter().chain(nodes).take(2)).into())
            }
        }
    }
}

pub(super) struct Hit<'a> {
    pub(super) context: &'a Context,
    pub(super) cluster: &'a Cluster,
    pub(super) name: &'static str,
    /// Identifies the fault within the run.
    pub(super) id: u64,
    /// Decides everything that the settings leave open.
    pub(super) seed: u64,
    pub(super) settings: &'a Settings,
    /// How long it lasts, if that counts from its start, and not from the end of its probe.
    pub(super) fixed_length: Option<Duration>,
    /// The shape as the plan has it, and its definition; `None` if the victims were named explicitly.
    pub(super) shape: &'a str,
    pub(super) def: Option<&'static ShapeDef>,
    pub(super) victims: Vec<usize>,
    pub(super) links: BTreeSet<Link>,
    pub(super) leaders: Vec<usize>,
    /// The last known role of each node before the fault.
    roles: BTreeMap<String, String>,
    /// Keeps the victims absent until the fault is healed.
    away: Arc<Away>,
}

impl<'a> Hit<'a> {
    /// Chooses the victims. `def` is the fault's own shape of the planned name, if it has one. The error says why there are none.
    pub(super) async fn aim(
        fault: &dyn Fault,
        def: Option<&'static ShapeDef>,
        explicit_victims: ExplicitVictims,
        context: &'a Context,
        planned: &'a PlannedFault,
    ) -> Result<Hit<'a>, String> {
        let (cluster, shape) = (&*context.cluster, planned.shape.as_str());
        if let Some(why) = super::why_unsupported_shape(fault, shape, cluster.len(), true) {
            return Err(why);
        }
        context.check_shape(fault, shape)?;
        // Taken at once, since another fault may strike while this one waits for a leader.
        let previous = cluster.last_hit();
        let def = def.or(nodes::PROCESS
            .find(shape)
            .filter(|_| explicit_victims == ExplicitVictims::Node));
        let needs_leader = fault.shape_facts(shape).needs_leader
            || names_by_role(shape, cluster.names())
            || fault.facts().needs == Some(Capability::Leadership);
        let (roles, leaders) = roles_and_leaders(context, needs_leader).await;
        let draw = Draw::new(cluster.len(), &leaders, previous, planned.seed);
        let of_nodes = |nodes| explicit_victims.of_nodes(nodes, &leaders, cluster.len());
        let victims = match (def, cluster.find(shape)) {
            (Some(def), _) => {
                match split_role(shape)
                    .1
                    .map(|role| context.observer.nodes_of_role(role))
                {
                    None => def.pick(draw)?,
                    Some(nodes)
                        if def
                            .facts
                            .min_nodes_of_role
                            .is_some_and(|least| least <= nodes.len()) =>
                    {
                        def.pick(draw.among(&nodes))?
                    }
                    Some(_) => return Err(format!("there are no nodes for the shape {shape}")),
                }
            }
            (None, Some(node)) => of_nodes(vec![node])?,
            _ if fault.facts().takes_grudges && is_grudge(shape) => {
                parse_grudge(shape, cluster.names(), Some(draw))?
            }
            _ => match nodes::BY_WORD.find(shape) {
                // The leader can't take over from itself, so it chooses.
                Some(word) if word.facts.hits_leader && explicit_victims == ExplicitVictims::Successor => {
                    word.pick(draw)?
                }
                Some(word) => of_nodes(word.pick(draw)?.nodes)?,
                None => return Err(format!("there is no shape {shape}")),
            },
        };
        let hit_at_once = match def.map(|it| it.course) {
            _ if fault.facts().is_rolling => Vec::new(),
            Some(Course::KillLeader) => [&victims.nodes[..], &leaders].concat(),
            _ => victims.nodes.clone(),
        };
        Ok(Hit {
            away: Arc::new(context.take_away(fault, &hit_at_once, &leaders)?),
            context,
            cluster,
            name: fault.name(),
            id: planned.id,
            seed: planned.seed,
            settings: &planned.settings,
            fixed_length: counts_from_start(planned).then(|| Duration::from_millis(planned.for_ms)),
            shape,
            def,
            victims: victims.nodes,
            links: victims.links,
            leaders,
            roles,
        })
    }

    /// Notes the roles again, after a wait.
    pub(super) async fn update_roles(&mut self) {
        self.roles = self.context.observer.roles().await;
    }

    pub(super) fn course(&self) -> Course {
        self.def.map_or(Course::Steady, |def| def.course)
    }

    pub(super) fn operator(&self) -> Result<&'a dyn ClusterOperator, String> {
        let operator = self.context.operator.as_deref();
        operator.ok_or_else(|| "the target has no call for it".into())
    }

    /// The names of these nodes, as a list for people.
    pub(super) fn names(&self, nodes: &[usize]) -> String {
        let names: Vec<&str> = nodes.iter().map(|&node| self.cluster.name(node)).collect();
        names.join(", ")
    }

    /// Describes the links that are hit.
    pub(super) fn links_text(&self) -> String {
        if names_by_role(self.shape, self.cluster.names()) {
            let links = Vec::from_iter(self.links.iter().map(|&link| self.cluster.link_name(link)));
            return format!("{} ({})", self.shape, links.join(", "));
        }
        let others = (0..self.cluster.len()).filter(|node| !self.victims.contains(node));
        let template = match self.def {
            Some(def) => def.links_text,
            None if is_grudge(self.shape) => self.shape,
            None => "to and from HIT",
        };
        let text = template.replace("HIT", &self.names(&self.victims));
        let text = text.replace("OTHERS", &self.names(&others.collect::<Vec<_>>()));
        text.replace("COUNT", &self.links.len().to_string())
    }

    /// The victims that run. The error says that none does.
    pub(super) fn running(&self) -> Result<Vec<usize>, String> {
        let runs = |&node: &usize| self.cluster.status(node).pid().is_some();
        self.or_none_ran(self.victims.iter().copied().filter(runs).collect())
    }

    /// Returns these victims. If there are none, the error says that no victim ran.
    pub(super) fn or_none_ran(&self, nodes: Vec<usize>) -> Result<Vec<usize>, String> {
        match nodes.is_empty() {
            true => Err(format!("{} did not run", self.names(&self.victims))),
            false => Ok(nodes),
        }
    }

    /// Makes sure that the victims release this fault, even if it is dropped instead of healed.
    pub(super) fn release_on_drop(&self) -> ReleaseOnDrop {
        ReleaseOnDrop(
            Arc::downgrade(&self.context.cluster),
            self.id,
            self.victims.clone(),
        )
    }

    /// The fault was injected into these nodes, which the shape `again` will hit next. `heal` gets them back.
    pub(super) fn injected<F: Future<Output = FaultEvidence> + Send + 'static>(
        &self,
        nodes: Vec<usize>,
        evidence: FaultEvidence,
        heal: impl FnOnce(Context, Vec<usize>) -> F + Send + 'static,
    ) -> Injected {
        self.cluster.remember_hit(&nodes);
        self.result(nodes, evidence, heal)
    }

    /// Like [`injected`](Self::injected), but with no effect on the shape `again`.
    pub(super) fn result<F: Future<Output = FaultEvidence> + Send + 'static>(
        &self,
        nodes: Vec<usize>,
        evidence: FaultEvidence,
        heal: impl FnOnce(Context, Vec<usize>) -> F + Send + 'static,
    ) -> Injected {
        let names: Vec<String> = nodes.iter().map(|&node| self.cluster.name(node).into()).collect();
        let mut roles = self.roles.clone();
        roles.retain(|node, _| names.contains(node));
        let away = Arc::clone(&self.away);
        let undo = |context| {
            Box::pin(async {
                let _away = away;
                heal(context, nodes).await.into()
            }) as BoxFuture<'static, Healed>
        };
        Injected {
            roles,
            links: self
                .links
                .iter()
                .map(|&link| self.cluster.link_name(link))
                .collect(),
            ..Injected::new(
                names.join(", "),
                names,
                evidence.outcome(),
                evidence.to_string(),
                undo,
            )
        }
    }
}

impl Injected {
    /// Adds what was done to the names of the nodes.
    pub(super) fn detailed(mut self, detail: &str) -> Injected {
        self.what = format!("{}: {detail}", self.what);
        self
    }
}

/// The healing of a fault that does not last.
pub(super) async fn nothing_to_heal(_: Context, _: Vec<usize>) -> FaultEvidence {
    FaultEvidence::new(true, "there was nothing to undo")
}

/// A cluster, a fault's number, and its victims.
pub(super) struct ReleaseOnDrop(Weak<Cluster>, u64, Vec<usize>);

impl Drop for ReleaseOnDrop {
    fn drop(&mut self) {
        if let Some(cluster) = self.0.upgrade() {
            self.2.iter().for_each(|&node| cluster.node(node).release(self.1));
        }
    }
}

/// The roles, and the indexes of the leaders, after waiting for one if it is `wanted`.
async fn roles_and_leaders(context: &Context, wanted: bool) -> (BTreeMap<String, String>, Vec<usize>) {
    let deadline = Instant::now() + LEADER_TIMEOUT;
    loop {
        let roles = context.observer.roles().await;
        let leaders: Vec<usize> = roles
            .iter()
            .filter(|(_, role)| *role == LEADER)
            .filter_map(|(node, _)| context.cluster.find(node))
            .filter(|node| !context.cluster.status(*node).has_ended())
            .collect();
        if !wanted || !leaders.is_empty() || Instant::now() >= deadline {
            return (roles, leaders);
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}
