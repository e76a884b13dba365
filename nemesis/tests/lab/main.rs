//! Tests of sandboxes, clusters and faults with real namespaces, processes and packets. Without arguments it is the test
//! suite; with them it is one of the processes that the suite needs.
#![expect(clippy::print_stdout, reason = "what a test sees belongs on its output")]

mod basic_faults;
mod clocks;
mod differential_disk;
mod disks;
mod fixture;
mod links;
mod partial_syncs;
mod processes;
mod schedules;
mod settings;
mod subprocess;
mod suite;
mod test_node;
mod upgrades;

use std::path::Path;

use partita_nemesis::fault;
use partita_nemesis::sandbox::{self, NetworkChoice, SandboxOptions, SearchPath, TcpChoice};

fn main() {
    let args: Vec<String> = std::env::args().skip(1).collect();
    match args.first().map(String::as_str) {
        Some("doctor") => doctor(),
        Some("node") => test_node::main(&args[1..]),
        Some(subprocess::WITHOUT_TRACING) => subprocess::without_tracing(&args[1..]),
        Some(partial_syncs::COMMAND) => partial_syncs::write(Path::new(&args[1])),
        Some("scenario") => scenario(&args[1], &args[2], Path::new(&args[3])),
        _ => suite::run(),
    }
}

/// One finding a line, and one fault; exit code 1 if anything is lacking.
fn doctor() {
    let findings = sandbox::probe(&search_path());
    for finding in &findings {
        println!(
            "{}: {} {} {}",
            finding.name, finding.ok, finding.detail, finding.remedy
        );
        assert_eq!(finding.ok, finding.remedy.is_empty());
    }
    for fault in fault::ALL {
        let (why, means) = (fault.impossible(), fault.means());
        assert!(why.is_none() || means.is_none(), "{}", fault.name());
        println!("fault {}: {why:?} by {means:?}", fault.name());
    }
    std::process::exit(i32::from(findings.iter().any(|finding| !finding.ok)));
}

fn search_path() -> SearchPath {
    match std::env::var_os("SEARCH_PATH") {
        Some(path) => SearchPath::of(std::env::split_paths(&path)),
        None => SearchPath::from_environment(),
    }
}

/// `scenario <name> <network> <run directory>`, in a process of its own, because a sandbox is entered only once.
fn scenario(name: &str, network: &str, run_dir: &Path) {
    let options = SandboxOptions {
        tcp: match name {
            "tcp-default" => TcpChoice::Default,
            _ => TcpChoice::Prompt,
        },
        ..SandboxOptions::from(network.parse::<NetworkChoice>().expect("a network"))
    };
    let sandbox = match sandbox::enter_with(options, &search_path()) {
        Ok(sandbox) => sandbox,
        Err(error) => {
            println!("{error}");
            std::process::exit(254);
        }
    };
    println!("  {}: {}", sandbox.kind(), sandbox.why());
    if name == "exit" {
        std::process::exit(7);
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build();
    let runtime = runtime.expect("a runtime");
    runtime.block_on(async {
        match name {
            "basic-faults" => basic_faults::run_scenario(&sandbox, run_dir).await,
            "degrade-links" => links::degrade(&sandbox, run_dir).await,
            "cut-links" => links::cut(&sandbox, run_dir).await,
            "tcp-default" => links::tcp_default(&sandbox, run_dir).await,
            "clocks" => clocks::run_scenario(&sandbox, run_dir).await,
            "processes" => processes::run_scenario(&sandbox, run_dir).await,
            "freeze" => processes::freeze(&sandbox, run_dir).await,
            "stay-frozen" => processes::stay_frozen(&sandbox, run_dir).await,
            "stay-in-fault" => basic_faults::stay_in_fault(&sandbox, run_dir).await,
            "set-links" => settings::links(&sandbox, run_dir).await,
            "set-processes" => settings::processes(&sandbox, run_dir).await,
            "set-clocks" => settings::clocks(&sandbox, run_dir).await,
            "set-disks" => settings::disks(&sandbox, run_dir).await,
            "disks" => disks::run_scenario(&sandbox, run_dir).await,
            "stay-in-disk-fault" => disks::stay_in_fault(&sandbox, run_dir).await,
            "old-kernel" => basic_faults::old_kernel(&sandbox, run_dir).await,
            "wait" => std::future::pending().await,
            "handle" => handle_signals().await,
            _ => panic!("no scenario {name}"),
        }
    });
}

/// Ends with exit code 9 when asked to end.
async fn handle_signals() {
    use tokio::signal::unix::{SignalKind, signal};
    let mut terminate = signal(SignalKind::terminate()).expect("a handler");
    let mut interrupt = signal(SignalKind::interrupt()).expect("a handler");
    println!("handlers are set");
    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    std::process::exit(9);
}
