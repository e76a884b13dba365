//! Why an operation has no result.
//!
//! A history stores only the text of an error, so the cause is the start of that text. Everybody writes and reads it here. What
//! a system says comes after it, where it is never looked at.

use std::fmt::{self, Display};

/// The cause of a `fail` or an `info`, where somebody acts on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The request never left the client.
    NotSent,
    /// The response says neither that the operation happened nor that it did not.
    Unclear,
    /// A read succeeded, but the client did not find the result in the response.
    NoResult,
    /// A read succeeded, and the client found no result in a response that may simply mean "no value".
    NoResultYet,
    /// The response has this HTTP status.
    Status(u16),
}

impl Cause {
    /// The words with which its errors begin. A status has its number after them.
    pub const fn words(self) -> &'static str {
        match self {
            Cause::NotSent => "not sent",
            Cause::Unclear => "an answer that can't be read",
            Cause::NoResult => "no result was found in the answer",
            Cause::NoResultYet => "no result was found in the answer, nor in any before it",
            Cause::Status(_) => "HTTP",
        }
    }

    /// The text of an error that has this cause, whatever `detail` says.
    pub fn error(self, detail: impl Display) -> String {
        let Cause::Status(_) = self else {
            return format!("{self}: {detail}");
        };
        let error = format!("{self} {detail}").trim_end().to_owned();
        match Cause::of(&error) == Some(self) {
            true => error,
            false => format!("{self} `{detail}`"),
        }
    }

    /// The text of an error for a response with this HTTP status whose body can't be read.
    pub fn unclear_body(status: u16) -> String {
        format!("{} with {}", Cause::Status(status), Cause::Unclear)
    }

    /// The text of an error for a refusal that lacks this part.
    pub fn unclear_refusal(lacking: &str) -> String {
        format!("{REFUSED}{}: it lacks `{lacking}`", Cause::Unclear)
    }

    /// The text of an error that a client program gave. The program knows what it sent and which status came. Whether Partita
    /// understood a response is not for it to say, nor for a server whose words it passes on.
    pub fn relayed(error: String) -> String {
        match Cause::of(&error) {
            None | Some(Cause::NotSent | Cause::Status(_)) => error,
            Some(_) => format!("`{error}`"),
        }
    }

    /// The cause of the error with this text.
    pub fn of(error: &str) -> Option<Cause> {
        Cause::split(error).map(|(cause, _)| cause)
    }

    /// The cause of the error with this text, and the detail that follows it.
    pub fn split(error: &str) -> Option<(Cause, &str)> {
        if let Some(rest) = error.strip_prefix("HTTP ") {
            let (status, detail) = rest.split_once(' ').unwrap_or((rest, ""));
            let status = status.parse().ok()?;
            return Some(
                match detail.strip_prefix("with ") == Some(Cause::Unclear.words()) {
                    true => (Cause::Unclear, ""),
                    false => (Cause::Status(status), detail),
                },
            );
        }
        let unclear = error
            .strip_prefix(REFUSED)
            .filter(|rest| rest.starts_with(Cause::Unclear.words()));
        let error = unclear.unwrap_or(error);
        // The longer of two that begin alike comes first.
        [
            Cause::NoResultYet,
            Cause::NoResult,
            Cause::Unclear,
            Cause::NotSent,
        ]
        .into_iter()
        .find_map(|cause| Some((cause, error.strip_prefix(cause.words())?.trim_start_matches(": "))))
    }

    /// Whether a read's result was not found in its response.
    pub fn lacks_result(self) -> bool {
        matches!(self, Cause::NoResult | Cause::NoResultYet)
    }
}

const REFUSED: &str = "refused, in ";

impl Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Cause::Status(status) => write!(f, "{} {status}", self.words()),
            _ => f.write_str(self.words()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Cause::{self, NoResult, NoResultYet, NotSent, Status, Unclear};

    #[test]
    fn stored_texts_keep_their_causes() {
        for (error, cause) in [
            ("not sent: refused", Some(NotSent)),
            ("not sent, because of step 1: timed out", Some(NotSent)),
            ("an answer that can't be read", Some(Unclear)),
            ("HTTP 502 with an answer that can't be read", Some(Unclear)),
            (
                "refused, in an answer that can't be read: it lacks `observed`",
                Some(Unclear),
            ),
            ("no result was found in the answer: HTTP 200 {}", Some(NoResult)),
            (
                "no result was found in the answer, nor in any before it: HTTP 200 {}",
                Some(NoResultYet),
            ),
            ("HTTP 202", Some(Status(202))),
            ("HTTP requests are not welcome", None),
            ("timed out; the reply was not sent", None),
        ] {
            assert_eq!(Cause::of(error), cause, "{error}");
        }
        assert_eq!(Cause::of(&Cause::unclear_body(200)), Some(Unclear));
        assert_eq!(Cause::of(&Cause::unclear_refusal("observed")), Some(Unclear));
    }

    #[test]
    fn the_words_of_a_server_are_never_a_cause() {
        let all = [NotSent, Unclear, NoResult, NoResultYet, Status(500)];
        let endings = ["with an answer that can't be read", ", nor in any before it", ""].map(String::from);
        for said in all.map(|cause| cause.error("x")).into_iter().chain(endings) {
            for cause in all {
                assert_eq!(Cause::of(&cause.error(&said)), Some(cause), "{said}");
            }
            let relayed = Cause::of(&Cause::relayed(said));
            assert!(matches!(relayed, None | Some(NotSent | Status(_))), "{relayed:?}");
        }
    }
}
