//! A built-in fault as a constant: its facts, and the function that injects it.

use std::ops::RangeInclusive;
use std::time::Duration;

use partita_generator::faults::PlannedFault;
use partita_generator::possible_fault::{FaultRole, Unit};
use partita_generator::settings::Settings;

use super::disk_call_trigger::strike;
use super::injection_context::{ExplicitVictims, Hit, Injection};
use super::{
    BoxFuture, Capability, Category, Context, Failpoint, Fault, FaultFacts, Injected, LENGTHS_MS, Setting,
    Shape, ShapeFacts,
};
use crate::containers::Access;
use crate::disk::{self, DiskSupport};
use crate::event::{Event, Kind};
use crate::sandbox::NetworkKind;
use crate::shape::{ShapeDef, Shapes, nodes, shapes};

/// Fields without a comment are documented under the same name in [`FaultFacts`] or [`Fault`].
pub(super) struct Builtin {
    pub(super) name: &'static str,
    pub(super) summary: &'static str,
    pub(super) category: Category,
    /// What happened to the nodes that it hit, completing "n1 was". Empty if its effect says more.
    pub(super) nodes_were: &'static str,
    pub(super) shapes: Shapes,
    pub(super) shapes_on_request: Shapes,
    pub(super) jepsen_shapes: &'static [&'static str],
    /// What a plan may name in place of a shape.
    pub(super) explicit_victims: ExplicitVictims,
    pub(super) least_nodes: usize,
    pub(super) lengths_ms: &'static [RangeInclusive<u64>],
    pub(super) networks: &'static [NetworkKind],
    pub(super) on_containers: Option<Access>,
    /// Which faults the victims' disks must support.
    pub(super) needs_disk: Option<DiskSupport>,
    pub(super) needs_strict_disks: bool,
    pub(super) needs_connections: bool,
    pub(super) needs: Option<Capability>,
    pub(super) needs_maintenance: bool,
    pub(super) needs_other_program: bool,
    pub(super) lasts: bool,
    pub(super) is_harsh: bool,
    pub(super) is_standard: bool,
    pub(super) roles: &'static [FaultRole],
    pub(super) crash_rank: u8,
    pub(super) isolates: bool,
    pub(super) breaks_promises: bool,
    pub(super) crashes: bool,
    pub(super) stops: bool,
    pub(super) is_rolling: bool,
    /// Faults of links need not say so.
    pub(super) in_virtual_time: bool,
    pub(super) needs_real_time: bool,
    pub(super) settings: &'static [Setting],
    pub(super) units: &'static [(&'static str, Unit)],
    /// [`Fault::go_together`]
    pub(super) validate: fn(&Settings) -> Result<(), String>,
    pub(super) impossible: fn() -> Option<String>,
    pub(super) impossible_with: fn(&Settings) -> Option<String>,
    /// [`Fault::means`]
    pub(super) mechanism: fn() -> Option<String>,
    /// How long to wait before the victims are chosen.
    pub(super) wait: fn(&Context, &ShapeDef) -> Option<Duration>,
    pub(super) inject: for<'a> fn(Hit<'a>) -> BoxFuture<'a, Injection>,
}

impl Builtin {
    /// The defaults, which suit a fault of processes.
    pub(super) const PLAIN: Builtin = Builtin {
        name: "",
        summary: "",
        category: Category::Other,
        nodes_were: "",
        shapes: nodes::PROCESS,
        shapes_on_request: shapes![],
        jepsen_shapes: &[],
        explicit_victims: ExplicitVictims::Node,
        least_nodes: 1,
        lengths_ms: LENGTHS_MS,
        networks: NetworkKind::ALL,
        on_containers: None,
        needs_disk: None,
        needs_strict_disks: false,
        needs_connections: false,
        needs: None,
        needs_maintenance: false,
        needs_other_program: false,
        lasts: true,
        is_harsh: false,
        is_standard: false,
        roles: &[],
        crash_rank: 0,
        isolates: false,
        breaks_promises: false,
        crashes: false,
        stops: false,
        is_rolling: false,
        in_virtual_time: false,
        needs_real_time: false,
        settings: &[],
        units: &[],
        validate: |_| Ok(()),
        impossible: || None,
        impossible_with: |_| None,
        mechanism: || None,
        wait: |_, _| None,
        inject: |_| Box::pin(async { Err("it does nothing".into()) }),
    };

    fn find(&self, shape: &str) -> Option<&'static ShapeDef> {
        self.shapes.find(shape).or(self.shapes_on_request.find(shape))
    }

    async fn try_inject(&self, context: &Context, planned: &PlannedFault) -> Injection {
        let (cluster, def) = (&context.cluster, self.find(&planned.shape));
        if !(self.networks.contains(&cluster.kind())
            || self.on_containers.is_some() && cluster.has_containers())
        {
            return Err(super::why_unsupported_network(self, cluster.kind()));
        }
        if let Some(time) = def.and_then(|def| (self.wait)(context, def)) {
            tokio::time::sleep(time).await;
        }
        let hit = Hit::aim(self, def, self.explicit_victims, context, planned).await?;
        for &node in hit.victims.iter().filter(|_| self.needs_disk.is_some()) {
            let name = cluster.name(node);
            match cluster.node(node).disk_support() {
                None => return Err(format!("the disk of {name} can't be made to fail")),
                support if support < self.needs_disk => {
                    return Err(format!("only syncs can be made to fail on the disk of {name}"));
                }
                Some(_) => {}
            }
        }
        let usual = self
            .roles
            .contains(&FaultRole::FailedCall)
            .then(Failpoint::any_crash_point);
        let Some(failpoint) = Failpoint::of(&planned.settings).or(usual) else {
            let mut place = String::new();
            let mut injected = match Event::of(&planned.settings) {
                Some(event) if event.is_message() => {
                    super::message_trigger::strike(self.facts(), event, hit, self.inject).await?
                }
                Some(event) if event.kind == Kind::Function && self.crashes => {
                    let (injected, moment) = super::thread_trigger::strike(hit, self.inject).await?;
                    place = format!(" ({moment})");
                    injected.detailed(&moment)
                }
                _ => (self.inject)(hit).await?,
            };
            injected.effect.nodes_were = self.nodes_were.to_owned() + &place;
            return Ok(injected);
        };
        let (mut injected, moment) = strike(failpoint, hit, self.inject).await?;
        if !self.nodes_were.is_empty() {
            injected.effect.nodes_were = format!("{} ({moment})", self.nodes_were);
        }
        Ok(injected.detailed(&moment))
    }
}

impl Fault for Builtin {
    fn name(&self) -> &'static str {
        self.name
    }

    fn summary(&self) -> &'static str {
        self.summary
    }

    fn facts(&self) -> FaultFacts {
        let has = |role| self.roles.contains(&role);
        FaultFacts {
            shapes_on_request: self.shapes_on_request.listed,
            category: self.category,
            is_standard: self.is_standard,
            is_outage: has(FaultRole::Outage),
            crash_rank: self.crash_rank,
            rewrites_files: has(FaultRole::Rewrite) || has(FaultRole::Rejoin),
            takes_failpoints: true,
            lengths_ms: self.lengths_ms,
            needs_disks: self.needs_disk.is_some(),
            needs_strict_disks: self.needs_strict_disks,
            needs_connections: self.needs_connections,
            changes_clocks: self.category == Category::Clock,
            networks: self.networks,
            on_containers: self.on_containers,
            takes_grudges: matches!(
                self.explicit_victims,
                ExplicitVictims::Links | ExplicitVictims::Twin
            ),
            // The network keeps the changes of each fault apart.
            overlaps_itself: self.explicit_victims == ExplicitVictims::Links
                // An operator whose transfer seems to hang asks again.
                || self.needs == Some(Capability::Leadership),
            needs: self.needs,
            needs_maintenance: self.needs_maintenance,
            needs_other_program: self.needs_other_program,
            runs_twins: self.explicit_victims == ExplicitVictims::Twin,
            is_harsh: self.is_harsh,
            lasts: self.lasts,
            slows: has(FaultRole::Slowdown),
            isolates: self.isolates,
            breaks_promises: self.breaks_promises,
            crashes: self.crashes,
            stops: self.stops,
            is_rolling: self.is_rolling,
            in_virtual_time: self.in_virtual_time || self.explicit_victims == ExplicitVictims::Links,
            needs_real_time: self.needs_real_time,
            settings: self.settings,
            roles: Some(self.roles),
            units: self.units,
            jepsen_shapes: self.jepsen_shapes,
        }
    }

    fn shapes(&self) -> &'static [Shape] {
        self.shapes.listed
    }

    fn shape_facts(&self, shape: &str) -> ShapeFacts {
        self.find(shape)
            .map_or_else(|| ShapeFacts::by_name(shape), |def| def.facts)
    }

    fn least_nodes(&self, shape: &str) -> usize {
        if self.facts().runs_twins {
            return self.least_nodes;
        }
        // A user who names a node, or a shape that is never drawn, is responsible for it.
        let drawn = self.shapes.find(shape);
        drawn.map_or(1, |def| def.facts.min_nodes.max(self.least_nodes))
    }

    fn go_together(&self, settings: &Settings) -> Result<(), String> {
        (self.validate)(settings)
    }

    fn impossible(&self) -> Option<String> {
        self.needs_disk
            .and_then(disk::impossible)
            .or_else(self.impossible)
    }

    fn impossible_with(&self, settings: &Settings) -> Option<String> {
        let failpoint = Failpoint::of(settings).and_then(|it| disk::impossible(it.needs_disk()));
        failpoint.or_else(|| (self.impossible_with)(settings))
    }

    fn means(&self) -> Option<String> {
        (self.mechanism)()
    }

    fn inject<'a>(&'a self, context: &'a Context, planned: &'a PlannedFault) -> BoxFuture<'a, Injected> {
        Box::pin(async move {
            let injection = self.try_inject(context, planned).await;
            injection.unwrap_or_else(|why| Injected::skipped(&planned.shape, why))
        })
    }
}
