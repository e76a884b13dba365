//! `partita list`: all names that commands take.

use std::ffi::OsStr;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use partita_checker::Verdict;
use partita_nemesis::fault::{self, Allowed, Fault, SETS, Setting};
use partita_nemesis::sandbox::NetworkKind;

use super::terminal::{BOLD, hanging, table_width};
use super::{Failure, check_target, print, print_json};
use crate::plan::{Plan, RunRequest};
use crate::registry::consistency::Consistency;
use crate::registry::name_lookup::{self, LISTS, spelling};
use crate::registry::target_and_fault_lookup;
use crate::verdict::failure::usage;

/// Arguments of `list`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Only this list; or a target or a definition, such as kafka or ./mykv.toml, to see what can be tested
    #[arg(value_parser = Kinds)]
    kind: Option<String>,
    /// Print JSON (docs/reference/formats.md)
    #[arg(long)]
    json: bool,
}

/// The name of a list or a target, or the path of a definition.
#[derive(Clone)]
struct Kinds;

impl TypedValueParser for Kinds {
    type Value = String;

    fn parse_ref(
        &self,
        command: &clap::Command,
        argument: Option<&clap::Arg>,
        value: &OsStr,
    ) -> Result<String, clap::Error> {
        match value
            .to_str()
            .filter(|named| target_and_fault_lookup::is_target(named))
        {
            Some(path) => Ok(path.to_owned()),
            None => PossibleValuesParser::new(LISTS).parse_ref(command, argument, value),
        }
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue>>> {
        Some(Box::new(LISTS.into_iter().map(PossibleValue::new)))
    }
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    match arguments.kind.as_deref() {
        Some(path) if !LISTS.contains(&path) => {
            if arguments.json {
                let why = "--json is for lists, as in `partita list targets --json`";
                return Err(usage!(why));
            }
            print(&offered(path).map_err(Failure::Usage)?);
        }
        only if arguments.json => print_json(&json(only)),
        Some("defects") => print(&catalogue(partita_protocols::Defect::all())),
        only => super::print_painted(&text(only, table_width())),
    }
    Ok(Verdict::Valid)
}

/// The workloads, faults and variants that a target has.
fn offered(definition: &str) -> anyhow::Result<String> {
    let possible = Plan::new(RunRequest {
        target: definition.to_owned(),
        nemesis: vec!["all".to_owned()],
        ..RunRequest::default()
    })?;
    let target = possible.target;
    let can = check_target::possibilities(target, &possible);
    let mut text = format!(
        "{}: {}\n{can}",
        spelling("targets", target.name()),
        target.summary()
    );
    let plain = definition
        .rsplit_once(':')
        .filter(|(_, last)| target.facts().variants.iter().any(|(name, _)| name == last));
    for (number, (name, summary)) in target.facts().variants.iter().enumerate() {
        let heading = if number == 0 { "variants:\n" } else { "" };
        let _ = writeln!(
            text,
            "{heading}  {}:{name}  {summary}",
            plain.map_or(definition, |(plain, _)| plain)
        );
    }
    Ok(text)
}

/// The definitions in a folder and in those directly below it: the path, and the summary or what is wrong.
fn definitions(folder: &Path) -> Vec<(String, String)> {
    let entries = |folder: &Path| -> Vec<PathBuf> {
        let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
        entries.map(|entry| entry.path()).collect()
    };
    let here = entries(folder);
    let below = here
        .iter()
        .filter(|path| path.is_dir())
        .flat_map(|path| entries(path));
    let mut found: Vec<_> = below.chain(here.iter().cloned()).filter_map(definition).collect();
    found.sort_unstable();
    found
}

fn definition(path: PathBuf) -> Option<(String, String)> {
    let name = path
        .to_str()
        .filter(|name| partita_targets::is_definition(name))?;
    // Other files have the same extension. Only a definition says how nodes are started.
    let table: toml::Table = std::fs::read_to_string(&path).ok()?.parse().ok()?;
    table.get("node")?.get("command")?;
    let summary = target_and_fault_lookup::target(name)
        .map_or_else(|wrong| wrong.to_string(), |target| target.summary().to_owned());
    Some((name.to_owned(), summary))
}

/// All lists, or only one, with the definitions that are found here.
fn listed(only: Option<&str>) -> Vec<(&'static str, Vec<(String, String)>)> {
    let mut all = registered(only);
    if let Some((_, targets)) = all.iter_mut().find(|(kind, _)| *kind == "targets") {
        targets.extend(definitions(Path::new(".")));
    }
    all
}

/// All kinds, or only one. Without a width each entry has one line.
fn text(only: Option<&str>, columns: Option<usize>) -> String {
    let mut out = String::new();
    for (kind, rows) in listed(only) {
        let _ = writeln!(out, "{BOLD}{kind}{BOLD:#}");
        let rows = Vec::from_iter(rows.iter().map(|(name, summary)| (spelling(kind, name), summary)));
        let longest = rows.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
        // Names take a third of a line at most; the text of a longer one begins below it.
        let width = columns.map_or(longest, |columns| longest.min(columns / 3));
        for (name, summary) in &rows {
            let fault = fault::find(name).filter(|_| kind == "faults");
            let note = fault.map(|fault| {
                let shapes = fault.shapes().iter().chain(fault.facts().shapes_on_request);
                let shapes = shapes.map(|shape| shape.name);
                let why = fault.impossible().map(|why| format!(" Not here: {why}."));
                let why = why.or_else(|| Some(format!(" Here by {}.", fault.means()?)));
                let shapes = shapes.collect::<Vec<_>>().join(", ");
                let (networks, why) = (needed_network(fault), why.unwrap_or_default());
                let settings = settings_of(fault);
                format!(" Shapes: {shapes}.{settings}{networks}{why}")
            });
            let note = note.unwrap_or_default();
            let margin = width + 4;
            let text = hanging(&format!("{summary}{note}"), margin, columns);
            let gap = match name.len() > width {
                true => format!("\n{:margin$}", ""),
                false => " ".repeat(margin - 2 - name.len()),
            };
            let _ = writeln!(out, "  {name}{gap}{text}");
        }
    }
    out
}

/// For a program (docs/reference/formats.md).
fn json(only: Option<&str>) -> serde_json::Value {
    let kinds = listed(only).into_iter().map(|(kind, rows)| {
        let rows = rows.into_iter().map(|(name, summary)| {
            let mut row = serde_json::json!({ "name": name, "summary": summary });
            if let Some(fault) = fault::find(&name).filter(|_| kind == "faults") {
                let shapes = fault.shapes().iter().chain(fault.facts().shapes_on_request);
                let shapes: Vec<&str> = shapes.map(|shape| shape.name).collect();
                let settings: Vec<_> = fault.facts().settings.iter().map(setting).collect();
                row["shapes"] = shapes.into();
                row["settings"] = settings.into();
            }
            row
        });
        (kind.to_owned(), rows.collect::<Vec<_>>().into())
    });
    let kinds: serde_json::Map<String, serde_json::Value> = kinds.collect();
    serde_json::json!({ "format": partita_stored_run::FORMAT, "kinds": kinds })
}

fn setting(setting: &Setting) -> serde_json::Value {
    let mut out = serde_json::json!({ "name": setting.name, "summary": setting.summary });
    let (kind, bounds) = match setting.allowed {
        Allowed::Whole { least, most } => ("integer", Some((least.into(), most.into()))),
        Allowed::Number { least, most } => ("number", Some((least.into(), most.into()))),
        Allowed::Word(words) => {
            out["words"] = words.into();
            ("word", None::<(serde_json::Value, serde_json::Value)>)
        }
        Allowed::Paths => ("paths", None),
    };
    out["kind"] = kind.into();
    if let Some((least, most)) = bounds {
        (out["least"], out["most"]) = (least, most);
    }
    out
}

/// The settings of a fault, with their allowed values.
fn settings_of(fault: &dyn Fault) -> String {
    let describe = |setting: &Setting| format!("{} ({})", setting.name, setting.allowed);
    match fault.facts().settings {
        [] => String::new(),
        settings => {
            let out: Vec<String> = settings.iter().map(describe).collect();
            format!(" Settings: {}.", out.join(", "))
        }
    }
}

/// The settings that no fault declares, since they take any text or hold for all faults.
const FURTHER_SETTINGS: [(&str, &str); 8] = [
    (
        "functions",
        "of stall: the functions in which threads are held; names such as \"flush, Log.append\", or \"*\" for all",
    ),
    (
        "event",
        "of stall, kill, power-cut, strict-power-cut, reset, hold: what the fault waits for; a text such as \"log: election won\", \"function: flush\" or \"request: POST /pay\"",
    ),
    (
        "failpoint",
        "of any built-in fault: the call to the disk that it waits for; a text such as \"before write of *.wal\"",
    ),
    (
        "milestone",
        "of any fault: the moment of another fault, or the event of a node, that it waits for; a word such as \"caught-up\" or \"voted\"",
    ),
    (
        "counts_from",
        "of any fault: from when its length counts; one of \"probe\", \"start\"",
    ),
    (
        "healing",
        "of any fault: what the schedule waits for once it is healed; one of \"caught-up\", \"by-snapshot\"",
    ),
    (
        "load",
        "of any fault: what the clients do meanwhile; one of \"reads\", \"one-write\", \"rest\"",
    ),
    (
        "group",
        "of any fault: the Raft group that it aims at; a name from the status, such as \"7\"",
    ),
];

/// All settings, each with the faults that have it.
fn settings() -> Vec<(String, String)> {
    let mut found: Vec<(Setting, Vec<&str>)> = Vec::new();
    for fault in fault::all() {
        for setting in fault.facts().settings {
            match found.iter_mut().find(|(known, _)| known == setting) {
                Some((_, faults)) => faults.push(fault.name()),
                None => found.push((*setting, vec![fault.name()])),
            }
        }
    }
    let row = |(setting, faults): (Setting, Vec<&str>)| {
        let (summary, allowed) = (setting.summary, setting.allowed);
        let text = format!("of {}: {summary}; {allowed}", faults.join(", "));
        (setting.name.to_owned(), text)
    };
    let further = FURTHER_SETTINGS.map(|(name, text)| (name.to_owned(), text.to_owned()));
    found.into_iter().map(row).chain(further).collect()
}

/// Says so if not every network can do the fault.
fn needed_network(fault: &dyn Fault) -> String {
    let networks = fault.facts().networks;
    if networks == NetworkKind::ALL {
        return String::new();
    }
    let names: Vec<String> = networks.iter().map(ToString::to_string).collect();
    format!(" Needs --network {}.", names.join(" or "))
}

/// The full description of each defect.
fn catalogue(defects: impl Iterator<Item = &'static partita_protocols::Defect>) -> String {
    let mut out = String::new();
    for defect in defects {
        let _ = writeln!(
            out,
            "{defect} ({})\n  {}\n  breaks    {}\n  seen      {}\n  shows as  {}, under {}, with the workload {}\n",
            defect.protocol.unwrap_or("any protocol"),
            defect.summary,
            defect.breaks,
            defect.seen,
            shows_as(defect),
            defect.faults.join(" or "),
            spelling("workloads", defect.workload),
        );
    }
    out
}

/// The anomalies that it causes, and the invariant that it breaks.
fn shows_as(defect: &partita_protocols::Defect) -> String {
    let invariant = defect.invariant.map(|name| format!("the invariant {name}"));
    let anomalies = defect.anomalies.iter().map(|&name| name.to_owned());
    anomalies.chain(invariant).collect::<Vec<_>>().join(" or ")
}

/// Every registry, or only one, with the name and summary of each entry.
pub(crate) fn registered(only: Option<&str>) -> Vec<(&'static str, Vec<(String, String)>)> {
    let row = |name: &str, summary: &str| (name.to_owned(), summary.to_owned());
    // Shapes that many faults share are listed once.
    let common = fault::common_shapes();
    let faults = fault::all().flat_map(|fault| {
        let own = fault.shapes().iter().chain(fault.facts().shapes_on_request);
        let own = own.filter(|shape| !common.contains(shape));
        let shapes = own.map(|shape| row(&format!("{}:{}", fault.name(), shape.name), shape.summary));
        std::iter::once(row(fault.name(), fault.summary())).chain(shapes)
    });
    let targets = target_and_fault_lookup::summaries().map(|(name, summary)| row(name, summary));
    let workloads = name_lookup::workloads().map(|it| row(it.name(), it.summary()));
    let shapes = common.iter().map(|it| row(it.name, it.summary));
    let sets = SETS.iter().map(|it| row(it.name, it.summary));
    let models = partita_checker::model::all().map(|it| row(it.name, it.summary));
    let levels = Consistency::all().map(|it| row(it.name(), it.gloss()));
    let formats = partita_history::format::ALL
        .iter()
        .map(|it| row(it.name, it.summary));
    let defects = partita_protocols::Defect::all().map(|it| row(it.name, it.summary));
    let mut all = vec![
        ("targets", targets.collect()),
        ("workloads", workloads.collect()),
        ("faults", faults.collect()),
        ("settings", settings()),
        ("shapes", shapes.collect()),
        ("sets", sets.collect()),
        ("models", models.collect()),
        ("levels", levels.collect()),
        ("formats", formats.collect()),
        ("defects", defects.collect()),
    ];
    all.retain(|(kind, _)| only.is_none_or(|only| only == *kind));
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::documented_formats::assert_documented;

    fn text(only: &str, columns: Option<usize>) -> String {
        anstream::adapter::strip_str(&super::text(Some(only), columns)).to_string()
    }

    #[test]
    fn lists_as_text() {
        let defect = partita_protocols::Defect::by_name("stale-reads").unwrap();
        insta::assert_snapshot!(
            text("formats", None) + &text("sets", Some(60)) + &catalogue(std::iter::once(defect))
        );
    }

    #[test]
    fn lists_as_documented_json() {
        let all = json(None);
        assert_documented("partita list --json", &all);
        assert_eq!(all["kinds"].as_object().unwrap().len(), 10);
        let faults = json(Some("faults"));
        assert_documented("partita list --json", &faults);
        let rows = faults["kinds"]["faults"].as_array().unwrap();
        let of = |name: &str| rows.iter().find(|row| row["name"] == name).unwrap();
        assert_eq!(of("loss")["settings"][0]["most"], 100);
        assert_eq!(of("io-errors")["settings"][0]["words"][0], "read");
        assert_eq!(of("kill")["settings"].as_array().unwrap().len(), 0);
        assert!(
            of("bit-rot")["shapes"]
                .as_array()
                .unwrap()
                .contains(&"all".into())
        );
    }

    #[test]
    fn text_has_the_manuals_spelling_and_json_the_stored_one() {
        for (kind, shown, stored) in [
            ("sets", "none", "calm"),
            ("workloads", "list", "list-append"),
            ("targets", "etcd:leased", "etcd-leased"),
            ("targets", "patroni:synchronous", "patroni-synchronous"),
        ] {
            let text = text(kind, None);
            let has_row = |name| text.contains(&format!("\n  {name} "));
            assert!(has_row(shown) && !has_row(stored), "{text}");
            let json = json(Some(kind));
            let rows = json["kinds"][kind].as_array().unwrap();
            assert!(rows.iter().any(|row| row["name"] == stored), "{stored}");
            if kind == "targets" {
                assert_eq!(target_and_fault_lookup::target(shown).unwrap().name(), stored);
            }
        }
        assert!(text("models", None).contains("\n  list-append "));
    }

    #[test]
    fn definitions_are_found_here_and_one_folder_below() {
        let here = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let path = here.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        };
        let definition = "summary = \"mine\"\n[node]\ncommand = \"kv\"\n[register.read]\nget = \"/{key}\"\n";
        write("one.toml", definition);
        write("kv/two.toml", &definition.replace("get", "gte"));
        write("kv/deeper/three.toml", definition);
        write("Cargo.toml", "[package]\nname = \"kv\"\n");
        let found = definitions(here.path());
        let out: Vec<_> = found
            .iter()
            .map(|(path, summary)| (path.rsplit('/').next().unwrap(), summary.as_str()))
            .collect();
        assert_eq!(out.len(), 2, "{out:?}");
        assert!(
            out[0].0 == "two.toml" && out[0].1.contains("two.toml:5: "),
            "{out:?}"
        );
        assert_eq!(out[1], ("one.toml", "mine"));
    }

    #[test]
    fn on_a_terminal_no_line_is_too_long() {
        for kind in LISTS {
            let out = text(kind, Some(80));
            let longest = out.lines().map(|line| line.chars().count()).max().unwrap();
            assert!(longest <= 80, "{out}");
        }
    }

    #[test]
    fn faults_list_their_settings() {
        let out = text("faults", None);
        let line = |name: &str| {
            out.lines()
                .find(|line| line.starts_with(&format!("  {name} ")))
                .unwrap()
        };
        assert!(
            line("loss").contains(" Settings: percent (a whole number between 1 and 100)."),
            "{}",
            line("loss")
        );
        assert!(!line("kill").contains("Settings"));
        let settings = text("settings", None);
        assert!(
            settings.contains("of loss, duplicate, reorder, corrupt: percentage of packets"),
            "{settings}"
        );
    }

    #[test]
    fn settings_that_no_fault_declares_are_listed_with_an_example_that_works() {
        for (name, summary) in FURTHER_SETTINGS {
            assert!(text("settings", None).contains(&format!("\n  {name} ")));
            let example = partita_generator::settings::Value::Text(summary.split('"').nth(1).unwrap().into());
            let settings = [(name, example)].into_iter().collect();
            assert_eq!(fault::check(fault::find("stall").unwrap(), &settings), Ok(()));
        }
    }
}
