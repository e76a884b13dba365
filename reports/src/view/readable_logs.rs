//! Log lines as people read them: JSON as words, nodes by their names, and the level of each.

use partita_stored_run::NodeLog;
use serde::Serialize;
use serde_json::{Map, Value};

/// The members of a JSON line that come first and without their names, and those that the page has elsewhere.
const LEADING: [&str; 9] = [
    "level",
    "@level",
    "log.level",
    "levelname",
    "lvl",
    "severity",
    "msg",
    "message",
    "@message",
];
const TIMES: [&str; 4] = ["ts", "time", "timestamp", "@timestamp"];
/// A level is looked for in so many bytes of a line.
const LEVEL_WITHIN: usize = 120;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Level {
    Warned,
    Erred,
}

/// The ids under which etcd's Raft library logs the nodes' own changes of role, each with its node. One that several claim is nobody's.
pub(super) fn member_ids(logs: &[NodeLog]) -> Vec<(&str, &str)> {
    fn id(line: &str) -> Option<&str> {
        let before = line.split_once(" became follower at term ")?.0;
        before
            .rsplit(|it: char| !it.is_ascii_hexdigit())
            .next()
            .filter(|it| it.len() >= 12)
    }
    let all = std::collections::BTreeSet::from_iter(logs.iter().flat_map(|log| {
        log.lines
            .iter()
            .filter_map(|it| Some((id(it)?, log.node.as_str())))
    }));
    all.iter()
        .filter(|own| all.iter().filter(|it| it.0 == own.0).count() == 1)
        .copied()
        .collect()
}

pub(super) fn readable(line: &str, ids: &[(&str, &str)]) -> String {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let words = serde_json::from_str::<Map<String, Value>>(line)
        .ok()
        .filter(|it| LEADING.iter().any(|name| it.contains_key(*name)))
        .map(|mut members| {
            // pino and Bunyan count their levels in tens.
            if let Some(number @ 10..=60) = members.get("level").and_then(Value::as_u64) {
                let name = ["trace", "debug", "info", "warn", "error", "fatal"][number as usize / 10 - 1];
                members.insert("level".into(), name.into());
            }
            let leading = Vec::from_iter(LEADING.iter().filter_map(|name| members.remove(*name)));
            let others = members
                .iter()
                .filter(|it| !TIMES.contains(&it.0.as_str()))
                .map(|(name, it)| format!("{name}={}", text(it)));
            Vec::from_iter(leading.iter().map(text).chain(others)).join(" ")
        });
    ids.iter()
        .fold(words.unwrap_or_else(|| line.to_owned()), |line, (id, node)| {
            line.replace(id, node)
        })
}

/// The level of a [`readable`] line. The first word of a level decides, since an `info` line may well mention an error.
pub(super) fn level(line: &str) -> Option<Level> {
    let head = &line[..line.floor_char_boundary(LEVEL_WITHIN)];
    // glog and capnslog have one letter.
    if let [
        letter @ (b'D' | b'I' | b'N' | b'W' | b'E' | b'F' | b'C'),
        rest @ ..,
    ] = head.as_bytes()
        && matches!(
            rest,
            [b' ', b'|', ..] | [b'0'..=b'1', _, _, b'0'..=b'9', b' ', ..]
        )
    {
        return match letter {
            b'W' => Some(Level::Warned),
            b'E' | b'F' | b'C' => Some(Level::Erred),
            _ => None,
        };
    }
    for (at, word) in head
        .split(|it: char| !it.is_alphanumeric() && it != '_')
        .enumerate()
    {
        // These are common in prose too, as in `err=nil` or `critical section`.
        let is_label = || {
            at == 0 && !head[word.len()..].starts_with('=')
                || !word.contains(char::is_lowercase)
                || ["[", "<", "level=", "lvl="]
                    .iter()
                    .any(|it| head.contains(&format!("{it}{word}")))
        };
        match word.to_ascii_lowercase().as_str() {
            "trace" | "debug" | "info" => return None,
            "trc" | "dbg" | "inf" | "notice" | "note" | "fine" if is_label() => return None,
            "warn" | "warning" | "wrn" => return Some(Level::Warned),
            "error" | "erro" | "eror" | "fatal" | "fata" | "ftl" | "panic" | "dpanic" | "panicked" => {
                return Some(Level::Erred);
            }
            "err" | "crit" | "critical" | "severe" | "alert" | "emerg" | "emergency" if is_label() => {
                return Some(Level::Erred);
            }
            _ => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_levels_of_common_loggers_are_told_from_prose() {
        let erred = [
            "ERROR x",
            "\x1b[31mERROR\x1b[0m x",
            "CRITICAL:raft:x",
            "SEVERE: x",
            "ERR x",
            "[7] [ERR] x",
            r#"{"level":50,"msg":"x"}"#,
            r#"{"@level":"error","@message":"info"}"#,
            "E1121 10:00:00.5 x",
            "C | etcdmain: x",
            "7 [crit] x",
        ];
        let warned = ["[7] [WRN] an error", r#"{"level":40,"msg":"x"}"#];
        let plain = [
            "[INF] no error",
            "done, err=nil",
            "in a critical section",
            r#"{"level":30,"msg":"error"}"#,
        ];
        for (lines, expected) in [
            (&erred[..], Some(Level::Erred)),
            (&warned, Some(Level::Warned)),
            (&plain, None),
        ] {
            for line in lines {
                assert_eq!(
                    level(&crate::display::logged(&readable(line, &[]))),
                    expected,
                    "{line}"
                );
            }
        }
    }
}
