//! Reads an image from a tar file, as `docker save` writes it or in the OCI image layout, and unpacks its layers.

use std::collections::{BTreeMap, BTreeSet};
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
/// The most that is read of a manifest, and how many of them are read.
const JSON_BYTES_MAX: u64 = 16 << 20;
const MANIFESTS_MAX: usize = 256;
const NOT_ONE_IMAGE: &str = "it must hold exactly one image: save it by its name and tag";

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

/// Whether an image for this platform runs here. What it does not say is taken to fit.
fn fits(platform: &Value) -> bool {
    let is = |member: &str, ours: &str| platform[member].as_str().is_none_or(|its| its == ours);
    is("os", "linux") && is("architecture", architecture())
}

impl Archive {
    pub(super) fn read(file: File) -> io::Result<Archive> {
        let file = plain(file)?;
        let files = index(&file)
            .map_err(|_| io::Error::other("it is not a complete tar file; write it with `docker save`"))?;
        let find = |name: &str| {
            files
                .get(&normal(Path::new(name)))
                .cloned()
                .ok_or_else(|| io::Error::other(format!("it has no `{name}`; write it with `docker save`")))
        };
        let json = |name: &str| -> io::Result<Value> {
            Ok(serde_json::from_reader(
                decompress(&file, find(name)?)?.take(JSON_BYTES_MAX),
            )?)
        };
        let (config, layers) =
            match files.contains_key(Path::new("index.json")) && find("manifest.json").is_err() {
                true => of_oci_layout(json)?,
                false => of_docker(&json("manifest.json")?)?,
            };
        let layers = layers.iter().map(|name| find(name)).collect::<io::Result<_>>()?;
        let described = json(&config)?;
        if !fits(&described) {
            return Err(io::Error::other(format!(
                "it is for {}/{}, and this machine is linux/{}",
                described["os"].as_str().unwrap_or("linux"),
                described["architecture"].as_str().unwrap_or(architecture()),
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
            let open = || decompress(&self.file, layer.clone()).map(tar::Archive::new);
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
            // The checksum comes after the last file.
            io::copy(&mut files.into_inner(), &mut io::sink())?;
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
        _ => Err(io::Error::other(NOT_ONE_IMAGE)),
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
    let (mut unread, mut images) = (vec!["index.json".to_owned()], BTreeSet::new());
    for _ in 0..MANIFESTS_MAX {
        let Some(name) = unread.pop() else { break };
        let manifest = json(&name)?;
        let config = blob(&manifest["config"]);
        match manifest["manifests"].as_array() {
            Some(entries) => unread.extend(for_this_machine(entries).into_iter().map(blob)),
            None if fits(&json(&config)?) => drop(images.insert((config, texts(&manifest["layers"], blob)))),
            None => {}
        }
    }
    // One image may be there under several tags, or with its layers in several compressions.
    let first = images.pop_first();
    let first =
        first.ok_or_else(|| io::Error::other(format!("it has no image for linux/{}", architecture())))?;
    match unread.is_empty() && images.iter().all(|other| other.0 == first.0) {
        true => Ok(first),
        false => Err(io::Error::other(NOT_ONE_IMAGE)),
    }
}

/// The entries of an index that may run here. Of the builds of one name for variants of the processor, that for the oldest does.
fn for_this_machine(entries: &[Value]) -> Vec<&Value> {
    fn name_and_variant(entry: &Value) -> [Option<&str>; 2] {
        [
            &entry["annotations"]["org.opencontainers.image.ref.name"],
            &entry["platform"]["variant"],
        ]
        .map(Value::as_str)
    }
    let mut fitting = Vec::from_iter(
        entries
            .iter()
            .filter(|it| fits(&it["platform"]) && it["artifactType"].is_null()),
    );
    let mut oldest = BTreeMap::new();
    fitting.sort_by_key(|&entry| name_and_variant(entry));
    fitting.retain(|&entry| {
        let [name, variant] = name_and_variant(entry);
        *oldest.entry(name).or_insert(variant) == variant
    });
    fitting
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

/// The file itself, or a decompressed copy.
fn plain(file: File) -> io::Result<File> {
    let mut contents = decompress(&file, 0..file.metadata()?.len())?;
    let (start, mut stored) = (contents.fill_buf()?, Vec::new());
    Part(&file, 0..start.len() as u64).read_to_end(&mut stored)?;
    if start == stored {
        return file.try_clone();
    }
    let mut plain = super::in_memory()?;
    io::copy(&mut contents, &mut plain).map(|_| plain)
}

/// A part of a file, decompressed if need be.
fn decompress(file: &File, range: Range<u64>) -> io::Result<Box<dyn BufRead + '_>> {
    partita_history::format::decompressed(BufReader::with_capacity(1 << 16, Part(file, range)))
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn all_frames_of_zstd_are_read() {
        let frame = |text: &str| zstd::encode_all(text.as_bytes(), 1).unwrap();
        let skippable = |kind: u8| vec![kind, 0x2a, 0x4d, 0x18, 2, 0, 0, 0, 7, 7];
        let read = |bytes: &[u8]| {
            let file = tempfile::tempfile().unwrap();
            file.write_all_at(bytes, 0).unwrap();
            decompress(&file, 0..bytes.len() as u64).and_then(io::read_to_string)
        };
        for frames in [
            vec![frame("one two")],
            vec![frame("one"), frame(""), frame(" two")],
            vec![skippable(0x50), frame("one"), skippable(0x50), frame(" two")],
            vec![skippable(0x5f), frame("one two"), skippable(0x51)],
        ] {
            let bytes = frames.concat();
            assert_eq!(read(&bytes).unwrap(), "one two");
            assert!(read(&bytes[..bytes.len() - 1]).is_err());
        }
    }

    #[test]
    fn an_index_must_have_one_image_for_this_machine() {
        let plain = |name: &str| json!({"digest": name});
        let on = |name: &str, os: &str, variant: Option<&str>| json!({"digest": name, "platform": {"os": os, "architecture": architecture(), "variant": variant}});
        for (entries, expected) in [
            (
                [on("a", "windows", None), on("b", "linux", None)],
                "blobs/b.config",
            ),
            (
                [on("a", "linux", Some("v3")), on("b", "linux", None)],
                "blobs/b.config",
            ),
            ([plain("vax"), plain("b")], "blobs/b.config"),
            ([plain("a"), plain("list")], "blobs/a.config"),
            ([plain("b"), plain("list")], NOT_ONE_IMAGE),
            ([on("a", "linux", None), on("b", "linux", None)], NOT_ONE_IMAGE),
            (
                [plain("vax"), on("a", "windows", None)],
                "it has no image for linux/",
            ),
        ] {
            let chosen = of_oci_layout(|name| {
                Ok(match name.trim_start_matches("blobs/") {
                    "index.json" => json!({"manifests": entries}),
                    "list" => json!({"manifests": [plain("a")]}),
                    "vax.config" => json!({"architecture": "vax"}),
                    name => json!({"config": {"digest": format!("{name}.config")}}),
                })
            });
            let chosen = chosen.map_or_else(|error| error.to_string(), |(config, _)| config);
            assert!(chosen.starts_with(expected), "{entries:?}: {chosen}");
        }
    }
}
