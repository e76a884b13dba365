//! Finds the programs, the image or the containers that the nodes of a plan run.

use std::path::Path;
use std::sync::Arc;

use anyhow::{anyhow, bail};
use partita_nemesis::containers::Container;
use partita_nemesis::image::Image;
use partita_targets::{Compatibility, Options};

use crate::plan::{OptionError, Plan, Problem};
use crate::run::cluster::program_fingerprints::Programs;
use crate::verdict::failure::Failure;

impl Programs {
    /// # Errors
    /// When a program is missing, or an upgrade was asked for that the two don't support.
    pub(crate) fn locate(plan: &Plan) -> Result<Programs, Failure> {
        let options = Options {
            own_program: crate::os::own_executable::path()?,
            ..plan.target_options(Path::new(""))
        };
        let deployment = super::of(plan);
        if !plan.placement.is_attached() {
            partita_targets::check_has_nodes(plan.target_as_named())
                .map_err(|why| Failure::Usage(anyhow!(why)))?;
        }
        let unusable = |option, why| {
            Failure::usage(OptionError {
                option,
                problem: Problem::Unusable(why),
            })
        };
        let named = |option, path: &Path| {
            let options = Options {
                binary: Some(path.to_owned()),
                ..options.clone()
            };
            let found = match path.components().count() > 1 && !path.exists() {
                true => Err(format!("there is no file `{}`", path.display())),
                false => deployment.program(plan.target, &options),
            };
            found.map_err(|why| unusable(option, why))
        };
        let mut first = match &plan.binary {
            Some(path) => named("binary", path)?,
            None => deployment
                .program(plan.target, &options)
                .map_err(anyhow::Error::msg)?,
        };
        let other = plan
            .binary_b
            .as_ref()
            .map(|path| named("binary-b", path))
            .transpose()?;
        if let Some(other) = &other
            && plan
                .asked_by_name()
                .any(|fault| fault.facts().needs_other_program)
            && let Err(why) = Compatibility::of(plan.target, &first, other).upgrade
        {
            return Err(unusable("binary-b", why));
        }
        let image = plan
            .target
            .facts()
            .image
            .filter(|_| !plan.placement.is_attached());
        let image = image
            .map(Image::open)
            .transpose()
            .map_err(|why| Failure::Usage(anyhow!(why)))?;
        if let Some(image) = &image {
            first.version = format!("the image {} ({})", first.version, image.id());
        }
        Ok(Programs {
            options,
            first,
            other,
            image: image.map(Arc::new),
            containers: containers(plan).map_err(Failure::Usage)?,
        })
    }
}

fn containers(plan: &Plan) -> anyhow::Result<Vec<(String, Container)>> {
    let mut found: Vec<(String, Container)> = Vec::new();
    for (node, name) in plan.placement.containers() {
        let container = Container::find(name, plan.context.as_deref(), &plan.container_access())
            .map_err(|why| anyhow!("--attach {node}={name}: {why}"))?;
        if let Some((other, _)) = found.iter().find(|(_, other)| other.is(&container)) {
            bail!("--attach: {other} and {node} are the same container");
        }
        found.push((node.clone(), container));
    }
    Ok(found)
}
