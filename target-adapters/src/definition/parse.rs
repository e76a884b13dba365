//! Parses and validates a definition file. Errors name the line.

mod application;
mod attached;
mod clients;
mod health_check;
pub(super) mod host;
mod nodes;
mod ordered_map;
mod placeholders;
mod probes_and_admin;
mod requests;
mod roles;
mod run_defaults;
mod setup_steps;
mod store;
mod variables;
mod variants;

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};

use partita_history::{duration, object};
use partita_target::{Url, Variable};
use reqwest::header::{HeaderName, HeaderValue};
use toml::Spanned;

use self::application::Conventions;
use self::nodes::Words;
use self::requests::Protocols;
use super::extract_from_response::{Pointer, fill_known};
use super::placeholders::{FROM_ZERO, OF_DEFINITION, OF_FIRST, OF_NODE, OF_PEER};
use super::template::{self, Template};
use super::toml_schema::{self, Command, Text, Variables};
use super::validated::{Clients, Definition, Requirement};
use super::{call_client, shipped_role};
use crate::Role;

/// Reads the definition in this text, which was found at this path, in this variant or its default one.
///
/// # Errors
/// What is wrong with it: `mykv.toml:3: unknown field ...`.
pub(super) fn read(path: &Path, text: &str, variant: Option<&str>) -> Result<Definition, String> {
    read_with(path, text, variant, &BTreeMap::new())
}

/// Like [`read`], with these values for variables.
pub(super) fn read_with(
    path: &Path,
    text: &str,
    variant: Option<&str>,
    chosen: &BTreeMap<String, String>,
) -> Result<Definition, String> {
    let (mut source, tables, variants, variables) = tables(path, text, variant, chosen)?;
    source.conventions = Conventions::of(&tables);
    source.has_shared_program = tables.client.shared;
    source.roles = source.roles(&tables)?;
    source.protocols = source.protocols(&tables.client, &source.folder(&tables))?;
    let source = source.with(&tables.variables);
    let mut definition = source.definition(&tables, variants, variables)?;
    source.check_clients_fit(&tables, &definition)?;
    source.resolve_application(&tables, &mut definition)?;
    Ok(definition)
}

/// The tables of this variant with these values, and the variants and the variables that the file has.
fn tables<'a>(
    path: &'a Path,
    text: &'a str,
    variant: Option<&str>,
    chosen: &BTreeMap<String, String>,
) -> Result<
    (
        Source<'a>,
        toml_schema::Definition,
        variants::Variants,
        Vec<Variable>,
    ),
    String,
> {
    // Even an error may quote a secret.
    let given = Vec::from_iter(chosen.clone());
    partita_secrets::learn(partita_secrets::find::in_definition(text, &given));
    let variables = Variables::new();
    let source = Source {
        path,
        text,
        variables,
        roles: &[],
        conventions: Conventions::USUAL,
        protocols: Protocols::default(),
        has_shared_program: false,
    };
    let syntax = |error: toml::de::Error| {
        let mut message = error.message().trim_end().to_owned();
        // Serde's list of the top-level tables lacks those that are taken out before.
        if message.contains("expected one of `format`") {
            message.extend(object::ALL.iter().map(|object| format!(", `{}`", object.name)));
            message.push_str(", `variant`");
        }
        source.wrong(error.span().unwrap_or_default(), &message)
    };
    let mut root = toml::de::DeTable::parse(text).map_err(syntax)?;
    let variants = source.apply_variant(root.get_mut(), variant)?;
    let variables = source.choose_values(root.get_mut(), chosen)?;
    let tables = toml_schema::Definition {
        written: super::keys_by_way::written(root.get_ref()),
        ..toml_schema::Definition::of(root).map_err(syntax)?
    };
    Ok((source, tables, variants, variables))
}

struct Source<'a> {
    path: &'a Path,
    text: &'a str,
    /// The variables, which are filled in while the file is read.
    variables: Variables,
    roles: &'static [Role],
    conventions: Conventions,
    protocols: Protocols,
    /// Whether one client program serves all clients.
    has_shared_program: bool,
}

impl Source<'_> {
    /// A copy of this source with further or changed variables.
    fn with(&self, variables: &Variables) -> Self {
        let mut all = self.variables.clone();
        all.extend(variables.clone());
        Source {
            variables: all,
            protocols: self.protocols.clone(),
            ..*self
        }
    }

    fn line(&self, at: Range<usize>) -> usize {
        let before = self.text.get(..at.start).unwrap_or(self.text);
        before.matches('\n').count() + 1
    }

    fn wrong(&self, at: Range<usize>, what: &str) -> String {
        format!("{}:{}: {what}", self.path.display(), self.line(at))
    }

    /// Parses a value of the file, and adds its line to any error.
    fn parse<T, R>(
        &self,
        what: &Spanned<T>,
        parse: impl FnOnce(&T) -> Result<R, String>,
    ) -> Result<R, String> {
        parse(what.get_ref()).map_err(|wrong| self.wrong(what.span(), &wrong))
    }

    /// Parses a text of the file that may be left out, and adds its line to any error.
    fn optional<R>(
        &self,
        text: &Option<Text>,
        parse: fn(&str) -> Result<R, String>,
    ) -> Result<Option<R>, String> {
        text.as_ref()
            .map(|text| self.parse(text, |text| parse(text)))
            .transpose()
    }

    fn definition(
        &self,
        tables: &toml_schema::Definition,
        variants: variants::Variants,
        variables: Vec<Variable>,
    ) -> Result<Definition, String> {
        let (name, node) = (self.name(tables)?, &tables.node);
        let folder = self.folder(tables);
        let (mut placeholders, of_node) = self.placeholders(tables, &name, &folder)?;
        let of_node = Vec::from_iter(of_node.iter().map(String::as_str));
        // Such nodes talk to each other over the client port. Telling that traffic apart needs an address per node.
        let is_shared = placeholders.peer.has("address") || placeholders.peer.has("port");

        let mut saved = Vec::new();
        let bootstrap = self.steps(
            "[cluster] bootstrap",
            &tables.cluster.bootstrap,
            &of_node,
            &mut saved,
        )?;
        let bootstrapped = saved.clone();
        let setup = self.steps("[cluster] setup", &tables.cluster.setup, &of_node, &mut saved)?;
        let saved = Vec::from_iter(saved.iter().map(String::as_str));
        // What runs after the start can use the values that were saved.
        let later = [of_node.as_slice(), &saved].concat();

        let (faults, fault_commands) = self.faults(&tables.fault, &later)?;
        let (session, of_calls) = self.session(&tables.client, &saved)?;
        let (clients, mut functions) = self.clients(tables, &of_node, &of_calls)?;
        let words = Words {
            at_start: &of_node,
            bootstrapped: &bootstrapped,
            later: &later,
        };
        let role_specs = self.role_specs(tables, &words)?;
        placeholders.urls = Vec::from_iter(role_specs.iter().map(shipped_role::around_address));
        // Nodes that are given only an index know each other by that.
        let is_given = |name| {
            placeholders.peer.has(name)
                || role_specs
                    .iter()
                    .any(|it| it.plain.has(name) || it.first.has(name))
        };
        placeholders.first_number = usize::from(is_given("number") || !is_given("index"));
        let fixed_ports = [node.port, node.peer_port].map(|it| it.map(u16::from));
        let (attached, hosts) = self.attached(&tables.attach)?;
        let least_nodes = self
            .positive(tables.cluster.least_nodes.as_ref())?
            .map(usize::from);
        // A host gives its statuses unasked, so its table has only promises.
        let status = tables.status.as_ref().filter(|_| !tables.is_only_hosted());
        let status = status.map(|it| self.status(it, &later)).transpose()?;
        Ok(Definition {
            copy: self.copy(tables, &name, &placeholders.folder, variants.chosen.clone()),
            name: match &variants.chosen {
                Some(variant) => format!("{name}-{variant}").leak(),
                None => name.leak(),
            },
            summary: (tables.summary.clone()).map_or("a system of your own", |summary| summary.leak()),
            variants: variants.all,
            variables,
            requirements: self.requirements(&tables.requires)?,
            writes_trace: node.trace,
            needs_own_addresses: node.own_address
                || is_shared
                || !placeholders.ports.is_empty()
                || fixed_ports != [None; 2],
            fixed_ports,
            waits_for_first: node.waits_for_first,
            directory: node
                .directory
                .as_ref()
                .map(|it| self.template(it, &of_node))
                .transpose()?,
            leader_in_refusal: self.optional_pattern(&tables.client.leader, &[], Pointer::parse)?,
            placeholders,
            attached,
            hosts,
            faults,
            fault_commands,
            roles: role_specs,
            bootstrap,
            setup,
            settle: self.settle(&tables.cluster.settle, &later)?,
            after_lost_majority: self.later_steps(
                "[cluster] after_lost_majority",
                &tables.cluster.after_lost_majority,
                &later,
            )?,
            role_for_steps: None,
            node_names: Vec::new(),
            can_be_attached: true,
            has_replicas: true,
            has_stable_leader: tables.run.stable_leader,
            ignores_sanitizers: tables.run.sanitizers == Some(false),
            named_faults: tables
                .run
                .named_faults
                .iter()
                .map(|it| &*it.clone().leak())
                .collect(),
            forbidden_logs: tables
                .run
                .forbidden_logs
                .iter()
                .map(|it| self.parse(it, |it| log_pattern(it)))
                .collect::<Result<_, _>>()?,
            alarms: (tables.run.alarms.iter())
                .map(|it| self.parse(it, |it| Ok(&*log_pattern(it)?.leak())))
                .collect::<Result<_, _>>()?,
            roles_call_each_other: false,
            works_in_background: false,
            url: (tables.cluster.url_scheme.clone()).map(|scheme| Url::plain(scheme.leak())),
            least_nodes,
            limits: [
                self.optional(&tables.cluster.start_limit, duration)?,
                self.optional(&tables.cluster.recovery_limit, duration)?,
            ],
            denials: self.denials(&tables.client)?,
            nodes: self.nodes(&tables.run, least_nodes)?,
            states_nodes: tables.run.nodes.is_some(),
            run_defaults: self.run_defaults(tables, &folder)?,
            image: node.image.as_ref().map(|image| located(image, &folder)),
            usual_version: None,
            version: self.optional_command(node.version.as_ref(), OF_DEFINITION)?,
            diagnostics: self.optional_command(node.diagnostics.as_ref(), &later)?,
            headers: session.others(self.headers(&tables.client.headers, &saved)?),
            session,
            authority: (tables.client.authority.as_ref())
                .map(|path| self.template(path, &[OF_DEFINITION, &["shared"]].concat()))
                .transpose()?,
            reads_locally: reads_locally(tables, &clients),
            clients,
            store: self.store(&tables.run, &mut functions)?,
            functions,
            maintenance: self.maintenance(tables)?,

            sum: (tables
                .checksum
                .as_ref()
                .map(|sum| self.sum_beside(status.as_ref(), sum, &later)))
            .transpose()?,
            status,
            changes: self.changes(tables, least_nodes, &later)?,
        })
    }

    /// The file's directory; for a copy, that of the original.
    fn folder(&self, tables: &toml_schema::Definition) -> PathBuf {
        let home = self.path.parent().unwrap_or(Path::new("."));
        let own = tables.folder.as_ref().map(|folder| folder.get_ref().as_path());
        own.map_or_else(|| home.to_owned(), |own| home.join(own))
    }

    fn name(&self, tables: &toml_schema::Definition) -> Result<String, String> {
        let stem = self.path.file_stem().unwrap_or_default().to_string_lossy();
        let (name, at) = match &tables.name {
            Some(name) => (name.get_ref().clone(), name.span()),
            None => match stem.to_lowercase().replace(['_', ' ', '.'], "-") {
                // A file may well be called `raft.toml`.
                name if crate::find(&name).is_some() && crate::check_name(&name).is_err() => {
                    (format!("my-{name}"), 0..0)
                }
                name => (name, 0..0),
            },
        };
        let advice = "Write it as name = \"...\" above all tables";
        crate::check_name(&name).map_err(|wrong| self.wrong(at, &format!("{wrong}. {advice}")))?;
        Ok(name)
    }

    /// Checks that the clients offer what other tables ask of them.
    fn check_clients_fit(&self, tables: &toml_schema::Definition, read: &Definition) -> Result<(), String> {
        if tables.run.durability.is_some()
            && read
                .functions
                .iter()
                .all(|(name, _)| *name != object::ORDERED_MAP.name)
        {
            return Err(self.wrong(
                0..0,
                "[run] durability is about the calls of [ordered-map], and there are none",
            ));
        }
        Ok(())
    }

    /// The text of the definition with these top-level keys set, so that it means the same in any directory.
    fn copy(
        &self,
        tables: &toml_schema::Definition,
        name: &str,
        folder: &str,
        variant: Option<String>,
    ) -> String {
        let mut keys = [
            (
                "name",
                tables.name.as_ref().map(Spanned::span),
                Some(name.to_owned()),
            ),
            (
                "folder",
                tables.folder.as_ref().map(Spanned::span),
                Some(folder.to_owned()),
            ),
            (
                "default_variant",
                tables.default_variant.as_ref().map(Spanned::span),
                variant,
            ),
        ];
        let mut copy = self.text.trim_start_matches('\u{feff}').to_owned();
        let mark = self.text.len() - copy.len();
        // From the end, so that the positions stay right.
        keys.sort_by_key(|(_, at, _)| std::cmp::Reverse(at.as_ref().map(|at| at.start)));
        for (key, at, value) in keys {
            match (at, value.map(toml::Value::from)) {
                (Some(at), Some(value)) => {
                    copy.replace_range(at.start - mark..at.end - mark, &value.to_string())
                }
                (None, Some(value)) => copy.insert_str(0, &format!("{key} = {value}\n")),
                (_, None) => {}
            }
        }
        copy
    }

    fn requirements(&self, tables: &[toml_schema::Requirement]) -> Result<Vec<Requirement>, String> {
        let read = |table: &toml_schema::Requirement| {
            Ok(Requirement {
                what: table.what.clone(),
                check: self.command(&table.check, OF_DEFINITION)?,
                install: self.template(&table.install, OF_DEFINITION)?,
            })
        };
        tables.iter().map(read).collect()
    }

    /// Checks the name of a variable or of a saved value. `taken` are the placeholders that there are.
    fn check_new_name(&self, name: &Text, taken: &[&str]) -> Result<(), String> {
        self.parse(name, |name| {
            if !template::is_name(name) {
                Err(format!(
                    "`{name}` can't be a placeholder: use lower-case letters, digits and `_`"
                ))
            } else if [
                OF_FIRST,
                FROM_ZERO,
                &[
                    call_client::CLIENT_NUMBER,
                    call_client::SEQUENCE,
                    call_client::KEY_NUMBER,
                ],
            ]
            .concat()
            .contains(&name.as_str())
                || name.ends_with("_url")
            {
                // Definitions that are older than these placeholders may use their names.
                Ok(())
            } else if taken.contains(&name.as_str()) || call_client::PLACEHOLDERS.contains(&name.as_str()) {
                Err(format!(
                    "there is a placeholder `{{{name}}}` already: use another name"
                ))
            } else {
                Ok(())
            }
        })
    }

    fn variable_names(&self) -> impl Iterator<Item = &str> {
        self.variables.keys().map(|name| name.get_ref().as_str())
    }

    /// Parses a text with these placeholders, and fills in the variables.
    fn expanded(&self, text: &str, words: &[&str]) -> Result<Template, String> {
        let names = Vec::from_iter(words.iter().copied().chain(self.variable_names()));
        Template::parse(text, &names)?.expand(|name| {
            let parsed = Template::parse(self.variables.get(name)?.get_ref(), words);
            Some(parsed.map_err(|wrong| format!("in the variable `{name}`: {wrong}")))
        })
    }

    fn template(&self, text: &Text, words: &[&str]) -> Result<Template, String> {
        self.parse(text, |text| self.expanded(text, words))
    }

    /// Fills in the variables of a text that is compared with answers, such as a pointer. Its placeholders are filled in at each
    /// use, and other braces stand for themselves.
    fn pattern(&self, text: &str, words: &[&str]) -> Result<String, String> {
        let text = fill_known(text, &|name| Some(self.variables.get(name)?.get_ref().clone()));
        let all = [OF_PEER, OF_NODE, OF_FIRST, call_client::PLACEHOLDERS].concat();
        let is_used = |name: &str| fill_known(&text, &|word| (word == name).then(String::new)) != text;
        match all.iter().find(|name| !words.contains(name) && is_used(name)) {
            Some(name) => Err(format!(
                "`{{{name}}}` has no value here; there are: {{{}}}",
                words.join("}, {")
            )),
            None => Ok(text),
        }
    }

    /// Parses a pointer or a condition that may be left out.
    fn optional_pattern<R>(
        &self,
        text: &Option<Text>,
        words: &[&str],
        parse: fn(&str) -> Result<R, String>,
    ) -> Result<Option<R>, String> {
        let read = |text| self.parse(text, |text: &String| parse(&self.pattern(text, words)?));
        text.as_ref().map(read).transpose()
    }

    /// A variable that is a word by itself becomes as many words as it has.
    fn command(&self, command: &Command, words: &[&str]) -> Result<Vec<Template>, String> {
        self.parse(command, |command| {
            let mut all = Vec::new();
            for word in &command.0 {
                let name = word.strip_prefix('{').and_then(|word| word.strip_suffix('}'));
                match name.and_then(|name| self.variables.get(name)) {
                    Some(text) => all.extend(template::words(text.get_ref())?),
                    None => all.push(word.clone()),
                }
            }
            if all.is_empty() {
                return Err("the command is empty".into());
            }
            all.iter().map(|word| self.expanded(word, words)).collect()
        })
    }

    fn optional_command(
        &self,
        command: Option<&Command>,
        words: &[&str],
    ) -> Result<Option<Vec<Template>>, String> {
        command.map(|command| self.command(command, words)).transpose()
    }

    /// The headers of every request. Their values may hold variables and saved values, and any other braces.
    fn headers(
        &self,
        texts: &BTreeMap<Text, Text>,
        saved: &[&str],
    ) -> Result<Vec<(HeaderName, Template)>, String> {
        let names = Vec::from_iter(saved.iter().copied().chain(self.variable_names()));
        let variable = |name: &str| Some(Ok(Template::lenient(self.variables.get(name)?.get_ref(), saved)));
        let read = |(name, value): (&Text, &Text)| {
            let name = self.header_name(name)?;
            let value = self.parse(value, |value| {
                HeaderValue::from_str(value).map_err(|error| error.to_string())?;
                Template::lenient(value, &names).expand(variable)
            })?;
            Ok((name, value))
        };
        texts.iter().map(read).collect()
    }

    fn header_name(&self, name: &Text) -> Result<HeaderName, String> {
        self.parse(name, |name| {
            name.parse::<HeaderName>().map_err(|error| error.to_string())
        })
    }

    fn path(&self, path: &Text, words: &[&str]) -> Result<Template, String> {
        let template = self.template(path, words)?;
        if !template.fill(|_, _| "x".into()).starts_with('/') {
            return Err(self.wrong(
                path.span(),
                "a path begins with `/`, as in \"/kv/{key}\"; Partita puts the node's address before it",
            ));
        }
        Ok(template)
    }
}

fn reads_locally(tables: &toml_schema::Definition, clients: &Clients) -> bool {
    match clients {
        Clients::Program(_) | Clients::SharedProgram(_) => tables.client.local_reads,
        Clients::Calls(calls) => calls
            .values()
            .any(|calls| calls.get("read").is_some_and(|it| it.ask.has("local"))),
    }
}

/// The name of an image, or the path of its archive from this folder.
fn located(image: &str, folder: &Path) -> String {
    match image.starts_with(['.', '/']) {
        true => folder.join(image).display().to_string(),
        false => image.to_owned(),
    }
}

fn log_pattern(text: &str) -> Result<String, String> {
    match regex::bytes::Regex::new(text) {
        Ok(pattern) if pattern.is_match(b"") => {
            Err("this pattern needs no text to match, so every log would fail".into())
        }
        Ok(_) => Ok(text.to_owned()),
        Err(error) => {
            let error = error.to_string();
            let why = error.rsplit("error: ").next().unwrap_or_default();
            Err(format!(
                "this is no regular expression ({why}); for the signs themselves, write them as in '\\[FATAL\\]'"
            ))
        }
    }
}

#[cfg(test)]
mod tests;
