//! `partita agent`: what `run --hosts` starts on each machine, and `run --attach` beside each container.

use partita_checker::Verdict;
use partita_nemesis::agent;

use super::Failure;

/// Arguments of `agent`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Only keep this container running until the agent that is started in it has ended
    #[arg(long)]
    wait: bool,
    /// Only print the version of this target that is installed here
    #[arg(long, value_name = "TARGET")]
    version_of: Option<String>,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    if arguments.wait {
        agent::wait();
    } else if let Some(name) = &arguments.version_of {
        let program = crate::registry::target_and_fault_lookup::target(name)?
            .locate(&partita_targets::Options::default());
        super::print(&format!("{}\n", program.map_err(anyhow::Error::msg)?.version));
    } else {
        tracing_subscriber::fmt()
            .with_max_level(super::terminal::log_level())
            .with_writer(std::io::stderr)
            .init();
        agent::serve().map_err(anyhow::Error::msg)?;
    }
    Ok(Verdict::Valid)
}
