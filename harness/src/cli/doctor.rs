//! `partita doctor`: which faults work on this machine, and how to fix the others.

use std::fmt::Write as _;
use std::os::unix::process::CommandExt;
use std::process::Command;

use anyhow::{Context, bail};
use partita_checker::Verdict;
use partita_nemesis::fault;
use partita_nemesis::sandbox::{self, Finding, SearchPath};
use serde::{Deserialize, Serialize};

use super::terminal::{BAD, BOLD, hanging, is_verbose, table_width};
use super::{Failure, print, print_json};
use crate::os::own_executable;

/// Arguments of `doctor`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Print a table of the faults in Markdown; as root, also for an ordinary user
    #[arg(long, conflicts_with = "json")]
    markdown: bool,
    /// Print one JSON object on standard output
    #[arg(long)]
    json: bool,
}

/// The members needed from the output of `--json`.
#[derive(Serialize, Deserialize)]
struct Report {
    faults: Vec<FaultSupport>,
}

/// Whether a fault works here.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct FaultSupport {
    fault: String,
    works: bool,
    /// What prevents it, and how to fix that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    why: Option<String>,
    /// The mechanism that is used, if there are several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    means: Option<String>,
}

/// A user without any rights, on every machine.
const NOBODY: u32 = 65_534;

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    if arguments.markdown {
        print(&markdown()?);
        return Ok(Verdict::Valid);
    }
    let findings = sandbox::probe(&SearchPath::from_environment());
    let faults = fault_support();
    if arguments.json {
        print_json(&json(&findings, &faults));
    } else {
        super::print_painted(&text(&findings, &faults, is_verbose()));
    }
    Ok(Verdict::Valid)
}

/// For a program (docs/reference/formats.md).
fn json(findings: &[Finding], faults: &[FaultSupport]) -> serde_json::Value {
    let findings = findings.iter().map(|finding| {
        serde_json::json!({
            "name": finding.name,
            "ok": finding.ok,
            "detail": finding.detail,
            "remedy": finding.remedy,
        })
    });
    serde_json::json!({ "format": partita_stored_run::FORMAT, "findings": findings.collect::<Vec<_>>(), "faults": faults })
}

/// Which faults this user can inject here.
fn fault_support() -> Vec<FaultSupport> {
    let support = |fault: &dyn fault::Fault| {
        let why = fault.impossible();
        FaultSupport {
            fault: fault.name().to_owned(),
            works: why.is_none(),
            means: fault.means().filter(|_| why.is_none()),
            why,
        }
    };
    fault::all().map(support).collect()
}

/// What is missing here and how to get it. With `everything`, also all checks and all faults.
fn text(findings: &[Finding], faults: &[FaultSupport], everything: bool) -> String {
    let columns = table_width();
    let works = faults.iter().filter(|support| support.works).count();
    let mut out = String::new();
    if let Some(network) = findings.iter().find(|finding| finding.name == sandbox::NETWORK) {
        let _ = writeln!(out, "network  {}", hanging(&network.detail, 9, columns));
    }
    let _ = writeln!(out, "faults   {works} of {} work here", faults.len());
    // One obstacle may block many faults.
    let mut obstacles: Vec<(&str, Vec<&str>)> = Vec::new();
    for support in faults {
        let Some(why) = support.why.as_deref() else {
            continue;
        };
        match obstacles.iter_mut().find(|(known, _)| *known == why) {
            Some((_, names)) => names.push(&support.fault),
            None => obstacles.push((why, vec![&support.fault])),
        }
    }
    for (why, names) in &obstacles {
        let names = hanging(&names.join(", "), 14, columns);
        let _ = writeln!(
            out,
            "\n{BAD}not possible{BAD:#}  {names}\n  {}",
            hanging(why, 2, columns)
        );
    }
    let is_mentioned = |finding: &Finding| obstacles.iter().any(|(why, _)| why.contains(&finding.remedy));
    let gaps = findings
        .iter()
        .filter(|finding| !finding.ok && !is_mentioned(finding));
    for Finding {
        name, detail, remedy, ..
    } in gaps.filter(|finding| finding.name != sandbox::NETWORK)
    {
        let _ = writeln!(
            out,
            "\n{BAD}missing{BAD:#}  {name}\n  {}\n  fix: {}",
            hanging(detail, 2, columns),
            hanging(remedy, 7, columns)
        );
    }
    if everything {
        let _ = writeln!(out, "\n{BOLD}all checks{BOLD:#}");
        for finding in findings {
            row(&mut out, finding.ok, finding.name, &finding.detail, columns);
        }
        let _ = writeln!(out, "\n{BOLD}all faults{BOLD:#}");
        for support in faults {
            let detail = support.why.as_deref().or(support.means.as_deref());
            row(
                &mut out,
                support.works,
                &support.fault,
                detail.unwrap_or_default(),
                columns,
            );
        }
    } else {
        out.push_str("\n`partita doctor -v` shows every check and every fault\n");
    }
    out
}

fn row(out: &mut String, ok: bool, name: &str, detail: &str, columns: Option<usize>) {
    let mark = if ok { "yes" } else { "no" };
    let line = format!("  {mark:<3}  {name:31}  {}", hanging(detail, 40, columns));
    let _ = writeln!(out, "{}", line.trim_end());
}

/// A table of the faults, and which users can inject them here.
fn markdown() -> anyhow::Result<String> {
    let ours = fault_support();
    let is_root = nix::unistd::geteuid().is_root();
    let theirs = if is_root {
        of_an_ordinary_user()?
    } else {
        ours.clone()
    };
    Ok(table(is_root.then_some(&ours), &theirs))
}

/// The table for root, if that was tried, and for an ordinary user.
fn table(ours: Option<&Vec<FaultSupport>>, theirs: &[FaultSupport]) -> String {
    let mut out = String::from("| name | what | as root | as an ordinary user |\n|---|---|---|---|\n");
    for fault in fault::ALL {
        let cell = |of: &[FaultSupport]| match of
            .iter()
            .find(|it| it.fault == fault.name())
            .map(|it| (&it.why, &it.means))
        {
            None => "?".to_owned(),
            Some((Some(why), _)) => format!("no: {}", why.replace('|', "\\|")),
            Some((None, Some(means))) => format!("yes: by {means}"),
            Some((None, None)) => "yes".to_owned(),
        };
        let root = ours.map_or_else(|| "not tried".to_owned(), |ours| cell(ours));
        out.push_str(&format!(
            "| `{}` | {} | {root} | {} |\n",
            fault.name(),
            fault.summary(),
            cell(theirs)
        ));
    }
    out
}

/// Runs `partita doctor` as an ordinary user.
fn of_an_ordinary_user() -> anyhow::Result<Vec<FaultSupport>> {
    let mut command = Command::new(own_executable::path()?);
    command.args(["doctor", "--json"]).current_dir("/");
    let output = command.uid(NOBODY).gid(NOBODY).output();
    let output = output.context("an ordinary user can't run this program")?;
    if !output.status.success() {
        bail!(
            "as an ordinary user: {}",
            String::from_utf8_lossy(&output.stderr).trim()
        );
    }
    let report: Report = serde_json::from_slice(&output.stdout)?;
    Ok(report.faults)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::tests::pretty;
    use crate::text::documented_formats::assert_documented;

    #[test]
    fn a_machine_as_text_and_json() {
        let finding = |name, ok, detail: &str, remedy: &str| Finding {
            name,
            ok,
            detail: detail.into(),
            remedy: remedy.into(),
        };
        let findings = [
            finding(sandbox::NETWORK, true, "netns: a namespace for each node", ""),
            finding("iptables", false, "not installed", "apt-get install iptables"),
            finding("disks", false, "no disk faults", "chmod 666 /dev/fuse"),
        ];
        let faults = [
            ("kill", None, None),
            ("slow-fsync", None, Some("answers to fsync (seccomp)")),
            (
                "torn-writes",
                Some("/dev/fuse can't be opened: chmod 666 /dev/fuse"),
                None,
            ),
        ];
        let faults = faults.map(|(fault, why, means)| FaultSupport {
            fault: fault.into(),
            works: why.is_none(),
            why: why.map(str::to_owned),
            means: means.map(str::to_owned),
        });
        let output = text(&findings, &faults, false) + "\n" + &text(&findings, &faults, true);
        insta::assert_snapshot!("doctor-text", anstream::adapter::strip_str(&output));
        // How many other faults there are is not for this test to say.
        let output = [Some(&faults.to_vec()), None].map(|ours| table(ours, &faults));
        let lines = output.iter().flat_map(|output| output.lines()).filter(|line| {
            let known = ["name", "`kill`", "`slow-fsync`", "`torn-writes`"];
            known.iter().any(|known| line.starts_with(&format!("| {known}")))
        });
        insta::assert_snapshot!("doctor-markdown", lines.collect::<Vec<_>>().join("\n"));
        let output = json(&findings, &faults);
        assert_documented("partita doctor --json", &output);
        insta::assert_snapshot!("doctor-json", pretty(&output));
    }
}
