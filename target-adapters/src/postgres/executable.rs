//! Finds PostgreSQL's executables: the server, and the tools beside it.

use std::path::{Path, PathBuf};

use crate::{Compatibility, Program, executable};

pub(super) const PACKAGE: &str = "postgresql";

pub(super) const NOT_AS_ROOT: &str = "PostgreSQL does not run as root";

/// The oldest major release that Partita starts.
const OLDEST: u32 = 12;

/// Where Debian puts each release, as `15/bin/postgres`: several may be installed, none on the search path.
const RELEASES: &str = "/usr/lib/postgresql";

pub(super) fn locate(named: Option<&Path>) -> Result<Program, String> {
    let found = named.map(Path::to_owned).or_else(|| newest(Path::new(RELEASES)));
    let path = found.unwrap_or_else(|| "postgres".into());
    let program = executable::ask(&path, "the server `postgres`", PACKAGE, version)?;
    let path = resolved(&program.path);
    let initdb = path.with_file_name("initdb");
    if !initdb.is_file() {
        return Err(format!(
            "`{}` needs `initdb` beside it, and there is no `{}`",
            program.path.display(),
            initdb.display()
        ));
    }
    Ok(Program { path, ..program })
}

/// The server of the newest release in this folder.
fn newest(releases: &Path) -> Option<PathBuf> {
    let releases = std::fs::read_dir(releases).ok()?.flatten();
    let numbered = releases.filter_map(|release| {
        let number: u32 = release.file_name().to_str()?.parse().ok()?;
        Some((number, release.path().join("bin/postgres")))
    });
    let (_, path) = numbered.filter(|(_, path)| path.is_file()).max()?;
    Some(path)
}

/// Resolves the search path and links, because the tools are beside the real file.
fn resolved(path: &Path) -> PathBuf {
    let path = which::which(path).unwrap_or_else(|_| path.to_owned());
    path.canonicalize().unwrap_or(path)
}

/// `postgres (PostgreSQL) 15.18 (Debian 15.18-0+deb12u1)`
fn version(text: &str) -> Option<String> {
    let version = text.strip_prefix("postgres (PostgreSQL) ")?;
    Some(format!("PostgreSQL {}", version.split_whitespace().next()?))
}

/// The number with which a version begins: `15.18`, `18beta1`.
pub(super) fn major(version: &str) -> Option<u32> {
    version.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}

/// Refuses a server that is too old for the way in which nodes are started.
pub(super) fn recent(program: Program) -> Result<Program, String> {
    match program.version.strip_prefix("PostgreSQL ").and_then(major) {
        Some(..OLDEST) => Err(format!(
            "`{}` is {}, and Partita starts {OLDEST} or later: name such a one with --binary, or start this one yourself and use --attach",
            program.path.display(),
            program.version
        )),
        _ => Ok(program),
    }
}

/// Data is compatible only within a major release.
pub(super) fn compatibility(from: &Program, to: &Program) -> Compatibility {
    let major = |program: &Program| program.version.split('.').next().map(str::to_owned);
    if major(from) == major(to) {
        return Compatibility::FULL;
    }
    Compatibility {
        upgrade: Err(format!(
            "{} can't use the data of {}: both must be of one major release",
            to.version, from.version
        )),
        ..Compatibility::FORWARD
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_minor_releases_share_data() {
        let program = |text: &str| Program {
            path: PathBuf::new(),
            version: version(text).unwrap(),
        };
        let debian = program("postgres (PostgreSQL) 15.18 (Debian 15.18-0+deb12u1)\n");
        assert_eq!(debian.version, "PostgreSQL 15.18");
        assert_eq!(
            compatibility(&debian, &program("postgres (PostgreSQL) 15.2\n")),
            Compatibility::FULL
        );
        let other = compatibility(&debian, &program("postgres (PostgreSQL) 18beta1\n"));
        assert!(other.upgrade.unwrap_err().contains("one major release"));
        assert_eq!(version("psql (PostgreSQL) 15.18"), None);
        for (release, starts) in [
            ("9.6.24", false),
            ("11.22", false),
            ("12.3", true),
            ("18beta1", true),
        ] {
            let program = program(&format!("postgres (PostgreSQL) {release}"));
            assert_eq!(recent(program).is_ok(), starts, "{release}");
        }
    }

    #[test]
    fn the_newest_release_is_found() {
        let releases = tempfile::tempdir().unwrap();
        for release in ["9", "15", "17", "common"] {
            let folder = releases.path().join(release).join("bin");
            std::fs::create_dir_all(&folder).unwrap();
            // The last one has only its clients installed.
            let program = if release == "17" { "psql" } else { "postgres" };
            std::fs::write(folder.join(program), "").unwrap();
        }
        let found = newest(releases.path()).unwrap();
        assert!(found.ends_with("15/bin/postgres"), "{found:?}");
        assert_eq!(newest(Path::new("/none")), None);
    }
}
