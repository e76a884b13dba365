//! `partita maelstrom`: Maelstrom's command line. `test` is [translated](test_flags) into the options of `partita run`, and
//! its run directory is kept as Maelstrom's users expect it ([`crate::maelstrom_store`]).

mod consistency_models;
mod test_flags;

use std::net::ToSocketAddrs;
use std::path::Path;

use anyhow::{Context, anyhow};
use partita_checker::Verdict;

use self::test_flags::TestFlags;
use super::{Failure, print, run, say, serve};
use crate::failure::usage;
use crate::maelstrom_store::{self, Store};
use crate::plan::Plan;
use crate::progress::{OnInterrupt, Progress};
use crate::{own_executable, run_subprocess};

/// Arguments of `maelstrom`.
#[derive(clap::Args)]
#[command(
    after_help = "Exit codes: 0 valid, 1 invalid, 2 unknown or not exercised, 254 usage, 255 a node or the run crashed."
)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand)]
enum Command {
    /// Test a node that speaks Maelstrom's protocol
    Test(Box<TestFlags>),
    /// Browse the runs in `store`
    Serve {
        /// The address to listen on; others can read all runs unless it is a loopback address
        #[arg(long, short = 'b', default_value = "127.0.0.1")]
        host: String,
        /// The port to listen on
        #[arg(long, short, default_value_t = 8080)]
        port: u16,
    },
    /// Say where to find sample nodes
    Demo(Ignored),
    /// Say where to find the documentation
    Doc(Ignored),
}

#[derive(clap::Args)]
struct Ignored {
    #[arg(hide = true, trailing_var_arg = true, allow_hyphen_values = true)]
    ignored: Vec<String>,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    match &arguments.command {
        Command::Test(flags) => test(flags).map_err(in_our_flags),
        Command::Serve { host, port } => {
            let address = (host.as_str(), *port).to_socket_addrs().ok();
            let address = address.and_then(|mut addresses| addresses.next());
            let address = address.ok_or_else(|| usage!("--host `{host}` is not an address of a host"))?;
            serve::serve(Path::new(maelstrom_store::FOLDER), address)
        }
        // Not a success: a script may take that for the pass of a test.
        Command::Demo(_) => Err(usage!(
            "Maelstrom's demo nodes are not part of Partita: test one with `maelstrom test -w WORKLOAD --bin NODE`, or let \
             `partita new NAME --workload broadcast` write a node"
        )),
        Command::Doc(_) => {
            print(
                "Partita generates no documents: see `partita maelstrom test --help`, and docs/maelstrom.md.\n",
            );
            Ok(Verdict::Valid)
        }
    }
}

/// A complaint of `run`, with the flags that the user gave.
fn in_our_flags(failure: Failure) -> Failure {
    let Failure::Usage(_) = failure else {
        return failure;
    };
    let text = failure
        .message()
        .replace("--binary:", "--bin:")
        .replace("--txn-length", "--max-txn-length");
    match text.strip_prefix("--nodes ") {
        Some(rest) => usage!("--node-count {rest}"),
        None => usage!("{text}"),
    }
}

fn test(flags: &TestFlags) -> Result<Verdict, Failure> {
    let (options, notes) = flags.translate().map_err(Failure::Usage)?;
    let plan = Plan::new(options).map_err(Failure::Usage)?;
    if !flags.json && flags.repetition.is_none() {
        notes.iter().for_each(|note| say(note));
    }
    if flags.repetition.is_none() {
        flags.warnings().for_each(|warning| say(&warning));
    }
    if flags.print_command {
        print(&format!("{}\n", plan.command(Path::new("plan.toml"))));
        return Ok(Verdict::Valid);
    }
    if flags.test_count > 1 && flags.repetition.is_none() {
        return repeat(flags.test_count);
    }
    let store = Store::new(&flags.workload, flags.logs);
    let results = run::Results {
        runs_dir: &store.runs,
        json: flags.json,
        quiet: flags.quiet,
        keep_data: false,
        store: Some(&store),
    };
    let verdict = run::perform(&plan, &results);
    let closing = match verdict {
        Ok(Verdict::Valid) => "Everything looks good! ヽ(‘ー`)ノ",
        Ok(Verdict::Invalid) => "Analysis invalid! (ﾉಥ益ಥ）ﾉ ┻━┻",
        Ok(Verdict::Unknown | Verdict::NotExercised) => {
            "Errors occurred during analysis, but no anomalies found. ಠ~ಠ"
        }
        Ok(Verdict::HarnessFailure) | Err(Failure::Harness(_)) => "Test crashed!",
        Err(Failure::Usage(_)) => return verdict,
    };
    if !flags.json {
        // Again, because the beginning has scrolled away.
        flags.warnings().for_each(|warning| say(&warning));
        print(&format!("\n{closing}\n"));
    }
    verdict
}

/// Runs the test until one is not valid. Each run needs namespaces of its own, and so a process.
fn repeat(count: u32) -> Result<Verdict, Failure> {
    let ending = OnInterrupt {
        early: "",
        at_once: Box::new(|| Verdict::HarnessFailure.exit_code()),
    };
    let (progress, _runtime) = Progress::on_own_thread(true, ending)?;
    let words = own_executable::words();
    let flags = 1 + words.iter().position(|word| word == "test").unwrap_or_default();
    for repetition in 0..count {
        if progress.is_interrupted() {
            return Ok(Verdict::Unknown);
        }
        say(&format!("test {} of {count}", repetition + 1));
        let mut test = run_subprocess::partita()?;
        test.args(&words[..flags])
            .arg(format!("--repetition={repetition}"));
        let status = test.args(&words[flags..]).status();
        let status = status.context("the run can't be started")?;
        match status.code() {
            Some(0) => {}
            Some(1) => return Ok(Verdict::Invalid),
            Some(2) => return Ok(Verdict::Unknown),
            Some(254) => return Err(usage!("the test was refused")),
            Some(255) => return Ok(Verdict::HarnessFailure),
            _ => return Err(anyhow!("the run ended without a verdict: {status}").into()),
        }
    }
    Ok(Verdict::Valid)
}
