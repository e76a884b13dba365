//! Nodes from a container image, without an engine. The image is unpacked into memory, and each node gets a root of its own on
//! top of it. All mounts are in the sandbox, and end with it.

mod archive;

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};
use nix::sys::memfd::{MFdFlags, memfd_create};

use self::archive::Archive;
use crate::containers::Cli;
use crate::node::Root;

/// The `PATH` that engines set if the image has none.
const SEARCH_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// A container image that is ready to be unpacked.
#[derive(Debug)]
pub struct Image {
    archive: Archive,
}

impl Image {
    /// Opens the archive at an absolute path, or has the local engine save the image of this name. Nothing is pulled.
    ///
    /// # Errors
    /// When there is no such image, or it is for another processor.
    pub fn open(name: &str) -> Result<Image, String> {
        let file = match Path::new(name).is_absolute() {
            true => File::open(name).map_err(|error| error.to_string()),
            false => save("docker", name).or_else(|docker| {
                save("podman", name).map_err(|podman| {
                    format!(
                        "{docker}; {podman}. Pull it first, or name an archive by a path such as ./image.tar"
                    )
                })
            }),
        };
        let archive = file.and_then(|file| Archive::read(file).map_err(|error| error.to_string()));
        Ok(Image {
            archive: archive.map_err(|why| format!("the image `{name}` can't be used: {why}"))?,
        })
    }

    /// The start of its id, as engines show it.
    pub fn id(&self) -> &str {
        &self.archive.id
    }

    /// Unpacks it below `at`, and makes a root for each list of folders. These are at the same paths within it.
    pub(crate) fn mount(&self, at: &Path, visible: &[Vec<PathBuf>]) -> io::Result<(Mounted, Vec<Root>)> {
        let (none, layers) = (None::<&str>, at.join("layers"));
        fs::create_dir(at)?;
        let mounted = Mounted(at.to_owned());
        mount(Some("tmpfs"), at, Some("tmpfs"), MsFlags::empty(), none)?;
        fs::create_dir(&layers)?;
        within(&layers, || self.archive.unpack())?;
        let (settings, mut roots) = (&self.archive.settings, Vec::new());
        let directory = Path::new("/").join(settings.working_dir.as_deref().unwrap_or_default());
        // Only the machine's root may set the usual attributes, without which a directory can't be removed and made again.
        let is_machines_root = fs::read_to_string("/proc/self/uid_map")?.contains(&u32::MAX.to_string());
        let attributes = if is_machines_root { "" } else { ",userxattr" };
        for (node, folders) in visible.iter().enumerate() {
            let [root, ..] = ["root", "changes", "work"].map(|name| {
                let path = at.join(format!("{name}{node}"));
                fs::create_dir(&path).map(|()| path)
            });
            let root = root?;
            // Relative paths, as the options have no quoting.
            let options = format!("lowerdir=layers,upperdir=changes{node},workdir=work{node}{attributes}");
            in_own_thread(|| {
                std::env::set_current_dir(at)?;
                Ok(mount(
                    Some("overlay"),
                    &root,
                    Some("overlay"),
                    MsFlags::empty(),
                    Some(options.as_str()),
                )?)
            })?;
            let sources = Vec::from_iter(
                ["/dev", "/proc", "/sys"]
                    .map(PathBuf::from)
                    .into_iter()
                    .chain(folders.iter().cloned()),
            );
            let targets = within(&root, || {
                fs::create_dir_all(&directory)?;
                fs::create_dir_all("/tmp")?;
                let resolved = sources
                    .iter()
                    .map(|path| fs::create_dir_all(path).and_then(|()| path.canonicalize()));
                resolved.collect::<io::Result<Vec<_>>>()
            })?;
            for (source, target) in sources.iter().zip(targets) {
                let target = root.join(target.strip_prefix("/").unwrap_or(&target));
                mount(
                    Some(source),
                    &target,
                    none,
                    MsFlags::MS_BIND | MsFlags::MS_REC,
                    none,
                )?;
            }
            let variables = settings
                .env
                .iter()
                .flatten()
                .filter_map(|variable| variable.split_once('='));
            let variables = [("PATH", SEARCH_PATH), ("HOME", "/root")]
                .into_iter()
                .chain(variables);
            let environment = variables
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect();
            roots.push(Root {
                path: root,
                environment,
                directory: directory.clone(),
            });
        }
        Ok((mounted, roots))
    }
}

/// Dropping it unmounts an image, and removes its folder.
#[derive(Debug)]
pub(crate) struct Mounted(PathBuf);

impl Drop for Mounted {
    fn drop(&mut self) {
        let _ = umount2(&self.0, MntFlags::MNT_DETACH);
        let _ = fs::remove_dir(&self.0);
    }
}

fn in_memory() -> io::Result<File> {
    Ok(memfd_create("image", MFdFlags::MFD_CLOEXEC)?.into())
}

fn save(engine: &str, name: &str) -> Result<File, String> {
    let saved = in_memory().and_then(|file| {
        let mut save = Cli::new(engine, None).command(&["image", "save", "--", name]);
        Ok((
            save.stdin(Stdio::null()).stdout(file.try_clone()?).output()?,
            file,
        ))
    });
    match saved.map_err(|error| format!("can't run `{engine}`: {error}"))? {
        (output, file) if output.status.success() => Ok(file),
        (output, _) => Err(format!(
            "`{engine}` said: {}",
            String::from_utf8_lossy(&output.stderr).trim()
        )),
    }
}

/// Works in a thread whose root is this folder, so that no path or link of an image leads out of it.
fn within<T: Send>(root: &Path, work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
    in_own_thread(|| {
        std::os::unix::fs::chroot(root)?;
        std::env::set_current_dir("/")?;
        work()
    })
}

/// Works in a thread that has its own root and working directory.
fn in_own_thread<T: Send>(work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
    let work = || {
        unshare(CloneFlags::CLONE_FS)
            .map_err(io::Error::from)
            .and_then(|()| work())
    };
    std::thread::scope(|scope| scope.spawn(work).join())
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
