//! Reads the simulator's commands, and lets a simulated cluster carry them out.

mod cluster;
mod disk;
mod network;
mod process;
mod replay;
#[cfg(test)]
mod tests;

use std::io::{BufRead, BufReader, BufWriter, Read, Write};

use crate::{Call, Input, Node, RequestId, Result};
use cluster::{Cluster, Run};
use process::{Order, Panicked};
pub use replay::replay;

/// Large enough that most batches come and leave in one system call.
const BUFFER_BYTES: usize = 1 << 16;

pub(crate) fn run<N: Node>() -> Result<()> {
    process::notice_panics(holds_several_runs::<N>());
    let mut output = BufWriter::with_capacity(BUFFER_BYTES, std::io::stdout().lock());
    let result = serve::<N>(std::io::stdin().lock(), &mut output);
    output.flush()?;
    if result.as_ref().is_err_and(|error| error.is::<Panicked>()) {
        std::process::exit(crate::PANIC_EXIT_CODE);
    }
    result
}

fn holds_several_runs<N: Node>() -> bool {
    N::COMMANDS.contains(&"run")
}

fn serve<N: Node>(input: impl Read, output: &mut impl Write) -> Result<()> {
    write!(output, "host 1 tick")?;
    for command in N::COMMANDS.iter().filter(|it| **it != "tick") {
        write!(output, " {command}")?;
    }
    writeln!(output)?;
    // A run has no cluster before its `begin`, and after a panic.
    let (mut clusters, mut lane) = (vec![None::<Cluster<N>>], 0);
    let (mut input, mut line) = (BufReader::with_capacity(BUFFER_BYTES, input), String::new());
    loop {
        if input.buffer().is_empty() {
            output.flush()?;
        }
        line.clear();
        if input.read_line(&mut line)? == 0 {
            return Ok(());
        }
        let command = line.trim_ascii_end();
        if let Some(number) = command.strip_prefix("run ") {
            lane = number.parse()?;
            clusters.resize_with(clusters.len().max(lane + 1), || None);
            continue;
        }
        match carry_out(command, &mut clusters[lane], output) {
            Err(error) if !error.is::<Panicked>() => return Err(format!("`{command}`: {error}").into()),
            Err(_) if holds_several_runs::<N>() => {
                let stack = process::outlive_panic(clusters[lane].take());
                stack.lines().try_for_each(|it| writeln!(output, "stack {it}"))?;
            }
            result => result?,
        }
    }
}

fn carry_out<N: Node>(line: &str, place: &mut Option<Cluster<N>>, output: &mut impl Write) -> Result<()> {
    let mut words = Words(line);
    match (words.text()?, place) {
        ("begin", place) => *place = Some(Cluster::new(Run::parse(words.0)?)),
        ("flush", _) => output.write_all(b"done\n")?,
        ("time", _) | (_, None) => {}
        (command, Some(cluster)) => obey(command, words, cluster, output)?,
    }
    Ok(())
}

fn obey<N: Node>(
    command: &str,
    mut words: Words<'_>,
    cluster: &mut Cluster<N>,
    output: &mut impl Write,
) -> Result<()> {
    match command {
        "start" => cluster.start(words.number()?, output)?,
        "tick" => cluster.give(words.number()?, Input::Tick, output)?,
        "deliver" => cluster.deliver(words.number()?, output)?,
        "stored" => cluster.stored(words.number()?, output)?,
        "arm" | "disarm" => cluster.arm(words.number()?, words.text()?, command == "arm"),
        "act" => {
            let (node, request) = (words.number()?, RequestId(words.number()?));
            cluster.order(
                node,
                request,
                Order::Act(words.text()?.into(), words.number()?),
                output,
            )?;
        }
        "change" => {
            let (node, request, mut changes) = (words.number()?, RequestId(words.number()?), Vec::new());
            while let Some(kind) = words.next() {
                changes.push(Call::about(kind, words.number()?).ok_or("there is no such change")?);
            }
            cluster.order(node, request, Order::Change(changes), output)?;
        }
        "crash" | "kill" => {
            let node = words.number()?;
            let kept: std::result::Result<Vec<u64>, _> = words.map(str::parse).collect();
            cluster.crash(node, &kept?, command == "kill")?;
        }
        _ => {
            let (node, request) = (words.number()?, RequestId(words.number()?));
            cluster.give(node, Input::Request(request, call(command, words)?), output)?;
        }
    }
    Ok(())
}

fn call(command: &str, mut words: Words<'_>) -> Result<Call> {
    Ok(match command {
        "append" => Call::Append {
            key: words.text()?.to_owned(),
            value: words.text()?.to_owned(),
        },
        "read" => Call::Read {
            key: words.text()?.to_owned(),
        },
        "snapshot" => Call::Snapshot,
        _ => Call::about(command, words.number()?).ok_or("there is no such command")?,
    })
}

/// The rest of a line.
struct Words<'a>(&'a str);

impl<'a> Iterator for Words<'a> {
    type Item = &'a str;

    fn next(&mut self) -> Option<&'a str> {
        let length = self.0.bytes().position(|it| it == b' ').unwrap_or(self.0.len());
        let word = &self.0[..length];
        self.0 = self.0.get(length + 1..).unwrap_or_default();
        (length > 0).then_some(word)
    }
}

impl<'a> Words<'a> {
    fn text(&mut self) -> Result<&'a str> {
        Ok(self.next().ok_or("a word is missing")?)
    }

    fn number(&mut self) -> Result<u64> {
        Ok(self.text()?.parse()?)
    }
}
