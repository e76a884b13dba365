//! The bug report of a simulated host. Its archive has the run, whose transcript repeats it without Partita.

use std::path::Path;

use partita_reports::Report;
use partita_reports::bug_report::{self, Attachments, Schedule};
use partita_secrets::patterns::mask;
use partita_stored_run::{RunFile, secrets};

use super::{Written, archive, claim};
use crate::os::files;
use crate::os::own_executable::quoted;
use crate::registry::target_and_fault_lookup::folder_of_definition;
use crate::simulate::{scenario_file, scenario_steps};
use crate::verdict::failure::{Failure, usage};

const LACKS_HOST: &str = "The archive lacks the host itself. Ask the sender for its source, and run the command in its folder. A host on Partita's package for Rust, Go or Java also takes the path of the transcript in the variable PARTITA_REPLAY, and then fails with the finding.";

pub(super) fn write(run: &Report<'_>, directory: &Path, into: &Path) -> Result<Written, Failure> {
    let mut scenario = scenario_file::read(&RunFile::Scenario.of(directory)).map_err(Failure::Usage)?;
    let path = RunFile::Definition.of(directory);
    let host = partita_targets::host(&path).map_err(|wrong| usage!(wrong))?;
    let host = host.ok_or_else(|| usage!("`{}` has no [host]", path.display()))?;
    let (name, page_file, archive) = claim(run, into)?;
    let secrets = secrets::within(directory);
    // Neither file may name a folder of this machine.
    let mut definition = files::read(&path).map_err(Failure::Usage)?;
    if let Some(folder) = folder_of_definition(&definition) {
        definition.replace_range(folder.span(), "\".\"");
    }
    let definition = String::from_iter(secrets.hide(&definition).lines().map(|line| mask(line) + "\n"));
    (scenario.host.iter_mut()).for_each(|it| it.definition = RunFile::Definition.name().into());
    let mut steps = scenario_steps::of(&scenario).into_iter();
    let variables = scenario.host.iter().flat_map(|it| &it.variables);
    let settings = variables.map(|(name, value)| format!("{name}={value}"));
    let settings = settings
        .reduce(|all, it| format!("{all}, {it}"))
        .map(|it| format!("The run had the settings {it}."));
    let places = [(host.folder.clone(), "."), (directory.to_owned(), "run")];
    let places = places
        .into_iter()
        .chain(std::env::home_dir().map(|it| (it, "HOME")));
    let attached = Attachments {
        archive: name,
        partita_version: env!("CARGO_PKG_VERSION").into(),
        schedule: Schedule {
            is_shrunk: scenario.turns.is_some(),
            load: steps.next().unwrap_or_default(),
            faults: steps.collect(),
        },
        host: Some(Vec::from_iter(host.command.iter().map(|it| quoted(it))).join(" ")),
        definition: Some(definition.clone()),
        caveats: Vec::from_iter([LACKS_HOST.into()].into_iter().chain(settings)),
        private_paths: Vec::from_iter(
            places.map(|(path, name)| (path.display().to_string(), name.to_owned())),
        ),
        ..Attachments::default()
    };
    let page = secrets.hide(&bug_report::page(run, &attached)).into_owned();
    let scenario = serde_json::to_string_pretty(&scenario).map_err(anyhow::Error::from)?;
    let texts = vec![
        ("report.md".to_owned(), page.clone()),
        (RunFile::Definition.name().to_owned(), definition),
        (
            format!("run/{}", RunFile::Scenario.name()),
            secrets.hide(&scenario).into_owned(),
        ),
    ];
    let contents = archive::Contents {
        top: &attached.archive,
        texts,
        programs: Vec::new(),
        folder: None,
        run: directory,
        secrets: &secrets,
    };
    let left_out = archive::write(&archive, contents)?.into_iter();
    page_file.write(page)?;
    let warnings = left_out.map(|name| format!("`{name}` is too large for the archive"));
    Ok(Written {
        page: page_file.path().to_owned(),
        archive: archive.path().to_owned(),
        packed: Vec::new(),
        warnings: Vec::from_iter(
            warnings.chain([
                "the archive lacks the host: attach its source, and name the library's version".into(),
            ]),
        ),
    })
}
