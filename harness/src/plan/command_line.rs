//! Turns options back into a command line that repeats the run.

use std::path::Path;

use anyhow::Context;
use clap::CommandFactory;
use toml::{Table, Value};

use super::options::RunCommand;
use super::{Options, Plan, node_names};
use crate::own_executable::command;

impl Plan {
    /// The command that repeats the run. `file` is the `plan.toml` that holds this plan.
    pub(crate) fn command(&self, file: &Path) -> String {
        let repeats = |words: &Vec<String>| {
            let again = Options::parse(words).and_then(Plan::new);
            again.is_ok_and(|again| again == *self)
        };
        let words = words(&self.unset.left_out(self), file).ok().filter(repeats);
        // A plan that was edited, or made on another machine, may have faults that its options don't give here.
        let words = words.unwrap_or_else(|| vec!["run".into(), "--plan".into(), file.display().to_string()]);
        command(&words)
    }
}

/// The words of a command line that gives these options, `run` first. `file` holds the `[[schedule]]` tables, if there are any.
///
/// An option is left out if the words before it already imply its value. Otherwise it is written in the first spelling that
/// clap reads back as that value.
///
/// # Errors
/// When the options are refused, or one has a value that no command line can give.
pub(crate) fn words(options: &Options, file: &Path) -> anyhow::Result<Vec<String>> {
    let table = |options: Options| -> anyhow::Result<Table> {
        let mut plan = Plan::settled(options)?;
        plan.options.faults.clear();
        let mut table = Table::try_from(&plan)?;
        // A value that is given holds strictly, so it is not the same as an equal default.
        for key in plan.unset.keys() {
            table.remove(key);
        }
        Ok(table)
    };
    let wanted = table(options.clone())?;
    let mut words = vec!["run".to_owned(), options.target.clone()];
    let are_named = !options.nodes.is_empty() && options.nodes != node_names(options.nodes.len());
    for argument in RunCommand::command().get_arguments() {
        // Two options give the nodes.
        let key = match argument.get_id().as_str() {
            "nodes" if are_named => continue,
            "node_names" => "nodes",
            key => key,
        };
        let implied = |words: &[String]| {
            let given = Options::parse(words).and_then(table);
            given.is_ok_and(|given| given.get(key) == wanted.get(key))
        };
        if implied(&words) {
            continue;
        }
        let name = argument.get_long().map(|name| format!("--{name}"));
        if key == "node_args" {
            let repeated = options
                .node_args
                .iter()
                .map(|word| [name.clone(), Some(word.clone())]);
            words.extend(repeated.flatten().flatten());
            continue;
        }
        // Pods are refused without the image of their agents, and the image without containers.
        let image = (options.agent_image.iter())
            .filter(|_| key == "attach")
            .flat_map(|image| ["--agent-image".to_owned(), image.clone()]);
        let longer = spellings(wanted.get(key), file).into_iter().find_map(|value| {
            let option = name.iter().cloned().chain(value).chain(image.clone());
            let longer: Vec<_> = words.iter().cloned().chain(option).collect();
            implied(&longer).then_some(longer)
        });
        words = longer.with_context(|| format!("no command line gives this value of `{key}`"))?;
    }
    Ok(words)
}

/// The ways in which a value of `plan.toml` may be written on a command line; `None` is a flag, which has no value.
fn spellings(value: Option<&Value>, file: &Path) -> Vec<Option<String>> {
    match value {
        None | Some(Value::Boolean(_)) => vec![None],
        Some(Value::String(text)) => vec![Some(text.clone())],
        Some(Value::Integer(number)) => {
            let seconds = (number % 1000 == 0).then(|| format!("{}s", number / 1000));
            let mut spellings = vec![format!("{number}ms"), number.to_string()];
            spellings.splice(..0, seconds);
            spellings.into_iter().map(Some).collect()
        }
        // TOML would write 100.0.
        Some(Value::Float(number)) => vec![Some(number.to_string())],
        Some(Value::Array(items)) => {
            let names: Vec<_> = items.iter().filter_map(Value::as_str).collect();
            let spellings = [
                names.join(","),
                items.len().to_string(),
                "none".into(),
                file.display().to_string(),
            ];
            spellings.map(Some).into()
        }
        Some(other) => vec![Some(other.to_string())],
    }
}
