//! All that is different if the roles of a definition are the programs of an application, and no replicas of one server.
//!
//! It ends up in plain fields, so nothing after the parser asks which of the two it has.

use std::time::Duration;

use super::Source;
use crate::Role;
use crate::definition::toml_schema;
use crate::definition::validated::Definition;

/// The default rate. Each request is work for several programs that share the machine.
const RATE: f64 = 30.0;
/// The default timeout. One request of a client is many of the application's own, and a connection whose first packet is lost takes a
/// second.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Whether a role has a key that only the programs of an application need.
fn is_application(tables: &toml_schema::Definition) -> bool {
    tables.role.values().any(|role| {
        role.target.is_some() || role.port.is_some() || role.restart.is_some() || !role.depends_on.is_empty()
    })
}

/// What must be known before the tables can be read.
#[derive(Clone, Copy)]
pub(super) struct Conventions {
    /// The size of a role that states none. Without one, it takes the remaining nodes.
    pub(super) nodes_of_role: Option<usize>,
    /// The default of `[node] peers`.
    pub(super) peer: &'static str,
    /// The placeholders of each role with a port, without the role's name.
    pub(super) parts_of_role: &'static [&'static str],
}

impl Conventions {
    pub(super) const USUAL: Conventions = Conventions {
        nodes_of_role: None,
        peer: "{peer_address}",
        parts_of_role: &[],
    };

    pub(super) fn of(tables: &toml_schema::Definition) -> Conventions {
        match is_application(tables) {
            true => Conventions {
                nodes_of_role: Some(1),
                peer: "{address}",
                parts_of_role: &["address", "host", "port", "url"],
            },
            false => Conventions::USUAL,
        }
    }
}

impl Source<'_> {
    /// Changes the fields in which an application differs, if it is one.
    pub(super) fn resolve_application(
        &self,
        tables: &toml_schema::Definition,
        read: &mut Definition,
    ) -> Result<(), String> {
        if !is_application(tables) {
            return Ok(());
        }
        if !read.attached.is_empty() {
            let message = "[attach] names the ports that clients call, and can't describe the roles behind them: remove one of the two";
            return Err(self.wrong(0..0, message));
        }
        self.check_roles_are_named(tables)?;
        read.node_names = self.roles.iter().flat_map(node_names).collect();
        read.role_for_steps = self.roles.iter().position(|role| role.serves_clients);
        read.usual_version = Some(read.name);
        read.run_defaults.rate.get_or_insert(RATE);
        read.run_defaults.operation_timeout.get_or_insert(TIMEOUT);
        (read.can_be_attached, read.has_replicas) = (false, false);
        (read.roles_call_each_other, read.needs_own_addresses) = (true, true);
        read.works_in_background = true;
        let mut roles = self.roles.to_vec();
        for (at, (role, spec)) in roles.iter_mut().zip(&mut read.roles).enumerate() {
            role.is_restarted_when_stuck = is_own(self.roles, at);
            (spec.opens_port, spec.role_in_status) = (role.has_port, role.name);
        }
        read.placeholders.roles = roles.leak();
        Ok(())
    }

    /// The services of an application have different calls, and the wrong one would answer 404.
    fn check_roles_are_named(&self, tables: &toml_schema::Definition) -> Result<(), String> {
        let serving = self.roles.iter().filter(|role| role.serves_clients);
        let serving = Vec::from_iter(serving.map(|role| role.name));
        let built_in = tables.objects.iter().map(|(_, calls)| calls);
        let all = built_in
            .chain(tables.object.values())
            .chain([&tables.maintenance]);
        match all.flatten().find(|(_, call)| call.get_ref().role.is_none()) {
            Some((name, _)) if serving.len() > 1 => {
                let message = format!(
                    "{} serve clients: say which of them gets `{name}`, as in role = \"{}\", or give the others clients = false. \
                     A role that listens nowhere needs port = false",
                    serving.join(" and "),
                    serving[0]
                );
                Err(self.wrong(name.span(), &message))
            }
            _ => Ok(()),
        }
    }
}

/// `worker` for the only node of a role, and `api-1` and `api-2` for several.
fn node_names(role: &Role) -> Vec<String> {
    match role.nodes {
        Some(count @ 2..) => Vec::from_iter((1..=count).map(|number| format!("{}-{number}", role.name))),
        _ => vec![role.name.to_owned()],
    }
}

/// Whether a role is a program of the application, and no database. A server that others depend on may be one.
fn is_own(roles: &[Role], role: usize) -> bool {
    let is_needed = roles.iter().any(|other| other.depends_on.contains(&role));
    !(roles[role].is_shipped || roles[role].has_port && is_needed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn databases_are_not_restarted() {
        let role = |is_shipped, has_port, depends_on| {
            let mut role = Role::new("", Some(1));
            (role.is_shipped, role.has_port, role.depends_on) = (is_shipped, has_port, depends_on);
            role
        };
        let (shipped, own_database) = (role(true, true, &[]), role(false, true, &[]));
        let (worker, api) = (role(false, false, &[1]), role(false, true, &[2]));
        let roles = [shipped, own_database, worker, api];
        assert_eq!(
            [0, 1, 2, 3].map(|it| is_own(&roles, it)),
            [false, false, true, true]
        );
    }
}
