//! Steps the nodes of one simulated run, and writes their effects.

use std::collections::{BTreeMap, VecDeque};
use std::io::Write;
use std::sync::Arc;

use serde_json::Value;

use super::disk::Disks;
use super::network::{Arrival, Delivery, Network};
use super::process::{Order, Outbox, Panicked, Process, catch_panic};
use crate::io::{Effect, Settings, World, split_mix};
use crate::{Answer, Input, Io, Node, RequestId, Result, Role, Status};

/// The settings of `begin`.
pub(super) struct Run {
    seed: u64,
    voters: u64,
    election_ticks: u64,
    heartbeat_ticks: u64,
    logs: bool,
    variables: Arc<BTreeMap<String, String>>,
}

impl Run {
    pub fn parse(json: &str) -> Result<Self> {
        let mut settings: Value = serde_json::from_str(json)?;
        let number = |name| {
            settings[name]
                .as_u64()
                .ok_or_else(|| format!("`{name}` is no number"))
        };
        Ok(Self {
            seed: number("seed")?,
            voters: number("voters")?,
            election_ticks: number("election")?,
            heartbeat_ticks: number("heartbeat")?,
            logs: settings["logs"] == true,
            variables: Arc::new(
                serde_json::from_value::<Option<_>>(settings["variables"].take())?.unwrap_or_default(),
            ),
        })
    }
}

pub(super) struct Cluster<N> {
    run: Run,
    /// The nodes that are up, by their numbers.
    processes: BTreeMap<u64, Process<N>>,
    starts: u64,
    network: Network,
    disks: Disks,
}

impl<N: Node> Cluster<N> {
    pub fn new(run: Run) -> Self {
        Self {
            run,
            processes: BTreeMap::new(),
            starts: 0,
            network: Network::default(),
            disks: Disks::default(),
        }
    }

    pub fn start(&mut self, number: u64, output: &mut impl Write) -> Result<()> {
        self.starts += 1;
        let run = &self.run;
        let founders = if number <= run.voters { run.voters } else { 0 };
        let settings = Settings {
            number,
            id: number,
            name: format!("n{number}"),
            founders: (1..=founders).collect(),
            election_ticks: run.election_ticks,
            heartbeat_ticks: run.heartbeat_ticks,
            seed: split_mix(run.seed, self.starts),
            logs: run.logs,
            traces: true,
        };
        let outbox = Arc::new(Outbox::new(run.variables.clone(), self.disks.readable(number)));
        let Ok(node) = catch_panic(|| N::start(Io::new(settings, outbox.clone()))) else {
            return report_panic(number, &outbox, output);
        };
        self.processes.insert(number, Process::new(node, outbox));
        self.work(number, output)
    }

    /// Ends a node. The page cache survives only if it `is_kill`.
    pub fn crash(&mut self, number: u64, kept_stores: &[u64], is_kill: bool) -> Result<()> {
        for &store in kept_stores {
            self.disks.make_durable(store)?;
        }
        self.disks.end_process(number, is_kill);
        self.network.disconnect(number);
        Ok(catch_panic(|| drop(self.processes.remove(&number)))?)
    }

    /// Gives an input to a node, unless that is down.
    pub fn give(&mut self, number: u64, input: Input, output: &mut impl Write) -> Result<()> {
        if let Some(process) = self.processes.get_mut(&number) {
            process.inputs.push(input);
        }
        self.work(number, output)
    }

    pub fn order(
        &mut self,
        number: u64,
        request: RequestId,
        order: Order,
        output: &mut impl Write,
    ) -> Result<()> {
        if let Some(process) = self.processes.get_mut(&number) {
            process.orders.push((request, order));
        }
        self.work(number, output)
    }

    pub fn arm(&mut self, number: u64, point: &str, is_armed: bool) {
        if let Some(process) = self.processes.get(&number) {
            let mut armed = process.outbox.armed.lock().unwrap();
            armed.remove(point);
            armed.extend(is_armed.then(|| point.to_owned()));
        }
    }

    pub fn deliver(&mut self, id: u64, output: &mut impl Write) -> Result<()> {
        let Some(Delivery { message, arrival }) = self.network.deliver(id)? else {
            return Ok(());
        };
        let (from, to) = (message.from, message.to);
        if arrival == Arrival::Late && self.processes.get(&to).is_some_and(|it| it.keeps_order) {
            return Ok(());
        }
        let bytes = message.bytes.clone();
        if arrival == Arrival::AfterGap {
            self.give(from, Input::Reconnected(to), output)?;
            self.give(to, Input::Reconnected(from), output)?;
        }
        self.give(to, Input::Message { from, bytes }, output)
    }

    pub fn stored(&mut self, store: u64, output: &mut impl Write) -> Result<()> {
        let stored = self.disks.make_durable(store)?;
        write_store(stored.node, stored.next_store, output)?;
        self.give(stored.node, Input::Stored(stored.id), output)
    }

    /// Lets a node work until it waits for a write, or has nothing to do.
    fn work(&mut self, number: u64, output: &mut impl Write) -> Result<()> {
        let Some(process) = self.processes.get_mut(&number) else {
            return Ok(());
        };
        loop {
            process.waits_for = process.waits_for.filter(|it| self.disks.is_pending(number, *it));
            if process.waits_for.is_some() || process.has_exited {
                return Ok(());
            }
            let Some(effect) = process.next_effect() else {
                if std::mem::take(&mut process.has_stepped) {
                    let Ok(status) = catch_panic(|| process.node.status()) else {
                        return report_panic(number, &process.outbox, output);
                    };
                    if process.reported.as_ref() != Some(&status) {
                        write_status(number, &status, output)?;
                        process.reported = Some(status);
                    }
                }
                if process.inputs.is_empty() && process.orders.is_empty() {
                    return Ok(());
                }
                process.has_stepped = true;
                let inputs = std::mem::take(&mut process.inputs);
                let step = || {
                    for (request, order) in process.orders.drain(..) {
                        match order {
                            Order::Act(action, other) => {
                                let answer = process.node.act(&action, other);
                                process.outbox.carry_out(Effect::Answer(request, answer));
                            }
                            Order::Change(changes) => process.node.change(request, changes),
                        }
                    }
                    process.node.step(inputs);
                };
                if catch_panic(step).is_err() {
                    return report_panic(number, &process.outbox, output);
                }
                continue;
            };
            match effect {
                Effect::Send(kind, message) => {
                    let to = message.to;
                    let id = self.network.send(message);
                    write_numbers("send", [number, to, id], output)?;
                    [" ", &kind, "\n"]
                        .iter()
                        .try_for_each(|it| output.write_all(it.as_bytes()))?;
                }
                Effect::KeepOrder => process.keeps_order = true,
                Effect::Write(file, write) => {
                    write_store(number, self.disks.write(number, file, write), output)?
                }
                Effect::Delay(id) => write_store(number, self.disks.delay(number, id), output)?,
                Effect::WaitFor(write) => process.waits_for = Some(write),
                Effect::Answer(request, answer) => write_answer(request, &answer, output)?,
                Effect::Trace(line) => [&line, "\n"]
                    .iter()
                    .try_for_each(|it| output.write_all(it.as_bytes()))?,
                Effect::Log(text) => write_log(number, &text, output)?,
                Effect::Assertion(name) => writeln!(output, "assertion {number} {name}")?,
                Effect::Reached(point) => writeln!(output, "reached {number} {point}")?,
                Effect::Exit => {
                    process.has_exited = true;
                    writeln!(output, "exit {number}")?;
                }
            }
        }
    }
}

/// Writes the trace and the log up to the panic, even behind a wait, since they explain it.
fn report_panic(number: u64, outbox: &Outbox, output: &mut impl Write) -> Result<()> {
    let mut effects = VecDeque::new();
    outbox.move_into(&mut effects);
    for effect in effects {
        match effect {
            Effect::Trace(line) => writeln!(output, "{line}")?,
            Effect::Log(text) => write_log(number, &text, output)?,
            _ => {}
        }
    }
    writeln!(output, "panic {number}")?;
    Err(Panicked.into())
}

/// Begins one of the frequent lines, whose formatting would take longer than the library's step.
fn write_numbers<const N: usize>(
    effect: &str,
    numbers: [u64; N],
    output: &mut impl Write,
) -> std::io::Result<()> {
    output.write_all(effect.as_bytes())?;
    numbers.into_iter().try_for_each(|number| {
        output.write_all(b" ")?;
        output.write_all(itoa::Buffer::new().format(number).as_bytes())
    })
}

fn write_store(number: u64, store: Option<u64>, output: &mut impl Write) -> std::io::Result<()> {
    let Some(store) = store else { return Ok(()) };
    write_numbers("store", [number, store], output)?;
    output.write_all(b"\n")
}

fn write_log(number: u64, text: &str, output: &mut impl Write) -> std::io::Result<()> {
    text.lines()
        .try_for_each(|line| writeln!(output, "log {number} {line}"))
}

fn write_answer(
    RequestId(request): RequestId,
    answer: &Answer,
    output: &mut impl Write,
) -> std::io::Result<()> {
    match answer {
        Answer::Ok => writeln!(output, "answer {request} ok"),
        Answer::List(list) => writeln!(output, "answer {request} ok {list}"),
        Answer::Fail(reason) => match reason.lines().next() {
            Some(first_line) => writeln!(output, "answer {request} fail {first_line}"),
            None => writeln!(output, "answer {request} fail"),
        },
        Answer::Unknown => writeln!(output, "answer {request} info"),
    }
}

fn write_status(number: u64, status: &Status, output: &mut impl Write) -> std::io::Result<()> {
    let role = match status.role {
        Role::Leader => "leader",
        Role::Candidate => "candidate",
        Role::Follower => "follower",
    };
    write!(
        output,
        "status {number} {role} {} {}",
        status.term, status.applied
    )?;
    for members in [&status.voters, &status.learners] {
        if members.is_empty() {
            output.write_all(b" -")?;
        }
        for (place, member) in members.iter().enumerate() {
            write!(output, "{}{member}", if place == 0 { ' ' } else { ',' })?;
        }
    }
    writeln!(output)
}
