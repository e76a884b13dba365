//! Aims a fault at the nodes of one role, as in `kill@broker` and `partition:isolate-one@controller`.

use anyhow::bail;
use partita_nemesis::fault::Fault;
use partita_targets::Role;

/// The shapes that can be aimed at the role, each with the role added.
///
/// # Errors
/// When there is no such role, or no such shape.
pub(super) fn aim(
    fault: &dyn Fault,
    shapes: Vec<String>,
    role: &str,
    roles: &[Role],
    nodes: usize,
) -> anyhow::Result<Vec<String>> {
    let name = fault.name();
    let Some(index) = roles.iter().position(|known| known.name == role) else {
        match Vec::from_iter(roles.iter().map(|role| role.name)).join(", ") {
            none if none.is_empty() => {
                bail!("fault `{name}`: the nodes of this target have no roles: leave out `@{role}`")
            }
            known => bail!("fault `{name}`: unknown role `{role}`; there are: {known}"),
        }
    };
    if roles[index].is_job() {
        bail!("fault `{name}`: `{role}` is a job, and has ended before the faults begin");
    }
    let count = (0..nodes)
        .filter(|&node| Role::of(roles, node) == Some(index))
        .count();
    let fits = |shape: &str| (fault.shape_facts(shape).min_nodes_of_role).is_some_and(|least| least <= count);
    let aimed = Vec::from_iter(
        shapes
            .iter()
            .filter(|shape| fits(shape))
            .map(|shape| format!("{shape}@{role}")),
    );
    if aimed.is_empty() {
        match Vec::from_iter(
            fault
                .shapes()
                .iter()
                .map(|shape| shape.name)
                .filter(|shape| fits(shape)),
        )
        .join(", ")
        {
            none if none.is_empty() => bail!("fault `{name}` can't be aimed at a role: leave out `@{role}`"),
            possible => {
                bail!("fault `{name}` can be aimed at the role `{role}` only in these shapes: {possible}")
            }
        }
    }
    Ok(aimed)
}

#[cfg(test)]
mod tests {
    use crate::plan::tests::{Definition, asked, refused, shapes};
    use crate::plan::{Plan, RunRequest};

    #[test]
    fn a_fault_is_aimed_at_a_role_in_the_shapes_that_fit_its_nodes() {
        let text = "[node]\ncommand = \"kv\"\n[client]\ncommand = \"c\"\n[role.controller]\nnodes = 1\n[role.broker]\n";
        let store = Definition::new(text);
        let line = |rest: &str| format!("{} --time-limit 120s {rest}", store.path());
        for (nemesis, expected) in [
            (
                "kill@controller",
                "all@controller majority@controller one@controller",
            ),
            (
                "pause@broker",
                "all@broker majority@broker minority@broker one@broker",
            ),
            ("partition:isolate-one@controller", "isolate-one@controller"),
        ] {
            let plan = asked(&line(&format!("--nemesis {nemesis}"))).unwrap();
            assert_eq!(Vec::from_iter(shapes(&plan)).join(" "), expected);
            assert_eq!(plan.no_time(), None);
            let stored = RunRequest::parse_file(&toml::to_string(&plan).unwrap()).unwrap();
            assert_eq!(Plan::of(stored).unwrap(), plan);
        }
        for (rest, why) in [
            (
                "--nemesis kill@brocker",
                "unknown role `brocker`; there are: controller, broker",
            ),
            (
                "--nemesis kill:minority@controller",
                "only in these shapes: one, majority, all",
            ),
            (
                "--nemesis partition:bridge@broker",
                "only in these shapes: halves, isolate-one",
            ),
            ("--nodes 1", "need at least 2 nodes, not 1"),
        ] {
            let error = refused(&line(rest));
            assert!(error.contains(why), "{error}");
        }
        assert!(refused("raft --nemesis kill@broker").contains("have no roles"));
    }
}
