//! Strings with placeholders, as in `--port {port}`.
//!
//! A placeholder is one word in braces, perhaps with a form: `{value:base64}`. All other braces stand for themselves, as
//! in `{"a": 1}`; `{{port}}` gives `{port}`.

use std::borrow::Cow;

/// Begins the placeholder of a field, as in `{value.items.0}`.
pub(super) const FIELD_OF: &str = "value.";
/// Begins that of a cookie.
pub(super) const COOKIE_OF: &str = "cookie.";

/// A text with placeholders.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Template {
    parts: Vec<Part>,
}

#[derive(Clone, Debug, PartialEq)]
enum Part {
    Text(String),
    Placeholder { name: String, form: Encoding },
}

/// How a value is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Encoding {
    Plain,
    Base64,
    /// As text that keeps its slashes.
    Path,
}

impl Template {
    /// Reads a template whose placeholders are among `names`.
    ///
    /// # Errors
    /// If it has an unknown placeholder. The message lists the known ones.
    pub(super) fn parse(text: &str, names: &[&str]) -> Result<Template, String> {
        let mut parts = Vec::new();
        let mut plain = String::new();
        let mut rest = text;
        let hole = |text| dotted(text, names).or_else(|| hole(text));
        while let Some(at) = rest.find('{') {
            plain.push_str(&rest[..at]);
            rest = &rest[at..];
            if let Some(word) = rest.strip_prefix('{').and_then(hole)
                && rest[word.len() + 3..].starts_with('}')
            {
                plain.push_str(&rest[1..word.len() + 3]);
                rest = &rest[word.len() + 4..];
            } else if let Some(word) = hole(rest) {
                let (name, form) = match word.split_once(':') {
                    None => (word, Encoding::Plain),
                    Some((name, "base64")) => (name, Encoding::Base64),
                    Some((name, "path")) => (name, Encoding::Path),
                    Some((_, form)) => {
                        return Err(format!(
                            "unknown form `{form}` in `{{{word}}}`; there are: base64, path"
                        ));
                    }
                };
                if !names.contains(&name) && !name.contains('.') {
                    let names: Vec<_> = names.iter().map(|name| format!("{{{name}}}")).collect();
                    return Err(format!(
                        "unknown placeholder `{{{name}}}`; there are: {} (`{{{{{name}}}}}` gives `{{{name}}}` itself)",
                        names.join(", ")
                    ));
                }
                if !plain.is_empty() {
                    parts.push(Part::Text(std::mem::take(&mut plain)));
                }
                parts.push(Part::Placeholder {
                    name: name.to_owned(),
                    form,
                });
                rest = &rest[word.len() + 2..];
            } else {
                plain.push('{');
                rest = &rest[1..];
            }
        }
        plain.push_str(rest);
        if !plain.is_empty() {
            parts.push(Part::Text(plain));
        }
        Ok(Template { parts })
    }

    /// Reads a text in which only `names` are placeholders, and all other braces stand for themselves.
    pub(super) fn lenient(text: &str, names: &[&str]) -> Template {
        let mut parts = Vec::new();
        let mut begin = 0;
        for (at, _) in text.match_indices('{') {
            if let Some(name) = hole(&text[at..]).filter(|name| names.contains(name)) {
                parts.push(Part::Text(text[begin..at].to_owned()));
                let (name, form) = (name.to_owned(), Encoding::Plain);
                begin = at + name.len() + 2;
                parts.push(Part::Placeholder { name, form });
            }
        }
        parts.push(Part::Text(text[begin..].to_owned()));
        Template { parts }
    }

    /// Replaces the placeholders for which `variable` has a template.
    ///
    /// # Errors
    /// When `variable` fails, or a variable has a form.
    pub(super) fn expand(
        self,
        variable: impl Fn(&str) -> Option<Result<Template, String>>,
    ) -> Result<Template, String> {
        let mut parts = Vec::new();
        for part in self.parts {
            let inserted = match &part {
                Part::Placeholder { name, form } => match (variable(name), form) {
                    (Some(_), Encoding::Base64 | Encoding::Path) => {
                        return Err(format!("the variable `{name}` takes no form"));
                    }
                    (template, _) => template.transpose()?,
                },
                Part::Text(_) => None,
            };
            for part in inserted.map_or_else(|| vec![part], |template| template.parts) {
                match (parts.last_mut(), part) {
                    (Some(Part::Text(text)), Part::Text(more)) => text.push_str(&more),
                    (_, part) => parts.push(part),
                }
            }
        }
        Ok(Template { parts })
    }

    /// The text, with each placeholder as `value` has it.
    pub(super) fn fill<'a>(&self, value: impl Fn(&str, Encoding) -> Cow<'a, str>) -> String {
        let mut text = String::new();
        for part in &self.parts {
            match part {
                Part::Text(plain) => text.push_str(plain),
                Part::Placeholder { name, form } => text.push_str(&value(name, *form)),
            }
        }
        text
    }

    /// The text, if it has no placeholders but those that `value` knows.
    pub(super) fn try_fill(&self, value: impl Fn(&str) -> Option<String>) -> Option<String> {
        let text = |part: &Part| match part {
            Part::Text(plain) => Some(plain.clone()),
            Part::Placeholder { name, .. } => value(name),
        };
        self.parts.iter().map(text).collect()
    }

    /// The body of a form with these fields. `encode` gets the names, and the text around placeholders.
    pub(super) fn form(fields: Vec<(&str, Template)>, encode: impl Fn(&str) -> String) -> Template {
        let mut parts = Vec::new();
        for (name, value) in fields {
            let separator = if parts.is_empty() { "" } else { "&" };
            parts.push(Part::Text(format!("{separator}{}=", encode(name))));
            parts.extend(value.parts.into_iter().map(|part| match part {
                Part::Text(text) => Part::Text(encode(&text)),
                Part::Placeholder { .. } => part,
            }));
        }
        Template { parts }
    }

    /// The names of its placeholders.
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| match part {
            Part::Placeholder { name, .. } => Some(name.as_str()),
            Part::Text(_) => None,
        })
    }

    /// Does it have this placeholder?
    pub(super) fn has(&self, wanted: &str) -> bool {
        self.names().any(|name| name == wanted)
    }

    /// Whether this placeholder stands in plain form within double quotes, as in `{"v": "{value}"}`.
    pub(super) fn quotes(&self, wanted: &str) -> bool {
        let (mut is_within, mut is_escaped) = (false, false);
        self.parts.iter().any(|part| match part {
            Part::Placeholder { name, form } => is_within && name == wanted && *form == Encoding::Plain,
            Part::Text(text) => {
                for c in text.chars() {
                    is_within ^= c == '"' && !is_escaped;
                    is_escaped = c == '\\' && !is_escaped;
                }
                false
            }
        })
    }

    pub(super) fn looks_like_json(&self) -> bool {
        self.fill(|_, _| "x".into()).trim_start().starts_with(['{', '['])
    }

    /// Is it this placeholder and nothing else?
    pub(super) fn is_only(&self, wanted: &str) -> bool {
        self.parts.len() == 1 && self.has(wanted)
    }
}

/// Whether a placeholder can have this name.
pub(super) fn is_name(name: &str) -> bool {
    !name.contains(':') && hole(&format!("{{{name}}}")) == Some(name)
}

/// The word in braces that the text begins with, if it does.
fn hole(text: &str) -> Option<&str> {
    let word = text.strip_prefix('{')?.split('}').next()?;
    let is_ended = text[1 + word.len()..].starts_with('}');
    let begins = word.starts_with(|c: char| c.is_ascii_lowercase());
    let plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_' || c == ':';
    (is_ended && begins && word.chars().all(plain)).then_some(word)
}

/// The word in braces that the text begins with, if it names a field where there is a `{value}`, or a cookie where there is a
/// `{client}`. Elsewhere, as in a command, such braces stand for themselves.
fn dotted<'a>(text: &'a str, names: &[&str]) -> Option<&'a str> {
    let (word, _) = text.strip_prefix('{')?.split_once('}')?;
    let is_of = |start: &str, owner: &str| word.starts_with(start) && names.contains(&owner);
    let is_plain = word.chars().all(|c| c.is_alphanumeric() || "_-.:".contains(c));
    (is_plain && (is_of(FIELD_OF, "value") || is_of(COOKIE_OF, "client"))).then_some(word)
}

/// Splits a command into words at whitespace, except within quotes.
///
/// # Errors
/// When a quote is not closed.
pub(super) fn words(text: &str) -> Result<Vec<String>, String> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote = None;
    for c in text.chars() {
        match (quote, c) {
            (Some(open), c) if c == open => quote = None,
            (None, '"' | '\'') => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            (None, c) if c.is_whitespace() => words.extend(word.take()),
            (_, c) => word.get_or_insert_default().push(c),
        }
    }
    if let Some(quote) = quote {
        return Err(format!("a quote ({quote}) is not closed"));
    }
    words.extend(word);
    Ok(words)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled(text: &str) -> Result<String, String> {
        let template = Template::parse(text, &["port", "value"])?;
        Ok(template.fill(|name, form| format!("<{name} {form:?}>").into()))
    }

    #[test]
    fn words_in_braces_are_filled_in_and_other_braces_stay() {
        for (text, expected) in [
            ("--port {port}", "--port <port Plain>"),
            ("{value:base64}{port}", "<value Base64><port Plain>"),
            (r#"{"a": {"b": {value}}}"#, r#"{"a": {"b": <value Plain>}}"#),
            ("{{port}} {port}", "{port} <port Plain>"),
            ("{ port } {} {Port} {", "{ port } {} {Port} {"),
            ("{{1,2},{port}}", "{{1,2},<port Plain>}"),
            ("ä{port}ö", "ä<port Plain>ö"),
        ] {
            assert_eq!(filled(text).as_deref(), Ok(expected), "{text}");
        }
        let wrong = filled("{prot}").unwrap_err();
        assert!(
            wrong.starts_with("unknown placeholder `{prot}`; there are: {port}, {value}"),
            "{wrong}"
        );
        assert!(
            filled("{value:hex}")
                .unwrap_err()
                .contains("there are: base64, path")
        );
    }

    #[test]
    fn a_placeholder_is_known_to_stand_within_quotes() {
        let quotes = |text| Template::parse(text, &["port", "value"]).unwrap().quotes("value");
        assert!(quotes(r#"{"a": "{value}"}"#) && quotes(r#""\"{port} {value}""#));
        assert!(!quotes(r#"{"a\\": {value}, "b": "{port}"}"#) && !quotes(r#""{value:base64}""#));
    }

    #[test]
    fn commands_are_split_at_blanks_outside_of_quotes() {
        let split = |text| words(text).unwrap();
        assert_eq!(
            split("  python3  'my server.py' --a=\"b c\" ''"),
            ["python3", "my server.py", "--a=b c", ""]
        );
        assert!(words("echo 'x").unwrap_err().contains("not closed"));
    }
}
