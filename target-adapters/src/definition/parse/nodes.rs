//! Parses how nodes are started: `[node]`, and what `[role.*]`, `[first]` and `[joining]` change.

use std::collections::BTreeMap;
use std::path::Path;

use nix::sys::signal::Signal;
use nix::unistd::User;
use toml::Spanned;

use super::Source;
use super::roles::in_order;
use crate::Target;
use crate::definition::placeholders::MEMBERS;
use crate::definition::shipped_role;
use crate::definition::template::Template;
use crate::definition::toml_schema::{self, Steps, Text};
use crate::definition::validated::{NodeSpec, Ready, RoleSpec, SetupStep};

/// The placeholders that are known at each stage of a node's life.
pub(super) struct Words<'a> {
    pub(super) at_start: &'a [&'a str],
    /// The values that `bootstrap` saves.
    pub(super) bootstrapped: &'a [String],
    pub(super) later: &'a [&'a str],
}

impl Source<'_> {
    pub(super) fn role_specs(
        &self,
        tables: &toml_schema::Definition,
        words: &Words<'_>,
    ) -> Result<Vec<RoleSpec>, String> {
        if tables.role.is_empty() {
            return Ok(vec![self.role_spec(tables, &Default::default(), words)?]);
        }
        let read =
            |(_, role): (_, &toml_schema::Role)| self.with(&role.variables).role_spec(tables, role, words);
        in_order(&tables.role).into_iter().map(read).collect()
    }

    fn role_spec(
        &self,
        tables: &toml_schema::Definition,
        role: &toml_schema::Role,
        words: &Words<'_>,
    ) -> Result<RoleSpec, String> {
        let target = self.shipped_target(role)?;
        // `[node]` and `[ready]` describe the user's programs.
        let nothing = toml_schema::Node::default();
        let node = if target.is_some() { &nothing } else { &tables.node };
        let is_plain = target.is_none() && role.port != Some(false);
        let ready = match role.ready.as_ref().or(tables.ready.as_ref().filter(|_| is_plain)) {
            Some(table) if role.port == Some(false) && table.get_ref().get.is_some() => {
                return Err(self.wrong(
                    table.span(),
                    "a role without a port takes no requests: use `log` or `command`",
                ));
            }
            Some(table) => Some(self.ready(table, words.later)?),
            None => (is_plain && tables.status.is_none()).then_some(Ready::Port),
        };
        let at_start = words.at_start;
        let command = self.optional_command(role.command.as_ref().or(node.command.as_ref()), at_start)?;
        let plain = NodeSpec {
            command: command.unwrap_or_default(),
            environment: merged(
                &self.environment(&node.environment, at_start)?,
                self.environment(&role.environment, at_start)?,
            ),
            files: merged(
                &self.files(&node.files, at_start)?,
                self.files(&role.files, at_start)?,
            ),
            setup: self.optional_command(role.setup.as_ref().or(node.setup.as_ref()), at_start)?,
        };
        let mut after_start = match &role.after_start {
            Some(_) => self.after_start("the role's after_start", &role.after_start, words)?,
            None => self.after_start("[node] after_start", &node.after_start, words)?,
        };
        // A database opens its port before it serves.
        after_start
            .iter_mut()
            .for_each(|step| step.is_retried |= target.is_some());
        let joining = tables.joining.as_ref();
        let at_joining = [
            at_start,
            tables.change.starts_after_add.then_some(MEMBERS).as_slice(),
        ]
        .concat();
        Ok(RoleSpec {
            target,
            after_start,
            ready,
            start_check: self.health_check(role, words.at_start)?,
            opens_port: role.clients != Some(false),
            role_in_status: "",
            stop_signal: self.optional(&role.stop.clone().or(node.stop.clone()), signal)?,
            user: self.optional(&role.user.clone().or(node.user.clone()), uid)?,
            first: self.overridden(&plain, &tables.first, at_start)?,
            joining: (joining.map(|joining| self.overridden(&plain, joining, &at_joining))).transpose()?,
            plain,
        })
    }

    pub(super) fn shipped_target(
        &self,
        role: &toml_schema::Role,
    ) -> Result<Option<&'static dyn Target>, String> {
        let Some(name) = &role.target else { return Ok(None) };
        self.parse(name, |name| {
            if role.command.is_some() || role.user.is_some() || role.port == Some(false) {
                return Err(format!(
                    "`{name}` knows how to start its nodes: remove `command`, `user` and `port`"
                ));
            }
            let nodes = role
                .nodes
                .as_ref()
                .map_or(1, |nodes| usize::from(*nodes.get_ref()));
            shipped_role::target(name, nodes).map(Some)
        })
    }

    pub(super) fn has_url(&self, role: &toml_schema::Role) -> Result<bool, String> {
        Ok(shipped_role::url(self.shipped_target(role)?).is_some())
    }

    fn after_start(
        &self,
        key: &str,
        table: &Option<Spanned<Steps>>,
        words: &Words<'_>,
    ) -> Result<Vec<SetupStep>, String> {
        let steps = self.steps(key, table, words.at_start, &mut words.bootstrapped.to_vec())?;
        let wrong = |message| Err(self.wrong(table.as_ref().map_or(0..0, Spanned::span), message));
        if steps.iter().any(|step| !step.save.is_empty()) {
            return wrong(
                "a saved value belongs to the cluster: `save` is for [cluster] bootstrap and setup",
            );
        }
        if steps.iter().any(|step| step.role.is_some()) {
            return wrong("`after_start` is about the node that has started: remove `role`");
        }
        Ok(steps)
    }

    /// Applies `[first]` or `[joining]` to the settings of `[node]`.
    fn overridden(
        &self,
        plain: &NodeSpec,
        table: &toml_schema::NodeOverride,
        words: &[&str],
    ) -> Result<NodeSpec, String> {
        let command = self.optional_command(table.command.as_ref(), words)?;
        let setup = self.optional_command(table.setup.as_ref(), words)?;
        Ok(NodeSpec {
            command: command.unwrap_or_else(|| plain.command.clone()),
            environment: merged(&plain.environment, self.environment(&table.environment, words)?),
            files: merged(&plain.files, self.files(&table.files, words)?),
            setup: setup.or_else(|| plain.setup.clone()),
        })
    }

    fn environment(
        &self,
        texts: &BTreeMap<String, Text>,
        words: &[&str],
    ) -> Result<BTreeMap<String, Template>, String> {
        let read = |(name, text): (&String, &Text)| Ok((name.clone(), self.template(text, words)?));
        texts.iter().map(read).collect()
    }

    fn files(
        &self,
        texts: &BTreeMap<Spanned<String>, Text>,
        words: &[&str],
    ) -> Result<BTreeMap<String, Template>, String> {
        let read = |(name, text): (&Spanned<String>, &Text)| {
            let path = Path::new(name.get_ref());
            let is_inside = path
                .components()
                .all(|part| matches!(part, std::path::Component::Normal(_)));
            if !is_inside || name.get_ref().is_empty() {
                return Err(self.wrong(
                    name.span(),
                    "files are written to the node's own folder, {data}: give a path within it",
                ));
            }
            Ok((name.get_ref().clone(), self.template(text, words)?))
        };
        texts.iter().map(read).collect()
    }
}

/// The first map, overridden by the second.
fn merged<T: Clone>(plain: &BTreeMap<String, T>, own: BTreeMap<String, T>) -> BTreeMap<String, T> {
    let mut merged = plain.clone();
    merged.extend(own);
    merged
}

/// The number of a signal that a program can catch.
fn signal(name: &str) -> Result<i32, String> {
    let signal = name.parse().ok();
    let signal = signal.filter(|signal| !matches!(signal, Signal::SIGKILL | Signal::SIGSTOP));
    signal.map(|signal| signal as i32).ok_or_else(|| {
        format!("`{name}` does not ask a program to end: expected a signal, such as \"SIGINT\"")
    })
}

/// The uid of a user who is given by name or by number.
fn uid(user: &str) -> Result<u32, String> {
    let named = || Some(User::from_name(user).ok()??.uid.as_raw());
    let uid = user.parse().ok().or_else(named);
    uid.ok_or_else(|| format!("there is no user `{user}` on this machine: give a number, such as \"1000\""))
}
