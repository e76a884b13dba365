//! Parses `[client]` and the tables of objects: calls, or a client program.

use std::collections::BTreeMap;
use std::sync::Arc;

use partita_history::object::{self, ORDERED_MAP, ObjectType, REGISTER};
use partita_target::RECOVER;
use reqwest::header::CONTENT_TYPE;
use toml::Spanned;

use super::Source;
use super::requests::{NEEDS_DONE, example, request_keys};
use crate::definition::call_client::{
    self, CLIENT_NUMBER, Call, Calls, DIRECTORY, KEY_NUMBER, MAP_PLACEHOLDERS, SEQUENCE, SessionSpec,
};
use crate::definition::call_pointers::filled_matchers;
use crate::definition::extract_from_response::{Condition, Pointer};
use crate::definition::reply::{ERROR, any_doubts, any_matches};
use crate::definition::request::Location;
use crate::definition::template::{COOKIE_OF, Encoding, Template};
use crate::definition::toml_schema;
use crate::definition::transport::INDEFINITE_CODES;
use crate::definition::validated::{Clients, Functions};
use crate::http::HttpResponse;

const FORM: &str = "application/x-www-form-urlencoded";

impl Source<'_> {
    /// The session, and the names of the values that it and the cluster save.
    pub(super) fn session<'a>(
        &self,
        all: &'a toml_schema::Client,
        saved: &[&'a str],
    ) -> Result<(SessionSpec, Vec<&'a str>), String> {
        if let Some(command) = all
            .command
            .as_ref()
            .filter(|_| !all.login.is_empty() || all.cookies.is_some())
        {
            let message = "`login` and `cookies` are for HTTP calls: a client program keeps its own session";
            return Err(self.wrong(command.span(), message));
        }
        let (mut login, mut own) = (Vec::new(), Vec::<&str>::new());
        for step in &all.login {
            let keys = step.get_ref();
            if !keys.before.is_empty()
                || keys.observed.is_some()
                || keys.value.is_some()
                || !keys.null.0.is_empty()
            {
                let message = "a step of `login` has no `before`, `observed`, `value` or `null`";
                return Err(self.wrong(step.span(), message));
            }
            login.push(self.request(step, all, &[saved, &own, &["client", CLIENT_NUMBER]].concat())?);
            own.extend(keys.save.keys().map(|name| name.get_ref().as_str()));
        }
        let (words, mut headers) = ([saved, &own, &["client"]].concat(), Vec::new());
        for (name, text) in &all.headers {
            // Other headers may have any braces.
            match self.template(text, &words) {
                Ok(value)
                    if value
                        .names()
                        .any(|it| it.starts_with(COOKIE_OF) || own.contains(&it)) =>
                {
                    headers.push((self.header_name(name)?, value));
                }
                _ => {}
            }
        }
        let cookies = all.cookies;
        Ok((
            SessionSpec {
                cookies,
                login,
                headers,
            },
            [saved, &own].concat(),
        ))
    }

    pub(super) fn clients(
        &self,
        tables: &toml_schema::Definition,
        words: &[&str],
        saved: &[&str],
    ) -> Result<(Clients, Functions), String> {
        let mut calls = BTreeMap::new();
        let mut functions = Vec::new();
        for (object, table) in &tables.objects {
            let mut of_object = Calls::new();
            let (is_written, is_map) = (Arc::default(), object.name == ORDERED_MAP.name);
            if is_map {
                self.check_map_functions(&Vec::from_iter(
                    table.keys().map(|f| (f.get_ref().as_str(), f.span())),
                ))?;
            }
            for (name, call) in table {
                let f = match name.get_ref().as_str() {
                    call_client::CREATE if object.name == REGISTER.name => call_client::CREATE,
                    _ => self.function(object, name)?,
                };
                let mut call = match is_map {
                    true => {
                        let own: &[&str] = if f == RECOVER { &[DIRECTORY] } else { &[] };
                        let parsed = self.call(
                            None,
                            call,
                            &tables.client,
                            &[saved, MAP_PLACEHOLDERS, own].concat(),
                        )?;
                        self.check_map_call(f, &parsed, table.contains_key("create-space"), call.span())?;
                        parsed
                    }
                    false => self.call(Some(f), call, &tables.client, saved)?,
                };
                call.is_written = Arc::clone(&is_written);
                for step in &mut call.before {
                    step.is_written = Arc::clone(&is_written);
                }
                of_object.insert(f, call);
            }
            let offered = of_object.keys().copied().filter(|f| *f != call_client::CREATE);
            functions.push((object.name, &*offered.collect::<Vec<_>>().leak()));
            calls.insert(object.name, of_object);
        }
        for (name, table) in &tables.object {
            if object::find(name.get_ref()).is_some() {
                let message = format!(
                    "`{name}` is a built-in type of object: write [{name}], or give your own type another name"
                );
                return Err(self.wrong(name.span(), &message));
            }
            let mut of_object = Calls::new();
            for (f, call) in table {
                let mut parsed = self.call(None, call, &tables.client, saved)?;
                parsed.is_form |= spells_out_a_form(&parsed, call.get_ref(), &tables.client);
                of_object.insert(self.own_name(f)?, parsed);
            }
            let name = self.own_name(name)?;
            functions.push((name, &*Vec::from_iter(of_object.keys().copied()).leak()));
            calls.insert(name, of_object);
        }
        for (name, call) in &tables.maintenance {
            let call = self.call(None, call, &tables.client, saved)?;
            calls
                .entry(object::MAINTENANCE)
                .or_default()
                .insert(self.own_name(name)?, call);
        }
        let requests = Vec::from_iter(calls.values().flat_map(|it| it.values()).map(|it| &it.ask));
        let all = &tables.client;
        self.check_all_fit(&requests, &[&all.leader], &[&all.fail, &all.info, &all.retry])?;
        let clients = match &tables.client.command {
            Some(command) if calls.is_empty() => {
                functions = self.of_program(tables.client.functions.as_ref())?;
                match tables.client.shared {
                    // It starts before any value is saved.
                    true => Clients::SharedProgram(self.command(command, words)?),
                    false => Clients::Program(self.command(command, &[words, saved].concat())?),
                }
            }
            None if tables.client.shared => {
                return Err(self.wrong(
                    0..0,
                    "[client] shared is about a client program: name its `command`",
                ));
            }
            None if !calls.is_empty() => Clients::Calls(calls),
            Some(command) => {
                let message = "clients are either this program or calls, and there is a table of calls, too";
                return Err(self.wrong(command.span(), message));
            }
            // Its host takes the calls of lists, and it has no real nodes that would need others.
            None if tables.is_only_hosted() => {
                functions = vec![(object::LIST.name, &["append", "read"][..])];
                Clients::Calls(calls)
            }
            None => {
                let message = "nothing says how clients talk to the system: describe the calls, as in [register] \
                            read = { get = \"/{key}\" }, or name a program, as in [client] command = \"python3 client.py\"";
                return Err(self.wrong(0..0, message));
            }
        };
        Ok((clients, functions))
    }

    /// The names of the calls that must change nothing.
    pub(super) fn maintenance(
        &self,
        tables: &toml_schema::Definition,
    ) -> Result<&'static [&'static str], String> {
        if let (Some(name), None) = (tables.client.maintenance.first(), &tables.client.command) {
            let message = "this list is for a client program: give calls in a table [maintenance]";
            return Err(self.wrong(name.span(), message));
        }
        let names = tables.maintenance.keys().chain(&tables.client.maintenance);
        Ok(names
            .map(|name| self.own_name(name))
            .collect::<Result<Vec<_>, _>>()?
            .leak())
    }

    /// The texts of `gone`.
    pub(super) fn denials(&self, client: &toml_schema::Client) -> Result<Vec<&'static str>, String> {
        let Some(gone) = &client.gone else {
            return Ok(Vec::new());
        };
        self.parse(gone, |texts| {
            match texts.all().iter().any(|it| it.trim().is_empty()) {
                true => Err(
                    "every error has an empty text: give the words that say that the data does not exist"
                        .into(),
                ),
                false => Ok(texts.all().iter().map(|it| &*it.clone().leak()).collect()),
            }
        })
    }

    /// The functions that a client program supports; by default, reads and writes of registers.
    fn of_program(
        &self,
        listed: Option<&BTreeMap<Spanned<String>, Vec<Spanned<String>>>>,
    ) -> Result<Functions, String> {
        let Some(listed) = listed else {
            return Ok(vec![(REGISTER.name, &["read", "write"])]);
        };
        let read = |(name, functions): (&Spanned<String>, &Vec<Spanned<String>>)| {
            if name.get_ref() == ORDERED_MAP.name {
                self.check_map_functions(&Vec::from_iter(
                    functions.iter().map(|f| (f.get_ref().as_str(), f.span())),
                ))?;
            }
            let functions = functions.iter().map(|f| match object::find(name.get_ref()) {
                Some(object) => self.function(object, f),
                None => self.own_name(f),
            });
            Ok((
                self.own_name(name)?,
                &*functions.collect::<Result<Vec<_>, String>>()?.leak(),
            ))
        };
        listed.iter().map(read).collect()
    }

    fn function(&self, object: &ObjectType, f: &Spanned<String>) -> Result<&'static str, String> {
        let ObjectType { name, functions, .. } = object;
        let functions = Vec::from_iter(
            functions
                .iter()
                .copied()
                .chain((*name == ORDERED_MAP.name).then_some(RECOVER)),
        );
        self.parse(f, |f| {
            let known = functions.iter().copied().find(|known| known == f);
            known.ok_or_else(|| format!("a {name} has no `{f}`; it has: {}. For other functions, give the type of object a name of your own", functions.join(", ")))
        })
    }

    /// The name of a type of object, or of a function, that only the user's scripts know.
    fn own_name(&self, name: &Spanned<String>) -> Result<&'static str, String> {
        self.parse(name, |name| match name.as_str() {
            object::CRASH => Err(format!(
                "`{name}` is reserved for replacing a client: use another name"
            )),
            _ if name.is_empty()
                || !name
                    .chars()
                    .all(|c| c.is_ascii_alphanumeric() || "-_".contains(c)) =>
            {
                Err("a name has letters, digits, `-` and `_`".to_owned())
            }
            _ => Ok(&*name.clone().leak()),
        })
    }

    /// A call, with the steps before it. `f` is its function, if that is of a built-in type with a key for each object.
    fn call(
        &self,
        f: Option<&str>,
        table: &Spanned<toml_schema::Call>,
        all: &toml_schema::Client,
        saved: &[&str],
    ) -> Result<Call, String> {
        let mut words = [
            call_client::PLACEHOLDERS,
            &[CLIENT_NUMBER, SEQUENCE, KEY_NUMBER],
            saved,
        ]
        .concat();
        let mut before = Vec::new();
        for step in &table.get_ref().before {
            let keys = step.get_ref();
            if !keys.before.is_empty() || keys.observed.is_some() || keys.role.is_some() {
                return Err(self.wrong(
                    step.span(),
                    "`role`, `before` and `observed` belong to the call, not to one of its steps",
                ));
            }
            if keys.value.is_some() && !f.is_some_and(|f| call_client::CONDITIONAL.contains(&f)) {
                let message = "`value` in a step is for `cas`, `create`, `acquire` and `release`, which depend on it; use `save`";
                return Err(self.wrong(step.span(), message));
            }
            before.push(self.request(step, all, &words)?);
            words.extend(keys.save.keys().map(|name| name.get_ref().as_str()));
        }
        if !table.get_ref().save.is_empty() {
            return Err(self.wrong(
                table.span(),
                "`save` belongs in a step of `before`: nothing comes after the call",
            ));
        }
        let call = Call {
            before,
            ..self.request(table, all, &words)?
        };
        let signature = f.map(object::signature);
        let is_confirmed =
            !call.done.is_empty() || call.ok.is_some() || signature.is_some_and(|it| it.returns_written);
        if table.get_ref().line.is_some() && !is_confirmed {
            return Err(self.wrong(table.span(), NEEDS_DONE));
        }
        if !call.retry.is_empty() && !call.is_numbered() && !signature.is_some_and(|it| it.is_read_only) {
            let message = "[client] retry may send this call twice, so it needs a {sequence} by which the server tells that";
            return Err(self.wrong(table.span(), message));
        }
        let may_write = table.get_ref().grpc.is_some() && !signature.is_some_and(|it| it.is_read_only);
        let is_listed = |code: &&str| {
            let refusal = HttpResponse::of(ERROR, format!("{code}: "));
            (any_matches(&call.fail, &refusal) || any_matches(&call.elsewhere, &refusal))
                && !any_doubts(&call.info, &refusal)
        };
        if let Some(code) = INDEFINITE_CODES
            .into_iter()
            .find(is_listed)
            .filter(|_| may_write && !all.trust_status)
        {
            let message = format!(
                "`fail` lists {code}, but gRPC gives that to calls that have taken effect too. Take it out, or add the words of a certain \
                 refusal, as in \"{code}: not the leader\". If this server and its library give it only before any effect, write \
                 trust_status = true under [client]"
            );
            return Err(self.wrong(table.span(), &message));
        }
        let Some(f) = f else { return Ok(call) };
        if table.get_ref().grpc.is_some()
            && call.value.is_none()
            && object::signature(f).has_result
            && f != "cas"
        {
            return Err(self.wrong(
                table.span(),
                "say which field of the reply has the result, as in value = \"/value\"",
            ));
        }
        let argument = match f {
            "cas" | call_client::CREATE => Some("to"),
            _ => object::signature(f).takes_item.then_some("value"),
        };
        if !call.says("key") && !call.says(KEY_NUMBER) {
            let message = format!("`{f}` does not say which {{key}} it is about: put it into the request");
            return Err(self.wrong(table.span(), &message));
        }
        if let Some(argument) = argument.filter(|argument| !call.says(argument)) {
            let message = format!(
                "`{f}` does not send its value: put {{{argument}}} into the request, as in body = \"{{{argument}}}\""
            );
            return Err(self.wrong(table.span(), &message));
        }
        Ok(call)
    }

    /// One request of a call.
    fn request(
        &self,
        table: &Spanned<toml_schema::Call>,
        all: &toml_schema::Client,
        words: &[&str],
    ) -> Result<Call, String> {
        let call = table.get_ref();
        let keys = request_keys!(call, get GET, put PUT, post POST, patch PATCH, delete DELETE);
        for text in call.body.iter().chain(&call.line) {
            self.parse(text, |text| check_json(&self.expanded(text, words)?))?;
        }
        let Some(mut ask) = self.request_spec(&keys, words)? else {
            return Err(self.wrong(
                table.span(),
                "say one method and its path, as in get = \"/kv/{key}\" (or put, post, patch, delete), or one of grpc, redis and line",
            ));
        };
        let mut headers = Vec::new();
        if let Some(form) = &call.form {
            if ask.body.is_some() || call.get.is_some() || !ask.is_http() {
                let message =
                    "`form` is the body of an HTTP request, so it goes with neither `body` nor `get`";
                return Err(self.wrong(table.span(), message));
            }
            let fields = form
                .iter()
                .map(|(name, value)| Ok((name.as_str(), self.template(value, words)?)));
            let encode =
                |text: &str| call_client::written(&text.into(), Encoding::Plain, Location::Path).into_owned();
            ask.body = Some(Template::form(fields.collect::<Result<_, String>>()?, encode));
            headers.push((CONTENT_TYPE, Template::lenient(FORM, &[])));
        }
        for (name, value) in &call.headers {
            headers.push((self.header_name(name)?, self.template(value, words)?));
        }
        let expanded = |list: &toml_schema::Matchers| {
            filled_matchers(&list.0, &|name| Some(self.variables.get(name)?.get_ref().clone()))
        };
        if call.missing_is_false && call.ok.is_none() {
            let message =
                "missing_is_false is about the member that `ok` names: add it, as in ok = \"/succeeded\"";
            return Err(self.wrong(table.span(), message));
        }
        let parsed = Call {
            role: self.addressee(call.role.as_ref(), true)?,
            ask,
            value: self.optional_pattern(&call.value, words, Pointer::parse)?,
            null: expanded(&call.null),
            ok: self.optional_pattern(&call.ok, words, Condition::parse)?,
            fail: expanded(&call.fail),
            elsewhere: expanded(&all.fail),
            info: [expanded(&call.info), expanded(&all.info), expanded(&all.retry)].concat(),
            retry: expanded(&all.retry),
            done: expanded(&call.done),
            missing_is_false: call.missing_is_false,
            has_found: Arc::default(),
            is_written: Arc::default(),
            ends_numbers: Arc::default(),
            observed: self.optional_pattern(&call.observed, words, Pointer::parse)?,
            headers,
            is_form: call.form.is_some(),
            before: Vec::new(),
            save: self.save(&call.save, words)?,
        };
        self.check_all_fit(
            &[&parsed.ask],
            &[&call.ok],
            &[&call.null, &call.done, &call.info, &call.fail],
        )?;
        for (pointer, text) in parsed
            .value
            .iter()
            .zip(&call.value)
            .chain(parsed.observed.iter().zip(&call.observed))
        {
            self.check_fits(&[&parsed.ask], pointer, text.span(), true)?;
        }
        if parsed.reads_text() && parsed.ask.is_http() && parsed.done.is_empty() {
            let message = "a page of an error could be taken for the result: add words that only the right answer has, even if it \
                           lists nothing, as in done = \"Your orders\". If no error has the status 200, write done = 200";
            return Err(self.wrong(table.span(), message));
        }
        Ok(parsed)
    }
}

/// Whether a body such as `name={value}` is sent with the type of a form. One with JSON in a field needs JSON's quotes.
fn spells_out_a_form(parsed: &Call, call: &toml_schema::Call, all: &toml_schema::Client) -> bool {
    let mut headers = call.headers.iter().chain(&all.headers);
    let kind = headers.find(|(name, _)| name.get_ref().eq_ignore_ascii_case(CONTENT_TYPE.as_str()));
    let text = parsed.ask.body.as_ref().map(|body| body.fill(|_, _| "".into()));
    kind.is_some_and(|(_, kind)| kind.get_ref().starts_with(FORM))
        && text.is_some_and(|text| text.contains('=') && !text.contains(['{', '[', '"', ' ']))
}

/// Checks a body. One that looks like JSON must be valid JSON once it is filled in.
fn check_json(body: &Template) -> Result<(), String> {
    let filled = example(body);
    match serde_json::from_str::<serde_json::Value>(&filled) {
        Err(error) if body.looks_like_json() => Err(format!(
            "the body is not valid JSON: it becomes `{filled}` ({error}); placeholders add their own quotes"
        )),
        _ => Ok(()),
    }
}
