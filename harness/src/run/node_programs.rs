//! Finds the programs, the image or the containers that the nodes run, and identifies them for the report.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::Path;
use std::sync::Arc;

use anyhow::{anyhow, bail};
use partita_nemesis::containers::Container;
use partita_nemesis::image::Image;
use partita_nemesis::sandbox::SearchPath;
use partita_targets::{Compatibility, Options, Program};

use super::deployment;
use crate::failure::Failure;
use crate::plan::Plan;

/// The programs of a plan's nodes.
#[derive(Clone)]
pub(crate) struct Programs {
    /// What the target needs to build their command lines.
    pub(crate) options: Options,
    pub(crate) first: Program,
    /// The program of `--binary-b`, which the fault `upgrade` changes nodes to.
    pub(crate) other: Option<Program>,
    pub(crate) image: Option<Arc<Image>>,
    /// The nodes, if they are attached as containers.
    pub(crate) containers: Vec<(String, Container)>,
}

impl Programs {
    /// # Errors
    /// When a program is missing, or an upgrade was asked for that the two don't support.
    pub(crate) fn locate(plan: &Plan) -> Result<Programs, Failure> {
        let options = Options {
            own_program: crate::own_executable::path()?,
            binary: plan.binary.clone(),
            defect: plan.defect.map(|defect| defect.name.to_owned()),
            snapshot_entries: plan.snapshot_entries,
            lease_reads: plan.lease_reads,
            steps: None,
            isolation: plan.isolation.map(str::to_owned),
        };
        let deployment = deployment::of(plan);
        let named = |flag: &str, path: &Path| {
            let options = Options {
                binary: Some(path.to_owned()),
                ..options.clone()
            };
            let found = match path.components().count() > 1 && !path.exists() {
                true => Err(format!("there is no file `{}`", path.display())),
                false => deployment.program(plan.target, &options),
            };
            found.map_err(|error| Failure::Usage(anyhow!("{flag}: {error}")))
        };
        let mut first = match &plan.binary {
            Some(path) => named("--binary", path)?,
            None => deployment
                .program(plan.target, &options)
                .map_err(anyhow::Error::msg)?,
        };
        let other = plan
            .binary_b
            .as_ref()
            .map(|path| named("--binary-b", path))
            .transpose()?;
        if let Some(other) = &other
            && plan.asked_by_name().any(|fault| fault.needs_other_program())
            && let Err(why) = Compatibility::of(plan.target, &first, other).upgrade
        {
            return Err(Failure::Usage(anyhow!("--binary-b: {why}")));
        }
        let image = plan.target.image().filter(|_| plan.attach.is_empty());
        let image = image
            .map(Image::open)
            .transpose()
            .map_err(|why| Failure::Usage(anyhow!(why)))?;
        if let Some(image) = &image {
            first.version = format!("the image {} ({})", first.version, image.id());
        } else if !plan.hosts.is_empty() && !plan.target.is_ours() && plan.binary.is_none() {
            first
                .version
                .push_str(" on the controller; the hosts run what is installed there");
        }
        Ok(Programs {
            options,
            first,
            other,
            image: image.map(Arc::new),
            containers: containers(plan).map_err(Failure::Usage)?,
        })
    }

    /// The facts that identify the programs in a report.
    pub(super) fn facts(&self) -> Vec<(&'static str, String)> {
        let mut facts = vec![("target version", self.first.version.clone())];
        // The version is enough for a program that the target found by itself.
        if self.options.binary.is_some() || self.other.is_some() {
            facts.push(("program", identify(&self.first)));
        }
        if let Some(other) = &self.other {
            facts.push(("other program", format!("{}, {}", identify(other), other.version)));
        }
        if !self.containers.is_empty() {
            let each = self
                .containers
                .iter()
                .map(|(node, container)| format!("{node} is {container}"));
            facts.push(("containers", Vec::from_iter(each).join(". ")));
        }
        facts
    }
}

fn containers(plan: &Plan) -> anyhow::Result<Vec<(String, Container)>> {
    let mut found: Vec<(String, Container)> = Vec::new();
    for (node, name) in plan.containers() {
        let container = Container::find(name, plan.context.as_deref(), &plan.container_access())
            .map_err(|why| anyhow!("--attach {node}={name}: {why}"))?;
        if let Some((other, _)) = found.iter().find(|(_, other)| other.is(&container)) {
            bail!("--attach: {other} and {node} are the same container");
        }
        found.push((node.clone(), container));
    }
    Ok(found)
}

/// The path and checksum of a program.
fn identify(program: &Program) -> String {
    // A bare name is looked up on the search path.
    let is_bare = program.path.components().count() == 1;
    let found = program.path.to_str().filter(|_| is_bare);
    let found = found.and_then(|name| SearchPath::from_environment().find(name));
    let path = found.as_deref().unwrap_or(&program.path);
    match sum(path) {
        Ok(sum) => format!("{} (crc32 {sum:08x})", path.display()),
        Err(error) => format!("{} ({error})", path.display()),
    }
}

/// The CRC-32 of a file.
pub(crate) fn sum(path: &Path) -> io::Result<u32> {
    let mut hasher = crc32fast::Hasher::new();
    let mut reader = BufReader::with_capacity(1 << 20, File::open(path)?);
    loop {
        let bytes = reader.fill_buf()?;
        if bytes.is_empty() {
            return Ok(hasher.finalize());
        }
        hasher.update(bytes);
        let read = bytes.len();
        reader.consume(read);
    }
}
