//! Parses how the roles relate to the cluster and to each other: their sizes, ports, dependencies and restarts.

use std::collections::BTreeMap;

use super::Source;
use crate::Role;
use crate::definition::toml_schema::{self, Text};

/// Nodes get their roles in the order of the file.
pub(super) fn in_order(tables: &BTreeMap<Text, toml_schema::Role>) -> Vec<(&Text, &toml_schema::Role)> {
    let mut tables = Vec::from_iter(tables);
    tables.sort_by_key(|(name, _)| name.span().start);
    tables
}

impl Source<'_> {
    pub(super) fn roles(&self, all: &toml_schema::Definition) -> Result<&'static [Role], String> {
        let (tables, mut roles) = (in_order(&all.role), Vec::new());
        for (name, table) in &tables {
            let text = name.get_ref();
            let nodes = self.positive(table.nodes.as_ref())?.map(usize::from);
            let nodes = nodes.or(self.conventions.nodes_of_role);
            let has_port = table.port != Some(false);
            let wrong = if text.is_empty() || !text.bytes().all(|b| b.is_ascii_lowercase()) {
                "a role has a name of lower-case letters, as in [role.broker]"
            } else if nodes.is_none() && roles.len() + 1 < tables.len() {
                "say how many nodes have this role, as in nodes = 3: only the last role may leave it out"
            } else if !has_port && table.clients == Some(true) {
                "a role without a port can't serve clients: remove `port` or `clients`"
            } else {
                let mut role = Role::new(text.clone().leak(), nodes);
                (role.has_port, role.is_shipped) = (has_port, table.target.is_some());
                role.serves_clients = table.clients.unwrap_or(has_port && !role.is_shipped);
                role.restart = table.restart.unwrap_or(role.restart);
                roles.push(role);
                continue;
            };
            return Err(self.wrong(name.span(), wrong));
        }
        for (at, (_, table)) in tables.iter().enumerate() {
            let named = table.depends_on.iter().map(|name| self.role_index(name, &roles));
            roles[at].depends_on = named.collect::<Result<Vec<_>, _>>()?.leak();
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
        let are_alike = roles.iter().all(|role| role.has_port && !role.is_shipped);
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
        if is_request && !self.roles[role].has_port {
            return Err(self.wrong(
                name.span(),
                &format!("`{name}` has no port, and takes no requests"),
            ));
        }
        Ok(Some(role))
    }
}
