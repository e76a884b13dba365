//! Reads a user's `.proto` files, with their imports.
//!
//! Projects import many files only for their options, such as those of gogoproto, and get them from their build tools. Options don't
//! change what is sent, so they are dropped, and an import that is not found matters only if a type is missing.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use prost_reflect::DescriptorPool;
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FileDescriptorProto, UninterpretedOption,
};

use super::proto_messages::nearest;
use crate::lock;

const FILE_BYTES_MAX: u64 = 16 << 20;

/// The types and services of these files. Folders among them are searched for imports. Each list is read once.
///
/// # Errors
/// What is wrong, with the file and the line.
pub(super) fn read(paths: &[PathBuf]) -> Result<DescriptorPool, String> {
    static READ: Mutex<BTreeMap<Vec<PathBuf>, DescriptorPool>> = Mutex::new(BTreeMap::new());
    if let Some(pool) = lock(&READ).get(paths) {
        return Ok(pool.clone());
    }
    let pool = compile(paths)?;
    lock(&READ).insert(paths.to_vec(), pool.clone());
    Ok(pool)
}

fn compile(paths: &[PathBuf]) -> Result<DescriptorPool, String> {
    let paths = paths
        .iter()
        .map(|it| it.canonicalize().map_err(|error| no_file(it, &error)));
    let (folders, mut unread): (Vec<_>, Vec<_>) = paths
        .collect::<Result<Vec<_>, _>>()?
        .into_iter()
        .partition(|it| it.is_dir());
    if unread.is_empty() {
        return Err("name a `.proto` file; a folder only says where its imports are".into());
    }
    // It has the types of `google/protobuf`.
    let mut pool = DescriptorPool::global();
    let (mut files, mut missing) = (BTreeMap::new(), BTreeSet::new());
    while let Some(path) = unread.pop() {
        if files.contains_key(&path) {
            continue;
        }
        let mut file = parse(&path)?;
        let mut imports = BTreeSet::new();
        for import in std::mem::take(&mut file.dependency) {
            if pool.get_file_by_name(&import).is_some() {
                imports.insert(import);
            } else if let Some(found) = find(&import, &path, &folders) {
                imports.insert(found.display().to_string());
                unread.push(found);
            } else {
                missing.insert(import);
            }
        }
        file.public_dependency = Vec::from_iter((0..).take(imports.len()));
        (file.dependency, file.weak_dependency) = (Vec::from_iter(imports), Vec::new());
        files.insert(path, file);
    }
    match pool.add_file_descriptor_protos(files.into_values()) {
        Ok(()) => Ok(pool),
        // Only this form has the file and the line.
        Err(error) if missing.is_empty() => Err(format!("{error:?}")),
        Err(error) => Err(format!(
            "{error:?}. These imports were not found: {}. Add the folder that has them, as in proto = [\"kv.proto\", \"third_party\"]",
            Vec::from_iter(missing).join(", ")
        )),
    }
}

fn no_file(path: &Path, error: &std::io::Error) -> String {
    let beside = path
        .parent()
        .and_then(|it| fs::read_dir(it).ok())
        .into_iter()
        .flatten()
        .flatten();
    let names = beside
        .filter_map(|it| it.file_name().into_string().ok())
        .filter(|it| it.ends_with(".proto"));
    let advice = nearest(&path.file_name().unwrap_or_default().to_string_lossy(), names);
    format!("`{}` can't be read: {error}{advice}", path.display())
}

fn parse(path: &Path) -> Result<FileDescriptorProto, String> {
    if !path
        .metadata()
        .is_ok_and(|it| it.is_file() && it.len() <= FILE_BYTES_MAX)
    {
        return Err(format!("`{}` is no file of at most 16 MiB", path.display()));
    }
    let bytes = fs::read(path).map_err(|error| no_file(path, &error))?;
    let (text, _, _) = encoding_rs::UTF_8.decode(&bytes);
    if text
        .lines()
        .any(|it| it.trim_start().starts_with("edition") && it.contains("= \"20"))
    {
        let path = path.display();
        return Err(format!(
            "`{path}` has an `edition`, and editions are not supported: name a copy that begins with syntax = \"proto3\""
        ));
    }
    let mut file =
        protox_parse::parse(&path.display().to_string(), &text).map_err(|error| format!("{error:?}"))?;
    (file.options, file.extension) = (None, Vec::new());
    for service in &mut file.service {
        service.options = None;
        service.method.iter_mut().for_each(|it| it.options = None);
    }
    drop_options(&mut file.message_type, &mut file.enum_type);
    Ok(file)
}

fn drop_options(messages: &mut [DescriptorProto], enums: &mut [EnumDescriptorProto]) {
    let is =
        |wanted| move |it: &UninterpretedOption| matches!(&it.name[..], [only] if only.name_part == wanted);
    for message in messages {
        message
            .options
            .iter_mut()
            .for_each(|it| it.uninterpreted_option.clear());
        for options in message.field.iter_mut().filter_map(|it| it.options.as_mut()) {
            options.uninterpreted_option.retain(is("packed"));
        }
        message.oneof_decl.iter_mut().for_each(|it| it.options = None);
        (message.extension, message.extension_range) = Default::default();
        drop_options(&mut message.nested_type, &mut message.enum_type);
    }
    for one in enums {
        one.options
            .iter_mut()
            .for_each(|it| it.uninterpreted_option.retain(is("allow_alias")));
        one.value.iter_mut().for_each(|it| it.options = None);
    }
}

/// An import may begin with the name of its repository or its module, which a checkout need not have. So its shorter ends are tried too.
fn find(import: &str, importer: &Path, folders: &[PathBuf]) -> Option<PathBuf> {
    let mut ends = std::iter::successors(Some(import), |it| Some(it.split_once('/')?.1));
    ends.find_map(|end| {
        let roots = folders
            .iter()
            .map(PathBuf::as_path)
            .chain(importer.ancestors().skip(1));
        let mut found = roots.filter_map(|it| it.join(end).canonicalize().ok());
        found.find(|it| it.is_file() && it != importer)
    })
}
