//! A node behind the agent on a host. Commands and files are made for the controller's machine, so their paths are translated.
//!
//! | on the controller | in the agent's directory |
//! |---|---|
//! | the run directory | `run` |
//! | this program | the agent's own |
//! | a program that the user gave | `programs/NUMBER/NAME`, copied |
//! | a command's working directory elsewhere | `folder`, with copies of the files in it that the command names |
//!
//! All other paths stay as they are.

use std::collections::BTreeSet;
use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Component, Path, PathBuf};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tar::{Builder, Header};

use super::Host;
use crate::channel::Topic;
use crate::disk::DATA;
use crate::node::{CommandSpec, Node, OsError, Request, Response};

#[derive(Debug)]
pub(crate) struct RemoteNode {
    host: Host,
    /// The run directory, and the node's folder within it.
    run: PathBuf,
    folder: PathBuf,
    /// This program, and then those to copy.
    programs: Vec<PathBuf>,
    copied: Mutex<BTreeSet<PathBuf>>,
}

impl RemoteNode {
    /// Starts the agent's channel, and begins to copy the node's log into its folder here.
    pub(crate) fn new(host: &Host, run: &Path, name: &str, programs: &[PathBuf]) -> io::Result<RemoteNode> {
        let folder = Path::new("nodes").join(name);
        fs::create_dir_all(run.join(&folder).join(DATA))?;
        let log = OpenOptions::new()
            .create(true)
            .append(true)
            .open(run.join(&folder).join("node.log"))?;
        host.agent
            .channel
            .on(Topic::Log, move |_, bytes| drop((&log).write_all(&bytes)));
        host.agent.channel.start();
        Ok(RemoteNode {
            host: host.clone(),
            run: run.to_owned(),
            folder,
            programs: programs.to_vec(),
            copied: Mutex::default(),
        })
    }

    /// The quickest of a few requests.
    pub(crate) fn round_trip(&self) -> Duration {
        let time = |_| {
            let began = Instant::now();
            let _ = self.handle(Request::state {});
            began.elapsed()
        };
        (0..5).map(time).min().unwrap_or_default()
    }

    fn there(&self, path: impl AsRef<Path>) -> String {
        self.host.machine.directory.join(path).display().to_string()
    }

    fn translate_text(&self, text: &str) -> String {
        text.replace(&*self.run.to_string_lossy(), &self.there("run"))
    }

    fn translate(&self, spec: CommandSpec) -> io::Result<CommandSpec> {
        let is_elsewhere = |directory: &&Path| {
            !directory.starts_with(&self.run) && !directory.starts_with(&self.host.machine.directory)
        };
        let folder = spec.directory.as_deref().filter(is_elsewhere);
        let word = |word: &str| self.translate_word(word, folder);
        let environment = spec
            .env
            .iter()
            .map(|(name, value)| Ok((name.clone(), word(value)?)));
        Ok(CommandSpec {
            program: word(&spec.program.to_string_lossy())?.into(),
            args: spec
                .args
                .iter()
                .map(|argument| word(argument))
                .collect::<io::Result<_>>()?,
            env: environment.collect::<io::Result<_>>()?,
            directory: spec.directory.as_ref().map(|directory| match folder {
                Some(_) => self.there("folder").into(),
                None => self.translate_text(&directory.to_string_lossy()).into(),
            }),
            other: spec
                .other
                .clone()
                .map(|other| self.translate(*other).map(Box::new))
                .transpose()?,
            ..spec
        })
    }

    fn translate_word(&self, word: &str, folder: Option<&Path>) -> io::Result<String> {
        let path = Path::new(word);
        match self.programs.iter().position(|program| program == path) {
            Some(0) => return Ok(self.host.machine.program.display().to_string()),
            Some(number) if path.is_absolute() => {
                let name = path.file_name().unwrap_or_default();
                return self.copy(path, Path::new("programs").join(number.to_string()).join(name));
            }
            _ => {}
        }
        let file = folder
            .map(|folder| folder.join(path))
            .filter(|file| file.is_file() && !file.starts_with(&self.run));
        let within = file
            .as_ref()
            .zip(folder)
            .and_then(|(file, folder)| file.strip_prefix(folder).ok());
        let within = within.filter(|within| !within.components().any(|part| part == Component::ParentDir));
        let Some((within, file)) = within.zip(file.as_ref()) else {
            return Ok(self.translate_text(word));
        };
        let to = Path::new("folder").join(within);
        for module in partita_target::internal::script_modules::with_modules(file.clone()) {
            self.copy(&module, to.with_file_name(module.file_name().unwrap_or_default()))?;
        }
        // A relative path means the same there, and may not be meant as a path at all.
        Ok(if path.is_relative() {
            word.to_owned()
        } else {
            self.there(to)
        })
    }

    /// Copies a file once, and returns its path there.
    fn copy(&self, file: &Path, to: PathBuf) -> io::Result<String> {
        let mut copied = self.copied.lock();
        if !copied.contains(&to) {
            self.upload(|archive| archive.append_path_with_name(file, &to))?;
            copied.insert(to.clone());
        }
        Ok(self.there(to))
    }

    fn upload(&self, fill: impl FnOnce(&mut Builder<Vec<u8>>) -> io::Result<()>) -> io::Result<()> {
        let mut archive = Builder::new(Vec::new());
        archive.sparse(false);
        fill(&mut archive)?;
        let sent = self
            .host
            .agent
            .channel
            .call_bytes(Topic::Files, &archive.into_inner()?);
        sent.map_err(io::Error::other)
    }

    /// Adds what is at this path within the run directory, if anything is. Paths in text files are translated.
    fn append(&self, archive: &mut Builder<Vec<u8>>, path: &Path) -> io::Result<()> {
        let (here, there) = (self.run.join(path), Path::new("run").join(path));
        let Ok(metadata) = here.symlink_metadata() else {
            return Ok(());
        };
        let mut header = Header::new_gnu();
        header.set_metadata(&metadata);
        header.set_mode(metadata.permissions().mode());
        if metadata.is_dir() {
            archive.append_data(&mut header, there, io::empty())?;
            fs::read_dir(here)?.try_for_each(|entry| self.append(archive, &path.join(entry?.file_name())))
        } else if metadata.is_symlink() {
            archive.append_link(
                &mut header,
                there,
                self.translate_text(&here.read_link()?.to_string_lossy()),
            )
        } else if metadata.is_file() {
            let bytes = match String::from_utf8(fs::read(here)?) {
                Ok(text) if !text.contains('\0') => self.translate_text(&text).into_bytes(),
                Ok(binary) => binary.into_bytes(),
                Err(binary) => binary.into_bytes(),
            };
            header.set_size(bytes.len() as u64);
            archive.append_data(&mut header, there, &bytes[..])
        } else {
            Ok(())
        }
    }
}

impl Node for RemoteNode {
    fn handle(&self, request: Request) -> Result<Response, String> {
        let translate = |spec| {
            self.translate(spec)
                .map_err(|error| format!("can't copy its files: {error}"))
        };
        let data = self.folder.join(DATA);
        let request = match request {
            Request::start { spec } => Request::start {
                spec: translate(spec)?,
            },
            Request::set_command { spec } => Request::set_command {
                spec: translate(spec)?,
            },
            Request::output_of { spec } => {
                let spec = translate(spec);
                // A setup command may still build these files anew.
                self.copied.lock().clear();
                Request::output_of { spec: spec? }
            }
            Request::run_beside { spec, timeout } => Request::run_beside {
                spec: translate(spec)?,
                timeout,
            },
            Request::fetch_files {} => {
                let paths = [&data, Path::new("shared")];
                let sent =
                    self.upload(|archive| paths.iter().try_for_each(|path| self.append(archive, path)));
                return Ok(Response::fetch_files(sent.map_err(OsError::from)));
            }
            Request::delete_data {} => {
                let here = self.run.join(data);
                let emptied = fs::remove_dir_all(&here).and_then(|()| fs::create_dir(&here));
                emptied.map(|()| request).map_err(|error| error.to_string())?
            }
            Request::data_path {} => return Ok(Response::data_path(None)),
            request => request,
        };
        self.host.agent.channel.call(Topic::Node, &request)
    }

    fn why_lost(&self) -> Option<String> {
        Some(format!(
            "on {}: {}",
            self.host.destination,
            self.host.agent.why_lost()?
        ))
    }

    fn disturbance(&self) -> Option<String> {
        self.host.agent.channel.stall()
    }

    fn dismiss(&self) {
        self.host.agent.dismiss();
    }
}
