//! Parses `[attach]` and `[fault.*]`: the nodes of a running cluster, and the commands that inject and heal faults.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use toml::Spanned;

use super::Source;
use crate::CommandFault;
use crate::definition::template::Template;
use crate::definition::toml_schema;

/// The user's faults, and for each what injects, heals and probes it.
type Faults = (&'static [CommandFault], Vec<[Vec<Template>; 3]>);

/// The address of each node, and the host name of those that have one.
type Attached = (Vec<(String, SocketAddr)>, BTreeMap<String, String>);

impl Source<'_> {
    pub(super) fn attached(&self, nodes: &BTreeMap<String, Spanned<String>>) -> Result<Attached, String> {
        let (mut addresses, mut hosts) = (Vec::new(), BTreeMap::new());
        for (name, text) in nodes {
            let (address, host) = self.parse(text, |text| crate::resolve(text))?;
            addresses.push((name.clone(), address));
            hosts.extend(host.map(|host| (name.clone(), host)));
        }
        Ok((addresses, hosts))
    }

    pub(super) fn faults(
        &self,
        tables: &BTreeMap<Spanned<String>, toml_schema::Fault>,
        words: &[&str],
    ) -> Result<Faults, String> {
        let (mut faults, mut commands) = (Vec::new(), Vec::new());
        for (name, fault) in tables {
            if !crate::is_kebab_case(name.get_ref()) {
                let message =
                    "a fault has a name of lower-case letters, digits and `-`, as in [fault.stop-container]";
                return Err(self.wrong(name.span(), message));
            }
            let summary = || format!("Runs `{}`.", fault.inject.get_ref().0.join(" "));
            faults.push(CommandFault {
                name: name.get_ref().clone().leak(),
                summary: fault.summary.clone().unwrap_or_else(summary).leak(),
            });
            commands.push([
                self.command(&fault.inject, words)?,
                self.command(&fault.heal, words)?,
                self.command(&fault.probe, words)?,
            ]);
        }
        Ok((faults.leak(), commands))
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use crate::definition::parse::read;

    const ATTACHED: &str = r#"
[attach]
n1 = "127.0.0.1:8000"

[fault.freeze-container]
inject = "docker pause {name}"
heal = "docker unpause {name}"
probe = "./is-paused {name}"

[register]
read = { get = "/{key}" }
write = { put = "/{key}", body = "{value}" }
"#;

    #[test]
    fn a_cluster_that_already_runs_needs_no_command() {
        let definition = read(Path::new("/home/me/kv.toml"), ATTACHED, None).unwrap();
        assert_eq!(
            definition.attached,
            [("n1".to_owned(), "127.0.0.1:8000".parse().unwrap())]
        );
        assert_eq!(definition.faults[0].name, "freeze-container");
        let calls_alone = ATTACHED.replace("[attach]\nn1 = \"127.0.0.1:8000\"", "");
        let definition = read(Path::new("kv.toml"), &calls_alone, None).unwrap();
        assert!(definition.attached.is_empty());
        assert!(
            definition
                .locate(None)
                .is_err_and(|why| why.contains("say how a node is started"))
        );
    }

    #[test]
    fn mistakes_are_reported_with_their_line() {
        for (right, wrong, line, message) in [
            ("127.0.0.1:8000", "localhost", 3, "expected a host and a port"),
            ("[attach]", "format = 2\n[attach]", 2, "format 1, and not 2"),
            ("fault.freeze", "fault.Freeze", 5, "a name of lower-case letters"),
            ("pause {name}", "pause {nam}", 6, "unknown placeholder `{nam}`"),
            ("probe = ", "prob = ", 8, "unknown field `prob`"),
        ] {
            let text = ATTACHED.replacen(right, wrong, 1);
            assert_ne!(text, ATTACHED, "{right}");
            let wrong = read(Path::new("kv.toml"), &text, None).err().unwrap_or_default();
            let expected = format!("kv.toml:{line}: ");
            assert!(
                wrong.starts_with(&expected) && wrong.contains(message),
                "{wrong:?}, not {expected}{message}"
            );
        }
    }
}
