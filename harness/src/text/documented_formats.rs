//! Checks what Partita writes against the JSON Schemas in `harness/schemas/output`, which allow no undocumented member.

use std::collections::BTreeMap;
use std::fs;
use std::sync::LazyLock;

use boon::{Compiler, SchemaIndex, Schemas};
use serde_json::Value;

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/schemas/output");

/// All schemas of the folder, and the index of each by its title.
static COMPILED: LazyLock<(Schemas, BTreeMap<String, SchemaIndex>)> = LazyLock::new(|| {
    let (mut compiler, mut schemas, mut by_title) = (Compiler::new(), Schemas::new(), BTreeMap::new());
    for file in fs::read_dir(FOLDER).unwrap() {
        let path = file.unwrap().path();
        let schema: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
        let index = compiler.compile(path.to_str().unwrap(), &mut schemas).unwrap();
        by_title.insert(schema["title"].as_str().unwrap().to_owned(), index);
    }
    (schemas, by_title)
});

/// Fails unless `value` fits the schema with this title.
pub(crate) fn assert_documented(title: &str, value: &Value) {
    let (schemas, by_title) = &*COMPILED;
    let index = by_title
        .get(title)
        .unwrap_or_else(|| panic!("no schema in {FOLDER} has the title `{title}`"));
    if let Err(error) = schemas.validate(value, *index) {
        panic!("a schema doesn't describe what is written: {error:#}\nin {value:#}");
    }
}
