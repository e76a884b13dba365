//! Parses the variables that list values, and gives each variable the value that was chosen.

use std::collections::BTreeMap;
use std::ops::Range;

use partita_target::Variable;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::Source;

const EXAMPLE: &str =
    "a variable is a text, a number, true or false, a list of values, or { values = [...], changes = true }";

impl Source<'_> {
    /// Leaves one text for each variable in the file: that in `chosen`, or else its first. Returns all variables.
    pub(super) fn choose_values(
        &self,
        root: &mut DeTable<'_>,
        chosen: &BTreeMap<String, String>,
    ) -> Result<Vec<Variable>, String> {
        let mut all = Vec::new();
        if let Some(DeValue::Table(table)) = root.get_mut("variables").map(Spanned::get_mut) {
            for (name, value) in table.iter_mut() {
                let variable = self.variable(name.get_ref(), value)?;
                let text = chosen.get(&variable.name).unwrap_or(&variable.values[0]);
                *value.get_mut() = DeValue::String(text.clone().into());
                all.push(variable);
            }
        }
        for variable in &mut all {
            let (name, placeholder) = (&variable.name, format!("{{{}}}", variable.name));
            let outside = |keys: &[&str]| use_outside_of(keys, root, &placeholder, &mut Vec::new());
            variable.is_only_in_commands = outside(&["command"]).is_none();
            if let Some(at) = outside(&["command", "environment"]).filter(|_| variable.changes) {
                let message = format!(
                    "`{name}` changes between restarts, so only the `command` and the `environment` of nodes can use it"
                );
                return Err(self.wrong(at, &message));
            }
        }
        Ok(all)
    }

    fn variable(&self, name: &str, value: &Spanned<DeValue<'_>>) -> Result<Variable, String> {
        let wrong = || self.wrong(value.span(), EXAMPLE);
        let (values, changes) = match value.get_ref() {
            DeValue::String(_) | DeValue::Integer(_) | DeValue::Float(_) | DeValue::Boolean(_) => {
                (std::slice::from_ref(value), false)
            }
            DeValue::Array(values) => (&values[..], false),
            DeValue::Table(table)
                if table
                    .keys()
                    .all(|key| ["values", "changes"].contains(&key.get_ref().as_ref())) =>
            {
                let values = table.get("values").and_then(|it| it.get_ref().as_array());
                let changes = table
                    .get("changes")
                    .map_or(Some(false), |it| it.get_ref().as_bool());
                (&values.ok_or_else(wrong)?[..], changes.ok_or_else(wrong)?)
            }
            _ => return Err(wrong()),
        };
        let text = |value: &Spanned<DeValue<'_>>| match value.get_ref() {
            DeValue::String(text) => Ok(text.to_string()),
            DeValue::Integer(_) | DeValue::Float(_) | DeValue::Boolean(_) => {
                Ok(self.text[value.span()].replace('_', ""))
            }
            _ => Err(self.wrong(
                value.span(),
                "a value of a variable is a text, a number, true or false",
            )),
        };
        if values.is_empty() {
            return Err(self.wrong(value.span(), &format!("`{name}` needs at least one value")));
        }
        Ok(Variable {
            name: name.to_owned(),
            values: values.iter().map(text).collect::<Result<_, _>>()?,
            changes,
            is_only_in_commands: false,
        })
    }
}

/// Where a text has this placeholder, other than under these keys of a node. `path` has the keys that lead to the table.
fn use_outside_of(
    keys: &[&str],
    table: &DeTable<'_>,
    placeholder: &str,
    path: &mut Vec<String>,
) -> Option<Range<usize>> {
    fn within(
        keys: &[&str],
        value: &Spanned<DeValue<'_>>,
        placeholder: &str,
        path: &mut Vec<String>,
    ) -> Option<Range<usize>> {
        match value.get_ref() {
            DeValue::String(text) => text.contains(placeholder).then(|| value.span()),
            DeValue::Array(items) => items
                .iter()
                .find_map(|item| within(keys, item, placeholder, path)),
            DeValue::Table(table) => use_outside_of(keys, table, placeholder, path),
            _ => None,
        }
    }
    table.iter().find_map(|(key, value)| {
        path.push(key.get_ref().to_string());
        let is_start = matches!(
            Vec::from_iter(path.iter().map(String::as_str))[..],
            ["node" | "first" | "joining", key] | ["role", _, key @ "command"] if keys.contains(&key)
        );
        let found = within(keys, value, placeholder, path).filter(|_| !is_start);
        path.pop();
        found
    })
}
