//! One line that a user's host writes, as `docs/reference/hosts.md` describes it.

use std::str::FromStr;
use std::sync::LazyLock;

use partita_protocols::{NodeId, Role};

use crate::cluster::Members;

/// The number of the last node that a host may have.
pub(crate) const NODES_MAX: usize = 9;

#[derive(Debug, PartialEq)]
pub(super) enum Effect<'a> {
    Send {
        from: NodeId,
        to: NodeId,
        id: u64,
        text: &'a str,
    },
    Store {
        node: NodeId,
        id: u64,
    },
    Answer {
        request: u64,
        answer: Answer<'a>,
    },
    Status {
        node: NodeId,
        role: Role,
        term: u64,
        position: u64,
        members: Members,
    },
    Exit(NodeId),
    Log(NodeId, &'a str),
    Panic(NodeId),
    /// A line about a panic that the host has caught. The run is over, and the host lives on.
    Stack(&'a str),
    /// The assertion with this name has failed.
    Assertion(NodeId, &'a str),
    /// A node has come to the armed failure point with this name.
    Reached(&'a str),
    /// An event of the trace.
    Event,
    Done,
}

/// Each with the rest of its line.
#[derive(Debug, PartialEq)]
pub(super) enum Answer<'a> {
    Ok(&'a str),
    Fail(&'a str),
    Info(&'a str),
}

/// The words of a line that are still to be read.
struct Words<'a>(&'a str);

impl<'a> Words<'a> {
    fn word(&mut self) -> &'a str {
        // Words are too short for the search of `split_once` to pay.
        let length = self.0.bytes().position(|it| it == b' ').unwrap_or(self.0.len());
        let word = &self.0[..length];
        self.0 = self.0.get(length + 1..).unwrap_or_default();
        word
    }

    fn number<T: FromStr>(&mut self) -> Option<T> {
        self.word().parse().ok()
    }

    fn node(&mut self) -> Option<NodeId> {
        node(self.word())
    }

    fn name(&self) -> Option<&'a str> {
        Some(self.0).filter(|it| !it.is_empty())
    }

    fn nodes(&mut self) -> Option<Vec<NodeId>> {
        match self.word() {
            "-" => Some(Vec::new()),
            numbers => numbers.split(',').map(node).collect(),
        }
    }
}

fn node(number: &str) -> Option<NodeId> {
    static NODES: LazyLock<Vec<NodeId>> =
        LazyLock::new(|| Vec::from_iter((1..=NODES_MAX).flat_map(|it| NodeId::new(&format!("n{it}")))));
    NODES.get(number.parse::<usize>().ok()?.checked_sub(1)?).copied()
}

impl<'a> Effect<'a> {
    /// The error is the form that the line should have had.
    pub(super) fn parse(line: &'a str) -> Result<Effect<'a>, &'static str> {
        if line.starts_with('{') {
            return Ok(Effect::Event);
        }
        let mut words = Words(line);
        let kind = words.word();
        Effect::of(kind, words).ok_or(match kind {
            "send" => "`send FROM TO ID TEXT`, with nodes from 1 to 9",
            "store" => "`store NODE ID`",
            "answer" => "`answer REQUEST ok|fail|info ...`",
            "status" => "`status NODE leader|candidate|follower TERM POSITION VOTERS LEARNERS`",
            "assertion" => "`assertion NODE NAME`",
            "reached" => "`reached NODE NAME`",
            "exit" | "log" | "panic" => "a node from 1 to 9 as its second word",
            _ => "an effect; print all else to the standard error",
        })
    }

    /// Whether it is the same each time that a seed runs.
    pub(super) fn must_repeat(&self) -> bool {
        !matches!(self, Effect::Log(..) | Effect::Stack(_))
    }

    fn of(kind: &str, mut words: Words<'a>) -> Option<Effect<'a>> {
        Some(match kind {
            "send" => Effect::Send {
                from: words.node()?,
                to: words.node()?,
                id: words.number()?,
                text: words.0,
            },
            "store" => Effect::Store {
                node: words.node()?,
                id: words.number()?,
            },
            "answer" => Effect::Answer {
                request: words.number()?,
                answer: match words.word() {
                    "ok" => Answer::Ok(words.0),
                    "fail" => Answer::Fail(words.0),
                    "info" => Answer::Info(words.0),
                    _ => return None,
                },
            },
            "status" => Effect::Status {
                node: words.node()?,
                role: match words.word() {
                    "leader" => Role::Leader,
                    "candidate" => Role::Candidate,
                    "follower" => Role::Follower,
                    _ => return None,
                },
                term: words.number()?,
                position: words.number()?,
                members: Members {
                    voters: words.nodes()?,
                    learners: words.nodes()?,
                },
            },
            "exit" => Effect::Exit(words.node()?),
            "log" => Effect::Log(words.node()?, words.0),
            "panic" => Effect::Panic(words.node()?),
            "stack" => Effect::Stack(words.0),
            "assertion" => Effect::Assertion(words.node()?, words.name()?),
            "reached" => Effect::Reached(words.node().and(words.name())?),
            "done" => Effect::Done,
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_read_whole_or_refused_with_its_form() {
        let [n1, n2] = ["1", "2"].map(|it| node(it).unwrap());
        let send = Effect::Send {
            from: n1,
            to: n2,
            id: 7,
            text: "Append term 3",
        };
        assert_eq!(Effect::parse("send 1 2 7 Append term 3"), Ok(send));
        let status = Effect::parse("status 2 leader 3 17 1,2 -").unwrap();
        assert!(matches!(status, Effect::Status { members, position: 17, .. } if members.voters == [n1, n2]));
        for (line, form) in [
            ("send 1 10 7", "`send FROM"),
            ("send 0 1 7", "`send FROM"),
            ("store 1 -1", "`store NODE"),
            ("status 2 leader 3 17 1,2", "`status NODE"),
            ("answer 4 maybe", "`answer REQUEST"),
            ("listening on port 80", "an effect"),
            ("", "an effect"),
        ] {
            assert!(Effect::parse(line).unwrap_err().starts_with(form), "{line}");
        }
    }
}
