//! Serves the procedures that take the cluster back to an earlier state, and records what each may undo.

use partita_nemesis::CommandSpec;
use partita_nemesis::fault::Rewinder;
use partita_stored_run::node_record::Event;
use partita_target::{ProcedureCommands, ProcedureStep, StepCommand, StepPlace};
use partita_targets::Start;
use tokio::time::Instant;

use super::cluster_operator::Operator;
use crate::run::lock;

/// The history is checked once more for each.
const REWINDS_MAX: usize = 20;

impl Operator {
    fn procedures(&self) -> Result<&dyn ProcedureCommands, String> {
        let commands = self.launcher.target.facts().procedures.commands;
        commands.ok_or_else(|| "the target has no call for it".into())
    }
}

impl Rewinder for Operator {
    fn restores_online(&self) -> bool {
        self.launcher.target.facts().procedures.restores_online
    }

    fn commands(&self, step: ProcedureStep, node: usize) -> Result<Vec<StepCommand>, String> {
        let (launcher, programs) = (&self.launcher, &self.launcher.programs);
        let (nodes, shared) = (
            lock(&launcher.current_nodes).clone(),
            launcher.directory.join("shared"),
        );
        std::fs::create_dir_all(&shared)
            .map_err(|it| format!("can't create `{}`: {it}", shared.display()))?;
        let upgraded = programs
            .other
            .as_ref()
            .filter(|_| self.cluster.keeps_other_program(node));
        let place = StepPlace {
            program: &upgraded.unwrap_or(&programs.first).path,
            cluster: &nodes,
            node: &nodes[node],
            data: &launcher.data(node),
            shared: &shared,
        };
        self.procedures()?.of_step(step, &place)
    }

    fn member_command(&self, node: usize, is_forced: bool) -> Result<CommandSpec, String> {
        let mut command = self
            .launcher
            .command(node, Start::Member)
            .map_err(|it| format!("{it:#}"))?;
        if is_forced {
            let nodes = lock(&self.launcher.current_nodes).clone();
            let arguments = self.procedures()?.forcing_arguments(&nodes, &nodes[node]);
            command
                .other
                .iter_mut()
                .for_each(|it| it.args.extend(arguments.clone()));
            command.args.extend(arguments);
        }
        Ok(command)
    }

    fn may_begin(&self) -> Result<(), String> {
        match &*lock(&self.launcher.rewinds) {
            it if it.is_open => Err("the procedure before it has not succeeded".into()),
            it if it.log_lengths.len() >= REWINDS_MAX => {
                Err(format!("a run has at most {REWINDS_MAX} such procedures"))
            }
            _ => Ok(()),
        }
    }

    fn begin(&self, kept_until: Instant) {
        let mut rewinds = lock(&self.launcher.rewinds);
        rewinds.is_open = true;
        if let Some(recorder) = &rewinds.recorder {
            let kept_until = kept_until
                .saturating_duration_since(recorder.moment(0))
                .as_nanos();
            let event = Event::Rewinding {
                kept_until: kept_until.try_into().unwrap_or(0),
            };
            recorder.node(self.cluster.name(0), event);
        }
        if let Err(error) = self.cluster.note_rewind() {
            rewinds.failure = Some(format!("can't write the trace: {error}"));
        }
    }

    fn end(&self, absent: &[usize]) {
        self.procedures().iter().for_each(|it| it.note_absent(absent));
        let mut rewinds = lock(&self.launcher.rewinds);
        rewinds.is_open = false;
        let length = |node| {
            self.cluster
                .folder(node)
                .join(partita_stored_run::NODE_LOG)
                .metadata()
                .map_or(0, |it| it.len())
        };
        rewinds
            .log_lengths
            .push((0..self.cluster.len()).map(length).collect());
        rewinds
            .recorder
            .iter()
            .for_each(|it| it.node(self.cluster.name(0), Event::Rewound {}));
    }

    fn fail(&self, why: &str) {
        lock(&self.launcher.rewinds).failure = Some(why.into());
    }
}
