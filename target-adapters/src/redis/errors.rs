//! What Redis and Valkey say before they do anything.
//!
//! Read in Redis 7.0.15 (`src/server.c`, `processCommand`, for commands; `src/script.c`, `scriptCall`, for those in
//! scripts) and compared with Valkey 8.1.1, which has taken them over. Any other error of a write leaves open whether it
//! happened.

#[cfg(test)]
mod server_tests;

/// An error by which a server turns a command away.
#[derive(Debug)]
pub(super) struct Refusal {
    /// Its first word.
    pub(super) code: &'static str,
    pub(super) why: &'static str,
}

const fn refusal(code: &'static str, why: &'static str) -> Refusal {
    Refusal { code, why }
}

pub(super) const REFUSALS: &[Refusal] = &[
    refusal("READONLY", "it is a replica"),
    refusal("LOADING", "it is reading its data from disk"),
    refusal("MASTERDOWN", "it is a replica without its master"),
    refusal("NOREPLICAS", "too few replicas follow it"),
    refusal("MISCONF", "it can't write to its disk"),
    refusal("OOM", "its memory is used up"),
    refusal("BUSY", "it is running a script of somebody else"),
    refusal("NOAUTH", "it wants a password"),
    refusal("NOPERM", "it does not allow that"),
];

/// The refusal that an error is. Our scripts write once at most, so that the error of that write is the end of it all.
pub(super) fn find(error: &str) -> Option<&'static Refusal> {
    let error = of_script(error).unwrap_or(error);
    let code = error.split(' ').next().unwrap_or_default();
    REFUSALS.iter().find(|refusal| refusal.code == code)
}

/// The error of a command in a script, which Redis up to 6.2 wraps in words of its own: `ERR Error running script (call to
/// f_5ba1...): @user_script:1: @user_script: 1: -READONLY You can't write ...` (`src/scripting.c`, `evalGenericCommand`
/// and `luaPushError`).
fn of_script(error: &str) -> Option<&str> {
    let told = error.strip_prefix("ERR Error running script (call to f_")?;
    let (_, told) = told.split_once("): @user_script:")?;
    let (_, told) = told.split_once(" @user_script: ")?;
    let (line, told) = told.split_once(": -")?;
    line.bytes().all(|byte| byte.is_ascii_digit()).then_some(told)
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
