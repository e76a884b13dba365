//! Fills in the placeholders of texts and commands for a node, with what is known of its cluster by now.

use std::path::PathBuf;

use super::placeholders::{self, NodeContext};
use super::spawn_command::CommandSpec;
use super::template::Template;
use super::validated::NodeSpec;
use super::{DefinedTarget, index};
use crate::{Node, lock};

impl DefinedTarget {
    /// Fills in placeholders for a node.
    pub(super) fn with_context<T>(
        &self,
        cluster: &[Node],
        node: &Node,
        fill: impl FnOnce(NodeContext<'_>) -> T,
    ) -> T {
        let (data, shared, saved) = (&self.data(node), &self.state.shared, &mut self.saved());
        if let Some(id) = lock(&self.state.ids).get(&index(cluster, node)) {
            saved.insert(placeholders::ID.into(), id.clone());
        }
        if self.has_groups() {
            let aimed = || lock(&self.state.aimed_group).clone();
            saved.insert(
                placeholders::GROUP.into(),
                self.group.clone().unwrap_or_else(aimed),
            );
        }
        saved.extend(self.of_change.clone());
        if self.definition.changes.members.starts_after_add {
            let members = self
                .definition
                .placeholders
                .list(cluster, |at| !lock(&self.state.removed).contains(&at));
            saved.insert(placeholders::MEMBERS.into(), members);
        }
        fill(NodeContext {
            cluster,
            node,
            data,
            shared,
            saved,
        })
    }

    pub(super) fn text(&self, template: &Template, cluster: &[Node], node: &Node) -> String {
        self.with_context(cluster, node, |context| {
            self.definition.placeholders.text(template, context)
        })
    }

    pub(super) fn placeholder(&self, name: &str, cluster: &[Node], node: &Node) -> Option<String> {
        self.with_context(cluster, node, |context| {
            self.definition.placeholders.value(name, context)
        })
    }

    /// A command of the definition, as it is run for a node.
    pub(super) fn command_spec(&self, command: &[Template], cluster: &[Node], node: &Node) -> CommandSpec {
        self.command_in(self.node_spec(cluster, node), command, cluster, node)
    }

    /// A command for a node, in the environment of `spec`.
    pub(super) fn command_in(
        &self,
        spec: &NodeSpec,
        command: &[Template],
        cluster: &[Node],
        node: &Node,
    ) -> CommandSpec {
        let words = self.with_context(cluster, node, |context| {
            self.definition.placeholders.words(command, context)
        });
        let mut environment = self.definition.search_path();
        let texts = spec.environment.iter();
        environment.extend(texts.map(|(name, text)| (name.clone(), self.text(text, cluster, node))));
        CommandSpec {
            words: self.definition.resolve_program(words),
            environment,
            folder: PathBuf::from(&self.definition.placeholders.folder),
        }
    }
}
