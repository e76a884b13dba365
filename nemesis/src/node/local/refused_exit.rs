//! Whether a process has ended because Partita's file system, or virtual time, refused it a call.
//!
//! Most programs try such calls and do without them. So a refusal explains an exit only if the last words name its error, or if
//! the node has never got past it.

use std::time::Duration;

use nix::errno::Errno;
use partita_virtual_time::Refusal;

/// How long a program may take from a refusal to its exit, if it names the error and if it does not.
const NAMED_WITHIN: Duration = Duration::from_secs(5);
const SILENT_WITHIN: Duration = Duration::from_secs(1);

/// The kernel refuses these for every FUSE file system, or remembers our first refusal. Either way the disk does not see them.
const UNSEEN: &str = "a call that FUSE lacks (reading extended attributes, an ioctl such as FICLONE, RWF_NOWAIT, or a fallocate \
                      that moves or unshares a range)";

/// The call that explains an exit. `last_words` must be what the process said as it ended, not long before.
pub(super) fn call(refusals: &[Refusal], is_on_fuse: bool, last_words: &str) -> Option<&'static str> {
    let last_words = last_words.to_lowercase();
    let is_named = |error| spellings(error).iter().any(|it| last_words.contains(it));
    let explaining = refusals.iter().filter(|it| match is_named(it.error) {
        true => it.age <= NAMED_WITHIN,
        false => it.age <= SILENT_WITHIN && !it.was_survived,
    });
    let is_unseen = is_on_fuse && (is_named(Errno::EOPNOTSUPP) || is_named(Errno::ENOTTY));
    let latest = explaining.min_by_key(|it| it.age);
    latest.map(|it| it.call).or(is_unseen.then_some(UNSEEN))
}

/// How programs spell an error, in lower case.
fn spellings(error: Errno) -> &'static [&'static str] {
    match error {
        Errno::EOPNOTSUPP => &["operation not supported", "enotsup", "eopnotsupp"],
        Errno::ENOTTY => &["inappropriate ioctl", "enotty", "not a tty"],
        Errno::ENOSYS => &["function not implemented", "enosys"],
        Errno::EPERM => &["operation not permitted", "eperm"],
        Errno::EINVAL => &["invalid argument", "einval"],
        Errno::EAFNOSUPPORT => &["address family not supported", "eafnosupport"],
        Errno::EPROTONOSUPPORT => &["protocol not supported", "eprotonosupport"],
        _ => &[],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_that_the_node_did_without_hides_no_crash() {
        let of = |age_ms, was_survived, last_words| {
            let refusal = Refusal {
                call: "mknod",
                error: Errno::EPERM,
                age: Duration::from_millis(age_ms),
                was_survived,
            };
            call(&[refusal], true, last_words)
        };
        let named = "mknod: Operation not permitted";
        assert_eq!(of(2_000, true, named), Some("mknod"));
        assert_eq!(of(10, false, ""), Some("mknod"));
        assert_eq!(of(60_000, true, named), None);
        assert_eq!(of(60_000, false, ""), None);
        assert_eq!(of(10, true, "panic: file version 0 is not supported"), None);
        let unseen = "fallocate: Operation not supported";
        assert_eq!(of(60_000, true, unseen), Some(UNSEEN));
        assert_eq!(call(&[], false, unseen), None, "the disk is not ours");
    }
}
