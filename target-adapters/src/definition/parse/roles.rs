//! Parses how the roles relate to the cluster and to each other: their sizes, ports, dependencies and restarts.

use std::collections::BTreeMap;

use partita_target::Restart;

use super::Source;
use crate::Role;
use crate::definition::compose_schema::Awaited;
use crate::definition::placeholders::prefix;
use crate::definition::template;
use crate::definition::toml_schema::{self, Text};

/// Nodes get their roles in the order of the file.
pub(super) fn in_order(tables: &BTreeMap<Text, toml_schema::Role>) -> Vec<(&Text, &toml_schema::Role)> {
    let mut tables = Vec::from_iter(tables);
    tables.sort_by_key(|(name, _)| name.span().start);
    tables
}

impl Source<'_> {
    pub(super) fn roles(&self, all: &toml_schema::Definition) -> Result<&'static [Role], String> {
        let (tables, mut roles) = (in_order(&all.role), Vec::<Role>::new());
        for (name, table) in &tables {
            let text = name.get_ref();
            let nodes = self.positive(table.nodes.as_ref())?.map(usize::from);
            let mut awaited = tables.iter().flat_map(|(_, other)| &other.depends_on.0);
            let is_job =
                table.once || awaited.any(|(it, how)| it.get_ref() == text && *how == Awaited::Completed);
            let nodes = if is_job {
                Some(0)
            } else {
                nodes.or(self.conventions.nodes_of_role)
            };
            let has_port = table.port != Some(false) && !is_job;
            let restart = self.optional(&table.restart, restart)?.unwrap_or(Restart::No);
            // With a dash it would be no placeholder, and reach the program as it is.
            if let Some(at) = self
                .text
                .find(&format!("{{{text}_"))
                .filter(|_| text.contains('-'))
            {
                let message = format!("a placeholder has `_` for `-`, as in {{{}_url}}", prefix(text));
                return Err(self.wrong(at..at, &message));
            }
            if let Some(key) = key_of_a_service(all, table, restart).filter(|_| is_job) {
                let message = format!(
                    "`{text}` is a job, which runs once on this machine: that does not go with {key}"
                );
                return Err(self.wrong(name.span(), &message));
            }
            let wrong = if !template::is_name(&prefix(text)) {
                "a role's name begins with a letter, and has lower-case letters, digits, `-` and `_`, as in [role.order-api]"
            } else if roles.iter().any(|other| prefix(other.name) == prefix(text)) {
                "two roles differ only in `-` and `_`, and would have the same placeholders: rename one"
            } else if nodes.is_none() && roles.len() + 1 < tables.len() {
                "say how many nodes have this role, as in nodes = 3: only the last role may leave it out"
            } else if !has_port && table.clients == Some(true) {
                "a role without a port can't serve clients: remove `port` or `clients`"
            } else {
                let mut role = Role::new(text.clone().leak(), nodes);
                (role.has_port, role.is_shipped) = (has_port, table.target.is_some());
                role.serves_clients = table.clients.unwrap_or(has_port && !role.is_shipped);
                role.restart = restart;
                roles.push(role);
                continue;
            };
            return Err(self.wrong(name.span(), wrong));
        }
        for (at, (_, table)) in tables.iter().enumerate() {
            let (mut earlier, mut ready) = (Vec::new(), Vec::new());
            for (name, awaited) in &table.depends_on.0 {
                let other = self.role_index(name, &roles)?;
                earlier.push(other);
                ready.extend((*awaited != Awaited::Started).then_some(other));
            }
            roles[at].depends_on = earlier.leak();
            roles[at].waits_for = ready.leak();
        }
        let started = Role::start_order(&roles).concat();
        if let Some(stuck) = (0..roles.len()).find(|role| !started.contains(role)) {
            let name = tables[stuck].0;
            let message = format!(
                "`{name}` would never start, since roles wait for each other: take one out of `depends_on`"
            );
            return Err(self.wrong(name.span(), &message));
        }
        if !roles.is_empty() && roles.iter().all(|role| !role.serves_clients) {
            // Clients then talk to a broker or a database, as the producers of a task queue do.
            let may_serve = |&at: &usize| roles[at].has_port && tables[at].1.clients.is_none();
            let Some(at) = (0..roles.len()).find(may_serve) else {
                let message = "no role serves clients: remove `clients = false` from one";
                return Err(self.wrong(tables[0].0.span(), message));
            };
            roles[at].serves_clients = true;
        }
        let are_alike = roles
            .iter()
            .all(|role| role.is_job() || role.has_port && !role.is_shipped);
        let of_replicas = all.status.as_ref().map(|it| it.span());
        if let Some(at) = of_replicas.or(all.checksum.as_ref().map(|it| it.span()))
            && !are_alike
        {
            let message = "[status] and [checksum] ask every node the same, which does not fit a role with `target` or \
                           without a port: give each role a `ready` instead";
            return Err(self.wrong(at, message));
        }
        Ok(roles.leak())
    }

    fn role_index(&self, name: &Text, roles: &[Role]) -> Result<usize, String> {
        self.parse(name, |name| {
            let known = Vec::from_iter(roles.iter().map(|role| role.name));
            let found = known.iter().position(|known| known == name);
            found.ok_or_else(|| match known.is_empty() {
                true => "this definition has no roles: leave out `role`".to_owned(),
                false => format!("there is no role `{name}`; there are: {}", known.join(", ")),
            })
        })
    }

    /// The index of the role that a call or a step names. A request needs a port to go to.
    pub(super) fn addressee(&self, name: Option<&Text>, is_request: bool) -> Result<Option<usize>, String> {
        let Some(name) = name else { return Ok(None) };
        let role = self.role_index(name, self.roles)?;
        if self.roles[role].is_job() {
            return Err(self.wrong(name.span(), &format!("`{name}` is a job, and has no node")));
        }
        if is_request && !self.roles[role].has_port {
            return Err(self.wrong(
                name.span(),
                &format!("`{name}` has no port, and takes no requests"),
            ));
        }
        Ok(Some(role))
    }
}

fn restart(text: &str) -> Result<Restart, String> {
    match (text, text.strip_prefix("on-failure:").map(str::parse::<u64>)) {
        ("no", _) => Ok(Restart::No),
        ("always" | "unless-stopped", _) => Ok(Restart::Always),
        // To Docker, 0 is no limit.
        ("on-failure", _) | (_, Some(Ok(0))) => Ok(Restart::OnFailure(None)),
        (_, Some(Ok(most))) => Ok(Restart::OnFailure(Some(most))),
        _ => Err(format!(
            "unknown policy `{text}`; there are: no, always, unless-stopped, on-failure, and one with a limit, as in on-failure:3"
        )),
    }
}

/// A key of this role that a job can't have.
fn key_of_a_service(
    all: &toml_schema::Definition,
    role: &toml_schema::Role,
    restart: Restart,
) -> Option<&'static str> {
    let keys = [
        (role.target.is_some(), "`target`"),
        (role.nodes.as_ref().is_some_and(|it| *it.get_ref() > 1), "`nodes`"),
        (role.port == Some(true), "`port`"),
        (role.ready.is_some(), "`ready`"),
        (role.healthcheck.is_some(), "`healthcheck`"),
        (role.after_start.is_some(), "`after_start`"),
        (restart == Restart::Always, "a `restart` other than on-failure"),
        (all.node.image.is_some(), "[node] image"),
    ];
    keys.into_iter()
        .find_map(|(is_given, key)| is_given.then_some(key))
}
