//! Parses and validates a definition file. Errors name the line.

mod attached;
mod clients;
mod probes_and_admin;
mod run_defaults;

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};

use nix::sys::signal::Signal;
use partita_history::{duration, object};

use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use toml::Spanned;

use super::placeholders::{OF_NODE, OF_PEER, Placeholders};

use super::template::Template;
use super::toml_schema::{self, Command, Text};
use super::validated::{Clients, Definition, NodeSpec, Ready};

/// The default separator between peers.
const SEPARATOR: &str = ",";

/// Reads the definition in this text, which was found at this path.
///
/// # Errors
/// What is wrong with it: `mykv.toml:3: unknown field ...`.
pub(super) fn read(path: &Path, text: &str) -> Result<Definition, String> {
    let source = Source { path, text };
    let tables = toml_schema::Definition::parse(text).map_err(|error| {
        let mut message = error.message().trim_end().to_owned();
        // Serde's list of the top-level tables lacks those of objects.
        if message.contains("expected one of `format`") {
            message.extend(object::ALL.iter().map(|object| format!(", `{}`", object.name)));
        }
        source.wrong(error.span().unwrap_or_default(), &message)
    })?;
    source.definition(tables)
}

struct Source<'a> {
    path: &'a Path,
    text: &'a str,
}

impl Source<'_> {
    fn wrong(&self, at: Range<usize>, what: &str) -> String {
        let before = self.text.get(..at.start).unwrap_or(self.text);
        let line = before.matches('\n').count() + 1;
        format!("{}:{line}: {what}", self.path.display())
    }

    /// Parses a value of the file, and adds its line to any error.
    fn parse<T, R>(
        &self,
        what: &Spanned<T>,
        parse: impl FnOnce(&T) -> Result<R, String>,
    ) -> Result<R, String> {
        parse(what.get_ref()).map_err(|wrong| self.wrong(what.span(), &wrong))
    }

    /// The same for a text that may be left out.
    fn optional<R>(
        &self,
        text: &Option<Text>,
        parse: fn(&str) -> Result<R, String>,
    ) -> Result<Option<R>, String> {
        text.as_ref()
            .map(|text| self.parse(text, |text| parse(text)))
            .transpose()
    }

    fn definition(&self, tables: toml_schema::Definition) -> Result<Definition, String> {
        let stem = self.path.file_stem().unwrap_or_default().to_string_lossy();
        let (name, at) = match &tables.name {
            Some(name) => (name.get_ref().clone(), name.span()),
            None => (stem.to_lowercase().replace(['_', ' ', '.'], "-"), 0..0),
        };
        let advice = "Write it as name = \"...\" above all tables";
        crate::check_name(&name).map_err(|wrong| self.wrong(at, &format!("{wrong}. {advice}")))?;
        // The file's directory; for a copy, that of the original.
        let home = self.path.parent().unwrap_or(Path::new("."));
        let own = tables.folder.as_ref().map(|folder| folder.get_ref().as_path());
        let folder = own.map_or_else(|| home.to_owned(), |own| home.join(own));

        let node = &tables.node;
        let ports: Vec<String> = node.ports.iter().map(|port| port.get_ref().clone()).collect();
        let port_words: Vec<String> = ports.iter().map(|port| format!("{port}_port")).collect();
        for port in &node.ports {
            let name = port.get_ref();
            let is_word = !name.is_empty() && name.bytes().all(|b| b.is_ascii_lowercase() || b == b'_');
            if !is_word || name == "peer" {
                return Err(self.wrong(
                    port.span(),
                    "a port has a name of lower-case letters, as in ports = [\"gossip\"]",
                ));
            }
        }
        let further = port_words.iter().map(String::as_str);
        let of_peer: Vec<&str> = OF_PEER.iter().copied().chain(further).collect();
        let of_node = [of_peer.as_slice(), OF_NODE].concat();

        let peer = match &node.peers {
            Some(peer) => self.template(peer, &of_peer)?,
            None => Template::parse("{peer_address}", &of_peer)?,
        };
        // Such nodes talk to each other over the client port. Telling that traffic apart needs an address per node.
        let is_shared = peer.has("address") || peer.has("port");
        let placeholders = Placeholders {
            peer,
            separator: node.separator.as_deref().unwrap_or(SEPARATOR).to_owned(),
            ports,
            folder: folder.display().to_string(),
        };

        if node.command.is_none() && tables.attach.is_empty() {
            let message = "say how a node is started, as in [node] command = \"./server --port {port}\", or where the nodes of a \
                        cluster are that already runs, as in [attach] n1 = \"127.0.0.1:8000\"";
            return Err(self.wrong(0..0, message));
        }
        let (faults, fault_commands) = self.faults(&tables.fault, &of_node)?;
        let command = self.optional_command(node.command.as_ref(), &of_node)?;
        let plain = NodeSpec {
            command: command.unwrap_or_default(),
            environment: self.environment(&node.environment, &of_node)?,
            files: self.files(&node.files, &of_node)?,
            setup: self.optional_command(node.setup.as_ref(), &of_node)?,
        };
        let first = self.overridden(&plain, &tables.first, &of_node)?;
        let joining = tables.joining.as_ref();
        let joining = joining.map(|joining| self.overridden(&plain, joining, &of_node));

        let (clients, functions) = self.clients(&tables, &of_node)?;
        let reads_locally = match &clients {
            Clients::Program(_) => tables.client.local_reads,
            Clients::Http(calls) => calls.values().any(|calls| {
                let ask = calls.get("read").map(|read| &read.ask);
                ask.is_some_and(|ask| {
                    ask.path.has("local") || ask.body.as_ref().is_some_and(|body| body.has("local"))
                })
            }),
        };
        let ready = match &tables.ready {
            Some(ready) => Some(self.ready(ready, &of_node)?),
            None if tables.status.is_some() => None,
            None => Some(Ready::Port),
        };
        Ok(Definition {
            copy: self.copy(
                tables.name.is_none().then_some(&name),
                tables.folder.as_ref(),
                &folder,
            ),
            name: name.leak(),
            summary: tables
                .summary
                .map_or("a system of your own", |summary| summary.leak()),
            needs_own_addresses: is_shared || !placeholders.ports.is_empty(),
            placeholders,
            attached: self.attached(&tables.attach)?,
            faults,
            fault_commands,
            plain,
            first,
            joining: joining.transpose()?,
            found: self.optional_command(tables.cluster.setup.as_ref(), &of_node)?,
            limits: [
                self.optional(&tables.cluster.start_limit, duration)?,
                self.optional(&tables.cluster.recovery_limit, duration)?,
            ],
            nodes: self.nodes(&tables.run)?,
            run_defaults: self.run_defaults(&tables.run)?,
            stop_signal: self.optional(&node.stop, signal)?,
            version: self.optional_command(node.version.as_ref(), &["folder"])?,
            headers: self.headers(&tables.client.headers)?,
            clients,
            functions,
            reads_locally,
            ready,
            status: tables
                .status
                .map(|status| self.status(&status, &of_node))
                .transpose()?,
            sum: tables.checksum.map(|sum| self.sum(&sum, &of_node)).transpose()?,
            changes: self.changes(&tables.change, tables.joining.is_some(), &of_node)?,
        })
    }

    /// The text of the definition, changed so that it means the same in any directory.
    fn copy(&self, name: Option<&String>, folder: Option<&Spanned<PathBuf>>, at: &Path) -> String {
        let at = toml::Value::from(at.display().to_string());
        let name = name
            .map(|name| format!("name = \"{name}\"\n"))
            .unwrap_or_default();
        match folder {
            None => format!("{name}folder = {at}\n{}", self.text),
            Some(folder) => {
                let Range { start, end } = folder.span();
                format!("{name}{}{at}{}", &self.text[..start], &self.text[end..])
            }
        }
    }

    /// Applies `[first]` or `[joining]` to the settings of `[node]`.
    fn overridden(
        &self,
        plain: &NodeSpec,
        table: &toml_schema::NodeOverride,
        words: &[&str],
    ) -> Result<NodeSpec, String> {
        let command = self.optional_command(table.command.as_ref(), words)?;
        let setup = self.optional_command(table.setup.as_ref(), words)?;
        Ok(NodeSpec {
            command: command.unwrap_or_else(|| plain.command.clone()),
            environment: merged(&plain.environment, self.environment(&table.environment, words)?),
            files: merged(&plain.files, self.files(&table.files, words)?),
            setup: setup.or_else(|| plain.setup.clone()),
        })
    }

    fn template(&self, text: &Text, words: &[&str]) -> Result<Template, String> {
        self.parse(text, |text| Template::parse(text, words))
    }

    fn command(&self, command: &Command, words: &[&str]) -> Result<Vec<Template>, String> {
        let parse = |word: &String| Template::parse(word, words);
        self.parse(command, |command| command.0.iter().map(parse).collect())
    }

    fn optional_command(
        &self,
        command: Option<&Command>,
        words: &[&str],
    ) -> Result<Option<Vec<Template>>, String> {
        command.map(|command| self.command(command, words)).transpose()
    }

    fn environment(
        &self,
        texts: &BTreeMap<String, Text>,
        words: &[&str],
    ) -> Result<BTreeMap<String, Template>, String> {
        let read = |(name, text): (&String, &Text)| Ok((name.clone(), self.template(text, words)?));
        texts.iter().map(read).collect()
    }

    fn files(
        &self,
        texts: &BTreeMap<Spanned<String>, Text>,
        words: &[&str],
    ) -> Result<BTreeMap<String, Template>, String> {
        let read = |(name, text): (&Spanned<String>, &Text)| {
            let path = Path::new(name.get_ref());
            let is_inside = path
                .components()
                .all(|part| matches!(part, std::path::Component::Normal(_)));
            if !is_inside || name.get_ref().is_empty() {
                return Err(self.wrong(
                    name.span(),
                    "files are written to the node's own folder, {data}: give a path within it",
                ));
            }
            Ok((name.get_ref().clone(), self.template(text, words)?))
        };
        texts.iter().map(read).collect()
    }

    /// The headers of every request. The content type is JSON by default.
    fn headers(&self, texts: &BTreeMap<Spanned<String>, Spanned<String>>) -> Result<HeaderMap, String> {
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        for (name, value) in texts {
            let read =
                |name: &String| HeaderName::from_bytes(name.as_bytes()).map_err(|error| error.to_string());
            let name = self.parse(name, read)?;
            let read = |value: &String| HeaderValue::from_str(value).map_err(|error| error.to_string());
            headers.insert(name, self.parse(value, read)?);
        }
        Ok(headers)
    }

    fn path(&self, path: &Text, words: &[&str]) -> Result<Template, String> {
        if !path.get_ref().starts_with('/') {
            return Err(self.wrong(
                path.span(),
                "a path begins with `/`, as in \"/kv/{key}\"; Partita puts the node's address before it",
            ));
        }
        self.template(path, words)
    }
}

/// The number of a signal that a program can catch.
fn signal(name: &str) -> Result<i32, String> {
    let signal = name.parse().ok();
    let signal = signal.filter(|signal| !matches!(signal, Signal::SIGKILL | Signal::SIGSTOP));
    signal.map(|signal| signal as i32).ok_or_else(|| {
        format!("`{name}` does not ask a program to end: expected a signal, such as \"SIGINT\"")
    })
}

/// The first map, overridden by the second.
fn merged<T: Clone>(plain: &BTreeMap<String, T>, own: BTreeMap<String, T>) -> BTreeMap<String, T> {
    let mut merged = plain.clone();
    merged.extend(own);
    merged
}

#[cfg(test)]
mod tests {
    use super::*;

    const SMALLEST: &str = r#"
[node]
command = "./kv --port {port} --peers {peers}"

[register]
read = { get = "/{key}" }
write = { put = "/{key}", body = "{value}" }
"#;

    fn definition(text: &str) -> Result<Definition, String> {
        read(Path::new("/home/me/My_kv.toml"), text)
    }

    #[test]
    fn a_few_lines_are_enough() {
        let definition = definition(SMALLEST).unwrap();
        assert_eq!(definition.name, "my-kv");
        assert_eq!(definition.functions, [("register", &["read", "write"][..])]);
        assert!(!definition.needs_own_addresses && !definition.reads_locally && definition.status.is_none());
    }

    #[test]
    fn the_definitions_that_come_with_partita_can_be_read() {
        fn visit(folder: &Path, names: &mut Vec<&'static str>) {
            for entry in std::fs::read_dir(folder).unwrap() {
                let path = entry.unwrap().path();
                if path.is_dir() && !path.ends_with("runs") {
                    visit(&path, names);
                } else if path.extension().is_some_and(|extension| extension == "toml") {
                    let text = std::fs::read_to_string(&path).unwrap();
                    names.push(read(&path, &text).unwrap_or_else(|wrong| panic!("{wrong}")).name);
                }
            }
        }
        let mut names = Vec::new();
        visit(
            &Path::new(env!("CARGO_MANIFEST_DIR")).join("definitions"),
            &mut names,
        );
        names.sort_unstable();
        assert_eq!(
            names,
            [
                "etcd-gateway",
                "etcd-in-docker",
                "etcd-in-kubernetes",
                "ovsdb",
                "rabbitmq",
                "raft-by-http"
            ]
        );
    }

    #[test]
    fn a_copy_means_the_same_elsewhere() {
        for text in [
            SMALLEST.to_owned(),
            format!("name = \"my-kv\"\nfolder = \"build\"\n{SMALLEST}"),
        ] {
            let original = definition(&text).unwrap();
            let copy = read(Path::new("/runs/1/definition.toml"), &original.copy).unwrap();
            assert_eq!(copy.name, "my-kv");
            assert_eq!(copy.placeholders.folder, original.placeholders.folder);
            assert_eq!(copy.copy, original.copy, "and so does a copy of the copy");
        }
    }

    #[test]
    fn nodes_that_talk_over_the_port_for_clients_need_addresses_of_their_own() {
        let needs = |line: &str| {
            let text = SMALLEST.replace("[register]", &format!("{line}\n\n[register]"));
            definition(&text).unwrap().needs_own_addresses
        };
        assert!(needs("peers = \"{name}={address}\"") && needs("ports = [\"gossip\"]"));
        assert!(!needs("peers = \"{name}={peer_address}\""));
    }

    #[test]
    fn mistakes_are_reported_with_their_line_and_what_was_expected() {
        for (right, wrong, line, message) in [
            ("command =", "comand =", 3, "unknown field `comand`"),
            (
                "{port}",
                "{prot}",
                3,
                "unknown placeholder `{prot}`; there are: {name}, ",
            ),
            (
                "\"./kv --port {port} --peers {peers}\"",
                "7",
                3,
                "expected a command, as in",
            ),
            ("--peers {peers}", "'--peers", 3, "a quote (') is not closed"),
            (
                "[register]",
                "stop = \"SIGKILL\"\n[register]",
                5,
                "`SIGKILL` does not ask a program to end",
            ),
            (
                "[register]",
                "[cluster]\nstart_limit = \"90\"\n[register]",
                6,
                "expected a number and a unit",
            ),
            ("[register]", "[registr]", 5, "unknown field `registr`"),
            (
                "read =",
                "raed =",
                6,
                "a register has no `raed`; it has: read, write, cas",
            ),
            ("get = \"/{key}\"", "get = \"{key}\"", 6, "a path begins with `/`"),
            ("get = \"/{key}\"", "get = \"/\"", 6, "does not say which {key}"),
            (
                "get = \"/{key}\"",
                "get = \"/{key}\", value = \"value\"",
                6,
                "is not a JSON pointer",
            ),
            (
                "get = \"/{key}\"",
                "get = \"/{key}\", null = 4040",
                6,
                "4040 is not an HTTP status",
            ),
            ("get = \"/{key}\"", "", 6, "say one method and its path"),
            (", body = \"{value}\"", "", 7, "does not send its value"),
            (
                "\"{value}\"",
                "'{\"v\": \"{key}\", \"w\": {value}}'",
                7,
                "the body is not valid JSON",
            ),
        ] {
            let text = SMALLEST.replacen(right, wrong, 1);
            assert_ne!(text, SMALLEST, "{right}");
            let expected = format!("/home/me/My_kv.toml:{line}: ");
            let wrong = definition(&text).err().unwrap_or_default();
            assert!(
                wrong.starts_with(&expected) && wrong.contains(message),
                "{wrong:?}, not {expected}{message}"
            );
        }
        let unknown = definition(&SMALLEST.replace("[register]", "[registr]"))
            .err()
            .unwrap();
        assert!(
            unknown.contains("`change`, `register`, `write-once-register`"),
            "{unknown}"
        );
        let of_ours = read(Path::new("raft.toml"), SMALLEST).err().unwrap();
        assert!(
            of_ours.contains("such as my-raft. Write it as name = "),
            "{of_ours}"
        );
    }
}
