//! The command line: one file for each command, which parses its arguments and prints its result.

#[cfg(target_os = "linux")]
mod agent;
#[cfg(target_os = "linux")]
mod calibrate;
mod check;
#[cfg(target_os = "linux")]
mod check_target;
#[cfg(target_os = "linux")]
mod clean;
#[cfg(target_os = "linux")]
mod compare;
#[cfg(target_os = "linux")]
mod completions;
mod config_file;
#[cfg(target_os = "linux")]
mod doctor;
mod help;
#[cfg(target_os = "linux")]
mod hunt;
mod last_run;
#[cfg(target_os = "linux")]
mod list;
#[cfg(target_os = "linux")]
mod maelstrom;
mod man;
#[cfg(target_os = "linux")]
pub(crate) mod matrix;
#[cfg(target_os = "linux")]
mod merge;
#[cfg(not(target_os = "linux"))]
mod needs_linux;
#[cfg(target_os = "linux")]
mod new;
#[cfg(target_os = "linux")]
mod node;
#[cfg(target_os = "linux")]
mod overview;
#[cfg(target_os = "linux")]
mod replay;
mod report;
#[cfg(target_os = "linux")]
pub(crate) mod run;
#[cfg(target_os = "linux")]
pub(crate) mod run_options;
#[cfg(target_os = "linux")]
mod send_shard;
mod serve;
#[cfg(target_os = "linux")]
mod shrink;
pub(crate) mod simulate;
#[cfg(target_os = "linux")]
mod target_helper;
pub(crate) mod terminal;
mod verify;

use std::any::Any;
use std::ffi::OsString;
use std::io::Write;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use clap::parser::ValueSource;
use clap::{
    ArgMatches, Command, CommandFactory as _, FromArgMatches as _, Parser, Subcommand, ValueEnum as _,
};
use partita_checker::Verdict;
use partita_stored_run::RunFile;

use crate::os::own_executable;
use crate::text::console;
use crate::text::units;
pub(crate) use crate::verdict::failure::Failure;
use config_file::Defaults;
#[cfg(not(target_os = "linux"))]
use needs_linux::{
    self as agent, self as calibrate, self as check_target, self as clean, self as compare,
    self as completions, self as doctor, self as hunt, self as list, self as maelstrom, self as matrix,
    self as merge, self as send_shard, self as new, self as node, self as replay, self as run,
    self as shrink, self as target_helper,
};
use terminal::BAD;

#[derive(Parser)]
#[command(
    name = "partita",
    version,
    about = "Finds consistency bugs in replicated systems, under real faults"
)]
pub(crate) struct Arguments {
    /// (internal) End when our parent, this process, ends
    #[arg(long, global = true, hide = true, value_name = "PID")]
    with_parent: Option<i32>,
    /// Confirm steps that destroy other people's data in an attached cluster
    // The help of `--attach` names it. As it is hidden, `partita.toml` can't give it for every later command.
    #[arg(long, global = true, hide = true)]
    allow_data_loss: bool,
    /// Ignore `partita.toml` and `PARTITA_RUNS_DIR`
    #[arg(long, global = true, help_heading = terminal::HEADING)]
    no_config: bool,
    #[command(flatten)]
    output: terminal::OutputOptions,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand)]
enum Verb {
    /// Run one test: a cluster under faults, a verdict, a report
    Run(Box<run::Arguments>),
    /// Check recorded histories, without a cluster
    Check(check::Arguments),
    /// Test a node with the command line of Maelstrom
    ///
    /// A link named `maelstrom` to this program does the same.
    Maelstrom(maelstrom::Arguments),
    /// Create a sample system of your own, or a node for Maelstrom, to start from
    New(new::Arguments),
    /// Try out the definition of your own system, and show what can be tested
    CheckTarget(check_target::Arguments),
    /// Confirm the proof of a pass that `check --witness` wrote
    Verify(verify::Arguments),
    /// Simulate your consensus library or a built-in protocol, with clients and faults
    Simulate(simulate::Arguments),
    /// Repeat a run with the same plan and seed
    Replay(replay::Arguments),
    /// Find the fewest faults, nodes, clients and operations that still fail
    Shrink(shrink::Arguments),
    /// Write or open the report of a run, to see what went wrong
    Report(report::Arguments),
    /// Search for bugs with many short runs, at your desk or nightly in CI
    Hunt(Box<hunt::Arguments>),
    /// Run a matrix of tests: many runs and one verdict
    Matrix(matrix::Arguments),
    /// Merge the shards of a matrix into one result
    Merge(merge::Arguments),
    /// Compare releases, hunts, runs, targets or builds: findings, throughput and latency
    Compare(compare::Arguments),
    /// Browse runs and matrix runs in a browser on this machine
    Serve(serve::Arguments),
    /// Measure how often deliberate bugs are found, and how often false alarms occur
    Calibrate(calibrate::Arguments),
    /// List targets, workloads, faults, models, formats and deliberate bugs
    List(list::Arguments),
    /// Show which faults work on this machine, and how to fix the others
    Doctor(doctor::Arguments),
    /// Remove what killed runs left behind
    Clean(clean::Arguments),
    /// Print a shell script that completes commands, options and names
    Completions(completions::Arguments),
    /// Print the manual, for `man`
    Man(man::Arguments),
    /// (internal) One of our own servers, as a process
    #[command(hide = true)]
    Node(node::Arguments),
    /// (internal) A helper process that a target's node needs
    #[command(hide = true)]
    Helper(target_helper::Arguments),
    /// (internal) Carries out a run's requests on another machine, or beside a container
    #[command(hide = true)]
    Agent(agent::Arguments),
    /// (internal) Sends a shard to the machine that started it
    #[command(hide = true)]
    SendShard(send_shard::Arguments),
}

/// Parses the arguments and runs the command. Returns its exit code.
pub(crate) fn main(arguments: Vec<OsString>) -> u8 {
    let arguments = own_executable::set_line(as_maelstrom(arguments));
    let wants_json = has(arguments, "--json");
    let done = std::panic::catch_unwind(|| execute(arguments));
    let broke = |panic: Box<dyn Any + Send>| {
        let failure = Failure::of_panic(&*panic);
        print_error(&failure);
        Err(failure)
    };
    let failure = match done.unwrap_or_else(broke) {
        Ok(code) => {
            let Some(error) = UNWRITTEN.get() else { return code };
            let failure = Failure::Harness(anyhow::anyhow!("can't write to standard output: {error}"));
            print_error(&failure);
            failure
        }
        Err(failure) => failure,
    };
    // Only one object may be printed, and a result that was printed already stands.
    if wants_json && !PRINTED.load(Ordering::Relaxed) {
        print_json(&failure.json());
    }
    failure.exit_code()
}

/// Makes a command line that begins with `maelstrom` one of `partita maelstrom`. Our own commands stay as they are: a copy or a hard
/// link starts its helpers and further runs under that name too.
fn as_maelstrom(mut words: Vec<OsString>) -> Vec<OsString> {
    let name = words.first().and_then(|program| Path::new(program).file_name());
    let is_ours = |word: &OsString| {
        ["--with-parent", "--version"].iter().any(|option| word == option)
            || word != "serve" && Arguments::command().find_subcommand(word).is_some()
    };
    if name.is_some_and(|name| name == "maelstrom") && !words.get(1).is_some_and(is_ours) {
        words.splice(..1, ["partita".into(), "maelstrom".into()]);
    }
    words
}

/// Do these words start a process that a run needs, such as a node?
pub(crate) fn is_internal(words: &[OsString]) -> bool {
    let verb = words.get(1);
    verb.is_some_and(|verb| {
        Arguments::command()
            .find_subcommand(verb)
            .is_some_and(Command::is_hide_set)
    })
}

fn has(words: &[OsString], option: &str) -> bool {
    let mut options = words.iter().skip(1).take_while(|word| *word != "--");
    options.any(|word| word == option)
}

/// Which color these words ask for. They may be invalid otherwise.
fn color(words: &[OsString]) -> clap::ColorChoice {
    let words: Vec<_> = words.iter().filter_map(|word| word.to_str()).collect();
    let after = words
        .windows(2)
        .find(|pair| pair[0] == "--color")
        .map(|pair| pair[1]);
    let choice = after.or_else(|| words.iter().find_map(|word| word.strip_prefix("--color=")));
    let choice = choice.and_then(|choice| clap::ColorChoice::from_str(choice, true).ok());
    choice.unwrap_or_default()
}

/// The command line as people see it.
fn command() -> Command {
    help::arranged(Arguments::command())
}

/// Parses a command line, with the defaults that the user has set.
fn parse(words: &[OsString]) -> Result<Result<(Arguments, ArgMatches), clap::Error>, Failure> {
    let command = command();
    // A child process gets all its options from its parent.
    let is_internal = has(words, "--with-parent") || is_internal(words);
    let defaults = match is_internal || has(words, "--no-config") {
        true => Defaults::default(),
        false => Defaults::read().map_err(Failure::Usage)?,
    };
    let (command, words) = defaults.apply(command, words).map_err(Failure::Usage)?;
    let verb = words
        .iter()
        .skip(1)
        .find_map(|it| command.find_subcommand(it))
        .cloned();
    let matches = (command.try_get_matches_from(words)).map_err(|it| help::with_synonym(it, verb.as_ref()));
    Ok(matches.and_then(|matches| Ok((Arguments::from_arg_matches(&matches)?, matches))))
}

/// The run that a command defaults to, if it is not simply `runs/latest`.
fn run_meant(matches: &ArgMatches) -> Option<&Path> {
    let (_, its) = matches.subcommand()?;
    let defaults = its
        .ids()
        .filter(|id| its.value_source(id.as_str()) == Some(ValueSource::DefaultValue));
    let mut paths = defaults.filter_map(|id| its.get_raw(id.as_str())?.next().map(Path::new));
    paths.find(|path| path.is_absolute() && RunFile::Verdict.of(path).is_file())
}

/// Runs the command, and prints its error if it fails.
fn execute(words: &[OsString]) -> Result<u8, Failure> {
    terminal::paint(color(words));
    // The first error may quote a word of the command line.
    let given = serde_json::Value::from_iter(words.iter().map(|it| it.to_string_lossy()));
    partita_secrets::learn(partita_secrets::find::in_stored(&given.to_string()).secrets);
    let parsed = parse(words).inspect_err(print_error)?;
    let (arguments, matches) = match parsed {
        Ok(parsed) => parsed,
        Err(error) => {
            // Help and version come as errors too; nothing can be done if they can't be printed.
            let _ = error.print();
            return if error.use_stderr() {
                Err(Failure::of_words(&error))
            } else {
                Ok(Verdict::Valid.exit_code())
            };
        }
    };
    arguments.output.apply();
    if let Some(run) = run_meant(&matches) {
        say(&format!("the last run is {}", run.display()));
    }
    #[cfg(target_os = "linux")]
    if let Some(parent) = arguments.with_parent {
        crate::run::subprocess::end_with(parent);
    }
    #[cfg(target_os = "linux")]
    if arguments.allow_data_loss {
        crate::plan::data_loss::allow();
    }
    let done = match arguments.verb {
        Verb::Run(arguments) => run::main(*arguments),
        Verb::Check(arguments) => check::main(arguments).map_err(Failure::on_one_line),
        Verb::Maelstrom(arguments) => maelstrom::main(&arguments),
        Verb::New(arguments) => new::main(&arguments),
        Verb::CheckTarget(arguments) => check_target::main(&arguments),
        Verb::Verify(arguments) => verify::main(&arguments).map_err(Failure::on_one_line),
        Verb::Simulate(arguments) => simulate::main(&arguments),
        Verb::Replay(arguments) => replay::main(&arguments),
        Verb::Shrink(arguments) => shrink::main(&arguments),
        Verb::Report(arguments) => report::main(&arguments),
        Verb::Hunt(arguments) => hunt::main(&arguments),
        Verb::Matrix(arguments) => matrix::main(&arguments),
        Verb::Merge(arguments) => merge::main(&arguments),
        Verb::SendShard(arguments) => send_shard::main(&arguments),
        Verb::Serve(arguments) => serve::main(&arguments),
        Verb::Compare(arguments) => compare::main(&arguments),
        Verb::Calibrate(arguments) => calibrate::main(&arguments),
        Verb::List(arguments) => list::main(&arguments),
        Verb::Doctor(arguments) => doctor::main(&arguments),
        Verb::Clean(arguments) => clean::main(&arguments),
        Verb::Completions(arguments) => completions::main(&arguments),
        Verb::Man(arguments) => man::main(&arguments),
        Verb::Agent(arguments) => agent::main(&arguments),
        Verb::Node(arguments) => node::main(arguments),
        Verb::Helper(arguments) => target_helper::main(&arguments),
    };
    done.map(Verdict::exit_code).inspect_err(print_error)
}

/// Whether a result was printed.
static PRINTED: AtomicBool = AtomicBool::new(false);
/// The first error of standard output.
static UNWRITTEN: std::sync::OnceLock<std::io::Error> = std::sync::OnceLock::new();

/// Prints a result.
fn print(text: &str) {
    write_out(&console::plain(text));
}

/// Prints the result of `--json`.
fn print_json(result: &serde_json::Value) {
    write_out(&console::json(result));
}

/// Prints a result with color. Foreign text in it must be [printable](partita_history::printable).
fn print_painted(text: &str) {
    write_out(&console::painted(text));
}

/// A closed pipe is not an error.
fn write_out(text: &str) {
    PRINTED.store(true, Ordering::Relaxed);
    // Color is dropped on the way if it is not wanted.
    let mut stdout = anstream::stdout().lock();
    // A reader that has closed its pipe, as `head` does, has all that it wants.
    if let Err(error) = stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush())
        && error.kind() != std::io::ErrorKind::BrokenPipe
    {
        UNWRITTEN.get_or_init(|| error);
    }
}

/// Prints a message on standard error, unless only results are wanted.
fn say(text: &str) {
    if !terminal::is_quiet() {
        let _ = writeln!(anstream::stderr().lock(), "{}", console::plain(text));
    }
}

/// Prints an error. Further lines are often those of a log: indented, they don't pass for our own.
fn print_error(failure: &Failure) {
    let message = console::plain(&failure.message()).replace('\n', "\n  ");
    let _ = writeln!(anstream::stderr().lock(), "{BAD}error:{BAD:#} {message}");
}

#[cfg(test)]
pub(crate) mod tests {
    /// JSON, a member a line, so that a change shows where it is.
    pub(crate) fn pretty(value: &serde_json::Value) -> String {
        format!("{value:#}")
    }

    #[test]
    fn help_names_every_verb() {
        let command = super::command();
        // Whatever terminal the test runs in.
        let help = command.term_width(100).render_help();
        insta::assert_snapshot!("help", help);
    }
}
