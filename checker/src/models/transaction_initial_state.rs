//! What keys hold before the first transaction, according to the options.

use std::collections::BTreeMap;

use partita_history::Value;
use partita_transactions::{Initial, Objects};

use crate::specification::{InitialState, Options};

/// As for the model `multi-register`, an initial value that is a list of `[key, value]` gives each key its own, and the others
/// were never written.
pub(crate) fn initial(objects: Objects, options: &Options) -> Initial {
    let (mut all, mut each): (Option<Value>, BTreeMap<Value, Value>) = match &options.initial {
        Value::Null => (None, BTreeMap::new()),
        value => match pairs(objects, value) {
            Some(pairs) => (Some(Value::Null), pairs.collect()),
            None => (Some(value.clone()), BTreeMap::new()),
        },
    };
    if let InitialState::Each(named) = &options.before {
        all.get_or_insert(Value::Null);
        each.extend(named.clone());
    }
    Initial { all, each }
}

fn pairs(objects: Objects, value: &Value) -> Option<impl Iterator<Item = (Value, Value)>> {
    let Value::List(items) = value else { return None };
    // A list may also hold pairs.
    let is_pair = |item: &Value| {
        let pair = item.as_pair();
        pair.is_some_and(|(_, held)| objects == Objects::Registers || matches!(held, Value::List(_)))
    };
    let are_pairs = !items.is_empty() && items.iter().all(is_pair);
    let pairs = items.iter().filter_map(Value::as_pair);
    are_pairs.then(|| pairs.map(|(key, held)| (key.clone(), held.clone())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_for_all_keys_and_pairs_are_for_each_its_own() {
        let of = |objects, text: &str| {
            let options = Options {
                initial: Value::from_json(text).unwrap(),
                before: InitialState::Each([("z".into(), 9.into())].into()),
                ..Options::default()
            };
            let initial = initial(objects, &options);
            ["x", "y", "z"].map(|key| initial.of(&key.into()).map(Value::to_string))
        };
        let some = |text: &str| Some(text.to_owned());
        assert_eq!(
            of(Objects::Registers, "null"),
            [some("null"), some("null"), some("9")]
        );
        assert_eq!(of(Objects::Registers, "0"), [some("0"), some("0"), some("9")]);
        assert_eq!(
            of(Objects::Registers, r#"[["x",1]]"#),
            [some("1"), some("null"), some("9")]
        );
        let lists = of(Objects::Lists, r#"[["x",[1]]]"#);
        assert_eq!((&lists[0], &lists[1]), (&some("[1]"), &some("null")));
        let lists = of(Objects::Lists, "[[1,2]]");
        assert_eq!(lists[0], lists[1], "a list of one pair");
    }
}
