//! The arguments and results of operations on logs: `[["send","9",[offset,7]],["poll",{"9":[[offset,7]]}]]`.

use std::collections::BTreeMap;

use partita_history::Value;

use crate::micro_ops;

/// The keys of an `assign`, and whether all are to be polled from their beginning.
pub(crate) fn assignment(argument: &Value) -> (&[Value], bool) {
    match argument {
        Value::List(keys) => (keys, false),
        Value::Map(members) => match members.entries() {
            [(_, Value::List(keys)), (_, seeks)] => (keys, *seeks == Value::Bool(true)),
            _ => (&[], false),
        },
        _ => (&[], false),
    }
}

/// The result of an `assign` that returned these committed offsets; `None` if they are none.
pub(crate) fn with_committed(argument: &Value, committed: &Value) -> Option<Value> {
    let is_offset = |(_, offset): &(Value, Value)| matches!(offset, Value::Int(_) | Value::Null);
    match committed {
        Value::Null => Some(argument.clone()),
        Value::Map(offsets) if offsets.entries().iter().all(is_offset) => {
            let keys = Value::List(assignment(argument).0.to_vec());
            Some(Value::map([
                ("keys".into(), keys),
                ("committed".into(), committed.clone()),
            ]))
        }
        _ => None,
    }
}

/// The highest offset of each key in the result of a poll; `None` if it is no such result. Go writes null for what is empty.
pub(crate) fn highest_offsets(polled: &Value) -> Option<BTreeMap<Value, i64>> {
    let mut highest = BTreeMap::new();
    let Value::Map(keys) = polled else {
        return polled.is_null().then_some(highest);
    };
    for (key, pairs) in keys.entries().iter().filter(|(_, pairs)| !pairs.is_null()) {
        let Value::List(pairs) = pairs else { return None };
        let offset = |pair: &Value| match pair.as_pair()? {
            (Value::Int(offset), _) => Some(*offset),
            _ => None,
        };
        let offsets: Vec<i64> = pairs.iter().map(offset).collect::<Option<_>>()?;
        highest.extend(offsets.into_iter().max().map(|offset| (key.clone(), offset)));
    }
    Some(highest)
}

/// The steps that were asked for, with their results from the answer; `None` if the answer does not match. Unless it must be
/// `complete`, steps may be missing at its end, or be as they were asked.
pub(crate) fn with_results(asked: &Value, answer: &Value, complete: bool) -> Option<Value> {
    let mut answered = micro_ops::of(answer);
    let with_result = |asked: &[Value]| {
        let result = match (asked, answered.next().unwrap_or(asked)) {
            ([f], [same, polled]) if f == same => {
                highest_offsets(polled).map(|_| vec![f.clone(), polled.clone()])
            }
            ([f, key, message], [same, _, Value::List(pair)]) if f == same => match &pair[..] {
                [offset @ (Value::Int(_) | Value::Null), sent] if sent == message => Some(vec![
                    f.clone(),
                    key.clone(),
                    Value::pair(offset.clone(), message.clone()),
                ]),
                _ => None,
            },
            _ => None,
        };
        result
            .or_else(|| (!complete).then(|| asked.to_vec()))
            .map(Value::List)
    };
    let steps: Vec<Value> = micro_ops::of(asked).map(with_result).collect::<Option<_>>()?;
    answered.next().is_none().then_some(Value::List(steps))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_answer_to_the_same_steps_is_taken() {
        let json = |text: &str| Value::from_json(&text.replace('\'', "\"")).unwrap();
        let asked = json("[['send','9',7],['poll']]");
        let taken = |answer, complete| with_results(&asked, &json(answer), complete);
        let whole = json("[['send','9',[3,7]],['poll',{'9':[[2,6]],'8':null}]]");
        assert_eq!(
            taken("[['send',9,[3,7]],['poll',{'9':[[2,6]],'8':null}]]", true),
            Some(whole)
        );
        assert_eq!(
            taken("[['send',9,[3,7]]]", false),
            Some(json("[['send','9',[3,7]],['poll']]"))
        );
        for wrong in [
            "[['send',9,[3,7]]]",
            "[['send',9,[7,3]],['poll',{}]]",
            "[['send',9,[3,7]],['poll',{'9':[2,6]}]]",
            "[['send',9,[3,7]],['poll',{}],['poll',{}]]",
            "5",
        ] {
            assert_eq!(taken(wrong, true), None, "{wrong}");
        }
    }
}
