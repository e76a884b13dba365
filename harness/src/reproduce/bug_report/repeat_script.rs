//! The script in the archive: it says what is missing, and runs the plan until the violation shows.

use std::fmt::Write as _;

use partita_checker::Verdict;
use partita_history::printable;
use partita_reports::bug_report::{self, Attachments, Supply};
use partita_stored_run::Summary;

use super::placeholders::Asked;
use crate::os::own_executable::{self, quoted};

const HEAD: &str = r#"#!/bin/sh
# Repeats the run that report.md describes: sh repeat.sh [TRIES]
# It exits as `partita run` does: with 1 after a violation, with 0 after a pass, and with 254 if something is missing.
# Set PARTITA to the program if it is not on the PATH.

lacks() {
    printf 'missing: %s\n' "$1" >&2
    is_complete=
}

# The path of a file that is not in the archive, its SHA-256, and what it is.
need() {
    if [ ! -f "$1" ]; then
        lacks "$PWD/$1 is not in the archive. Put it there: $3"
    elif [ -n "$2" ] && [ "$(sha256sum <"$1" | cut -d' ' -f1)" != "$2" ]; then
        printf 'warning: %s is not the file of the report: %s\n' "$1" "$3" >&2
    fi
}

is_complete=yes
"#;

const FILL: &str = r#"
# A variable, the line that needs it, and the files in which it replaces a placeholder.
fill() {
    variable=$1 line=$2
    shift 2
    for file; do
        grep -qF "@$variable@" "./$file" || continue
        if [ -z "$(printenv "$variable")" ]; then
            lacks "the secret in \`$line\`. Set $variable. If only this cluster uses it, any value of its form will do"
            return
        fi
        text=$(awk -v name="$variable" '{
            for (done = ""; at = index($0, "@" name "@"); $0 = substr($0, at + length(name) + 2))
                done = done substr($0, 1, at - 1) ENVIRON[name]
            print done $0
        }' <"$file") && chmod go-rwx "./$file" && printf '%s\n' "$text" >"$file"
    done
}
"#;

const CHECK: &str = r#"[ -n "$is_complete" ] || exit 254
case $tries in '' | 0* | *[!0-9]*) echo 'usage: sh repeat.sh [TRIES]' >&2 && exit 254 ;; esac
plan=plan.toml
"#;

const MOVED: &str = r#"
# The smallest plan needs virtual time, and may miss the bug with other programs. Then the original gets its tries.
"$partita" run --plan "$plan" --no-config
[ $? != 1 ] || exit 1
plan=real-time-plan.toml
"#;

const RUN: &str = r#"
# A plan fixes the faults, but not the timing of processes.
try=1
while :; do
    echo "try $try of $tries"
    "$partita" run --plan "$plan" --no-config
    code=$?
    case $code in 0 | 2 | 3) [ "$try" -lt "$tries" ] || exit "$code" ;; *) exit "$code" ;; esac
    try=$((try + 1))
done
"#;

/// `has_moved` says that the violation was found in real time, and shrunk in virtual time.
pub(super) fn text(summary: &Summary, attached: &Attachments, has_moved: bool, asked: &[Asked]) -> String {
    let word = |text: &str| quoted(&printable(text));
    // A program with added targets must be that program again.
    let program = own_executable::name().rsplit('/').next().unwrap_or_default();
    let advice = format!(
        "the program `{program}`. The report was made by Partita {}: install it, or set PARTITA to its path",
        attached.partita_version
    );
    let mut script = format!(
        "{HEAD}partita={}\n\
         partita=$(command -v \"${{PARTITA:-$partita}}\") || lacks {}\n\
         case $partita in /*) ;; *) partita=$PWD/$partita ;; esac\n\
         cd \"$(dirname \"$0\")\" || exit 254\n",
        word(program),
        word(&advice)
    );
    let version = bug_report::version(summary, attached).unwrap_or_else(|| "unknown".into());
    for program in &attached.programs {
        let sha256 = program.sha256.as_deref().unwrap_or_default();
        let what = match sha256 {
            "" => format!("the system's version was {version}"),
            _ => format!(
                "{} bytes, SHA-256 {sha256}; the system's version was {version}",
                program.bytes
            ),
        };
        let _ = match program.supply {
            Supply::Packed => Ok(()),
            Supply::Installed => {
                let note = format!("needs an installed {}. That of the report: {what}", program.name);
                writeln!(script, "printf '%s\\n' {}", word(&note))
            }
            Supply::TooLarge | Supply::Gone => {
                writeln!(
                    script,
                    "need {} {} {}",
                    quoted(&program.name),
                    word(sha256),
                    word(&what)
                )
            }
        };
    }
    script.extend(asked.first().map(|_| FILL));
    for Asked {
        variable,
        files,
        line,
    } in asked
    {
        let files = Vec::from_iter(files.iter().map(|it| quoted(it))).join(" ");
        let _ = writeln!(script, "fill {variable} {} {files}", word(line));
    }
    for caveat in &attached.caveats {
        let _ = writeln!(script, "printf 'note: %s\\n' {}", word(caveat));
    }
    let tries = if summary.verdict == Verdict::Invalid {
        10
    } else {
        1
    };
    let moved = if has_moved { MOVED } else { "" };
    format!("{script}tries=${{1:-{tries}}}\n{CHECK}{moved}{RUN}")
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::process::Command;

    use partita_reports::bug_report::Program;

    use super::*;

    #[test]
    fn it_says_what_is_missing_and_tries_until_the_violation_shows() {
        let home = tempfile::tempdir().unwrap();
        let name = "it's $(a) server";
        let large = Program {
            name: name.into(),
            bytes: 9,
            sha256: Some("12ab".into()),
            supply: Supply::TooLarge,
            has_changed: false,
        };
        let attached = Attachments {
            programs: vec![large],
            ..Attachments::default()
        };
        let summary = Summary {
            verdict: Verdict::Invalid,
            facts: [("target version", "`kv` 1.2")].into_iter().collect(),
            ..Summary::default()
        };
        fs::create_dir(home.path().join("bug")).unwrap();
        fs::write(
            home.path().join("bug/repeat.sh"),
            text(&summary, &attached, false, &[]),
        )
        .unwrap();
        let repeat = || {
            let mut command = Command::new("sh");
            command
                .arg("bug/repeat.sh")
                .env("PARTITA", "./fake")
                .current_dir(&home);
            let output = command.output().unwrap();
            let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            (output.status.code().unwrap(), printed)
        };
        let (code, printed) = repeat();
        let missing = format!(
            "bug/{name} is not in the archive. Put it there: 9 bytes, SHA-256 12ab; the system's version was `kv` 1.2"
        );
        assert!(code == 254 && printed.contains(&missing), "{printed}");
        assert!(printed.contains("missing: the program `partita`"), "{printed}");

        let fake = home.path().join("fake");
        // It runs the script `run`.
        std::os::unix::fs::symlink("/bin/sh", &fake).unwrap();
        let run = home.path().join("bug/run");
        fs::write(&run, "[ -e passed ] && exit 1; touch passed").unwrap();
        fs::write(home.path().join("bug").join(name), "another").unwrap();
        let (code, printed) = repeat();
        assert!(
            code == 1 && printed.contains("is not the file of the report"),
            "{printed}"
        );
        assert!(
            printed.contains("try 2 of 10") && !printed.contains("try 3"),
            "{printed}"
        );
    }
}
