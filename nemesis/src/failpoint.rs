//! How a failpoint is written: the call to its disk at which a fault hits a node.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use partita_generator::settings::Settings;
use partita_history::printable;

use crate::disk::{ChosenCall, DiskSupport, FileCall, FilePattern, Files, Previous, RecordedCall, Words};

const WITHIN: Duration = Duration::from_secs(10);
pub(crate) const SYNTAX: &str = "a failpoint is written as in \"before write of *.wal\" or \"at any crash point\", or in full: \
    before|after CALL [N] [of PATTERN | of file N] [following CALL [of FILE]] [during FAULT] [within Ns] [then before|after ...]";

/// The moment at which a fault is injected, such as `after fsync 3 of *.wal`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failpoint {
    pub(crate) place: Place,
    /// The fault that makes the node write.
    pub(crate) cause: Option<String>,
    pub(crate) within: Duration,
    /// The calls at which it crashes again, one in each restart.
    pub(crate) then: Vec<ChosenCall>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    Call(ChosenCall),
    /// Wherever a visit adds most.
    AnyCrashPoint,
    /// Wherever a visit adds most, but no visit is repeated.
    NewCrashPoint,
}

impl FromStr for Failpoint {
    type Err = String;

    fn from_str(text: &str) -> Result<Failpoint, String> {
        Failpoint::parse(text).map_err(|wanted| format!("`{}`: expected {wanted}; {SYNTAX}", printable(text)))
    }
}

impl Failpoint {
    /// The [setting](partita_generator::faults::PlannedFault::settings) that holds a fault's failpoint.
    pub const SETTING: &'static str = partita_generator::failpoints::SETTING;

    /// The failpoint in these settings, if they have a valid one.
    pub fn of(settings: &Settings) -> Option<Failpoint> {
        settings.text(Failpoint::SETTING)?.parse().ok()
    }

    /// `at any crash point`.
    pub fn any_crash_point() -> Failpoint {
        Failpoint {
            place: Place::AnyCrashPoint,
            cause: None,
            within: WITHIN,
            then: Vec::new(),
        }
    }

    /// The failpoint that holds this call, if it begins to count with the earlier calls.
    pub fn at(earlier: &[RecordedCall], call: &RecordedCall, is_after: bool) -> Failpoint {
        let point = &call.point;
        let counts = |it: &&RecordedCall| {
            it.point.call == point.call && [&it.point.kind, &it.old_kind].contains(&&point.kind)
        };
        // After `of file`, a number is expected.
        let pattern = if point.kind == "file" { "fil?" } else { &point.kind };
        Failpoint {
            place: Place::Call(ChosenCall {
                is_after,
                call: point.call,
                number: 1 + earlier.iter().filter(counts).count(),
                files: Files::Matching(FilePattern::new(pattern)),
                previous: None,
            }),
            ..Failpoint::any_crash_point()
        }
    }

    /// Adds one more crash, which comes in the restart.
    pub fn and_then(mut self, next: Failpoint) -> Failpoint {
        if let Place::Call(call) = next.place {
            self.then.push(call);
        }
        self
    }

    /// The name of the fault that is injected first, to make the node write.
    pub fn cause(&self) -> Option<&str> {
        self.cause.as_deref()
    }

    /// Whether the run chooses the call.
    pub fn searches(&self) -> bool {
        !matches!(self.place, Place::Call(_))
    }

    /// Sets the time to wait. It is cut to whole seconds, and is at least one second.
    pub fn within(self, within: Duration) -> Failpoint {
        let within = Duration::from_secs(within.as_secs().max(1));
        Failpoint { within, ..self }
    }

    /// Sets the time to wait back to the usual one.
    pub fn within_usual_time(self) -> Failpoint {
        self.within(WITHIN)
    }

    /// The kind of call that it waits for, and the pattern of its files. `None` if the run chooses them.
    pub fn call_and_files(&self) -> Option<(&'static str, String)> {
        let Place::Call(chosen) = &self.place else {
            return None;
        };
        let files = match &chosen.files {
            Files::Matching(pattern) => pattern.as_str().to_owned(),
            Files::Nth(nth) => format!("file {nth}"),
        };
        Some((chosen.call.name(), files))
    }

    /// Moves the failpoint to the first call of its kind.
    pub fn at_first_call(mut self) -> Failpoint {
        if let Place::Call(chosen) = &mut self.place {
            chosen.number = 1;
        }
        self
    }

    /// A failpoint for each crash of this one, in order.
    pub fn crashes(&self) -> Vec<Failpoint> {
        let first = Failpoint {
            then: Vec::new(),
            ..self.clone()
        };
        let later = self.then.iter().map(|call| Failpoint {
            place: Place::Call(call.clone()),
            cause: None,
            within: WITHIN,
            then: Vec::new(),
        });
        [first].into_iter().chain(later).collect()
    }

    /// The failpoints that have only some consecutive crashes of this one, the fewest and latest first.
    pub fn parts(&self) -> Vec<Failpoint> {
        let Place::Call(first) = &self.place else {
            return Vec::new();
        };
        let calls = Vec::from_iter([first].into_iter().chain(&self.then).cloned());
        let parts = (1..calls.len()).flat_map(|length| calls.windows(length).rev());
        let part = |calls: &[ChosenCall]| Failpoint {
            place: Place::Call(calls[0].clone()),
            then: calls[1..].to_vec(),
            ..self.clone()
        };
        parts.map(part).collect()
    }

    /// Whether the restart after the crash is watched, too, and lasts until clients have had their turn.
    pub(crate) fn follows_restart(&self) -> bool {
        !self.then.is_empty() || !matches!(self.place, Place::Call(ChosenCall { previous: None, .. }))
    }

    /// What a disk must support for it.
    pub(crate) fn needs_disk(&self) -> DiskSupport {
        match self.place {
            Place::Call(ChosenCall {
                is_after: false,
                call: FileCall::Fsync,
                ..
            }) if !self.follows_restart() => DiskSupport::Syncs,
            _ => DiskSupport::Everything,
        }
    }

    /// The error says what was expected.
    fn parse(text: &str) -> Result<Failpoint, &'static str> {
        let words = &mut text.split_whitespace().peekable();
        let place = match words.next_if_eq(&"at") {
            None => Place::Call(parse_call(words)?),
            Some(_) => match (words.next(), words.next_if_eq(&"new"), words.next(), words.next()) {
                (Some("any"), None, Some("crash"), Some("point")) => Place::AnyCrashPoint,
                (Some("any"), Some(_), Some("crash"), Some("point")) => Place::NewCrashPoint,
                _ => return Err("`at any crash point` or `at any new crash point`"),
            },
        };
        let cause = words.next_if_eq(&"during");
        let cause = cause.map(|_| words.next().ok_or("a fault after `during`"));
        let within = words.next_if_eq(&"within").map(|_| {
            let time = words.next().and_then(|word| partita_history::duration(word).ok());
            let time = time.filter(|it| (1..=1_000_000_000).contains(&it.as_millis()));
            time.ok_or("a time such as 3s or 500ms after `within`")
        });
        let mut failpoint = Failpoint {
            place,
            cause: cause.transpose()?.map(str::to_owned),
            within: within.transpose()?.unwrap_or(WITHIN),
            then: Vec::new(),
        };
        while !failpoint.searches() && words.next_if_eq(&"then").is_some() {
            failpoint.then.push(parse_call(words)?);
        }
        match words.next() {
            None => Ok(failpoint),
            Some(_) => Err("no further words"),
        }
    }
}

fn positive(word: &str) -> Result<usize, &'static str> {
    let number = word
        .parse()
        .ok()
        .filter(|number| (1..=1_000_000).contains(number));
    number.ok_or("a number from 1 to 1000000")
}

fn parse_call(words: &mut Words<'_>) -> Result<ChosenCall, &'static str> {
    let is_after = match words.next() {
        Some("before") => false,
        Some("after") => true,
        _ => return Err("`before` or `after`"),
    };
    let call = FileCall::parse(words)?;
    let number = words.next_if(|word| !word.starts_with(char::is_alphabetic));
    let number = number.map_or(Ok(1), positive)?;
    let files = match words.next_if_eq(&"of").map(|_| words.next()) {
        None => Files::Matching(FilePattern::new("*")),
        // A system may call its file `file`.
        Some(Some("file")) if words.peek() != Some(&"following") => {
            Files::Nth(positive(words.next().unwrap_or_default())?)
        }
        Some(Some(pattern)) if !pattern.starts_with('/') => Files::Matching(FilePattern::new(pattern)),
        Some(_) => return Err("paths below the node's data directory after `of`"),
    };
    let previous = words
        .next_if_eq(&"following")
        .map(|_| Previous::parse(words))
        .transpose()?;
    // Crash points name the file only of a change of names, but it is no mistake to repeat the call's own.
    let previous = previous.map(|previous| match (previous, &files) {
        (
            Previous::OfName(before @ (FileCall::Write | FileCall::Fsync | FileCall::Truncate), file),
            Files::Matching(own),
        ) if FilePattern::new(&file) == *own => Previous::OnFile(before),
        (previous, _) => previous,
    });
    Ok(ChosenCall {
        is_after,
        call,
        number,
        files,
        previous,
    })
}

fn write_call(f: &mut fmt::Formatter<'_>, chosen: &ChosenCall) -> fmt::Result {
    write!(f, "{} {}", chosen.side(), chosen.call.name())?;
    if chosen.number > 1 {
        write!(f, " {}", chosen.number)?;
    }
    match &chosen.files {
        Files::Matching(pattern) if pattern.as_str() == "*" => {}
        Files::Matching(pattern) => write!(f, " of {}", pattern.as_str())?,
        Files::Nth(nth) => write!(f, " of file {nth}")?,
    }
    chosen
        .previous
        .iter()
        .try_for_each(|previous| write!(f, " {previous}"))
}

impl fmt::Display for Failpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.place {
            Place::Call(chosen) => write_call(f, chosen)?,
            Place::AnyCrashPoint => f.write_str("at any crash point")?,
            Place::NewCrashPoint => f.write_str("at any new crash point")?,
        }
        if let Some(cause) = &self.cause {
            write!(f, " during {cause}")?;
        }
        if self.within != WITHIN {
            write!(f, " within {}s", self.within.as_secs_f64())?;
        }
        self.then
            .iter()
            .try_for_each(|chosen| f.write_str(" then ").and_then(|()| write_call(f, chosen)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(text: &str) -> Failpoint {
        text.parse().unwrap()
    }

    #[test]
    fn all_but_the_call_may_be_left_out_and_a_failpoint_is_written_as_it_is_read() {
        assert_eq!(parsed("before rename"), parsed("before rename 1 of * within 10s"));
        assert_eq!(
            parsed("after fsync of #.wal following write of #.wal"),
            parsed("after fsync of #.wal following write")
        );
        for text in [
            "before rename",
            "after write of *.wal",
            "after fsync 3 of file 2 during snapshot within 4s",
            "after link of file following mkdir of then then before truncate 2 of #.log following start",
            "at any crash point during compact within 3s",
            "at any new crash point",
            "before rename within 0.25s",
        ] {
            assert_eq!(parsed(text).to_string(), text);
        }
    }

    #[test]
    fn its_parts_have_fewer_crashes() {
        let parts = |text| Vec::from_iter(parsed(text).parts().iter().map(Failpoint::to_string)).join(", ");
        assert_eq!(parts("after link"), "");
        assert_eq!(
            parts("after link then after write then after fsync"),
            "after fsync, after write, after link, after write then after fsync, after link then after write"
        );
    }
}
