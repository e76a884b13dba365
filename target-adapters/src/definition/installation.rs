//! Finds the software that a definition needs, or says how to install it. Nothing is ever downloaded.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use super::spawn_command::CommandSpec;
use super::template::Template;
use super::validated::{Definition, NodeSpec, Requirement, RoleSpec};
use crate::server_launcher_common::process;
use crate::{DEFAULT_LIMIT, Options, ProcessEnv, Program, TargetFacts, executable};

/// Partita's folder for data of the user's, by the XDG base directory specification.
pub(super) fn data_home() -> Option<PathBuf> {
    let set = |name| {
        std::env::var_os(name)
            .map(PathBuf::from)
            .filter(|path| path.is_absolute())
    };
    let data = set("XDG_DATA_HOME").or_else(|| Some(std::env::home_dir()?.join(".local/share")));
    Some(data?.join("partita"))
}

/// Whether a file is meant to be run by this program, which has these arguments, and not in its place.
fn is_script_for(program: &Path, arguments: &[String], file: &Path) -> bool {
    const OF_SCRIPTS: [&str; 9] = ["py", "js", "mjs", "ts", "rb", "pl", "php", "sh", "jar"];
    let has = |path: &Path, extension: &str| path.extension().is_some_and(|it| it == extension);
    let is_like_argument = OF_SCRIPTS
        .iter()
        .any(|it| has(file, it) && !has(program, it) && arguments.iter().any(|word| has(word.as_ref(), it)));
    // `python3.12` and `python` are the same interpreter.
    let name = |path: &Path| {
        let name = path.file_name()?.to_str()?;
        Some(
            name.trim_end_matches(|it: char| it == '.' || it.is_ascii_digit())
                .to_owned(),
        )
    };
    let mut start = Vec::new();
    // A file that can't be read is reported by the check that follows.
    let _ = File::open(file).and_then(|it| it.take(256).read_to_end(&mut start));
    let start = String::from_utf8_lossy(&start);
    let shebang = start.strip_prefix("#!").and_then(|it| it.lines().next());
    let mut words = shebang.unwrap_or_default().split_whitespace();
    // A wrapper that stands in for a shell is a script of that shell, too.
    let is_shell = name(program).is_some_and(|it| ["sh", "bash", "env"].contains(&&*it));
    is_like_argument || !is_shell && words.any(|it| name(it.as_ref()) == name(program))
}

/// The folder `{installation}`. It need not exist.
pub(super) fn folder(name: &str) -> String {
    let chosen = std::env::var_os("PARTITA_INSTALLATIONS").and_then(|path| std::path::absolute(path).ok());
    let all = chosen.or_else(|| Some(data_home()?.join("installations")));
    all.unwrap_or_else(|| "/opt".into())
        .join(name)
        .display()
        .to_string()
}

/// Checks the key `installation`.
pub(super) fn name(text: &str) -> Result<String, String> {
    match crate::is_kebab_case(text) {
        true => Ok(text.to_owned()),
        false => Err("an installation has a name of lower-case letters, digits and `-`".into()),
    }
}

impl Definition {
    /// The installation's folder of programs, if the definition says what to install.
    fn programs(&self) -> Option<PathBuf> {
        let folder = Path::new(&self.placeholders.installation).join("bin");
        (!self.requirements.is_empty() && folder.is_dir()).then_some(folder)
    }

    /// The environment in which commands find the installation's programs first.
    pub(super) fn search_path(&self) -> BTreeMap<String, String> {
        let rest = std::env::var("PATH")
            .map(|rest| format!(":{rest}"))
            .unwrap_or_default();
        let path = self
            .programs()
            .map(|first| ("PATH".to_owned(), format!("{}{rest}", first.display())));
        path.into_iter().collect()
    }

    /// Resolves a command's program: a path against the definition's folder, and a name in the installation.
    pub(super) fn resolve_program(&self, mut words: Vec<String>) -> Vec<String> {
        if let Some(program) = words.first_mut() {
            let path = match program.contains('/') {
                true => Some(Path::new(&self.placeholders.folder).join(&*program)),
                false => (self.programs().map(|folder| folder.join(&*program))).filter(|path| path.is_file()),
            };
            if let Some(path) = path {
                *program = path.display().to_string();
            }
        }
        words
    }

    /// A definition with calls alone is for `--attach`.
    pub(super) fn check_has_nodes(&self) -> Result<(), String> {
        if self.attached.is_empty()
            && self
                .roles
                .iter()
                .any(|role| role.plain.command.is_empty() && role.target.is_none())
        {
            let message = "say how a node is started, as in [node] command = \"./server --port {port}\", or name the nodes of a \
                           cluster that already runs, with --attach or as in [attach] n1 = \"127.0.0.1:8000\"";
            return Err(message.into());
        }
        Ok(())
    }

    pub(super) fn version_command(&self) -> Option<(Vec<String>, ProcessEnv)> {
        let known = |word: &Template| word.try_fill(|name| self.placeholders.of_definition(name));
        let words = self.version.as_ref()?.iter().filter_map(known).collect();
        let process_env = ProcessEnv {
            directory: Some(PathBuf::from(&self.placeholders.folder)),
            environment: self.search_path(),
            ..ProcessEnv::default()
        };
        Some((self.resolve_program(words), process_env))
    }

    /// The `setup` of these nodes, if neither it nor their environment refers to a node or a cluster.
    pub(super) fn build_command(&self, spec: &NodeSpec) -> Option<CommandSpec> {
        let known = |word: &Template| word.try_fill(|name| self.placeholders.of_definition(name));
        let words = spec.setup.as_ref()?.iter().map(known).collect::<Option<_>>()?;
        let mut environment = self.search_path();
        for (name, text) in &spec.environment {
            environment.insert(name.clone(), known(text)?);
        }
        Some(CommandSpec {
            words: self.resolve_program(words),
            environment,
            folder: PathBuf::from(&self.placeholders.folder),
        })
    }

    /// The program of the nodes, which `binary` replaces.
    pub(super) fn locate(&self, binary: Option<&Path>) -> Result<Program, String> {
        self.check_has_nodes()?;
        let folder = &self.placeholders.folder;
        if !Path::new(folder).is_dir() {
            return Err(format!(
                "the folder `{folder}` of the definition does not exist: correct `folder` in it. \
                 For a run from another machine, `partita new NAME --from TARGET` writes the files of a shipped definition"
            ));
        }
        let known = |word: &Template| word.try_fill(|name| self.placeholders.of_definition(name));
        let role = self.first_own_role();
        let named = role.plain.command.first().and_then(known);
        let own = self
            .resolve_program(vec![named.clone().unwrap_or_default()])
            .remove(0);
        let path = binary.map_or_else(|| PathBuf::from(&own), Path::to_owned);
        if let Some(binary) = binary {
            if self.image.is_some() {
                return Err("the nodes run an image: change `image` in the definition instead".into());
            }
            let arguments = Vec::from_iter(role.plain.command.iter().skip(1).filter_map(known));
            if is_script_for(Path::new(&own), &arguments, binary) {
                return Err(format!(
                    "`{}` is a script, but it would replace the first word of the nodes' command, which is the interpreter `{own}`: \
                     make the scripts executable, and begin the command with the script",
                    binary.display()
                ));
            }
            executable::check(binary)?;
        }
        let ask = |command: &[Template]| {
            let mut words = self.resolve_program(command.iter().filter_map(known).collect());
            if words[0] == own {
                words[0] = path.display().to_string();
            }
            self.run(&words)
        };
        let lacks = |needed: &Requirement| Some(self.how_to_install(needed, &ask(&needed.check).err()?));
        let lacking = Vec::from_iter(self.requirements.iter().filter_map(lacks));
        if !lacking.is_empty() {
            return Err(lacking.join("\n"));
        }
        let shipped = self.roles.iter().filter_map(|role| role.target);
        let shipped = shipped.map(|target| target.locate(&Options::default()));
        let shipped = shipped.collect::<Result<Vec<_>, _>>()?;
        if let Some(image) = &self.image {
            return Ok(Program {
                path,
                version: image.clone(),
            });
        }
        // A setup command may be what builds the program.
        let specs = [&role.plain, &role.first, &self.roles[0].first];
        let is_built = own.contains('/') && specs.iter().any(|spec| spec.setup.is_some());
        if named.is_some() && !is_built {
            executable::check(&path)?;
        }
        let version = match &self.version {
            Some(command) => {
                let printed = ask(command).map_err(|why| format!("the version command {why}"))?;
                let line = printed.lines().map(str::trim).find(|line| !line.is_empty());
                line.ok_or("the version command printed nothing")?.to_owned()
            }
            None => self
                .usual_version
                .map_or_else(|| path.display().to_string(), str::to_owned),
        };
        let path = shipped
            .first()
            .filter(|_| role.target.is_some())
            .map_or(path, |it| it.path.clone());
        let versions = [version]
            .into_iter()
            .chain(shipped.into_iter().map(|it| it.version));
        let version = Vec::from_iter(versions).join(" with ");
        Ok(Program { path, version })
    }

    /// The first role that runs a program of the user's, if any does.
    pub(super) fn first_own_role(&self) -> &RoleSpec {
        let is_job = |at: usize| self.placeholders.roles.get(at).is_some_and(crate::Role::is_job);
        let own = (0..self.roles.len()).find(|&at| self.roles[at].target.is_none() && !is_job(at));
        &self.roles[own.unwrap_or(0)]
    }

    /// The longest of a limit among the shipped targets that are roles, and at least the usual one.
    pub(super) fn slowest(&self, limit: fn(TargetFacts<'_>) -> Duration) -> Duration {
        let shipped = self.roles.iter().filter_map(|role| role.target);
        shipped
            .map(|it| limit(it.facts()))
            .fold(DEFAULT_LIMIT, Duration::max)
    }

    fn how_to_install(&self, needed: &Requirement, why: &str) -> String {
        let value = |name: &str, _| {
            let value = self.placeholders.of_definition(name).unwrap_or_default();
            shlex::try_quote(&value).unwrap_or_default().into_owned().into()
        };
        let (name, what, install) = (self.name, &needed.what, needed.install.fill(value));
        let why = why.lines().next().unwrap_or_default();
        format!("`{name}` needs {what} ({why}). To install it:\n  {install}")
    }

    /// What a command prints.
    fn run(&self, words: &[String]) -> Result<String, String> {
        let name = words.join(" ");
        let mut command = process(words);
        command
            .current_dir(&self.placeholders.folder)
            .envs(self.search_path());
        let output = command.stdin(Stdio::null()).output();
        let output = output.map_err(|error| format!("`{name}` can't be run: {error}"))?;
        let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat())
            .trim()
            .to_owned();
        match output.status.success() {
            true => Ok(printed),
            false => Err(format!("`{name}` ended with {}\n{printed}", output.status)
                .trim()
                .to_owned()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_does_not_replace_its_interpreter_but_a_wrapper_may() {
        let folder = tempfile::tempdir().unwrap();
        for (command, file, text, expected) in [
            ("python3 -S store.py", "newer.py", "", true),
            ("python3.12 -m store", "newer", "#!/usr/bin/env python3\n", true),
            ("java -jar store.jar", "newer.jar", "", true),
            ("python3 store.py", "wrapper.sh", "#!/bin/sh\n", false),
            (
                "./store.py --plugin more.py",
                "newer.py",
                "#!/usr/bin/env python3\n",
                false,
            ),
            ("sh -c store", "wrapper", "#!/bin/sh\n", false),
        ] {
            let (file, words) = (
                folder.path().join(file),
                Vec::from_iter(command.split(' ').map(String::from)),
            );
            std::fs::write(&file, text).unwrap();
            assert_eq!(
                is_script_for(words[0].as_ref(), &words[1..], &file),
                expected,
                "{command}"
            );
        }
    }
}
