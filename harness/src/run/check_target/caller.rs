//! Performs single operations for `check-target`, and compares each result with the expected one.

use std::time::Duration;

use partita_generator::Op;
use partita_history::{Cause, Outcome, Value};
use partita_targets::{Client, ClientOptions, Completion, Reads, Request};

use crate::run::clients::prefixed;
use crate::run::cluster::cluster_operator::Launcher;
use crate::run::cluster::setup::RunContext;

/// One operation that was tried.
pub(crate) struct Attempt {
    pub(crate) object: &'static str,
    /// The node of the client.
    pub(crate) node: String,
    pub(crate) f: &'static str,
    pub(crate) completion: Completion,
    /// The requests and responses, if the target records them.
    pub(crate) exchanges: Vec<(String, String)>,
    /// The expected result, if the actual one differs.
    pub(crate) expected: Option<String>,
}

impl Attempt {
    /// Whether it has certainly had no effect, although it should have.
    pub(super) fn is_refused(&self) -> bool {
        self.expected.is_some() && self.completion.outcome == Outcome::Fail
    }

    /// Whether it has ended without any answer.
    pub(super) fn is_unanswered(&self) -> bool {
        let error = self.completion.error.as_deref().unwrap_or_default();
        self.completion.outcome == Outcome::Info
            && Cause::of(error).is_none()
            && !error.starts_with(Completion::UNLISTED)
    }

    /// Whether it has succeeded, with a value that a client could have written, but not with the expected one.
    pub(super) fn is_other_value(&self) -> bool {
        self.expected.is_some()
            && self.completion.outcome == Outcome::Ok
            && self.completion.value.as_unreadable().is_none()
    }
}

/// Performs operations, one at a time.
pub(super) struct Caller<'a> {
    pub(super) run: &'a RunContext<'a>,
    launcher: &'a Launcher,
    prefix: String,
    /// How many clients there have been.
    clients: usize,
}

impl<'a> Caller<'a> {
    pub(super) fn new(run: &'a RunContext<'a>, launcher: &'a Launcher) -> Self {
        Caller {
            run,
            launcher,
            prefix: run.deployment.key_prefix(),
            clients: 0,
        }
    }

    /// The functions that the target has for this type of object.
    pub(super) fn offered(&self, object: &str) -> &'static [&'static str] {
        self.launcher.target.functions(object)
    }

    /// A new client of this node.
    pub(super) fn client(&mut self, object: &'static str, node: usize) -> anyhow::Result<Box<dyn Client>> {
        let options = ClientOptions {
            object,
            reads: Reads::Linearizable,
            isolation: self.run.plan.isolation,
            timeout: Duration::from_millis(self.run.plan.operation_timeout_ms),
        };
        // A system with sessions would take a second client of the same name for a retry of the first.
        let name = format!("{}check-{}", self.prefix, self.clients);
        self.clients += 1;
        let client = self
            .launcher
            .target
            .client(&self.launcher.nodes, node, &name, options);
        client.map_err(|error| anyhow::anyhow!("can't create a client: {error}"))
    }

    /// Performs an operation with a new client.
    pub(super) async fn call(
        &mut self,
        object: &'static str,
        node: usize,
        op: &Op,
        expected: Option<&str>,
    ) -> anyhow::Result<Attempt> {
        let mut client = self.client(object, node)?;
        self.perform(&mut *client, (object, node), op, expected).await
    }

    /// `expected` is as in a [step](partita_history::object::ExampleCall) of an example.
    pub(super) async fn perform(
        &self,
        client: &mut dyn Client,
        (object, node): (&'static str, usize),
        Op { f, key, value }: &Op,
        expected: Option<&str>,
    ) -> anyhow::Result<Attempt> {
        let Launcher { target, nodes, .. } = self.launcher;
        target.exchanges();
        let completion = client
            .perform(Request {
                f,
                key: key.as_ref().map(|key| prefixed(&self.prefix, key)).as_deref(),
                value,
            })
            .await;
        let result = serde_json::to_string(&completion.value)?;
        let cause = completion.error.as_deref().and_then(Cause::of);
        let is_expected = match expected {
            _ if completion.value.as_unreadable().is_some() || cause.is_some_and(Cause::lacks_result) => {
                false
            }
            // The models read a list or set that doesn't exist as an empty one.
            Some("[]") if completion.value == Value::Null => completion.outcome == Outcome::Ok,
            Some(expected) => {
                completion.outcome == Outcome::Ok && (expected.is_empty() || expected == result)
            }
            None => completion.outcome == Outcome::Fail,
        };
        let expected = expected.map_or_else(
            || "a refusal (fail), with the value that it saw if it tells one".to_owned(),
            |expected| format!("ok {expected}").trim_end().to_owned(),
        );
        Ok(Attempt {
            object,
            node: completion
                .node
                .clone()
                .unwrap_or_else(|| nodes[node].name.clone()),
            f,
            completion,
            exchanges: target.exchanges(),
            expected: (!is_expected).then_some(expected),
        })
    }
}
