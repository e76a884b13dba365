//! Redis' and Valkey's definite errors, which they return before doing anything.
//!
//! Read in Redis 7.0.15 (`src/server.c`, `processCommand`, for commands; `src/script.c`, `scriptCall`, for those in
//! scripts) and compared with Valkey 8.1.1, which has taken them over. Any other error of a write leaves open whether it
//! happened.

#[cfg(test)]
mod server_tests;

use crate::error_table::{KnownError, definite};

const SOURCE: &str = "7.0.15 src/server.c, processCommand";

/// The errors with which a server turns a command away, by their first word.
pub(super) const REFUSALS: &[KnownError<&str>] = &[
    definite("READONLY", "it is a replica", SOURCE),
    definite("LOADING", "it is reading its data from disk", SOURCE),
    definite("MASTERDOWN", "it is a replica without its master", SOURCE),
    definite("NOREPLICAS", "too few replicas follow it", SOURCE),
    definite("MISCONF", "it can't write to its disk", SOURCE),
    definite("OOM", "its memory is used up", SOURCE),
    definite("BUSY", "it is running a script of somebody else", SOURCE),
    definite("NOAUTH", "it wants a password", SOURCE),
    definite("NOPERM", "it does not allow that", SOURCE),
];

/// The table's entry for an error. Our scripts write at most once, so an error of that write is definite too.
pub(super) fn find(error: &str) -> Option<&'static KnownError<&'static str>> {
    let error = of_script(error).unwrap_or(error);
    let code = error.split(' ').next().unwrap_or_default();
    REFUSALS.iter().find(|refusal| refusal.code == code)
}

/// The error of a command in a script, which Redis up to 6.2 wraps in words of its own: `ERR Error running script (call to
/// f_5ba1...): @user_script:1: @user_script: 1: -READONLY You can't write ...` (`src/scripting.c`, `evalGenericCommand`
/// and `luaPushError`).
fn of_script(error: &str) -> Option<&str> {
    let reported = error.strip_prefix("ERR Error running script (call to f_")?;
    let (_, reported) = reported.split_once("): @user_script:")?;
    let (_, reported) = reported.split_once(" @user_script: ")?;
    let (line, reported) = reported.split_once(": -")?;
    line.bytes().all(|byte| byte.is_ascii_digit()).then_some(reported)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As Redis 6.2.5, Redis 7.0.15 and Valkey 9.1.2 said it.
    #[test]
    fn errors_of_scripts_are_known_in_the_words_of_each_release() {
        let wrapped = |error: &str| {
            format!(
                "ERR Error running script (call to f_368c723da52569060ebcda8db12efd962a7e5cb2): @user_script:1: \
                 @user_script: 1: {error}"
            )
        };
        let code = |error: &str| find(error).map(|refusal| refusal.code);
        let readonly = "READONLY You can't write against a read only replica.";
        for error in [
            readonly,
            &wrapped(&format!("-{readonly}")),
            &format!("{readonly} script: 368c723da52569060ebcda8db12efd962a7e5cb2, on @user_script:1."),
            &format!("{readonly} script: on @user_script:1."),
        ] {
            assert_eq!(code(error), Some("READONLY"), "{error}");
        }
        assert_eq!(code("BUSY Valkey is busy running a script."), Some("BUSY"));
        for open in [
            "ERR unknown",
            "READONLYISH",
            "ERR READONLY",
            "UNBLOCKED force unblock",
            "",
            &wrapped("READONLY"),
            &wrapped("Unknown Redis command called from Lua script"),
            "ERR Error running script (call to f_1): @user_script:1: user_script: -READONLY",
        ] {
            assert_eq!(code(open), None, "{open}");
        }
    }
}
