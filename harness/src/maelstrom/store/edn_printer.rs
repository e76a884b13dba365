//! EDN, laid out as Clojure prints it: scripts read `results.edn` line by line, with `grep` and `awk`.

use std::fmt::Display;

use partita_checker::Verdict;
use partita_history::Value;

/// A collection that would pass this column is broken into lines.
const MARGIN: usize = 72;

#[derive(Clone, Debug)]
pub(super) enum Edn {
    Atom(String),
    /// Items between an opening and a closing bracket.
    Items(&'static str, Vec<Edn>, &'static str),
    Map(Vec<(Edn, Edn)>),
}

/// A number, or anything else that prints as EDN.
pub(super) fn atom(value: impl Display) -> Edn {
    Edn::Atom(value.to_string())
}

/// A number with a fraction, also if that is 0.
pub(super) fn float(value: f64) -> Edn {
    atom(format!("{:?}", value as f32))
}

/// A name as a keyword: `stale read` is `:stale-read`.
pub(super) fn keyword(name: &str) -> Edn {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "?._".contains(c);
    atom(format!(":{}", name.replace(|c| !is_plain(c), "-")))
}

pub(super) fn string(text: &str) -> Edn {
    // JSON's escapes are also EDN's.
    atom(serde_json::Value::from(text))
}

pub(super) fn list(items: impl IntoIterator<Item = Edn>) -> Edn {
    Edn::Items("(", items.into_iter().collect(), ")")
}

pub(super) fn vector(items: impl IntoIterator<Item = Edn>) -> Edn {
    Edn::Items("[", items.into_iter().collect(), "]")
}

pub(super) fn set(items: impl IntoIterator<Item = Edn>) -> Edn {
    Edn::Items("#{", items.into_iter().collect(), "}")
}

/// A map whose keys are keywords.
pub(super) fn map<'a>(entries: impl IntoIterator<Item = (&'a str, Edn)>) -> Edn {
    Edn::Map(entries.into_iter().map(|(key, it)| (keyword(key), it)).collect())
}

pub(super) fn value(it: &Value) -> Edn {
    match it {
        Value::Null => atom("nil"),
        Value::Str(text) => string(text),
        Value::List(items) => vector(items.iter().map(value)),
        Value::Map(map) => Edn::Map(map.entries().iter().map(|(k, v)| (value(k), value(v))).collect()),
        Value::Int(_) | Value::Bool(_) | Value::Number(_) => atom(it),
    }
}

/// The entry `:valid?`.
pub(super) fn valid(verdict: Verdict) -> (&'static str, Edn) {
    let word = match verdict {
        Verdict::Valid => "true",
        Verdict::Invalid => "false",
        _ => ":unknown",
    };
    ("valid?", atom(word))
}

impl Edn {
    /// The text, with at most so many items of each collection.
    pub(super) fn text(&self, items_max: usize) -> String {
        self.at(0, items_max) + "\n"
    }

    /// The text, if it begins in this column.
    fn at(&self, column: usize, items_max: usize) -> String {
        let (open, count, close, comma) = match self {
            Edn::Atom(text) => return text.clone(),
            Edn::Items(open, items, close) => (*open, items.len(), *close, ""),
            Edn::Map(entries) => ("{", entries.len(), "}", ","),
        };
        let inside = column + open.len();
        let part = |at: usize| match self {
            Edn::Map(entries) => {
                let key = entries[at].0.at(inside, items_max);
                let value = entries[at].1.at(inside + key.chars().count() + 1, items_max);
                format!("{key} {value}")
            }
            Edn::Items(_, items, _) => items[at].at(inside, items_max),
            Edn::Atom(text) => text.clone(),
        };
        let rest = (count > items_max).then(|| "...".to_owned());
        let parts: Vec<String> = (0..count.min(items_max)).map(part).chain(rest).collect();
        let line = parts.join(&format!("{comma} "));
        if !line.contains('\n') && inside + line.len() + close.len() < MARGIN {
            return format!("{open}{line}{close}");
        }
        let lines = parts.join(&format!("{comma}\n{:inside$}", ""));
        format!("{open}{lines}{close}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_does_not_fit_a_line_has_one_for_each_entry() {
        let counts = |count: u64| ["send-count", "recv-count", "msg-count"].map(|name| (name, atom(count)));
        let servers = counts(0).into_iter().chain([("msgs-per-op", float(0.0))]);
        let net = [("clients", map(counts(3650))), ("servers", map(servers))];
        let odd = Value::List(vec![Value::Null, "a\"\n\u{1b}".into(), 3.into()]);
        let results = map([
            ("net", map(net)),
            ("stale read", value(&odd)),
            valid(Verdict::NotExercised),
        ]);
        let expected = r#"{:net {:clients {:send-count 3650, :recv-count 3650, :msg-count 3650},
       :servers {:send-count 0,
                 :recv-count 0,
                 :msg-count 0,
                 :msgs-per-op 0.0}},
 :stale-read [nil "a\"\n\u001b" 3],
 :valid? :unknown}
"#;
        assert_eq!(results.text(9), expected);
        assert_eq!(list((1..9).map(atom)).text(2), "(1 2 ...)\n");
    }
}
