//! Resolves the faults of `--nemesis`, checks that they are possible, and draws a schedule from them.

use std::collections::BTreeMap;

use anyhow::{Context, anyhow, bail};
use partita_generator::faults::{self, FIRST_MS, FaultKind, PlannedFault};
use partita_generator::possible_fault::FaultRole;
use partita_generator::reaction;
use partita_nemesis::fault::{self, Fault, SETS, Set};
use partita_nemesis::sandbox::{NetworkChoice, NetworkKind};
use partita_targets::{Capability, Target};

use super::nemesis_syntax::{DEFAULT, NONE, named};
use super::{
    Clock, FAULTS_MAX, LeftOut, Placement, Plan, TIME_LIMIT_MS_MAX, faults_by_role, flip_flop, procedures,
    unknown, unpromised,
};

const TOO_MANY: &str = "that would be too many faults: raise --nemesis-interval, or lower --time-limit";

/// The mean time from one fault to the next in a schedule as it is drawn, in milliseconds.
pub(crate) const DRAWN_INTERVAL_MS: u64 = 2_000;

/// Returns why this machine can't inject a fault, if it can't.
pub(crate) type Obstacle = fn(&dyn Fault) -> Option<String>;

/// What decides which faults are possible.
pub(super) struct Constraints<'a> {
    /// The names of the nodes.
    pub(super) nodes: &'a [String],
    pub(super) target: &'a dyn Target,
    /// The network as asked for.
    pub(super) network: NetworkChoice,
    pub(super) has_other_program: bool,
    pub(super) has_trace: bool,
    /// Whether `bit-rot` is a step of test cases, for which one node is enough.
    pub(super) test_cases_flip_bits: bool,
    pub(super) bears_rewinds: bool,
    pub(super) clock: Clock,
    pub(super) placement: &'a Placement,
    pub(super) obstacle: Obstacle,
}

/// A schedule, and what was left out of it.
#[derive(Debug)]
pub(super) struct Drawn {
    pub(super) faults: Vec<PlannedFault>,
    /// Faults of a set that are not possible here, and why.
    pub(super) left_out: BTreeMap<String, LeftOut>,
}

/// Draws a schedule from the faults asked for: `kill` in all its shapes, `kill:leader` in one, `partition:n1>n2+n3`
/// over these links, or a set of faults. With `--nemesis-interval` it has the same faults, closer together or further apart.
pub(super) fn draw(plan: &Plan, constraints: &Constraints<'_>) -> anyhow::Result<Drawn> {
    let (mut kinds, left_out) = constraints.kinds(&plan.nemesis)?;
    if plan.nemesis_flip_flop {
        if plan.time_limit_ms / plan.nemesis_interval_ms.unwrap_or(1) * kinds.len() as u64 > FAULTS_MAX as u64
        {
            bail!(TOO_MANY);
        }
        let faults = flip_flop::draw(plan, kinds);
        return Ok(Drawn { faults, left_out });
    }
    if plan.nemesis_interval_ms.is_none() && !constraints.target.facts().is_ours {
        let has_shapes = |name: &str| {
            plan.nemesis
                .iter()
                .any(|asked| matches!(named(asked), (fault, Some(_)) if fault == name))
        };
        kinds
            .iter_mut()
            .filter(|kind| !has_shapes(&kind.name))
            .for_each(favour_the_leader);
    }
    let interval = plan.nemesis_interval_ms.unwrap_or(DRAWN_INTERVAL_MS);
    let after_first = plan.time_limit_ms.saturating_sub(FIRST_MS) * DRAWN_INTERVAL_MS / interval;
    let load_ms = plan.time_limit_ms.min(FIRST_MS) + after_first;
    if load_ms > TIME_LIMIT_MS_MAX {
        bail!(TOO_MANY);
    }
    let mut faults = faults::draw(plan.seed, &kinds, load_ms, &fault::hits_leader);
    for fault in &mut faults {
        fault.at_ms = FIRST_MS + (fault.at_ms - FIRST_MS) * interval / DRAWN_INTERVAL_MS;
        fault.for_ms = fault.for_ms * interval / DRAWN_INTERVAL_MS;
    }
    // Our own servers answer reads whatever writes they hold.
    if !constraints.target.facts().is_ours && !plan.virtual_time {
        let cuts =
            |name: &str| fault::find(name).is_some_and(|it| fault::roles(it).contains(&FaultRole::Cut));
        let cuts_off_leader =
            |it: &&mut PlannedFault| cuts(&it.fault) && fault::hits_leader(&it.fault, &it.shape);
        reaction::keep_writes_from_leader(faults.iter_mut().filter(cuts_off_leader), plan.seed);
    }
    Ok(Drawn { faults, left_out })
}

/// Repeats the shapes that hit the leader until they are half of all. At the pace of other systems few faults fit into a run,
/// and what shows at a change of leaders is a race that one try often loses.
fn favour_the_leader(kind: &mut FaultKind) {
    let leaders = kind
        .shapes
        .iter()
        .filter(|shape| fault::hits_leader(&kind.name, shape));
    let leaders: Vec<String> = leaders.cloned().collect();
    let lacking = kind.shapes.len().saturating_sub(2 * leaders.len());
    kind.shapes.extend(leaders.into_iter().cycle().take(lacking));
}

/// Whether the fault can hit the connections that the programs of an application keep with each other.
fn is_among_programs(fault: &dyn Fault, target: &dyn Target) -> bool {
    target.facts().roles_call_each_other && fault.facts().takes_grudges
}

impl Constraints<'_> {
    /// Why a fault is not possible, if it isn't. A shape that is asked for is checked separately.
    fn lacks(&self, fault: &dyn Fault, shape: Option<&str>) -> Option<String> {
        if let Some(why) = self.clock.why_not(fault) {
            return Some(why.into());
        }
        let network = match self.network {
            _ if self.clock.injects(fault) => None,
            NetworkChoice::Auto => None,
            NetworkChoice::Netns => Some(NetworkKind::Netns),
            NetworkChoice::Switch => Some(NetworkKind::Switch),
            NetworkChoice::Proxy => Some(NetworkKind::Proxy),
            NetworkChoice::Attached => Some(NetworkKind::Attached),
        };
        match network.filter(|kind| !fault.facts().networks.contains(kind)) {
            Some(_) if self.placement.has_containers() && fault.facts().on_containers.is_some() => {}
            Some(_) if self.placement.has_containers() => {
                return Some("Partita did not start these containers".into());
            }
            Some(network) => return Some(fault::why_unsupported_network(fault, network)),
            None => {}
        }
        if procedures::rewinds(fault)
            && let Some(why) = procedures::why_not(fault, self.target, self.placement, self.bears_rewinds)
        {
            return Some(why);
        }
        let lacking = fault.facts().needs.filter(|need| {
            !self.target.facts().administers.contains(need)
                && !procedures::replaces_members(fault, self.target)
        });
        if lacking == Some(Capability::EmptyDisks) && self.target.facts().definition.is_some() {
            return Some(
                "it needs the calls that change members, or survives_lost_disk = true under [change]".into(),
            );
        }
        let call = lacking.map(|need| match need {
            Capability::Members => "change its members",
            Capability::Leadership => "transfer its leadership",
            Capability::Snapshots => "make a node take a snapshot",
            Capability::EmptyDisks => "take back a member that lost its disk",
        });
        let lacks_maintenance = fault.facts().needs_maintenance && !self.target.facts().is_maintained;
        let as_etcd = "discard old revisions or to defragment, as etcd has";
        let lacks_demotion =
            fault::roles(fault).contains(&FaultRole::Demotion) && !self.target.facts().members.can_demote;
        let call = call.or(lacks_demotion.then_some("make a voter a learner"));
        if let Some(call) = call.or(lacks_maintenance.then_some(as_etcd)) {
            let target = self.target.name();
            return Some(format!("target `{target}` has no known call to {call}"));
        }
        if fault.facts().runs_twins && !self.target.facts().relays_messages {
            return Some("it needs nodes whose messages Partita carries, as for target `maelstrom`".into());
        }
        if fault.facts().needs_connections && self.target.facts().relays_messages {
            return Some("the clients of this target have no connections".into());
        }
        if fault.facts().needs_other_program && !self.has_other_program {
            return Some("it needs another program for the nodes: --binary-b".into());
        }
        let members = self.target.facts().members;
        if let Some(why) = shape.and_then(|it| fault::why_no_return(fault, it, self.nodes.len(), members)) {
            return Some(why);
        }
        let of_all_shapes = match shape {
            _ if self.flips_in_test_cases(fault) => None,
            Some(_) if !fault.facts().runs_twins => None,
            _ => fault::why_no_shape(fault, self.nodes.len(), self.target.facts().has_leader),
        };
        of_all_shapes.or_else(|| self.obstacle_at_nodes(fault))
    }

    fn flips_in_test_cases(&self, fault: &dyn Fault) -> bool {
        self.test_cases_flip_bits && fault.name() == super::BIT_ROT
    }

    /// Why the machines of the nodes can't inject a fault, as far as that is known.
    fn obstacle_at_nodes(&self, fault: &dyn Fault) -> Option<String> {
        match self.placement {
            _ if self.clock.injects(fault) => None,
            Placement::Local | Placement::Addresses(_) => (self.obstacle)(fault),
            Placement::Containers(_) => None,
            Placement::Hosts { agents, .. } => {
                // The clients are on this machine.
                let here = fault
                    .facts()
                    .needs_connections
                    .then(|| (self.obstacle)(fault))
                    .flatten();
                here.or_else(|| agents.iter().find_map(|host| host.why_not(fault.name())))
            }
        }
    }

    /// A fault of a set, aimed at the roles that promise to survive it if not all do. `None` if that leaves no shape.
    fn as_promised(&self, fault: &dyn Fault) -> anyhow::Result<Option<FaultKind>> {
        let mut kind = self.kind(fault, None)?;
        if unpromised::anywhere(self.target, fault.name()) {
            let (roles, all) = (self.target.facts().roles, std::mem::take(&mut kind.shapes));
            for role in roles {
                if !unpromised::for_role(self.target, fault.name(), role.name) {
                    let aimed = faults_by_role::aim(fault, all.clone(), role.name, roles, self.nodes.len());
                    kind.shapes.extend(aimed.unwrap_or_default());
                }
            }
        }
        Ok(self.in_promised_shapes(fault, kind))
    }

    /// Leaves out the shapes that `without_faults` rules out. `None` if that leaves none.
    fn in_promised_shapes(&self, fault: &dyn Fault, mut kind: FaultKind) -> Option<FaultKind> {
        kind.shapes
            .retain(|it| !unpromised::in_shape(self.target, self.nodes.len(), fault, it));
        Some(kind).filter(|it| !it.shapes.is_empty())
    }

    /// The faults asked for, each once, in the shapes that are possible with these nodes; and what was left out of a
    /// set, with the reason.
    ///
    /// # Errors
    /// When something is unknown, or was asked for by name and is not possible.
    pub(super) fn kinds(
        &self,
        asked: &[String],
    ) -> anyhow::Result<(Vec<FaultKind>, BTreeMap<String, LeftOut>)> {
        let (each, left_out) = self.each(asked)?;
        let mut kinds = Vec::new();
        for asked in each {
            add(&mut kinds, asked.kind);
        }
        Ok((kinds, left_out))
    }

    /// The faults asked for, in the order listed, each set replaced by its faults; and what was left out of a set, with
    /// the reason.
    ///
    /// # Errors
    /// When something is unknown, or was asked for by name and is not possible.
    pub(super) fn each(&self, asked: &[String]) -> anyhow::Result<(Vec<Asked>, BTreeMap<String, LeftOut>)> {
        let mut kinds = Vec::new();
        let mut left_out = BTreeMap::new();
        let mut before = None;
        for asked in asked {
            let before = before.replace(asked.as_str());
            if let Some(set) = Set::find(asked) {
                unpromised::check(self.target)?;
                for fault in set.faults() {
                    let is_spared = set.name == DEFAULT
                        && fault.facts().crash_rank > 0
                        && !self.target.facts().is_durable;
                    let may_miss = fault.facts().needs_connections
                        && self.target.facts().definition.is_some()
                        && !is_among_programs(fault, self.target);
                    let spared = is_spared
                        .then_some(LeftOut::NotDurable)
                        .or(may_miss.then_some(LeftOut::MayMiss));
                    let why = spared.or_else(|| self.lacks(fault, None).map(LeftOut::Impossible));
                    let why =
                        why.or(procedures::needs_naming(fault, self.target).then_some(LeftOut::Unnamed));
                    let kind = match why {
                        Some(why) => Err(why),
                        None => self.as_promised(fault)?.ok_or(LeftOut::Unpromised),
                    };
                    match kind {
                        Err(why) => drop(left_out.insert(fault.name().to_owned(), why)),
                        Ok(kind) => kinds.push(Asked {
                            fault,
                            kind,
                            as_listed: None,
                        }),
                    }
                }
                continue;
            }
            let (name, shape) = named(asked);
            let fault = fault::find_with(self.target.facts().faults, name);
            let fault = fault.with_context(|| self.no_fault(name, before))?;
            if let Some(why) = self.lacks(fault, shape) {
                bail!("fault `{name}` is not possible here: {why}; or leave it out");
            }
            let mut kind = self.kind(fault, shape)?;
            if shape.is_none_or(|it| it.starts_with('@')) {
                kind = self.in_promised_shapes(fault, kind).with_context(|| {
                    format!("`without_faults` rules out every shape of `{asked}`: to try one all the same, name it")
                })?;
            }
            kinds.push(Asked {
                fault,
                kind,
                as_listed: Some(asked.clone()),
            });
        }
        left_out.retain(|name, _| kinds.iter().all(|asked| asked.fault.name() != name));
        if let Some((fault, why)) = left_out.iter().next()
            && kinds.is_empty()
        {
            bail!(
                "no fault of `{}` is possible here; {fault}: {why}",
                asked.join(",")
            );
        }
        Ok((kinds, left_out))
    }

    /// The message for an unknown fault, given what was asked for just before it.
    fn no_fault(&self, name: &str, before: Option<&str>) -> String {
        if name == NONE {
            return "`none` is not a fault: leave it out".into();
        }
        let is_end = |end: &str| end == fault::CLIENTS || self.nodes.iter().any(|node| node == end);
        if let Some(before) = before
            && name.split(['+', '<', '>', ';']).any(is_end)
        {
            return if before.contains('>') {
                // Either more nodes of the same links, or more links.
                let (what, sign) = if name.contains('>') {
                    ("links", ';')
                } else {
                    ("nodes", '+')
                };
                format!("unknown fault `{name}`: separate {what} by `{sign}`, as in `{before}{sign}{name}`")
            } else {
                let (fault, _) = named(before);
                format!(
                    "unknown fault `{name}`: name the fault for each node, as in `{before},{fault}:{name}`"
                )
            };
        }
        let own = self.target.facts().faults.iter().map(|fault| fault.name);
        let names = fault::all().map(|fault| fault.name());
        let sets = SETS.iter().map(|set| set.name);
        unknown("fault", name, own.chain(names).chain(sets).chain([NONE]))
    }

    /// A fault in one shape, or in all shapes that are possible here.
    fn kind(&self, fault: &dyn Fault, shape: Option<&str>) -> anyhow::Result<FaultKind> {
        let mut shapes = fault::shapes(fault, self.nodes.len(), self.target.facts().has_leader);
        let (shape, role) = shape.map(fault::split_role).unzip();
        let shape = shape.filter(|shape| !shape.is_empty() || role == Some(None));
        let grudge = shape.and_then(|shape| Some((shape, fault::grudge(fault, shape, self.nodes)?)));
        if self.flips_in_test_cases(fault) {
            shapes = self.nodes.to_vec();
        } else if let Some((links, sense)) = grudge {
            sense.map_err(|wrong| anyhow!("fault `{}`: {wrong}", fault.name()))?;
            if fault::names_by_role(links, self.nodes) && !self.target.facts().has_leader {
                bail!(
                    "fault `{}:{links}` needs a leader, and target `{}` has none: name the nodes",
                    fault.name(),
                    self.target.name()
                );
            }
            shapes = vec![links.to_owned()];
        } else if let Some(shape) = shape {
            let is_named = fault::takes_names(fault) && self.nodes.iter().any(|node| node == shape);
            // A fault from a user's program chooses its victims itself.
            let takes_words = fault::is_built_in(fault)
                || self
                    .target
                    .facts()
                    .faults
                    .iter()
                    .any(|it| it.name == fault.name());
            let words = fault::NODE_WORDS.iter().filter(|it| {
                takes_words && !is_named && fault.shapes().iter().all(|own| own.name != it.name)
            });
            let on_request = fault
                .facts()
                .shapes_on_request
                .iter()
                .chain(words)
                .map(|known| known.name);
            shapes.extend(on_request.clone().map(str::to_owned));
            let drawn = fault.shapes().iter().map(|known| known.name);
            let is_known = drawn.chain(on_request).any(|known| known == shape);
            if is_known
                && let Some(why) = fault::why_unsupported_shape(
                    fault,
                    shape,
                    self.nodes.len(),
                    self.target.facts().has_leader,
                )
            {
                let (name, nodes, target) = (fault.name(), self.nodes.len(), self.target.name());
                bail!(
                    "fault `{name}:{shape}` is not possible with {nodes} nodes of target `{target}`: {why}"
                );
            }
            if !is_named && !is_known {
                let kind = format!("shape of `{}` for {} nodes", fault.name(), self.nodes.len());
                let names = self.nodes.iter().filter(|_| fault::takes_names(fault));
                let names = shapes.iter().chain(names).map(String::as_str);
                let by_hand = fault.facts().takes_grudges.then_some("or links, as in n1>n2+n3");
                bail!(unknown(&kind, shape, names.chain(by_hand)));
            }
            shapes = vec![shape.to_owned()];
        }
        if let Some(role) = role.flatten() {
            shapes = faults_by_role::aim(fault, shapes, role, self.target.facts().roles, self.nodes.len())?;
        }
        Ok(FaultKind {
            name: fault.name().to_owned(),
            shapes,
            lengths_ms: fault.facts().lengths_ms.to_vec(),
        })
    }
}

/// A fault that was asked for.
pub(super) struct Asked {
    pub(super) fault: &'static dyn Fault,
    pub(super) kind: FaultKind,
    /// How it was listed; none if it is part of a set.
    pub(super) as_listed: Option<String>,
}

/// Adds a fault, or more shapes of one that is already listed.
fn add(kinds: &mut Vec<FaultKind>, new: FaultKind) {
    match kinds.iter_mut().find(|kind| kind.name == new.name) {
        None => kinds.push(new),
        Some(kind) => {
            for shape in new.shapes {
                if !kind.shapes.contains(&shape) {
                    kind.shapes.push(shape);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
