//! Finds the executables of targets, and their versions.

use std::ffi::OsStr;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use crate::Program;

/// Asks a program for its version, which `parse` finds in the output of `--version`.
///
/// # Errors
/// When it can't be run, or is another program. `name` and the Debian `package` say what is expected.
pub(crate) fn ask(
    path: &Path,
    name: &str,
    package: &str,
    parse: impl Fn(&str) -> Option<String>,
) -> Result<Program, String> {
    let shown = path.display();
    let output = Command::new(path).arg("--version").output().map_err(|error| {
        format!("{name} can't be run as `{shown}`: {error} (Debian: apt-get install {package}; or give --binary PATH)")
    })?;
    let text = String::from_utf8_lossy(&output.stdout);
    match parse(&text).filter(|_| output.status.success()) {
        Some(version) => Ok(Program {
            path: path.to_owned(),
            version,
        }),
        None => Err(format!(
            "`{shown}` is not {name}: `--version` printed: {}",
            text.trim()
        )),
    }
}

/// The program given by `--binary`; else the one at the path where its package installs it, which is not on every user's
/// search path; else its bare name.
pub(crate) fn choose<'a>(given: Option<&'a Path>, packaged: &'a str) -> &'a Path {
    let packaged = Path::new(packaged);
    let name = packaged.file_name().filter(|_| !packaged.is_file());
    given.unwrap_or(name.map_or(packaged, Path::new))
}

/// Checks that a program exists and is executable: at its path, or on the search path if it is a bare name.
///
/// # Errors
/// What is wrong with it.
pub(crate) fn check(program: &Path) -> Result<(), String> {
    check_with(program, &std::env::var_os("PATH").unwrap_or_default())
}

fn check_with(program: &Path, search: &OsStr) -> Result<(), String> {
    let name = program.display();
    if program.components().count() == 1 {
        // Nodes start in their own directories, where a relative path means something else.
        let folders = std::env::split_paths(search).filter(|folder| folder.is_absolute());
        let search = std::env::join_paths(folders).ok().filter(|it| !it.is_empty());
        return if which::which_in(program, search, "/").is_ok() {
            Ok(())
        } else {
            Err(format!(
                "there is no program `{name}` on the search path (PATH); give a path, such as ./{name}"
            ))
        };
    }
    state(program).map_err(|wrong| format!("`{name}` {wrong}"))
}

/// Whether it is an executable file. The error says what is wrong.
fn state(path: &Path) -> Result<(), String> {
    let file = path
        .metadata()
        .map_err(|error| format!("can't be read: {error}"))?;
    if !file.is_file() {
        return Err("is not a file".into());
    }
    if file.permissions().mode() & 0o111 == 0 {
        return Err("can't be executed; try chmod +x".into());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_are_found_as_nodes_would_find_them() {
        let folder = std::env::temp_dir().join(format!("partita-program-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let [program, text] = ["program", "text"].map(|name| folder.join(name));
        for (path, mode) in [(&program, 0o755), (&text, 0o644)] {
            std::fs::write(path, "#!/bin/sh\n").unwrap();
            std::fs::set_permissions(path, PermissionsExt::from_mode(mode)).unwrap();
        }
        let found = |program: &Path| check_with(program, folder.as_os_str());
        assert_eq!(found(&program), Ok(()));
        assert_eq!(found(Path::new("program")), Ok(()));
        let refused = |program: &Path| found(program).unwrap_err();
        assert!(refused(&text).contains("text` can't be executed"));
        assert!(refused(Path::new("text")).contains("no program `text` on the search path"));
        assert!(refused(&folder).contains("is not a file"));
        assert!(refused(&folder.join("none")).contains("No such file"));
        assert!(
            check_with(Path::new("program"), OsStr::new("relative")).is_err(),
            "nodes start elsewhere"
        );
        std::fs::remove_dir_all(&folder).unwrap();
    }
}
