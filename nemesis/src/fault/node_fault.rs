//! What all faults that hit nodes have in common.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use partita_generator::faults::PlannedFault;
use partita_generator::settings::Settings;
use partita_history::FaultEffect;

use super::{
    BoxFuture, Capability, Context, Fault, Injected, LENGTHS_MS, Setting, Shape, Undo, roles_and_leaders,
    roles_of, selection,
};
use crate::disk::Reach;
use crate::network::Evidence;

/// The roles of nodes, by name.
pub(super) type Roles = BTreeMap<String, String>;

/// A fault that hits the nodes selected by its shape. Each is a constant, in the same file as its code.
pub(super) struct NodeFault {
    pub(super) name: &'static str,
    pub(super) summary: &'static str,
    /// What happened to the nodes that it hit, to follow "n1 was". Empty if its effect says more ([`FaultEffect`]).
    pub(super) nodes_were: &'static str,
    pub(super) shapes: &'static [Shape],
    /// Shapes that are never drawn at random.
    pub(super) shapes_on_request: &'static [Shape],
    /// The fewest nodes with which it makes sense.
    pub(super) least_nodes: usize,
    pub(super) lengths_ms: &'static [RangeInclusive<u64>],
    /// Which failures the victims' disks must support.
    pub(super) needs_disk: Option<Reach>,
    pub(super) bends_clocks: bool,
    pub(super) needs: Option<Capability>,
    pub(super) needs_other_program: bool,
    pub(super) lasts: bool,
    pub(super) harsh: bool,
    /// Whether it only makes nodes take longer.
    pub(super) slows: bool,
    /// Whether nodes can't work with the others while it lasts.
    pub(super) isolates: bool,
    pub(super) settings: &'static [Setting],
    pub(super) go_together: fn(&Settings) -> Result<(), String>,
    pub(super) impossible: fn() -> Option<String>,
    pub(super) impossible_with: fn(&Settings) -> Option<String>,
    pub(super) means: fn() -> Option<String>,
    pub(super) act: for<'a> fn(Hit<'a>) -> BoxFuture<'a, Injected>,
}

impl NodeFault {
    /// The defaults.
    pub(super) const PLAIN: NodeFault = NodeFault {
        name: "",
        summary: "",
        nodes_were: "",
        shapes: selection::PROCESS_SHAPES,
        shapes_on_request: &[],
        least_nodes: 1,
        lengths_ms: LENGTHS_MS,
        needs_disk: None,
        bends_clocks: false,
        needs: None,
        needs_other_program: false,
        lasts: true,
        harsh: false,
        slows: false,
        isolates: false,
        settings: &[],
        go_together: |_| Ok(()),
        impossible: || None,
        impossible_with: |_| None,
        means: || None,
        act: |hit| Box::pin(async move { hit.skipped("it does nothing") }),
    };
}

impl Fault for NodeFault {
    fn name(&self) -> &'static str {
        self.name
    }

    fn summary(&self) -> &'static str {
        self.summary
    }

    fn shapes(&self) -> &'static [Shape] {
        self.shapes
    }

    fn shapes_on_request(&self) -> &'static [Shape] {
        self.shapes_on_request
    }

    fn least_nodes(&self, shape: &str) -> usize {
        let is_drawn = self.shapes.iter().any(|known| known.name == shape);
        // A user who names a node, or a shape that is never drawn, is responsible for it.
        if is_drawn { self.least_nodes } else { 1 }
    }

    fn lengths_ms(&self) -> &'static [RangeInclusive<u64>] {
        self.lengths_ms
    }

    fn needs_disks(&self) -> bool {
        self.needs_disk.is_some()
    }

    fn bends_clocks(&self) -> bool {
        self.bends_clocks
    }

    fn needs(&self) -> Option<Capability> {
        self.needs
    }

    fn needs_other_program(&self) -> bool {
        self.needs_other_program
    }

    fn lasts(&self) -> bool {
        self.lasts
    }

    fn is_harsh(&self) -> bool {
        self.harsh
    }

    fn slows(&self) -> bool {
        self.slows
    }

    fn isolates(&self) -> bool {
        self.isolates
    }

    fn settings(&self) -> &'static [Setting] {
        self.settings
    }

    fn go_together(&self, settings: &Settings) -> Result<(), String> {
        (self.go_together)(settings)
    }

    fn impossible(&self) -> Option<String> {
        if let Some(need) = self.needs_disk
            && let Some(why) = crate::disk::impossible(need)
        {
            return Some(why);
        }
        (self.impossible)()
    }

    fn impossible_with(&self, settings: &Settings) -> Option<String> {
        (self.impossible_with)(settings)
    }

    fn means(&self) -> Option<String> {
        (self.means)()
    }

    fn inject<'a>(&'a self, context: &'a Context, planned: &'a PlannedFault) -> BoxFuture<'a, Injected> {
        Box::pin(async move {
            let hit = match Hit::aim(self, context, planned).await {
                Ok(hit) => hit,
                Err(skipped) => return *skipped,
            };
            let reach = |node: usize| context.cluster.host(node).disk().map(|disk| disk.reach());
            let lacks_it = |&&node: &&usize| reach(node) < self.needs_disk;
            match hit.victims.iter().find(lacks_it) {
                None => {
                    let mut injected = (self.act)(hit).await;
                    injected.effect.nodes_were = self.nodes_were.to_owned();
                    injected
                }
                Some(&node) => {
                    let name = context.cluster.name(node);
                    hit.skipped(match reach(node) {
                        None => format!("the disk of {name} can't be made to fail"),
                        Some(_) => format!("only syncs can be made to fail on the disk of {name}"),
                    })
                }
            }
        })
    }
}

/// The nodes that the shape selects, and the roles of all nodes. The error says why it selects none.
async fn victims(context: &Context, shape: &str, seed: u64) -> Result<(Vec<usize>, Roles), String> {
    let cluster = &context.cluster;
    let (roles, leaders) = roles_and_leaders(context, selection::needs_leader(shape)).await;
    let victims = match (cluster.find(shape), shape) {
        (Some(named), _) => vec![named],
        (None, selection::AGAIN) => cluster
            .last_hit()
            .map_or_else(|| selection::victims("one", cluster.len(), &leaders, seed), Ok)?,
        _ => selection::victims(shape, cluster.len(), &leaders, seed)?,
    };
    Ok((victims, roles))
}

/// A fault that is about to hit nodes.
pub(super) struct Hit<'a> {
    pub(super) context: &'a Context,
    /// Identifies it within the run.
    pub(super) id: u64,
    pub(super) shape: &'a str,
    /// Decides everything that was not given.
    pub(super) seed: u64,
    /// What was given.
    pub(super) settings: &'a Settings,
    /// The nodes that the shape selects; at least one.
    pub(super) victims: Vec<usize>,
    /// The last known roles of all nodes before the fault.
    pub(super) roles: Roles,
}

impl<'a> Hit<'a> {
    /// Selects the nodes that a fault is to hit. The error is the fault, skipped because there are none.
    pub(super) async fn aim(
        fault: &dyn Fault,
        context: &'a Context,
        planned: &'a PlannedFault,
    ) -> Result<Hit<'a>, Box<Injected>> {
        let (shape, seed) = (planned.shape.as_str(), planned.seed);
        let skipped = |why| Box::new(Injected::skipped(shape, why));
        if let Some(why) = super::obstacle(fault, shape, context.cluster.len(), true) {
            return Err(skipped(why));
        }
        let (victims, roles) = victims(context, shape, seed).await.map_err(skipped)?;
        Ok(Hit {
            context,
            id: planned.id,
            shape,
            seed,
            settings: &planned.settings,
            victims,
            roles,
        })
    }
}

impl Hit<'_> {
    /// The names of these nodes.
    pub(super) fn names(&self, nodes: &[usize]) -> Vec<String> {
        let name = |&node: &usize| self.context.cluster.name(node).to_owned();
        nodes.iter().map(name).collect()
    }

    /// The fault was not injected.
    pub(super) fn skipped(&self, reason: impl Into<String>) -> Injected {
        Injected::skipped(self.shape, reason)
    }

    /// The fault was not injected, because none of the victims runs.
    pub(super) fn nobody_ran(&self) -> Injected {
        self.skipped(format!("{} did not run", self.names(&self.victims).join(", ")))
    }

    /// The victims that run, with their pids.
    pub(super) fn running(&self) -> BTreeMap<usize, i32> {
        let pid = |&node: &usize| Some((node, self.context.cluster.status(node).pid()?));
        self.victims.iter().filter_map(pid).collect()
    }

    /// Which failures the disks of all victims support.
    pub(super) fn reach(&self) -> Option<Reach> {
        let reach = |&node: &usize| self.context.cluster.host(node).disk().map(|disk| disk.reach());
        self.victims.iter().map(reach).min().flatten()
    }

    /// The fault was injected into these nodes.
    pub(super) fn injected(&self, nodes: &[usize], evidence: Evidence, undo: Undo) -> Injected {
        self.context.cluster.remember_hit(nodes);
        let nodes = self.names(nodes);
        Injected {
            what: nodes.join(", "),
            roles: roles_of(&self.roles, &nodes),
            nodes,
            links: Vec::new(),
            effect: FaultEffect::default(),
            outcome: evidence.outcome,
            evidence: evidence.text,
            undo: Some(undo),
        }
    }
}
