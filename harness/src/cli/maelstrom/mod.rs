//! `partita maelstrom`: Maelstrom's command line. `test` is [translated](test_flags) into the request of a run, and
//! its run directory is kept as Maelstrom's users expect it ([`crate::maelstrom::store`]).

mod consistency_models;
mod test_flags;

use std::ffi::OsString;
use std::net::ToSocketAddrs;
use std::path::Path;

use partita_checker::Verdict;
use partita_stored_run::RunFile;

use self::test_flags::TestFlags;
use super::{Failure, print, run, say, serve};
use crate::maelstrom::repeat;
use crate::maelstrom::store::{self, Store};
use crate::os::own_executable;
use crate::plan::{OptionError, Plan};
use crate::verdict::failure::usage;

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
        Command::Test(flags) => test(flags).map_err(with_maelstrom_flag),
        Command::Serve { host, port } => {
            let address = (host.as_str(), *port).to_socket_addrs().ok();
            let address = address.and_then(|mut addresses| addresses.next());
            let address = address.ok_or_else(|| usage!("--host `{host}` is not an address of a host"))?;
            serve::serve(Path::new(store::FOLDER), address)
        }
        // Not a success: a script may take that for the pass of a test.
        Command::Demo(_) => Err(usage!(
            "Maelstrom's demo nodes are not part of Partita: test one with `maelstrom test -w WORKLOAD --bin NODE`, or let \
             `partita new NAME --workload broadcast` write a node"
        )),
        Command::Doc(_) => {
            print(
                "Partita generates no documents: see `partita maelstrom test --help`, and docs/systems/maelstrom.md.\n",
            );
            Ok(Verdict::Valid)
        }
    }
}

/// Gives an option that was refused the name that it has here.
fn with_maelstrom_flag(mut failure: Failure) -> Failure {
    if let Failure::Usage(error) = &mut failure
        && let Some(OptionError { option, .. }) = error.downcast_mut()
    {
        *option = match *option {
            "binary" => "bin",
            "nodes" => "node-count",
            same => same,
        };
    }
    failure
}

fn test(flags: &TestFlags) -> Result<Verdict, Failure> {
    let (request, notes) = flags.translate().map_err(Failure::Usage)?;
    let plan = Plan::new(request).map_err(Failure::Usage)?;
    if !flags.json && flags.repetition.is_none() {
        notes.iter().for_each(|note| say(note));
    }
    if flags.repetition.is_none() {
        flags.warnings().for_each(|warning| say(&warning));
    }
    if flags.print_command {
        print(&format!("{}\n", plan.command(Path::new(RunFile::Plan.name()))));
        return Ok(Verdict::Valid);
    }
    Store::check_links().map_err(Failure::usage)?;
    if flags.test_count > 1 && flags.repetition.is_none() {
        let count = flags.test_count;
        let announce = |number| say(&format!("test {} of {count}", number + 1));
        return repeat::repeat(count, words_of_repetition, announce);
    }
    let store = Store::new(&flags.workload, flags.logs);
    let results = run::Results {
        runs_dir: &store.runs,
        json: flags.json,
        quiet: flags.quiet,
        keep_data: false,
        once: false,
        is_confirmed: false,
        no_report: false,
        name: crate::run::directory::Name::Given(&store.name),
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

/// The user's command line, for only one of its tests.
fn words_of_repetition(number: u32) -> Vec<OsString> {
    let mut words = own_executable::words().to_vec();
    let flags = 1 + words.iter().position(|word| word == "test").unwrap_or_default();
    words.insert(flags, format!("--repetition={number}").into());
    words
}
