//! Tells what is wrong with the elements of a set or list.

use partita_history::Value;

use super::{FAILED, LOST, RETURNED, Set, TWICE, Wrong, Wrongs};
use crate::eventual::evidence::{Evidence, NAMED_MAX, reader, shown};
use crate::eventual::operation::Op;
use crate::prose::{list_first, sentence};
use crate::specification::items_of;

impl<'h> Set<'h, '_> {
    /// Explains the first element, and names some of the others.
    pub(super) fn report(&self, all: &Wrongs<'h>, evidence: &mut Evidence<'h>) {
        let kind = all.kind;
        let Some((&Wrong { place, earlier, read }, others)) = all.first.split_first() else {
            return;
        };
        let it = &self.elements[place as usize];
        let (words, value) = (evidence.words, shown(it.value));
        let (verb, noun) = if self.is_list {
            ("appended", "list")
        } else {
            ("added", "set")
        };
        let written =
            earlier.map(|op| words.write(&op, if op.f == "remove" { "removed" } else { verb }, &value));
        let answer = words.answer(&read);
        let mut ops: Vec<Op<'h>> = earlier.into_iter().collect();
        let mut story = match written {
            _ if *kind == LOST => {
                let mut text = written.unwrap_or_else(|| format!("{value} was there from the beginning"));
                let seen = it
                    .known
                    .map(|(_, id)| self.object.op(id))
                    .filter(|_| it.acknowledged == 0);
                if let Some(seen) = seen {
                    text += &format!(", and it was read from {}", words.read(&seen));
                    ops.push(seen);
                }
                let later = ops.last().map_or(String::new(), |op| words.later(op, &read));
                let lacks = match it.acknowledged > 1 && self.is_list {
                    true => format!(
                        "has it less often than the {} times that were acknowledged",
                        it.acknowledged
                    ),
                    false => format!("lacks it{}", self.elsewhere(place, evidence)),
                };
                text + &format!(
                    ". The {} read of {}{later}, {lacks}.",
                    self.finals.adjective(),
                    words.read(&read)
                )
            }
            _ if *kind == TWICE && self.is_list => {
                format!("{answer} that {value} is in the list more often than it was appended.")
            }
            _ if *kind == TWICE => format!("{answer} that {value} is in the set more than once."),
            Some(written) if *kind == RETURNED => {
                format!("{written}. Yet in a final read, {answer} that it is in the set.")
            }
            Some(written) if *kind == FAILED => format!("{written}. Yet {answer} that it is in the {noun}."),
            _ => format!("{answer} that {value} is in the {noun}, but nobody had begun to add it by then."),
        };
        let looks_alike = |other: &&Value| *other != it.value && other.to_string() == it.value.to_string();
        if let Some(other) = items_of(read.output)
            .iter()
            .find(looks_alike)
            .filter(|_| *kind == LOST)
        {
            story += &format!(
                " That read has {}, which is {}, not {}.",
                shown(other),
                other.kind(),
                it.value.kind()
            );
        }
        if !others.is_empty() {
            let name = |at: usize| shown(self.elements[all.first[at].place as usize].value);
            let named = list_first((1..all.count).map(name), NAMED_MAX);
            // Other nodes may lack those.
            story += &match (*kind == LOST && self.finals.certain.len() > 1, all.count - 1) {
                (true, 1) => format!(" 1 more is missing on some node: {named}."),
                (true, more) => format!(" {more} more are missing on some node: {named}."),
                (false, _) => format!(" Others of this kind: {named}."),
            };
        }
        ops.push(read);
        evidence.violation(kind, all.count, &ops, sentence(&story));
    }

    /// What other reads say of a lost element.
    fn elsewhere(&self, place: u32, evidence: &Evidence<'_>) -> String {
        let (lacking, having): (Vec<&Op<'h>>, Vec<_>) = self
            .finals
            .certain
            .iter()
            .partition(|read| self.lacks(read, place));
        let names = |reads: &[&Op<'h>]| list_first(reads.iter().rev().map(|read| reader(read)), NAMED_MAX);
        let mut text = match lacking.len() {
            0 | 1 => String::new(),
            all if having.is_empty() => format!(", as do all {all} {} reads", self.finals.adjective()),
            _ => format!(", like that of {}", names(&lacking[1..])),
        };
        let last_present = self.elements[place as usize]
            .last_present
            .map(|id| self.object.op(id));
        text += &match (having.len(), last_present) {
            (0, None) => "; no read ever had it".to_owned(),
            (0, Some(read)) => format!("; it was last read from {}", evidence.words.read(&read)),
            (1, _) => format!("; that of {} has it", names(&having)),
            _ => format!("; those of {} have it", names(&having)),
        };
        text
    }
}
