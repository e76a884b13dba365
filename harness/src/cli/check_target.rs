//! `partita check-target TARGET`: does Partita understand a system, and which workloads and faults can it use?

use std::collections::BTreeSet;
use std::fmt::Write as _;

use partita_checker::Verdict;
use partita_history::Outcome;
use partita_targets::Target;

use super::terminal::excerpt;
use super::{Failure, print};
use crate::plan::{LeftOut, Plan};
use crate::registry::name_lookup;
use crate::run::check_target::caller::Attempt;
use crate::run::check_target::try_each_function::SmokeTest;
use crate::run::check_target::{System, check_target};

pub(super) type Arguments = System;

pub(super) fn main(system: &Arguments) -> Result<Verdict, Failure> {
    let check = check_target(system)?;
    print(&summary_text(
        check.possible.target,
        &check.version,
        &check.seen,
        &check.possible,
    ));
    let passed = check.passed.iter().map(|it| format!("  passed with {it}\n"));
    let open = check
        .open
        .iter()
        .map(|it| format!("  NO RESULT with {}\n", indented(it)));
    let kept = check
        .kept
        .iter()
        .map(|it| format!("  the nodes' logs are below {}\n", it.display()));
    let trials = String::from_iter(passed.chain(open).chain(kept));
    if !trials.is_empty() {
        print(&format!(
            "\nthe workload, with one client that asks each node\n{trials}"
        ));
    }
    let verdict = check.verdict()?;
    if verdict == Verdict::Valid && !check.open.is_empty() {
        print("\nThe calls above work. But not every trial has passed, so read why.\n");
    } else if verdict == Verdict::Valid {
        print(
            "\nThe nodes start, and the calls above work. `partita run` adds concurrent clients and faults.\n",
        );
    }
    Ok(verdict)
}

/// A text that may quote logs, line by line.
fn indented(text: &str) -> String {
    Vec::from_iter(text.lines().map(|it| partita_history::printable(it).to_string())).join("\n    ")
}

fn summary_text(target: &dyn Target, version: &str, seen: &SmokeTest, possible: &Plan) -> String {
    let mut text = format!("{}: {} ({version})\n", target.name(), target.summary());
    for node in &seen.nodes {
        let _ = writeln!(text, "  {node}");
    }
    let mut object = "";
    for tried in &seen.tried {
        if tried.object != object {
            object = tried.object;
            let _ = writeln!(text, "\n{object}");
        }
        text.push_str(&operation(tried));
    }
    text += &possibilities(target, possible);
    for note in &seen.notes {
        let _ = writeln!(text, "\nnote: {}", partita_history::printable(note));
    }
    if !seen.unconfirmed.is_empty() {
        text += "\nNOT CONFIRMED\n";
    }
    for what in &seen.unconfirmed {
        let _ = writeln!(text, "  {}", partita_history::printable(what));
    }
    text
}

/// The workloads and faults that are possible, and what the others need. The plan has all faults.
pub(super) fn possibilities(target: &dyn Target, possible: &Plan) -> String {
    let mut text = "\nworkloads\n".to_owned();
    let own = Some(possible.workload).filter(|_| possible.has_workload_script());
    let mut without_object = Vec::new();
    for workload in own.into_iter().chain(name_lookup::workloads()) {
        let name = name_lookup::spelling("workloads", workload.name());
        let workload = crate::plan::form_for(workload, target, &[]);
        let offered = target.functions(workload.object());
        let mut missing = workload
            .functions()
            .iter()
            .filter(|f| !offered.contains(f))
            .peekable();
        if missing.peek().is_none() {
            let note = match workload.name() {
                "short-lives" if possible.nodes.len() > 1 => " (only on a single node: --nodes 1)",
                "list-append" if name == "list" => " (results call it list-append)",
                _ => "",
            };
            let _ = writeln!(text, "  yes  {name}{note}");
        } else if offered.is_empty() {
            without_object.extend(own.is_none().then(|| format!("{name} (`{}`)", workload.object())));
        } else {
            let missing: Vec<_> = missing.map(|f| format!("`{f}`")).collect();
            let _ = writeln!(
                text,
                "  no   {name}: needs {} on the object `{}`",
                missing.join(", "),
                workload.object()
            );
        }
    }
    if !without_object.is_empty() {
        let _ = writeln!(
            text,
            "  no   for lack of their objects: {}",
            without_object.join(", ")
        );
    }
    text.push_str("\nfaults\n");
    let names: Vec<_> = possible.asked().into_iter().map(|(name, _)| name).collect();
    let names = if names.is_empty() {
        "none: the cluster already runs, and its definition has no [fault] tables".to_owned()
    } else {
        format!("yes  {}", names.join(", "))
    };
    let _ = writeln!(text, "  {names}");
    for (fault, why) in possible.missed_faults() {
        let why = match why {
            LeftOut::MayMiss => {
                "left out of sets, since it may find no open connection; to try it, name it in --nemesis"
                    .to_owned()
            }
            _ => why.to_string(),
        };
        let _ = writeln!(text, "  no   {fault}: {why}");
    }
    text
}

fn operation(tried: &Attempt) -> String {
    let completion = &tried.completion;
    let outcome = match completion.outcome {
        Outcome::Ok => "ok",
        Outcome::Fail => "fail",
        Outcome::Info => "info",
    };
    let value = excerpt(&serde_json::to_string(&completion.value).unwrap_or_default());
    let why = partita_history::printable(completion.error.as_deref().unwrap_or_default());
    let mut text = format!("  {:8} at {}: {outcome} {value} {why}", tried.f, tried.node)
        .trim_end()
        .to_owned();
    text.push('\n');
    // A client asks the nodes in turn until its time is up.
    let mut shown = BTreeSet::new();
    for (sent, answered) in tried.exchanges.iter().filter(|it| shown.insert(*it)) {
        let [sent, answered] = [sent, answered].map(|text| partita_history::printable(text));
        let _ = writeln!(text, "    sent      {sent}\n    answered  {answered}");
    }
    if let Some(expected) = &tried.expected {
        let _ = writeln!(text, "    EXPECTED  {expected}");
    }
    text
}
