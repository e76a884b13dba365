//! All that a host was told in one run, and all that it answered.

use std::fmt::{self, Write as _};

use super::effect::Effect;
use crate::trace::shortened;

/// The batches of a run, each followed by its effects.
#[derive(Clone, Debug, Default)]
pub struct Transcript(pub(super) String);

/// The first effects in which two runs differ.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// When, in simulated microseconds.
    pub time_us: u64,
    /// The effect of each run. It is `None` if the run was over.
    pub effects: [Option<String>; 2],
}

struct Line<'a> {
    time_us: u64,
    is_command: bool,
    text: &'a str,
}

impl Transcript {
    fn lines(&self) -> impl Iterator<Item = Line<'_>> {
        let (mut time_us, mut in_commands) = (0, true);
        self.0.lines().map(move |text| {
            let is_command = in_commands;
            match (is_command, text.trim_end()) {
                (true, "flush") | (false, "done") => in_commands = !is_command,
                (true, _) if let Some(time) = text.strip_prefix("time ") => {
                    time_us = time.parse().unwrap_or(time_us)
                }
                _ => {}
            }
            Line {
                time_us,
                is_command,
                text,
            }
        })
    }

    /// Logs and stack traces are not compared.
    pub fn first_difference(&self, other: &Transcript) -> Option<Difference> {
        let counts =
            |it: &Line<'_>| !it.is_command && Effect::parse(it.text).is_ok_and(|it| it.must_repeat());
        let (mut own, mut others) = (self.lines().filter(counts), other.lines().filter(counts));
        loop {
            let both = [own.next(), others.next()];
            let time_us = both.iter().flatten().next()?.time_us;
            let effects = both.map(|line| line.map(|it| it.text));
            if effects[0] != effects[1] {
                let effects = effects.map(|text| text.map(|it| shortened(it.to_owned())));
                return Some(Difference { time_us, effects });
            }
        }
    }

    /// The lines of its file up to this simulated time, as `docs/reference/hosts.md` describes them.
    pub fn until(&self, time_us: u64) -> String {
        let mut text = String::new();
        for line in self.lines().take_while(|it| it.time_us <= time_us) {
            let _ = writeln!(text, "{} {}", if line.is_command { '>' } else { '<' }, line.text);
        }
        text
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [first, second] =
            (self.effects.each_ref()).map(|it| it.as_ref().map_or("nothing".into(), |it| format!("`{it}`")));
        let seconds = self.time_us as f64 / 1e6;
        write!(
            f,
            "at {seconds:.3} s it wrote {first} the first time, and {second} the second"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn transcript(last_effects: &str) -> Transcript {
        Transcript(format!(
            "begin {{}}\ntime 0\nstart 1\nflush\nstore 1 1\ndone\ntime 2000\nstored 1\nflush\n{last_effects}"
        ))
    }

    #[test]
    fn only_effects_that_must_repeat_are_compared() {
        let first = transcript("send 1 2 1 A\ndone\n");
        assert_eq!(
            first.first_difference(&transcript("log 1 hello\nsend 1 2 1 A\ndone\n")),
            None
        );
        let told = |other| first.first_difference(&transcript(other)).unwrap().to_string();
        assert_eq!(
            told("send 1 3 1 A\ndone\n"),
            "at 0.002 s it wrote `send 1 2 1 A` the first time, and `send 1 3 1 A` the second"
        );
        assert!(told("").ends_with("and nothing the second"));
    }

    #[test]
    fn a_file_ends_with_a_whole_batch() {
        let first_batch = "> begin {}\n> time 0\n> start 1\n> flush\n< store 1 1\n< done\n";
        assert_eq!(transcript("done\n").until(1_999), first_batch);
        assert!(
            transcript("done\n")
                .until(2_000)
                .ends_with("> stored 1\n> flush\n< done\n")
        );
    }
}
