//! `--variable`: the values of a definition's variables in a run.

use std::collections::BTreeMap;

use anyhow::{Context, bail};
use partita_targets::Target;

use crate::registry::name_lookup::unknown;

/// The name and the value in `NAME=VALUE`.
pub(crate) fn split(text: &str) -> (&str, &str) {
    text.split_once('=').unwrap_or((text, ""))
}

/// The values that are given for each variable, in their order.
pub(crate) fn by_name(given: &[String]) -> BTreeMap<&str, Vec<&str>> {
    let mut values = BTreeMap::<_, Vec<_>>::new();
    for (name, value) in given.iter().map(|it| split(it)) {
        values.entry(name).or_default().push(value);
    }
    values
}

/// The target for each start of a node in turn. There is at least one.
///
/// # Errors
/// When it has no such variable, or a value makes its definition invalid.
pub(super) fn targets(
    target: &'static dyn Target,
    given: &[String],
) -> anyhow::Result<Vec<&'static dyn Target>> {
    if let Some(text) = given.iter().find(|it| !it.contains('=')) {
        bail!("--variable {text}: write it as NAME=VALUE");
    }
    let (values, known) = (by_name(given), target.facts().variables);
    for (name, values) in &values {
        if known.is_empty() {
            bail!("--variable {name}: `{}` has no [variables]", target.name());
        }
        let names = known.iter().map(|it| it.name.as_str());
        let variable = known.iter().find(|it| it.name == *name);
        if !variable
            .with_context(|| unknown("variable", name, names))?
            .changes
            && values.len() > 1
        {
            bail!(
                "--variable {name} is given several times, but does not have `changes = true`: give one value"
            );
        }
    }
    let Some(starts) = values.values().map(Vec::len).max() else {
        return Ok(vec![target]);
    };
    let of_start = |start: usize| {
        let chosen = values.iter().map(|(&name, all)| {
            // The state of a hunt may have come from an export.
            let listed = known
                .iter()
                .find(|it| it.name == name)
                .map_or(&[][..], |it| &it.values);
            let value = partita_secrets::unmasked(all[start % all.len()], listed);
            (name.to_owned(), value.to_owned())
        });
        partita_targets::with_variables(target, chosen.collect()).map_err(anyhow::Error::msg)
    };
    (0..starts).map(of_start).collect()
}

#[cfg(test)]
mod tests {
    use crate::plan::tests::{Definition, asked};

    #[test]
    fn only_a_variable_that_changes_takes_several_values() {
        let variables = "[variables]\nmode = ['a', 'b']\ncache = { values = [1, 64], changes = true }";
        let store = Definition::with(variables);
        let plan = |options: &str| store.asked(options);
        let changing = plan("--variable cache=64 --variable mode=c --variable cache=1").unwrap();
        assert_eq!(changing.later_targets.len(), 1);
        assert!(
            changing
                .command("plan.toml".as_ref())
                .contains("--variable cache=64 --variable mode=c --variable cache=1")
        );
        for (options, expected) in [
            (
                "--variable mode=a --variable mode=b",
                "does not have `changes = true`",
            ),
            ("--variable mod=a", "unknown variable `mod`"),
            ("--variable mode", "NAME=VALUE"),
        ] {
            let error = plan(options).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
        let error = asked("raft --variable a=1").unwrap_err().to_string();
        assert!(error.contains("has no [variables]"), "{error}");
    }
}
