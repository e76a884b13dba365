//! `partita new NAME`: creates a sample system to start from. Its files are in `harness/templates/`.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::PathBuf;

use anyhow::Context;
use partita_checker::Verdict;

use super::{Failure, print};
use crate::failure::usage;
use crate::program;

/// Arguments of `new`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The folder to create; its name is the name of the system, as in `mykv`
    folder: PathBuf,
    /// The language of the server; with `shell`, it is in Python, and the client is a shell script that calls curl
    #[arg(long, value_enum, default_value_t)]
    language: Language,
}

#[derive(Clone, Copy, Default, clap::ValueEnum)]
enum Language {
    #[default]
    Python,
    Go,
    Node,
    Rust,
    Shell,
}

/// The name of a file, and its text.
type Template = (&'static str, &'static str);

macro_rules! template {
    ($folder:literal, $file:literal) => {
        (
            $file,
            include_str!(concat!("../../templates/", $folder, "/", $file)),
        )
    };
}

impl Language {
    /// The definition, the server, and what else is needed.
    fn templates(self) -> &'static [Template] {
        match self {
            Language::Python => &[
                template!("python", "definition.toml"),
                template!("python", "server.py"),
            ],
            Language::Go => &[template!("go", "definition.toml"), template!("go", "server.go")],
            Language::Node => &[
                template!("node", "definition.toml"),
                template!("node", "server.mjs"),
            ],
            Language::Rust => &[
                template!("rust", "definition.toml"),
                template!("rust", "server.rs"),
            ],
            Language::Shell => &[
                template!("shell", "definition.toml"),
                template!("python", "server.py"),
                template!("shell", "client.sh"),
            ],
        }
    }
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    let folder = &arguments.folder;
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    partita_targets::check_name(&name).map_err(|wrong| usage!(wrong))?;
    let definition = folder.join(format!("{name}.toml"));
    let templates = arguments.language.templates();
    let files: Vec<_> = templates
        .iter()
        .map(|&(file, text)| match file {
            "definition.toml" => (definition.clone(), text),
            file => (folder.join(file), text),
        })
        .collect();
    if let Some((path, _)) = files.iter().find(|(path, _)| path.symlink_metadata().is_ok()) {
        return Err(usage!("`{}` exists already; nothing was written", path.display()));
    }
    let write = || {
        fs::create_dir_all(folder)?;
        files
            .iter()
            .try_for_each(|(path, text)| File::create_new(path)?.write_all(text.as_bytes()))
    };
    write()
        .with_context(|| format!("`{}` can't be written", folder.display()))
        .map_err(Failure::Usage)?;
    let definition = definition.display().to_string();
    let run = ["run", &definition, "--nodes", "3", "--time-limit", "15s"].map(str::to_owned);
    print(&format!(
        "{} is a key-value server with a bug. This finds it:\n  {}\n\
         Then change the line below THE BUG as it says, and run it again. What comes next: docs/your-own-system.md\n",
        files[1].0.display(),
        program::command(&run),
    ));
    Ok(Verdict::Valid)
}
