//! Checks a history with the model and the check of a script.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, mpsc};
use std::time::{Duration, Instant};

use partita_checker::findings::{AnomalyCount, Findings};
use partita_checker::{
    Anomaly, CheckContext, CheckResult, ExternalModel, HistoryChecker, InputError, Verdict, check_external,
};
use partita_history::{History, OpId, Operation, Outcome, Value, counted, printable};
use serde::Deserialize;

use super::connection::{ANSWER_LIMIT, Answer, Connection, NoAnswer};
use super::{Script, Sent, json, wide_integers};

/// How long a model may still answer once the checker's time is over. The search stops by itself before, unless steps are slow.
const GRACE: Duration = Duration::from_secs(1);
const POLL_EVERY: Duration = Duration::from_millis(50);

/// `model` in the answer to `hello`.
#[derive(Clone, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct ModelFacts {
    read_only: Vec<String>,
    by_key: bool,
    times: bool,
    describes: bool,
}

impl Default for ModelFacts {
    fn default() -> Self {
        ModelFacts {
            read_only: Vec::new(),
            by_key: true,
            times: false,
            describes: false,
        }
    }
}

/// The answer to `check`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Checked {
    verdict: Verdict,
    #[serde(default)]
    reason: String,
    #[serde(default)]
    anomalies: Vec<Found>,
    #[serde(default)]
    findings: Findings,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Found {
    name: String,
    story: String,
    operations: Vec<OpId>,
}

impl HistoryChecker for Script {
    fn name(&self) -> &str {
        &self.name
    }

    fn summary(&self) -> &'static str {
        "a script"
    }

    fn check(&self, history: &History, context: &CheckContext<'_>) -> Result<CheckResult, InputError> {
        let is_by_key = !self.serves.check && self.serves.model.as_ref().is_some_and(|it| it.by_key);
        let caveat = wide_integers::caveat(&self.path, history, is_by_key, context.stop)
            .map_err(|why| InputError::of_check(self.blame(why)))?;
        // The check comes first: it is mostly quick, and the search may use up the time.
        let checked = self
            .serves
            .check
            .then(|| self.run_check(history, context))
            .transpose()?;
        let searched = self
            .serves
            .model
            .is_some()
            .then(|| self.search(history, context))
            .transpose()?;
        let both = checked.into_iter().chain(searched).reduce(|mut first, second| {
            first.reason = match first.verdict.cmp(&second.verdict) {
                std::cmp::Ordering::Less => second.reason,
                std::cmp::Ordering::Equal => format!("{} {}", first.reason, second.reason),
                std::cmp::Ordering::Greater => first.reason,
            };
            first.verdict = first.verdict.join(second.verdict);
            first.anomalies.extend(second.anomalies);
            first.assumptions = second.assumptions;
            first
        });
        let mut result = both.expect("only a script with a model or a check is registered");
        result.reason.extend(caveat.map(|it| format!(" {it}")));
        Ok(result)
    }
}

impl Script {
    fn search(&self, history: &History, context: &CheckContext<'_>) -> Result<CheckResult, InputError> {
        let processes = Arc::new(Processes {
            path: self.path.clone(),
            facts: self.serves.model.clone().unwrap_or_default(),
            idle: Mutex::default(),
            is_cancelled: AtomicBool::new(false),
            failure: OnceLock::new(),
        });
        let model: Arc<dyn ExternalModel> = Arc::clone(&processes) as _;
        let result = std::thread::scope(|scope| {
            let (_running, ended) = mpsc::channel::<()>();
            let (stop, is_cancelled) = (context.stop, &processes.is_cancelled);
            scope.spawn(move || {
                let mut stopped = None;
                while ended.recv_timeout(POLL_EVERY) == Err(mpsc::RecvTimeoutError::Timeout) {
                    stopped = stopped.or_else(|| stop().then(Instant::now));
                    is_cancelled.store(stopped.is_some_and(|it| it.elapsed() > GRACE), Relaxed);
                }
            });
            check_external(history, &model, context)
        });
        match (processes.failure.get(), result) {
            (Some(NoAnswer::Broke(why)), _) => Err(InputError::of_check(self.blame(why))),
            (_, Err(error)) => Err(InputError::of_check(self.blame(error))),
            (Some(NoAnswer::Cancelled(why)), Ok(mut result)) if result.verdict == Verdict::Unknown => {
                result.reason += &format!(" When the time was over, {}.", self.blame(why));
                Ok(result)
            }
            (_, result) => result,
        }
    }

    fn run_check(&self, history: &History, context: &CheckContext<'_>) -> Result<CheckResult, InputError> {
        let ask = || {
            let (mut connection, _) = Connection::open(&self.path, context.stop)?;
            let all = history.operations().enumerate();
            let all = Vec::from_iter(all.map(|(id, it)| json(&Sent::whole(Some(id), &it))));
            let mut members = format!("\"operations\":[{}]", all.join(","));
            drop(all);
            if !self.key_prefix.is_empty() {
                members += &format!(",\"key_prefix\":{}", json(&self.key_prefix));
            }
            let answer = connection.ask("check", &members, Duration::MAX, context.stop)?;
            let checked: Checked = answer.parse()?;
            checked
                .into_result(history, context.options.explained_max)
                .map_err(|why| answer.wrong(&why))
        };
        match ask() {
            Ok(result) => Ok(result),
            Err(NoAnswer::Broke(why)) => Err(InputError::of_check(self.blame(why))),
            Err(NoAnswer::Cancelled(why)) => {
                let reason = format!("The time of the checker was over: {}.", self.blame(why));
                Ok(CheckResult::new(Verdict::Unknown, reason))
            }
        }
    }
}

impl Checked {
    fn into_result(mut self, history: &History, explained_max: usize) -> Result<CheckResult, String> {
        let of_items = (self.findings.items.iter()).flat_map(|it| [it.added, it.contradicted_by, it.seen]);
        let of_anomalies = self.anomalies.iter().flat_map(|it| it.operations.iter().copied());
        if let Some(id) = of_anomalies
            .chain(of_items.flatten())
            .find(|&id| id >= history.len())
        {
            return Err(format!("no operation has the id {id}"));
        }
        if self.anomalies.iter().any(|it| it.operations.is_empty()) {
            return Err("an anomaly must name the operations that show it".to_owned());
        }
        if self.verdict == Verdict::HarnessFailure {
            return Err("a check that breaks answers with `error`".to_owned());
        }
        if self.anomalies.is_empty() == (self.verdict == Verdict::Invalid) {
            return Err("the verdict must be `invalid` exactly if there are anomalies".to_owned());
        }
        let (mut kinds, mut anomalies) = (
            std::collections::BTreeMap::<String, AnomalyCount>::new(),
            Vec::new(),
        );
        let count = self.anomalies.len() as u64;
        for found in self.anomalies {
            let name = printable(&found.name).into_owned();
            let kind = kinds.entry(name.clone()).or_default();
            kind.count += 1;
            // Each kind gets an example before any gets a second.
            if kind.examples.len() < explained_max {
                kind.examples.push(found.story.clone());
                anomalies.push((kind.count, name, found));
            }
        }
        anomalies.sort_by_key(|(number, ..)| *number);
        anomalies.truncate(explained_max);
        let anomalies = anomalies.into_iter().map(|(_, name, mut found)| {
            found.operations.sort_unstable();
            found.operations.dedup();
            Anomaly::new(history, &name, found.operations, found.story)
        });
        if let Some(f) = unanswered_at_end(history).filter(|_| self.verdict == Verdict::Valid) {
            self.verdict = Verdict::NotExercised;
            self.reason = format!(
                "The history ends with `{}`, which never succeeded, so the check saw no final read.",
                printable(f)
            );
        }
        let mut reason = match (self.reason.is_empty(), self.verdict) {
            (false, _) => self.reason,
            (true, Verdict::Invalid) => {
                let names = Vec::from_iter(kinds.keys().take(explained_max).map(String::as_str));
                format!(
                    "The check found {}: {}.",
                    counted(count, "violation"),
                    names.join(", ")
                )
            }
            (true, Verdict::Valid) => format!(
                "The check found nothing in {}.",
                counted(history.len() as u64, "operation")
            ),
            (true, _) => "The check could not decide, and did not say why.".to_owned(),
        };
        reason.extend(failed_at_end(history).filter(|_| self.verdict == Verdict::Valid));
        self.findings.kinds = Vec::from_iter(kinds.into_iter().map(|(name, mut kind)| {
            kind.name = name;
            kind
        }));
        let mut result = CheckResult::new(self.verdict, reason);
        (result.anomalies, result.findings) = (anomalies.collect(), self.findings);
        Ok(result)
    }
}

/// A function that was called only after all others, as final reads are, and never succeeded.
fn unanswered_at_end(history: &History) -> Option<&str> {
    let last = history.operation(history.len().checked_sub(1)?).f;
    let mut from_first = history.operations().skip_while(|it| it.f != last);
    from_first
        .all(|it| it.f == last && it.outcome != Outcome::Ok)
        .then_some(last)
}

/// A sentence, if the history ends with a call that was repeated in vain. Partita can't know whether the check needs its answer.
fn failed_at_end(history: &History) -> Option<String> {
    let last = history.operation(history.len().checked_sub(1)?).f;
    let from_end = (0..history.len()).rev().map(|id| history.operation(id));
    let count = from_end
        .take_while(|it| it.f == last && it.outcome != Outcome::Ok)
        .count();
    (count > 1).then(|| {
        format!(
            " None of the last {count} calls of `{}` succeeded, so the check has not seen the final state.",
            printable(last)
        )
    })
}

/// The processes of a model during one check: one for each thread that asks.
struct Processes {
    path: std::path::PathBuf,
    facts: ModelFacts,
    idle: Mutex<Vec<Connection>>,
    is_cancelled: AtomicBool,
    failure: OnceLock<NoAnswer>,
}

impl Processes {
    fn ask<T>(
        &self,
        request: &'static str,
        members: &str,
        read: fn(&Answer) -> Option<T>,
        expected: &str,
    ) -> Option<T> {
        let answer = self.try_to_ask(request, members, read, expected)?;
        answer.map_err(|error| self.failure.set(error)).ok()
    }

    /// None if nothing is asked any more.
    fn try_to_ask<T>(
        &self,
        request: &'static str,
        members: &str,
        read: fn(&Answer) -> Option<T>,
        expected: &str,
    ) -> Option<Result<T, NoAnswer>> {
        let is_cancelled = || self.is_cancelled.load(Relaxed);
        if is_cancelled() || self.failure.get().is_some() {
            return None;
        }
        let idle = || self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        let ask = || {
            let free = idle().pop();
            let mut connection = match free {
                Some(connection) => connection,
                None => Connection::open(&self.path, &is_cancelled)?.0,
            };
            let answer = connection.ask(request, members, ANSWER_LIMIT, &is_cancelled)?;
            idle().push(connection);
            read(&answer).ok_or_else(|| answer.wrong(&format!("expected {expected}")))
        };
        Some(ask())
    }
}

fn states(answer: &Answer) -> Option<Vec<Value>> {
    match answer.members.member("states") {
        Value::List(states) => Some(states.clone()),
        _ => None,
    }
}

fn step_members(state: &Value, operation: &str) -> String {
    format!("\"state\":{},\"operation\":{operation}", json(state))
}

const NEXT_STATES: &str = "either `states`, a list, or `refusal`, a text";

fn next_states(answer: &Answer) -> Option<Result<Vec<Value>, String>> {
    match (states(answer), answer.members.member("refusal")) {
        (Some(states), Value::Null) => Some(Ok(states)),
        (None, Value::Str(sentence)) => Some(Err(sentence.clone())),
        _ => None,
    }
}

impl ExternalModel for Processes {
    fn is_by_key(&self) -> bool {
        self.facts.by_key
    }

    fn is_read_only(&self, f: &str) -> bool {
        self.facts.read_only.iter().any(|it| it == f)
    }

    fn text(&self, operation: &Operation<'_>) -> String {
        match self.facts.times {
            true => json(&Sent::whole(None, operation)),
            false => json(&Sent::plain(operation)),
        }
    }

    fn initial(&self, key: Option<&Value>) -> Option<Vec<Value>> {
        let read = |answer: &Answer| states(answer).filter(|states| !states.is_empty());
        self.ask(
            "init",
            &format!("\"key\":{}", json(&key)),
            read,
            "`states`, a list of at least one",
        )
    }

    fn step(&self, state: &Value, operation: &str) -> Option<Result<Vec<Value>, String>> {
        self.ask("step", &step_members(state, operation), next_states, NEXT_STATES)
    }

    fn try_step(&self, state: &Value, operation: &str) -> Option<Result<Vec<Value>, String>> {
        self.try_to_ask("step", &step_members(state, operation), next_states, NEXT_STATES)?
            .ok()
    }

    fn describe(&self, state: &Value) -> Option<String> {
        let read = |answer: &Answer| answer.members.get("text").map(Value::to_string);
        let ask = || self.ask("describe", &format!("\"state\":{}", json(state)), read, "`text`");
        self.facts.describes.then(ask)?
    }
}
