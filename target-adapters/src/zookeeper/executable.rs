//! Finds ZooKeeper's jar, and builds the Java command that runs it.
//!
//! Debian's jar names its dependencies, except a logger. Upstream's archive has them in `lib/`, along with
//! `zookeeper-X.Y.Z.jar` itself (beside `lib/` before 3.5.5), and its logging settings in `conf/`.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use crate::Program;

/// Where Debian's package puts it. (Not the whole directory belongs on the class path.)
pub(super) const JAR: &str = "/usr/share/java/zookeeper.jar";
/// The logger, which comes with Debian's package of ZooKeeper.
const LOGGER: &str = "/usr/share/java/slf4j-simple.jar";
const ADVICE: &str =
    "(Debian: apt-get install zookeeper; or give --binary the folder that ZooKeeper's archive unpacks to)";

/// Finds ZooKeeper at the given path, or where Debian installs it.
pub(super) fn locate(named: Option<&Path>) -> Result<Program, String> {
    // Nodes start in their own folders.
    let path = std::path::absolute(named.unwrap_or(Path::new(JAR))).map_err(|it| format!("{it} {ADVICE}"))?;
    let jar = jar(&path)?;
    let shown = jar.display();
    let run = |class: &str| -> Result<Output, String> {
        let output = java(&jar).arg(class).output();
        output.map_err(|error| format!("java can't be run: {error} {ADVICE}"))
    };
    let output = run("org.apache.zookeeper.version.VersionInfoMain")?;
    let text = String::from_utf8_lossy(&output.stdout);
    let version = text
        .lines()
        .find_map(|line| line.strip_prefix("Apache ZooKeeper, version "))
        .filter(|_| output.status.success())
        .ok_or_else(|| {
            let errors = String::from_utf8_lossy(&output.stderr);
            format!(
                "{shown} is not ZooKeeper 3.6 or later: it printed: {}{}",
                text.trim(),
                errors.trim()
            )
        })?;
    if named.is_some() {
        // If the class can be loaded, it prints its usage.
        let output = run(SERVER)?;
        let errors = String::from_utf8_lossy(&output.stderr);
        if let Some((_, missing)) = errors.split_once("NoClassDefFoundError: ") {
            return Err(format!(
                "{shown} lacks the jars that it needs ({} is missing): give --binary the folder that ZooKeeper's \
                 archive unpacks to, or the jar in its lib folder",
                missing.lines().next().unwrap_or_default()
            ));
        }
    }
    Ok(Program {
        version: format!(
            "ZooKeeper {}",
            version.split([' ', ',', '-']).next().unwrap_or(version)
        ),
        path: jar,
    })
}

/// The class that is a server.
pub(super) const SERVER: &str = "org.apache.zookeeper.server.quorum.QuorumPeerMain";

/// The jar itself, or the one in an unpacked archive.
fn jar(path: &Path) -> Result<PathBuf, String> {
    let shown = path.display();
    if path.to_string_lossy().contains(':') {
        return Err(format!(
            "Java can't read `{shown}`, because its path contains a colon: move it"
        ));
    }
    if path.is_file() {
        return Ok(path.to_owned());
    }
    if !path.is_dir() {
        return Err(format!("ZooKeeper is not at {shown} {ADVICE}"));
    }
    let is_it = |file: &PathBuf| {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        let version = name
            .strip_prefix("zookeeper-")
            .and_then(|rest| rest.strip_suffix(".jar"));
        version.is_some_and(|version| version.starts_with(|first: char| first.is_ascii_digit()))
    };
    let folders = [path.join("lib"), path.to_owned()];
    let files = folders.iter().flat_map(std::fs::read_dir).flatten().flatten();
    files.map(|entry| entry.path()).find(is_it).ok_or_else(|| {
        format!(
            "there is no zookeeper-X.Y.Z.jar in {shown} or its lib folder; the archive to unpack is the one whose name \
             ends in -bin.tar.gz"
        )
    })
}

/// A JVM with a small heap and a quick start.
pub(super) fn java(jar: &Path) -> Command {
    let mut command = Command::new("java");
    command.args([
        "-Xmx128m",
        "-XX:+UseSerialGC",
        "-XX:TieredStopAtLevel=1",
        "-XX:-UsePerfData",
        "-Dorg.slf4j.simpleLogger.showDateTime=true",
        "-Dorg.slf4j.simpleLogger.dateTimeFormat=yyyy-MM-dd'T'HH:mm:ss.SSSXXX",
        "-Dorg.slf4j.simpleLogger.showThreadName=false",
        "-Dorg.slf4j.simpleLogger.showShortLogName=true",
        // Otherwise each status request logs a line.
        "-Dorg.slf4j.simpleLogger.log.org.apache.zookeeper.server.NIOServerCnxn=warn",
    ]);
    command.arg("-cp").arg(class_path(jar));
    command
}

fn class_path(jar: &Path) -> String {
    let mut parts = vec![jar.display().to_string()];
    if jar == Path::new(JAR) {
        parts.push(LOGGER.into());
    }
    let folder = jar.parent().unwrap_or(Path::new("."));
    let beside = folder.join("lib");
    let neighbours = match beside.is_dir() {
        true => Some(beside),
        false => folder.ends_with("lib").then(|| folder.to_owned()),
    };
    if let Some(neighbours) = neighbours {
        parts.push(neighbours.join("*").display().to_string());
        let settings = neighbours.with_file_name("conf");
        if settings.is_dir() {
            parts.push(settings.display().to_string());
        }
    }
    parts.join(":")
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_jar_is_found_in_an_unpacked_archive_of_any_release() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path();
        let refused = jar(root).unwrap_err();
        assert!(refused.contains("no zookeeper-X.Y.Z.jar") && refused.contains("-bin.tar.gz"));
        assert!(
            jar(&root.join("none"))
                .unwrap_err()
                .contains("ZooKeeper is not at")
        );
        assert!(jar(Path::new("/a:b")).unwrap_err().contains("colon"));

        let (lib, conf) = (root.join("lib"), root.join("conf"));
        fs::create_dir(&lib).unwrap();
        let (old, new) = (root.join("zookeeper-3.5.4.jar"), lib.join("zookeeper-3.9.3.jar"));
        for file in [&old, &lib.join("zookeeper-jute-3.9.3.jar")] {
            fs::write(file, "").unwrap();
        }
        let shown = |path: &Path| path.display().to_string();
        let all = shown(&lib.join("*"));
        assert_eq!(jar(root), Ok(old.clone()));
        assert_eq!(class_path(&old), format!("{}:{all}", shown(&old)));
        fs::write(&new, "").unwrap();
        fs::create_dir(&conf).unwrap();
        assert_eq!(jar(root), Ok(new.clone()));
        assert_eq!(jar(&lib), Ok(new.clone()));
        assert_eq!(
            class_path(&new),
            format!("{}:{all}:{}", shown(&new), shown(&conf))
        );
        assert_eq!(class_path(Path::new(JAR)), format!("{JAR}:{LOGGER}"));
    }
}
