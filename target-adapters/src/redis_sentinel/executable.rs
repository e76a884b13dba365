//! Finds the executable of Redis or its fork Valkey, which differ only in their names.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use crate::{Program, executable};

pub(super) const PACKAGE: &str = "redis-server";
/// How each begins to print its version (`src/server.c`, `version`).
const GREETINGS: [(&str, &str); 2] = [("Redis server v=", "Redis"), ("Valkey server v=", "Valkey")];

pub(super) fn locate(named: Option<&Path>) -> Result<Program, String> {
    if let Some(path) = named {
        return ask(&server(path));
    }
    // If neither is installed, the error is about Redis.
    ask(Path::new("redis-server")).or_else(|why| ask(Path::new("valkey-server")).map_err(|_| why))
}

/// The server beside a sentinel. The same program runs only as a sentinel if it is called `redis-sentinel`.
fn server(path: &Path) -> PathBuf {
    let name = path.file_name().and_then(OsStr::to_str).unwrap_or_default();
    match name.split_once("-sentinel") {
        Some((before, after)) => path.with_file_name(format!("{before}-server{after}")),
        None => path.to_owned(),
    }
}

fn ask(path: &Path) -> Result<Program, String> {
    executable::ask(path, "redis-server", PACKAGE, version)
}

fn version(text: &str) -> Option<String> {
    let said = |(greeting, name): (&str, &str)| {
        let version = text.strip_prefix(greeting)?.split(' ').next()?;
        Some(format!("{name} {version}"))
    };
    GREETINGS.into_iter().find_map(said)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_says_its_name_and_release() {
        for (text, expected) in [
            (
                "Redis server v=6.2.5 sha=00000000:0 malloc=jemalloc-5.1.0 bits=64 build=1",
                "Redis 6.2.5",
            ),
            (
                "Valkey server v=9.1.2 sha=00000000:1 malloc=libc bits=64 build=1536df31c0395150\n",
                "Valkey 9.1.2",
            ),
        ] {
            assert_eq!(version(text).as_deref(), Some(expected));
        }
        assert_eq!(version("nats-server: v2.9.10"), None);
    }

    #[test]
    fn a_sentinel_stands_for_the_server_beside_it() {
        for (named, expected) in [
            ("/usr/bin/valkey-sentinel", "/usr/bin/valkey-server"),
            ("redis-sentinel-7", "redis-server-7"),
            (
                "/opt/redis-sentinel/valkey-server",
                "/opt/redis-sentinel/valkey-server",
            ),
        ] {
            assert_eq!(server(Path::new(named)), Path::new(expected));
        }
    }
}
