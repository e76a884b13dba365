//! Notices writes to the same key that are under way at the same time.
//!
//! Clients read such a key next. After a restart, that shows a store whose log has the two in another order than its memory had.

use std::collections::{BTreeMap, BTreeSet};

use partita_generator::Op;
use partita_history::Value;
use partita_history::ordered_map::SPACE;

use super::mix;

/// A space and a key.
type Place = (Value, Value);

struct Write {
    op: Op,
    places: BTreeSet<Place>,
    /// The places that another write had too.
    contested: BTreeSet<Place>,
}

impl Write {
    fn covers(&self, place: &Place) -> bool {
        let member = |name| self.op.value.member(name);
        let is_in_range = *member(SPACE) == place.0 && (member("from")..member("to")).contains(&&place.1);
        is_in_range || self.places.contains(place)
    }
}

/// The writes that are under way, by their clients.
#[derive(Default)]
pub(super) struct Races(BTreeMap<u64, Write>);

impl Races {
    pub(super) fn begin(&mut self, process: u64, op: &Op) {
        let deleted =
            (op.f == "delete").then(|| (op.value.member(SPACE).clone(), op.value.member("key").clone()));
        let mut new = Write {
            op: op.clone(),
            places: mix::stored(op.f, &op.value).into_iter().chain(deleted).collect(),
            contested: BTreeSet::new(),
        };
        for other in self.0.values_mut() {
            let both = new
                .places
                .union(&other.places)
                .filter(|it| new.covers(it) && other.covers(it));
            let both = Vec::from_iter(both.cloned());
            other.contested.extend(both.iter().cloned());
            new.contested.extend(both);
        }
        self.0.insert(process, new);
    }

    /// The places at which the client's write was the last of a race to end.
    pub(super) fn end(&mut self, process: u64) -> BTreeSet<Place> {
        let mut places = self.0.remove(&process).map(|it| it.contested).unwrap_or_default();
        places.retain(|place| self.0.values().all(|it| !it.contested.contains(place)));
        places
    }
}

#[cfg(test)]
mod tests {
    use partita_history::ordered_map::parse;

    use super::*;

    #[test]
    fn a_key_is_due_when_the_last_write_of_its_race_has_ended() {
        let mut races = Races::default();
        let calls = [
            r#"batch([["a",1],["c",null]])"#,
            r#"delete-range("b", "d")"#,
            r#"put("d", 2)"#,
            r#"delete("c")"#,
        ];
        for (process, text) in (0..).zip(calls) {
            let (f, value) = parse(text).unwrap();
            races.begin(process, &Op { f, key: None, value });
        }
        let due = [2, 0, 3, 1].map(|process| Vec::from_iter(races.end(process)));
        assert_eq!(due, [vec![], vec![], vec![], vec![(Value::Null, "c".into())]]);
    }
}
