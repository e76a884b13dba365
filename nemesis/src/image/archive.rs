//! Reads an image from a tar file, as `docker save` writes it or in the OCI image layout, and unpacks its layers.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Seek};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Component, Path, PathBuf};

use serde::Deserialize;
use serde_json::Value;

/// A file of this name hides what lower layers have in its directory. After the prefix, any other name is of a deleted file.
const OPAQUE: &str = ".wh..wh..opq";
const WHITEOUT: &str = ".wh.";
/// The most that is read of a manifest, and the longest chain of them.
const JSON_BYTES_MAX: u64 = 16 << 20;
const DEPTH_MAX: usize = 8;

#[derive(Debug)]
pub(super) struct Archive {
    file: File,
    /// Where each layer is in the file, the lowest first.
    layers: Vec<Range<u64>>,
    pub(super) id: String,
    pub(super) settings: Settings,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Settings {
    pub(super) env: Option<Vec<String>>,
    pub(super) working_dir: Option<String>,
}

/// This machine's processor, as images name it.
fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

impl Archive {
    pub(super) fn read(file: File) -> io::Result<Archive> {
        let plain = match decompress(&file, 0..file.metadata()?.len())? {
            (true, mut unpacked) => {
                let mut plain = super::in_memory()?;
                io::copy(&mut unpacked, &mut plain)?;
                Some(plain)
            }
            (false, _) => None,
        };
        let file = plain.unwrap_or(file);
        let files = index(&file)
            .map_err(|_| io::Error::other("it is no whole tar file; write it with `docker save`"))?;
        let find = |name: &str| {
            files
                .get(&normal(Path::new(name)))
                .cloned()
                .ok_or_else(|| io::Error::other(format!("it has no `{name}`; write it with `docker save`")))
        };
        let json = |name: &str| -> io::Result<Value> {
            Ok(serde_json::from_reader(
                decompress(&file, find(name)?)?.1.take(JSON_BYTES_MAX),
            )?)
        };
        let (config, layers) =
            match files.contains_key(Path::new("index.json")) && find("manifest.json").is_err() {
                true => of_oci_layout(json)?,
                false => of_docker(&json("manifest.json")?)?,
            };
        let layers = layers.iter().map(|name| find(name)).collect::<io::Result<_>>()?;
        let described = json(&config)?;
        if let Some(other) = described["architecture"]
            .as_str()
            .filter(|its| *its != architecture())
        {
            return Err(io::Error::other(format!(
                "it is for {other}, and this machine is {}",
                architecture()
            )));
        }
        let settings: Option<Settings> = serde_json::from_value(described["config"].clone())?;
        let id = config
            .rsplit(['/', ':'])
            .next()
            .unwrap_or_default()
            .chars()
            .take(12)
            .collect();
        Ok(Archive {
            file,
            layers,
            id,
            settings: settings.unwrap_or_default(),
        })
    }

    /// Unpacks all layers into `/`. Call it only in a thread that has a root of its own.
    pub(super) fn unpack(&self) -> io::Result<()> {
        for layer in &self.layers {
            let open = || io::Result::Ok(tar::Archive::new(decompress(&self.file, layer.clone())?.1));
            // Whiteouts are for lower layers, wherever in this one they stand.
            for entry in open()?.entries()? {
                hide(&normal(&entry?.path()?))?;
            }
            let mut files = open()?;
            files.set_preserve_permissions(true);
            for entry in files.entries()? {
                let mut entry = entry?;
                let (path, is_directory) = (normal(&entry.path()?), entry.header().entry_type().is_dir());
                if path
                    .file_name()
                    .is_none_or(|name| name.to_string_lossy().starts_with(WHITEOUT))
                {
                    continue;
                }
                if !(is_directory && path.symlink_metadata().is_ok_and(|old| old.is_dir())) {
                    remove(&path)?;
                }
                entry.unpack_in("/")?;
            }
        }
        Ok(())
    }
}

/// The names of the configuration and of the layers.
type Parts = (String, Vec<String>);

fn texts<'v>(list: &'v Value, of: impl Fn(&'v Value) -> String) -> Vec<String> {
    list.as_array().into_iter().flatten().map(of).collect()
}

fn of_docker(manifest: &Value) -> io::Result<Parts> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    match manifest.as_array().map(Vec::as_slice) {
        Some([image]) => Ok((text(&image["Config"]), texts(&image["Layers"], text))),
        _ => Err(io::Error::other(
            "it must hold exactly one image: save it by its name and tag",
        )),
    }
}

fn of_oci_layout(json: impl Fn(&str) -> io::Result<Value>) -> io::Result<Parts> {
    let blob = |descriptor: &Value| {
        format!(
            "blobs/{}",
            descriptor["digest"]
                .as_str()
                .unwrap_or_default()
                .replace(':', "/")
        )
    };
    let mut manifest = json("index.json")?;
    for _ in 0..DEPTH_MAX {
        let Some(choices) = manifest["manifests"].as_array() else {
            return Ok((blob(&manifest["config"]), texts(&manifest["layers"], blob)));
        };
        let fits = |choice: &&Value| {
            choice["platform"]["architecture"]
                .as_str()
                .is_none_or(|its| its == architecture())
        };
        let Some(choice) = choices.iter().find(fits) else {
            break;
        };
        manifest = json(&blob(choice))?;
    }
    Err(io::Error::other(format!(
        "it has no image for {}",
        architecture()
    )))
}

/// Where each file is. Docker writes a layer that it has written before as a link.
fn index(mut file: &File) -> io::Result<BTreeMap<PathBuf, Range<u64>>> {
    file.rewind()?;
    let (mut files, mut links, length) = (BTreeMap::new(), Vec::new(), file.metadata()?.len());
    for entry in tar::Archive::new(file).entries_with_seek()? {
        let entry = entry?;
        let (path, start) = (normal(&entry.path()?), entry.raw_file_position());
        match entry.link_name()? {
            Some(target) if entry.header().entry_type().is_symlink() => {
                links.push((normal(&path.with_file_name(&*target)), path))
            }
            Some(target) => links.push((normal(&target), path)),
            None if start.saturating_add(entry.size()) > length => {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            None => drop(files.insert(path, start..start + entry.size())),
        }
    }
    for (target, path) in links {
        files.extend(files.get(&target).cloned().map(|place| (path, place)));
    }
    Ok(files)
}

/// A relative path without `.` and `..`.
fn normal(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for part in path.components() {
        match part {
            Component::Normal(name) => normal.push(name),
            Component::ParentDir => drop(normal.pop()),
            _ => {}
        }
    }
    normal
}

/// Removes what a whiteout hides.
fn hide(path: &Path) -> io::Result<()> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    match name.strip_prefix(WHITEOUT) {
        Some(_) if name == OPAQUE => {
            let directory = path.parent().unwrap_or(path);
            if directory.is_symlink() {
                return remove(directory);
            }
            let entries = fs::read_dir(Path::new("/").join(directory));
            entries
                .into_iter()
                .flatten()
                .try_for_each(|entry| remove(&entry?.path()))
        }
        Some(hidden) => remove(&path.with_file_name(hidden)),
        None => Ok(()),
    }
}

fn remove(path: &Path) -> io::Result<()> {
    match path.symlink_metadata() {
        Ok(found) if found.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(_) => Ok(()),
    }
}

/// A part of a file, and whether it was compressed.
fn decompress(file: &File, range: Range<u64>) -> io::Result<(bool, Box<dyn Read + '_>)> {
    let mut part = BufReader::with_capacity(1 << 16, Part(file, range));
    Ok(match part.fill_buf()? {
        [0x1f, 0x8b, ..] => (true, Box::new(flate2::bufread::MultiGzDecoder::new(part))),
        [0x28, 0xb5, 0x2f, 0xfd, ..] => (
            true,
            Box::new(ruzstd::decoding::StreamingDecoder::new(part).map_err(io::Error::other)?),
        ),
        _ => (false, Box::new(part)),
    })
}

struct Part<'f>(&'f File, Range<u64>);

impl Read for Part<'_> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let Part(file, left) = self;
        let most = (left.end - left.start).min(bytes.len() as u64) as usize;
        let length = file.read_at(&mut bytes[..most], left.start)?;
        left.start += length as u64;
        Ok(length)
    }
}
