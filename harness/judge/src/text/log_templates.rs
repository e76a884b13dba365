//! Reduces a log line to its template: `became leader at term 7` and `became leader at term 8` have the same one.

use partita_history::printable;
use serde_json::Value;

/// Replaces the variable parts.
const BLANK: char = '#';
/// Replaces a word that one `throw` was seen to vary.
const ANY_WORD: &str = "<word>";
/// Templates are cut off at this length.
const CHARS_MAX: usize = 160;
/// The members of a JSON line that say what happened, and why.
const MESSAGE_MEMBERS: [&[&str]; 2] = [&["msg", "message"], &["error", "err"]];

/// The template of a line, without its timestamp; none if nothing but numbers is in it.
pub fn template(line: &str) -> Option<String> {
    let json_message = json_message(line);
    let mut template = String::new();
    for word in words(json_message.as_deref().unwrap_or(line)) {
        if !is_variable(word) {
            template.push_str(word);
            continue;
        }
        let bare = word.trim_start_matches(':');
        template.push_str(&word[..word.len() - bare.len()]);
        // A list of numbers counts as one.
        let before = template.trim_end_matches(|c: char| !c.is_alphanumeric() && c != BLANK);
        match before.ends_with(BLANK) {
            true => template.truncate(before.len()),
            false => template.push(BLANK),
        }
        let end = bare.trim_end_matches([':', '.']).len();
        template.push_str(&bare[end..]);
    }
    // Drops a leading timestamp or node name.
    let bare = template.trim_start_matches([BLANK, ' ']);
    let template = match bare.starts_with(char::is_alphanumeric) {
        true => bare,
        false => &template,
    };
    let cut: String = template.chars().take(CHARS_MAX).collect();
    cut.contains(char::is_alphabetic)
        .then(|| cut.trim_end().to_owned())
}

/// Like [`template`], but it keeps what it can of the names of files: they tell one error from another.
pub fn error_template(line: &str) -> Option<String> {
    let line = json_message(line).unwrap_or_else(|| line.to_owned());
    let files = words(&line).map(|word| word.rsplit('/').next().unwrap_or(word));
    let parts = files.flat_map(|word| word.split_inclusive(|c: char| !c.is_alphanumeric()));
    let blanked = String::from_iter(parts.map(|part| match is_variable(part) {
        true => format!("{BLANK}{}", part.trim_start_matches(char::is_alphanumeric)),
        false => part.to_owned(),
    }));
    let said = blanked
        .split_whitespace()
        .skip_while(|word| !word.contains(char::is_alphabetic));
    let cut = String::from_iter(Vec::from_iter(said).join(" ").chars().take(CHARS_MAX));
    (!cut.is_empty()).then_some(cut)
}

/// The template of a crash's message. One `throw` has one, whatever values it prints.
pub fn crash_template(message: &str) -> Option<String> {
    let message = json_message(message).unwrap_or_else(|| message.to_owned());
    // A long list must not push the words after it out of the template.
    let message = without_collections(&message);
    // A single word in quotes is mostly a key or a value.
    let is_quoted = |word: &str| word.matches(['\'', '"']).count() == 2;
    let words = message.split(' ').map(|it| if is_quoted(it) { "#" } else { it });
    error_template(&Vec::from_iter(words).join(" ")).map(|it| without_values(&it))
}

/// Whether a [crash's template](crash_template) has the words of a `stored` one, which may have kept more of its values.
pub fn has_words_of(template: &str, stored: &str) -> bool {
    let words = |text: &str| {
        // Two assertions may differ only in their comparison.
        let words = text.split(|c: char| !c.is_alphanumeric() && !"<>=!".contains(c));
        Vec::from_iter(words.filter(|it| !it.is_empty()).map(str::to_owned))
    };
    words(template) == words(&without_values(stored))
}

/// The template that [`fits`] two of one `throw`. None if they are mostly different, since a logger may throw for several callers.
pub fn common(one: &str, other: &str) -> Option<String> {
    let pairs = Vec::from_iter(one.split(' ').zip(other.split(' ')));
    let is_alike = one.split(' ').count() == other.split(' ').count()
        && 2 * pairs.iter().filter(|it| it.0 != it.1).count() <= pairs.len();
    let words = pairs.iter().map(|it| if it.0 == it.1 { it.0 } else { ANY_WORD });
    is_alike.then(|| Vec::from_iter(words).join(" "))
}

/// Whether a text is this [`common`] one, with any words in its gaps.
pub fn fits(text: &str, common: &str) -> bool {
    let mut pairs = text.split(' ').zip(common.split(' '));
    text.split(' ').count() == common.split(' ').count()
        && pairs.all(|(word, wanted)| word == wanted || wanted.starts_with(ANY_WORD))
}

/// A template with one blank for each list, each value after `=`, and each name that has a blank in it, such as a UUID.
fn without_values(template: &str) -> String {
    let is_part = |c: char| c.is_alphanumeric() || ['_', '-', BLANK].contains(&c);
    let chars = Vec::from_iter(without_collections(template).chars());
    let mut blanked = String::new();
    for word in chars.chunk_by(|a, b| is_part(*a) == is_part(*b)) {
        let is_assigned = blanked.strip_suffix('=').is_some_and(|it| it.ends_with(is_part));
        match is_part(word[0]) && (is_assigned || word.contains(&BLANK)) {
            true => blanked.push(BLANK),
            false => blanked.extend(word),
        }
    }
    blanked
}

/// Blanks what is in brackets or braces, unless that is a single plain word, as in `[recovered]`. A text may end within them.
fn without_collections(text: &str) -> String {
    let (mut blanked, mut rest) = (String::new(), text);
    while let Some(start) = rest.find(['[', '{']) {
        let mut depth = 0;
        let end = rest[start..].find(|c| {
            depth += i32::from(matches!(c, '[' | '{')) - i32::from(matches!(c, ']' | '}'));
            depth == 0
        });
        let (opened, after) = rest.split_at(end.map_or(rest.len(), |it| start + it + 1));
        let inner = opened[start + 1..].trim_end_matches([']', '}']);
        match &opened[start..=start] {
            _ if !inner.is_empty() && inner.chars().all(char::is_alphabetic) => blanked.push_str(opened),
            "[" => blanked.extend([&opened[..start], "[#]"]),
            _ => blanked.extend([&opened[..start], "{#}"]),
        }
        rest = after;
    }
    blanked + rest
}

/// A line for people: of a long record in JSON, only the message.
pub fn readable(line: &str) -> String {
    json_message(line)
        .filter(|_| line.starts_with('{') && line.len() > CHARS_MAX)
        .map_or_else(|| line.trim().into(), |it| printable(&it).into())
}

/// The message of a line that is a JSON object.
fn json_message(line: &str) -> Option<String> {
    let object: Value = serde_json::from_str(line.get(line.find('{')?..)?).ok()?;
    let member = |names: &[&str]| names.iter().find_map(|name| object.get(name)?.as_str());
    let [what, why] = MESSAGE_MEMBERS.map(member);
    Some(match why {
        Some(why) => format!("{}: {why}", what?),
        None => what?.to_owned(),
    })
}

/// Splits a line into words, which may be names, numbers, addresses, paths or times, and what is between them.
fn words(line: &str) -> impl Iterator<Item = &str> {
    let is_part = |c: char| c.is_alphanumeric() || "_-./:+".contains(c);
    let mut rest = line;
    std::iter::from_fn(move || {
        let first = is_part(rest.chars().next()?);
        let end = rest.find(|c| is_part(c) != first).unwrap_or(rest.len());
        let (word, after) = rest.split_at(end);
        rest = after;
        Some(word)
    })
}

/// A word with a digit varies between runs: a node, a term, an address, a time or a path.
fn is_variable(word: &str) -> bool {
    word.contains(|c: char| c.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_throw_has_one_template_which_its_earlier_templates_come_to() {
        let long = format!("the logs differ: {:?}", [7; 200]);
        for (messages, expected) in [
            (
                &["the logs differ: []", "the logs differ: [[1], [2, 3]]", &long][..],
                "the logs differ: [#]",
            ),
            (
                &[
                    "no Voter(id=1, directory=xYz_aB) in {}",
                    "no Voter(id=2, directory=Q-7c) in {a=b}",
                ],
                "no Voter(id=#, directory=#) in {#}",
            ),
            (
                &["cluster ab-3f_X is gone", "cluster 9z-Q is gone"],
                "cluster # is gone",
            ),
            (
                &["failed: left == right [recovered]"],
                "failed: left == right [recovered]",
            ),
        ] {
            for message in messages {
                assert_eq!(crash_template(message).unwrap(), expected);
                assert!(has_words_of(expected, &error_template(message).unwrap()));
            }
        }
        assert!(!has_words_of("failed: a < b", "failed: a > b"));
        assert_eq!(crash_template("among ['a', 'b']").unwrap(), "among [#]");
        assert!(has_words_of("among [#]", "among # #") && !has_words_of("among [#]", "not among # #"));
    }

    #[test]
    fn only_messages_that_are_mostly_alike_have_a_common_one() {
        let both = common("panic: no handler for vote", "panic: no handler for append").unwrap();
        assert_eq!(both, "panic: no handler for <word>");
        assert!(fits("panic: no handler for ping", &both) && !fits("panic: no reply for ping", &both));
        assert_eq!(common("panic: no entry", "panic: term rises"), None);
        assert_eq!(common("panic: no entry", "panic: no entry left"), None);
    }

    #[test]
    fn an_error_keeps_its_kind_of_file() {
        for (line, expected) in [
            (
                "2026/12/31 08:35:45 /runs/7-set/n1/0012.sst: bad checksum",
                "#.sst: bad checksum",
            ),
            (
                "thread 'main' panicked at src/wal.rs:4:5: no room",
                "thread 'main' panicked at wal.rs:#:#: no room",
            ),
        ] {
            assert_eq!(error_template(line).unwrap(), expected);
        }
    }

    #[test]
    fn lines_that_differ_in_numbers_addresses_and_times_have_one_template() {
        for (lines, expected) in [
            (
                &[
                    r#"2026-12-20T11:34:18.426294Z  INFO driver: now {"last_index":1,"leader":"n1","role":"leader","term":1}"#,
                    r#"2026-12-20T11:35:00Z  INFO driver: now {"last_index":97,"leader":"n3","role":"leader","term":12}"#,
                ][..],
                r##"INFO driver: now {"last_index":#,"leader":"#","role":"leader","term":#}"##,
            ),
            (
                &[
                    r#"{"level":"info","ts":"2026-11-21T19:08:31.926+0000","caller":"raft/raft.go:7","msg":"8e9e05c5 became candidate at term 2"}"#,
                    r#"{"level":"info","ts":"2026-11-21T19:08:32+0000","caller":"raft/raft.go:9","msg":"91bc3c39 became candidate at term 31"}"#,
                ],
                "became candidate at term #",
            ),
            (
                &[
                    "2026-11-21 19:08:31,926 [myid:1] - WARN lost 10.77.0.1:7000 in /tmp/run7/n1 after 1.25ms",
                    "2026-11-21 19:08:33,001 [myid:3] - WARN lost 10.77.0.2:7001 in /tmp/run8/n2 after 3s",
                ],
                "#] - WARN lost # in # after #",
            ),
            (&["members [1, 2, 3]", "members [1]"], "members [#]"),
            (
                &[r#"{"msg":"no peer","error":"dial tcp 10.0.0.1:9: refused"}"#],
                "no peer: dial tcp #: refused",
            ),
        ] {
            for line in lines {
                assert_eq!(template(line).as_deref(), Some(expected), "{line}");
            }
        }
    }

    #[test]
    fn lines_that_say_something_else_have_another_template() {
        let lines = [
            "now follower, term 3",
            "now leader, term 3",
            "now leader, no term",
        ];
        let templates: std::collections::BTreeSet<_> = lines.iter().map(|line| template(line)).collect();
        assert_eq!(templates.len(), lines.len());
        assert_eq!([template(""), template("12:30 --- 7")], [None, None]);
        assert!(template(&"é ".repeat(CHARS_MAX)).unwrap().chars().count() <= CHARS_MAX);
    }
}
