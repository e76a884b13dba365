//! How clients talk to the system: the calls of each type of object, or a program.

use std::collections::BTreeMap;
use std::sync::Arc;

use partita_history::Value;
use reqwest::Method;
use toml::Spanned;

use super::Source;
use crate::definition::http_client::{self, Ask, Call, Calls};
use crate::definition::spec::Clients;
use crate::definition::template::Template;
use crate::definition::toml_schema;
use crate::partita_servers::STORE;

impl Source<'_> {
    pub(super) fn clients(
        &self,
        tables: &toml_schema::Definition,
        words: &[&str],
    ) -> Result<(Clients, crate::partita_servers::Functions), String> {
        let objects = [
            ("register", &tables.register),
            ("write-once-register", &tables.write_once_register),
            ("list", &tables.list),
            ("set", &tables.set),
            ("counter", &tables.counter),
            ("queue", &tables.queue),
            ("lock", &tables.lock),
            ("multi-register", &tables.multi_register),
            ("multi-list", &tables.multi_list),
            ("accounts", &tables.accounts),
            ("ids", &tables.ids),
        ];
        let mut calls = BTreeMap::new();
        let mut functions = Vec::new();
        for (object, table) in objects {
            let Some(table) = table else { continue };
            let mut of_object = Calls::new();
            let is_written = Arc::default();
            for (name, call) in table {
                let f = match name.get_ref().as_str() {
                    http_client::CREATE if object == "register" => http_client::CREATE,
                    _ => self.function(object, name)?,
                };
                let call = Call {
                    is_written: Arc::clone(&is_written),
                    ..self.call(f, call, &tables.client)?
                };
                of_object.insert(f, call);
            }
            let offered = of_object.keys().copied().filter(|f| *f != http_client::CREATE);
            functions.push((object, &*offered.collect::<Vec<_>>().leak()));
            calls.insert(object, of_object);
        }
        let clients = match &tables.client.command {
            Some(command) if calls.is_empty() => {
                functions = self.of_program(tables.client.functions.as_ref())?;
                Clients::Program(self.command(command, words)?)
            }
            None if !calls.is_empty() => Clients::Http(calls),
            Some(command) => {
                let told =
                    "clients are either this program or HTTP calls, and there is a table of calls, too";
                return Err(self.wrong(command.span(), told));
            }
            None => {
                let told = "nothing says how clients talk to the system: describe the calls, as in [register] \
                            read = { get = \"/{key}\" }, or name a program, as in [client] command = \"python3 client.py\"";
                return Err(self.wrong(0..0, told));
            }
        };
        Ok((clients, &*functions.leak()))
    }

    /// The functions that a program knows: reads and writes of registers, unless it says otherwise.
    fn of_program(
        &self,
        listed: Option<&BTreeMap<Spanned<String>, Vec<Spanned<String>>>>,
    ) -> Result<Vec<(&'static str, &'static [&'static str])>, String> {
        let Some(listed) = listed else {
            return Ok(vec![("register", &["read", "write"])]);
        };
        let read = |(object, functions): (&Spanned<String>, &Vec<Spanned<String>>)| {
            let known = STORE.iter().find(|(known, _)| known == object.get_ref());
            let (object, _) = known.ok_or_else(|| {
                let names: Vec<_> = STORE.iter().map(|(name, _)| *name).collect();
                let told = format!(
                    "unknown object `{}`; there are: {}",
                    object.get_ref(),
                    names.join(", ")
                );
                self.wrong(object.span(), &told)
            })?;
            let functions = functions.iter().map(|f| self.function(object, f));
            Ok((*object, &*functions.collect::<Result<Vec<_>, String>>()?.leak()))
        };
        listed.iter().map(read).collect()
    }

    fn function(&self, object: &str, name: &Spanned<String>) -> Result<&'static str, String> {
        let known = STORE.iter().find(|(known, _)| *known == object);
        let known = known.map_or(&[][..], |(_, functions)| functions);
        known
            .iter()
            .copied()
            .find(|known| known == name.get_ref())
            .ok_or_else(|| {
                let told = format!(
                    "a {object} has no `{}`; it has: {}",
                    name.get_ref(),
                    known.join(", ")
                );
                self.wrong(name.span(), &told)
            })
    }

    fn call(
        &self,
        f: &str,
        table: &Spanned<toml_schema::Call>,
        all: &toml_schema::Client,
    ) -> Result<Call, String> {
        let call = table.get_ref();
        let methods = [
            (Method::GET, &call.get),
            (Method::PUT, &call.put),
            (Method::POST, &call.post),
            (Method::PATCH, &call.patch),
            (Method::DELETE, &call.delete),
        ];
        let mut named = methods
            .into_iter()
            .filter_map(|(method, path)| Some((method, path.as_ref()?)));
        let (Some((method, path)), None) = (named.next(), named.next()) else {
            return Err(self.wrong(
                table.span(),
                "say one method and its path, as in get = \"/kv/{key}\" (or put, post, patch, delete)",
            ));
        };
        let body = call.body.as_ref();
        let body = body
            .map(|text| self.parse(text, |text| json_body(text)))
            .transpose()?;
        let path = self.path(path, http_client::WORDS)?;
        let says = |word: &str| path.has(word) || body.as_ref().is_some_and(|body: &Template| body.has(word));
        let argument = match f {
            "write" | "append" | "add" | "remove" | "enqueue" | "propose" | "contains" => Some("value"),
            "cas" | http_client::CREATE => Some("to"),
            _ => None,
        };
        if !says("key") {
            let told =
                format!("`{f}` does not say which {{key}} it is about: put it into the path or the body");
            return Err(self.wrong(table.span(), &told));
        }
        if let Some(argument) = argument.filter(|argument| !says(argument)) {
            let told = format!(
                "`{f}` does not send its value: put {{{argument}}} into the path or the body, as in body = \"{{{argument}}}\""
            );
            return Err(self.wrong(table.span(), &told));
        }
        if call.missing_is_false && call.ok.is_none() {
            let told =
                "missing_is_false is about the member that `ok` names: add it, as in ok = \"/succeeded\"";
            return Err(self.wrong(table.span(), told));
        }
        Ok(Call {
            ask: Ask { method, path, body },
            value: self.pointer(call.value.as_ref())?,
            null: call.null.0.clone(),
            ok: self.condition(call.ok.as_ref())?,
            fail: call.fail.0.clone(),
            elsewhere: all.fail.0.clone(),
            info: [&call.info.0[..], &all.info.0].concat(),
            done: call.done.0.clone(),
            missing_is_false: call.missing_is_false,
            has_found: Arc::default(),
            is_written: Arc::default(),
            observed: self.pointer(call.observed.as_ref())?,
        })
    }
}

/// A body. One that looks like JSON must be JSON when it is filled in.
fn json_body(text: &str) -> Result<Template, String> {
    let body = Template::parse(text, http_client::WORDS)?;
    if text.trim_start().starts_with(['{', '[']) {
        let filled = body.fill(|name, form| {
            let value = if matches!(name, "key" | "client") {
                "x".into()
            } else {
                Value::Int(1)
            };
            http_client::written(&value, form, http_client::Place::Body)
        });
        if let Err(error) = serde_json::from_str::<serde_json::Value>(&filled) {
            return Err(format!(
                "the body is no JSON: it becomes `{filled}` ({error}); texts bring their own quotes"
            ));
        }
    }
    Ok(body)
}
