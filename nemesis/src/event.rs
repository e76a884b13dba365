//! The setting `event`, which pins a fault to something that the system does. A rebuild changes all times, but hardly these.

use std::fmt;
use std::str::FromStr;

use partita_generator::settings::{Settings, Value};
use serde::{Deserialize, Serialize};

const SYNTAX: &str = "write an event as \"log: election won\", \"call: fsync\", \"function: applySnapshot\", \"request: POST /pay\" or \"reply 3: GET job => done\"";
const KINDS: [(&str, Kind); 5] = [
    ("log", Kind::Log),
    ("call", Kind::Call),
    ("request", Kind::Request),
    ("reply", Kind::Reply),
    ("function", Kind::Function),
];
const BEFORE_REPLY: &str = "=>";

/// What the system does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// The system writes to its log.
    Log,
    /// The system makes a system call.
    Call,
    /// The system sends on a connection that it has made.
    Request,
    /// The system sends on a connection that it has accepted.
    Reply,
    /// The system enters a function.
    Function,
}

/// What a fault waits for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// What the system does.
    pub kind: Kind,
    /// Which one since the fault is due, from 1.
    pub count: usize,
    /// The name of the call or the function, or what the line or the request has, in this order.
    pub words: Vec<String>,
    /// The words that the reply has, in this order.
    pub reply_words: Vec<String>,
}

impl Event {
    /// Its name among the settings of a fault.
    pub const SETTING: &str = "event";

    /// `None` if they have no valid one.
    pub fn of(settings: &Settings) -> Option<Event> {
        settings.text(Event::SETTING)?.parse().ok()
    }

    /// Only virtual time sees those.
    pub fn is_message(&self) -> bool {
        matches!(self.kind, Kind::Request | Kind::Reply)
    }

    /// Checks the value of the setting for the fault of this name.
    pub(crate) fn check(fault: &str, value: &Value) -> Result<(), String> {
        let Value::Text(text) = value else {
            return Err(SYNTAX.into());
        };
        let event: Event = text.parse()?;
        if event.kind == Kind::Function {
            return match fault {
_ if event.words.is_empty() => Err(SYNTAX.into()),
_ if event.count > 1 => Err("the calls of a function are not counted: leave the number out, or repeat the fault with `every_ms`".into()),
"stall" | "kill" | "power-cut" | "strict-power-cut" => Ok(()),
_ => Err(format!("fault `{fault}` can't wait for a function: take `stall`, `kill` or `power-cut`")),
};
        }
        match (event.is_message(), fault) {
            (true, "reset" | "hold" | "kill") | (false, "stall") => Ok(()),
            (true, _) => Err(format!(
                "fault `{fault}` can't wait for a request or a reply: take `reset`, `hold` or `kill`"
            )),
            (false, _) => Err(format!(
                "fault `{fault}` can't wait for this event: take `stall`, or write when = \"log:TEXT\""
            )),
        }
    }
}

/// Whether the bytes have these words, in this order.
pub fn has_words(mut bytes: &[u8], words: &[String]) -> bool {
    words.iter().all(|word| {
        let found = bytes.windows(word.len()).position(|it| it == word.as_bytes());
        found.map(|at| bytes = &bytes[at + word.len()..]).is_some()
    })
}

impl FromStr for Event {
    type Err = String;

    fn from_str(text: &str) -> Result<Event, String> {
        let (head, rest) = text.split_once(':').unwrap_or((text, ""));
        let (name, count) = head.trim().split_once(' ').unwrap_or((head.trim(), "1"));
        let kind = KINDS.iter().find(|it| it.0 == name).ok_or(SYNTAX)?.1;
        let (own, reply) = rest
            .split_once(BEFORE_REPLY)
            .filter(|_| kind == Kind::Reply)
            .unwrap_or((rest, ""));
        let [words, reply_words] =
            [own, reply].map(|it| Vec::from_iter(it.split_whitespace().map(str::to_owned)));
        let count = count
            .trim()
            .parse()
            .ok()
            .filter(|&it| it > 0 && (kind != Kind::Call || words.len() == 1));
        Ok(Event {
            kind,
            count: count.ok_or(SYNTAX)?,
            words,
            reply_words,
        })
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(KINDS[self.kind as usize].0)?;
        if self.count > 1 {
            write!(f, " {}", self.count)?;
        }
        let arrow = self.reply_words.first().map(|_| BEFORE_REPLY.to_owned());
        let mut words = self
            .words
            .iter()
            .chain(&arrow)
            .chain(&self.reply_words)
            .enumerate();
        words.try_for_each(|(at, word)| write!(f, "{} {word}", if at == 0 { ":" } else { "" }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_is_read_as_it_is_written_and_fits_only_some_faults() {
        for text in [
            "log: raft: won",
            "call 2: fsync",
            "request",
            "reply 3: GET job => done",
            "reply: => OK",
            "function: Log::put",
        ] {
            assert_eq!(text.parse::<Event>().unwrap().to_string(), text);
        }
        for (fault, text, advice) in [
            ("stall", "election won", "write an event"),
            ("stall", "log 0: won", "write an event"),
            ("stall", "call", "write an event"),
            ("stall", "reply", "take `reset`"),
            ("kill", "log: won", "log:TEXT"),
            ("delay", "function: put", "take `stall`"),
            ("kill", "function 2: put", "every_ms"),
        ] {
            assert!(
                Event::check(fault, &Value::Text(text.into()))
                    .unwrap_err()
                    .contains(advice),
                "{text}"
            );
        }
        let words = ["GET".into(), "job".into()];
        assert!(has_words(b"$3\r\nGET\r\n$5\r\njob-7", &words) && !has_words(b"job GET", &words));
    }
}
