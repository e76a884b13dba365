//! Applies `--initial`: decides whether it is one value or one for each key, and refuses what the model can't use.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, bail, ensure};
use partita_checker::{InitialState, Model, Options, interpret};
use partita_history::{History, Value};

/// The models that know of no state before the first operation.
const WITHOUT_INITIAL_STATE: [&str; 4] = ["kafka-log", "revisions", "watch", "echo"];

/// What `--initial` says.
pub(super) struct Initial {
    /// None for `any`.
    value: Option<Value>,
    is_from_file: bool,
}

impl Initial {
    /// JSON if it is JSON, and else the text itself; `@FILE` stands for the text of that file.
    pub(super) fn parse(given: &str) -> anyhow::Result<Initial> {
        let file = given.strip_prefix('@');
        let text = match file {
            Some(file) => {
                let text =
                    std::fs::read_to_string(file).with_context(|| format!("`{file}` can't be read"))?;
                text.trim_start_matches('\u{feff}').trim().to_owned()
            }
            None => given.to_owned(),
        };
        let value = match (Value::from_json(&text), file) {
            (Ok(value), _) => value,
            (Err(error), Some(file)) if text.is_empty() || text.starts_with(['{', '[']) => {
                bail!("`{file}` is not JSON: {error}")
            }
            (Err(_), _) => text.as_str().into(),
        };
        Ok(Initial {
            value: (text != "any").then_some(value),
            is_from_file: file.is_some(),
        })
    }

    /// Sets what holds while the model is chosen. A map or a list of pairs is for each key, unless an object held just that.
    pub(super) fn assume(&self, history: &History, options: &mut Options) {
        let Some(value) = &self.value else {
            options.before = InitialState::Any;
            return;
        };
        let is_held = || history.value_parts().any(|it| it == value);
        match entries(value) {
            _ if value.is_null() => options.before = InitialState::nothing(),
            // A file without entries says that all keys began empty.
            Some(each) if (self.is_from_file || !each.is_empty()) && !is_held() => {
                options.before = InitialState::Each(with_keys_of(history, each));
            }
            _ => options.initial = value.clone(),
        }
    }

    /// Corrects that for the model that was chosen.
    ///
    /// # Errors
    /// If the model would not use it.
    pub(super) fn settle(
        &self,
        history: &History,
        model: &Model,
        options: &mut Options,
    ) -> anyhow::Result<()> {
        let is_stateless = WITHOUT_INITIAL_STATE.contains(&model.name) || model.name.ends_with("ordered-map");
        ensure!(
            !is_stateless || self.value.as_ref().is_some_and(Value::is_null),
            "the model `{}` has no initial state: leave out --initial",
            model.name
        );
        let Some(value) = &self.value else { return Ok(()) };
        let is_multi_register = model.name.ends_with("multi-register");
        if let InitialState::Each(each) = &options.before
            && !each.is_empty()
        {
            let mut each = with_keys_of(history, each.clone());
            let keys: BTreeSet<&Value> = match is_multi_register {
                true => history.rows().filter_map(|it| it.key()).collect(),
                false => interpret::keys(history),
            };
            let names_a_key = keys.iter().any(|key| each.contains_key(key));
            if is_multi_register {
                // Its registers are inside one object. Only a history with several such objects has keys.
                let state = |value: &Value| as_pairs(history, value);
                match names_a_key {
                    true => each.values_mut().for_each(|it| *it = state(it)),
                    false => (options.initial, each) = (state(value), BTreeMap::new()),
                }
            }
            let misfit = each.values().find_map(|it| refusal(history, model, options, it));
            match misfit {
                Some(why) if names_a_key && refusal(history, model, options, value).is_some() => {
                    bail!("--initial: {why}")
                }
                None if names_a_key => options.before = InitialState::Each(each),
                None if is_multi_register => options.before = InitialState::Same,
                // Nobody puts one value into a file, and no read returns it: the names are wrong.
                None if self.is_from_file => bail!(
                    "--initial: the file names no key of this history{}",
                    keys.first()
                        .map_or(", which has none".to_owned(), |key| format!(", such as `{key}`"))
                ),
                _ => (options.initial, options.before) = (value.clone(), InitialState::Same),
            }
        }
        match refusal(history, model, options, &options.initial) {
            Some(why) => bail!("--initial: {why}"),
            None => Ok(()),
        }
    }
}

fn entries(value: &Value) -> Option<BTreeMap<Value, Value>> {
    match value {
        Value::Map(map) => Some(map.entries().iter().cloned().collect()),
        Value::List(pairs) => {
            let pairs = pairs.iter().map(Value::as_pair);
            pairs
                .map(|pair| pair.map(|(key, value)| (key.clone(), value.clone())))
                .collect()
        }
        _ => None,
    }
}

/// Names in JSON objects are text, whatever the keys are in the history.
fn retyped(mut each: BTreeMap<Value, Value>, keys: &BTreeSet<&Value>) -> BTreeMap<Value, Value> {
    for &key in keys {
        let name = Value::Str(key.to_string());
        if !each.contains_key(key)
            && let Some(value) = each.get(&name).cloned()
        {
            if !keys.contains(&name) {
                each.remove(&name);
            }
            each.insert(key.clone(), value);
        }
    }
    each
}

fn with_keys_of(history: &History, each: BTreeMap<Value, Value>) -> BTreeMap<Value, Value> {
    retyped(each, &interpret::keys(history))
}

/// The state of a `multi-register`, which takes only `[[register, value], ...]`.
fn as_pairs(history: &History, value: &Value) -> Value {
    let Some(each) = entries(value) else {
        return value.clone();
    };
    let parts = history
        .rows()
        .flat_map(|it| [it.input(), it.output()])
        .flat_map(Value::items);
    let registers = parts.filter_map(|part| match part.items() {
        [register, _] | [_, register, _] => Some(register),
        _ => None,
    });
    let each = retyped(each, &registers.collect());
    Value::List(
        each.into_iter()
            .map(|(key, value)| Value::pair(key, value))
            .collect(),
    )
}

/// Why an object of the model can't start so, if it can't.
fn refusal(history: &History, model: &Model, options: &Options, initial: &Value) -> Option<String> {
    if initial.is_null() {
        return None;
    }
    if model.name == "list-append" && !matches!(initial, Value::List(_)) {
        return Some(format!("lists must start as lists, not as {}", initial.kind()));
    }
    let starting_as = |initial: &Value| {
        (model.specification)(&Options {
            initial: initial.clone(),
            before: InitialState::Same,
            fail: options.fail,
            nil_reads: options.nil_reads,
            ..Options::default()
        })
    };
    // Models refuse an initial value with each operation.
    let plain = starting_as(&Value::Null);
    let understood = history.operations().find(|it| plain.classify(it).is_ok())?;
    starting_as(initial).classify(&understood).err()
}
