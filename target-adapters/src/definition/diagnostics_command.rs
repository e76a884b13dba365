//! Gives the harness the command of `[node] diagnostics`, with the placeholders of a node filled in.

use std::fmt;
use std::panic::RefUnwindSafe;

use partita_target::NodeCommand;

use super::DefinedTarget;
use super::template::Template;
use crate::{Node, ProcessEnv};

impl NodeCommand for DefinedTarget {
    fn expanded(&self, cluster: &[Node], node: &Node) -> (Vec<String>, ProcessEnv) {
        let command = self.definition.diagnostics.as_deref().unwrap_or_default();
        self.for_harness(command, cluster, node)
    }
}

impl DefinedTarget {
    pub(super) fn for_harness(
        &self,
        command: &[Template],
        cluster: &[Node],
        node: &Node,
    ) -> (Vec<String>, ProcessEnv) {
        let spec = self.command_spec(command, cluster, node);
        let process_env = ProcessEnv {
            directory: Some(spec.folder),
            environment: spec.environment,
            ..ProcessEnv::default()
        };
        (spec.words, process_env)
    }
}

// `TargetFacts` is `Debug` and unwind safe, so what it refers to has to be. The command only reads the target's state.
impl RefUnwindSafe for DefinedTarget {}

impl fmt::Debug for DefinedTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.definition.name)
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::Target;
    use crate::definition::parse::read;

    fn target(line: &str) -> Result<DefinedTarget, String> {
        let text = format!(
            "[node]\ncommand = './kv'\nenvironment = {{ NODE = '{{name}}' }}\n{line}\n[client]\ncommand = './client'"
        );
        read(Path::new("/home/me/kv.toml"), &text, None).map(DefinedTarget::new)
    }

    #[test]
    fn the_command_has_the_placeholders_folder_and_environment_of_its_node() {
        let cluster = crate::tests::cluster();
        let with = target("diagnostics = '/bin/dump {address} {data}/db'").unwrap();
        with.attach(&cluster[1], Path::new("/runs/1/n2"));
        let (words, process_env) = with.facts().diagnostics.unwrap().expanded(&cluster, &cluster[1]);
        assert_eq!(words, ["/bin/dump", "10.0.0.2:8000", "/runs/1/n2/db"]);
        assert_eq!(process_env.directory.as_deref(), Some(Path::new("/home/me")));
        assert_eq!(process_env.environment["NODE"], "n2");

        assert!(target("").unwrap().facts().diagnostics.is_none());
        let wrong = target("diagnostics = 'dump {adress}'").unwrap_err();
        assert!(wrong.contains("kv.toml:4: unknown placeholder"), "{wrong}");
    }
}
