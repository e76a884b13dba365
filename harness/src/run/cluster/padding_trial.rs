//! Tries padded values on the healthy cluster, before the load. A system that takes only numbers, or that refuses large values, is
//! not wrong, and must not get as far as a verdict. One that takes short texts, but dies of a long one or damages it, is wrong.
//!
//! Numbers are tried first each time, which tells a system that refuses padded values from one that is not ready yet.

use std::time::{Duration, Instant};

use anyhow::bail;
use partita_generator::random;
use partita_history::{Outcome, Value, counted, object, printable};
use partita_nemesis::Cluster;
use partita_stored_run::evidence::Evidence;
use partita_stored_run::{CheckOutcome, Held};
use partita_target::internal::padding::{BYTES_MIN, Padding};
use partita_targets::{Client, ClientOptions, Completion, Reads, Request};

use crate::plan::Plan;
use crate::run::clients::{ClientFactory, prefixed};
use crate::run::cluster::setup::RunContext;
use crate::run::observe::node_diagnostics;
use crate::text::units;

/// The fact that says why a run was refused its padded values.
const REFUSED: &str = "padded values refused";

/// How often padded values must fail before that is believed.
const ROUNDS: u32 = 3;
/// Generous, so that a busy machine is not taken for a limit of the system.
const TIMEOUT: Duration = Duration::from_secs(10);
/// How long what was written may take to show in a read, as under eventual consistency.
const VISIBLE: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_millis(100);
/// The first of the numbers that the trial uses as keys and values. Workloads stay far below, and it fits into 32 bits.
const FIRST: i64 = 2_000_000_000;

/// What came of the trial.
pub(crate) enum Tried {
    /// The result of the check, if the workload has a trial. The run goes on.
    Checked(Option<CheckOutcome>),
    /// The system does not take such values, with what happened and what to do.
    Refused(String),
}

impl Tried {
    /// # Errors
    /// When the values were refused, which is also recorded.
    pub(crate) fn checked(self, run: &RunContext<'_>) -> anyhow::Result<Option<CheckOutcome>> {
        match self {
            Tried::Checked(outcome) => Ok(outcome),
            Tried::Refused(why) => {
                run.facts.note(REFUSED, &why);
                let refused_values = Some(why.clone());
                Evidence::amend(&run.directory, |it| Evidence { refused_values, ..it })?;
                bail!("{why}. Choose a smaller size, or leave the option out")
            }
        }
    }
}

/// How one try has failed, and in words.
#[derive(Clone)]
enum Failure {
    /// A change did not succeed.
    Refused(String),
    /// A read returned padding that is not intact.
    Damaged(String),
    /// All changes were acknowledged, but reads did not show them.
    Unconfirmed(String),
}

impl Failure {
    fn text(&self) -> String {
        let (Self::Refused(text) | Self::Damaged(text) | Self::Unconfirmed(text)) = self;
        printable(text).into_owned()
    }
}

/// Tries the largest value, in an object as large as the workload will make one.
///
/// # Errors
/// When not even numbers can be stored.
pub(crate) async fn run(plan: &Plan, factory: &ClientFactory, cluster: &Cluster) -> anyhow::Result<Tried> {
    let (Some(size), Some(padding), Ok(together)) = (plan.value_size, plan.padding(), plan.values_together())
    else {
        return Ok(Tried::Checked(None));
    };
    let object = factory.options.object;
    // Watches would see the trial. Only a target that is known to hold such values gets them.
    // Scans of an ordered map would too, and a definition that offers one promises to hold them.
    if [object::MVCC.name, object::ORDERED_MAP.name].contains(&object) {
        return Ok(Tried::Checked(None));
    }
    // Values of the largest size reach the object's size in the fewest operations. Four more allow for chance.
    let count = match object == object::LOG.name {
        true => 1,
        false => together.min((together * padding.mean()).div_ceil(padding.most()) + 4),
    };
    let most = units::size(padding.most() as u64);
    let large = format!(
        "{} of {most} in one {object}",
        counted(count as u64, "padded value")
    );
    let refused = |values: &str, why: String| {
        Tried::Refused(format!(
            "--value-size {size} does not suit `{}`: small values work, but with {values}, {why}",
            plan.target.name()
        ))
    };
    let mut tries = Tries {
        plan,
        factory,
        cluster,
        node: 0,
        number: 0,
    };
    if let Err(why) = tries.numbers().await? {
        bail!(
            "--value-size {size} could not be tried, because small values fail too: {why}. `partita check-target` shows more"
        );
    }
    if let Err(failure) = tries.padded(BYTES_MIN, 1).await? {
        let short = format!("a padded value of {BYTES_MIN} bytes, which is a text and not a number");
        return Ok(refused(&short, failure.text()));
    }
    let Err(failure) = tries.padded(padding.most(), count).await? else {
        let held = Held::new(
            format!("values of {most} came back whole"),
            "in a trial of",
            count as u64,
            "value",
        );
        return Ok(Tried::Checked(Some(held.into())));
    };
    let afterwards = tries.numbers().await?;
    let but = format!("short texts work, but with {large},");
    let outcome = match (
        node_diagnostics::unexpected_exits(cluster).first(),
        &failure,
        afterwards,
    ) {
        (Some(exit), ..) => CheckOutcome::Invalid(format!("{but} a node ended by itself: {exit}")),
        (None, Failure::Damaged(_), _) => CheckOutcome::Invalid(format!("{but} {}", failure.text())),
        (None, _, Err(why)) => CheckOutcome::Unknown(format!(
            "{but} {}, and after that numbers failed too: {why}",
            failure.text()
        )),
        (None, Failure::Unconfirmed(_), Ok(())) => {
            CheckOutcome::Unknown(format!("{but} which the system acknowledged, {}", failure.text()))
        }
        (None, Failure::Refused(_), Ok(())) => return Ok(refused(&large, failure.text())),
    };
    Ok(Tried::Checked(Some(outcome)))
}

/// Makes trials, each on another object.
struct Tries<'a> {
    plan: &'a Plan,
    factory: &'a ClientFactory,
    cluster: &'a Cluster,
    /// Padded values go to the node that has last stored a number.
    node: usize,
    /// The number of the last trial.
    number: i64,
}

impl Tries<'_> {
    async fn once(&mut self, padding: Option<Padding>, count: usize) -> anyhow::Result<Result<(), Failure>> {
        self.number += 1;
        let trial = Trial::new(self.plan, self.factory, (self.node, self.number), padding)?;
        Ok(trial.store_and_read(count).await)
    }

    fn has_exit(&self) -> bool {
        !self.cluster.unexpected_exits().is_empty()
    }

    /// Waits until the system stores numbers.
    async fn numbers(&mut self) -> anyhow::Result<Result<(), String>> {
        let deadline = Instant::now() + self.plan.target.facts().start_limit;
        loop {
            match self.once(None, 1).await? {
                Err(_) if Instant::now() < deadline && !self.has_exit() => {
                    self.node = (self.node + 1) % self.factory.homes.len();
                    tokio::time::sleep(PAUSE).await;
                }
                result => return Ok(result.map_err(|failure| failure.text())),
            }
        }
    }

    /// Returns the first failure, unless a later try works. No later try makes up for damage or an exit.
    async fn padded(&mut self, bytes: usize, count: usize) -> anyhow::Result<Result<(), Failure>> {
        let mut first = None;
        for round in 1.. {
            let failure = match self.once(Some(Padding::new(bytes, bytes)), count).await? {
                Ok(()) => break,
                Err(damage @ Failure::Damaged(_)) => return Ok(Err(damage)),
                Err(failure) => first.get_or_insert(failure).clone(),
            };
            tokio::time::sleep(PAUSE).await;
            if round == ROUNDS || self.numbers().await?.is_err() || self.has_exit() {
                return Ok(Err(failure));
            }
        }
        Ok(Ok(()))
    }
}

/// One client, and an object that nobody else uses.
struct Trial {
    client: Box<dyn Client>,
    object: &'static str,
    /// The functions that the workload calls.
    functions: &'static [&'static str],
    key: Option<Value>,
    /// The object's name within a transaction.
    name: Value,
}

impl Trial {
    fn new(
        plan: &Plan,
        factory: &ClientFactory,
        (node, number): (usize, i64),
        padding: Option<Padding>,
    ) -> anyhow::Result<Trial> {
        let options = ClientOptions {
            reads: Reads::Linearizable,
            timeout: TIMEOUT.max(factory.options.timeout),
            ..factory.options
        };
        let client = factory.unpadded(node, &format!("padding-{number}"), options)?;
        // A system may take only keys of the type that the workload uses.
        let mut generator = plan.workload.generator_for(&plan.settings());
        let asker = partita_generator::Client { process: 0, seat: 0 };
        let is_log = options.object == object::LOG.name;
        let sample =
            (!generator.polls() && !is_log).then(|| generator.next(asker, &mut random(0, "padding")));
        let like = |key: Option<&Value>| match key {
            Some(Value::Int(_)) => Value::Int(FIRST + number),
            _ => Value::Str((FIRST + number).to_string()),
        };
        let (key, name) = match sample.flatten() {
            Some(op) => {
                let name = op.value.items().first().and_then(|part| part.items().get(1));
                (op.key.as_ref().map(|key| like(Some(key))), like(name))
            }
            None => ((!is_log).then(|| like(None)), like(None)),
        };
        let group = (!factory.prefix.is_empty()).then(|| factory.prefix.as_str().into());
        Ok(Trial {
            client: match padding {
                Some(padding) => padding.around(client),
                None => client,
            },
            object: options.object,
            functions: plan.workload.functions(),
            key: key
                .map(|key| prefixed(&factory.prefix, &key).into_owned())
                .or(group),
            name,
        })
    }

    async fn store_and_read(mut self, count: usize) -> Result<(), Failure> {
        let mut stored = Vec::from_iter((FIRST..).take(count).map(Value::Int));
        for value in &stored {
            let (f, argument) = self.storing(value.clone());
            self.perform(f, argument).await?;
        }
        match self.object {
            "queue" => stored.truncate(1),
            "log" => drop(
                self.perform("assign", Value::List(vec![self.name.clone()]))
                    .await?,
            ),
            _ => {}
        }
        self.read(&stored).await?;
        if self.functions.contains(&"cas") {
            // The system must find a value equal to itself, however each call spells it.
            let next = Value::Int(FIRST + 1);
            self.perform("cas", Value::pair(FIRST.into(), next.clone()))
                .await?;
            self.read(&[next]).await?;
        }
        if self.functions.contains(&"remove") {
            self.perform("remove", FIRST.into()).await?;
            self.read_until(|found| !holds(found, &FIRST.into()), "what was removed")
                .await?;
        }
        Ok(())
    }

    fn storing(&self, value: Value) -> (&'static str, Value) {
        let step = |f: &str, value| Value::List(vec![Value::List(vec![f.into(), self.name.clone(), value])]);
        match self.object {
            "write-once-register" => ("propose", value),
            "list" => ("append", value),
            "set" => ("add", value),
            "queue" => ("enqueue", value),
            "multi-register" => ("txn", step("w", value)),
            "multi-list" => ("txn", step("append", value)),
            "log" => (self.or_txn("send"), step("send", value)),
            _ => ("write", value),
        }
    }

    fn or_txn(&self, f: &'static str) -> &'static str {
        if self.functions.contains(&f) { f } else { "txn" }
    }

    async fn read(&mut self, stored: &[Value]) -> Result<(), Failure> {
        let has_all = |found: &Value| stored.iter().all(|value| holds(found, value));
        self.read_until(has_all, "something other than was written").await
    }

    async fn read_until(&mut self, is_right: impl Fn(&Value) -> bool, wrong: &str) -> Result<(), Failure> {
        let step = |step| Value::List(vec![Value::List(step)]);
        let (f, argument) = match self.object {
            "queue" => ("dequeue", Value::Null),
            "multi-register" | "multi-list" => {
                ("txn", step(vec!["r".into(), self.name.clone(), Value::Null]))
            }
            "log" => (self.or_txn("poll"), step(vec!["poll".into()])),
            _ => ("read", Value::Null),
        };
        let deadline = Instant::now() + VISIBLE;
        loop {
            let found = self.perform(f, argument.clone()).await;
            let found = found.map_err(|failure| match failure {
                Failure::Refused(why) => Failure::Unconfirmed(why),
                other => other,
            })?;
            if is_right(&found) {
                return Ok(());
            }
            if Instant::now() >= deadline {
                let why = format!("`{f}` returned {wrong}: {:.100}", found.to_string());
                return Err(Failure::Unconfirmed(why));
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    async fn perform(&mut self, f: &str, value: Value) -> Result<Value, Failure> {
        self.client.ready().await;
        let (key, value) = (self.key.as_ref(), &value);
        let Completion {
            outcome,
            value,
            error,
            ..
        } = self.client.perform(Request { f, key, value }).await;
        match (outcome, value.as_unreadable()) {
            (Outcome::Ok, None) => Ok(value),
            (Outcome::Ok, Some(text)) => Err(Failure::Damaged(format!("`{f}` returned `{text}`"))),
            _ => Err(Failure::Refused(format!(
                "`{f}` did not succeed: {:.300}",
                error.as_deref().unwrap_or("it found another value")
            ))),
        }
    }
}

/// Whether a result has this value anywhere in it.
fn holds(result: &Value, value: &Value) -> bool {
    match result {
        Value::List(items) => items.iter().any(|item| holds(item, value)),
        Value::Map(map) => map.entries().iter().any(|(_, member)| holds(member, value)),
        other => other == value,
    }
}
