//! Reads the simulator's commands, and lets a simulated cluster carry them out.

mod cluster;
mod disk;
mod network;
mod process;
#[cfg(test)]
mod tests;

use std::io::{BufRead, BufWriter, Write};
use std::str::Split;

use crate::{Call, Input, Node, RequestId, Result};
use cluster::{Cluster, Run};
use process::{Order, Panicked};

/// Large enough that most batches leave in one system call.
const OUTPUT_BUFFER_BYTES: usize = 1 << 16;

pub(crate) fn run<N: Node>() -> Result<()> {
    process::notice_panics();
    let mut output = BufWriter::with_capacity(OUTPUT_BUFFER_BYTES, std::io::stdout().lock());
    let result = serve::<N>(std::io::stdin().lock(), &mut output);
    output.flush()?;
    if result.as_ref().is_err_and(|error| error.is::<Panicked>()) {
        std::process::exit(crate::PANIC_EXIT_CODE);
    }
    result
}

fn serve<N: Node>(mut input: impl BufRead, output: &mut impl Write) -> Result<()> {
    write!(output, "host 1 tick")?;
    for command in N::COMMANDS.iter().filter(|it| **it != "tick") {
        write!(output, " {command}")?;
    }
    writeln!(output)?;
    output.flush()?;
    let mut cluster = Cluster::<N>::new(Run::default());
    let mut line = String::new();
    while input.read_line(&mut line)? > 0 {
        let command = line.trim_end();
        match carry_out(command, &mut cluster, output) {
            Err(error) if !error.is::<Panicked>() => return Err(format!("`{command}`: {error}").into()),
            result => result?,
        }
        line.clear();
    }
    Ok(())
}

fn carry_out<N: Node>(line: &str, cluster: &mut Cluster<N>, output: &mut impl Write) -> Result<()> {
    let (command, rest) = line.split_once(' ').unwrap_or((line, ""));
    let mut words = Words(rest.split(' '));
    match command {
        "begin" => *cluster = Cluster::new(Run::parse(rest)?),
        "time" => {}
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
            while let Some(kind) = words.0.next() {
                changes.push(Call::about(kind, words.number()?).ok_or("there is no such change")?);
            }
            cluster.order(node, request, Order::Change(changes), output)?;
        }
        "crash" | "kill" => {
            let node = words.number()?;
            let kept: std::result::Result<Vec<u64>, _> = words.0.map(str::parse).collect();
            cluster.crash(node, &kept?, command == "kill")?;
        }
        "flush" => {
            output.write_all(b"done\n")?;
            output.flush()?;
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

struct Words<'a>(Split<'a, char>);

impl<'a> Words<'a> {
    fn text(&mut self) -> Result<&'a str> {
        Ok(self.0.next().ok_or("a word is missing")?)
    }

    fn number(&mut self) -> Result<u64> {
        Ok(self.text()?.parse()?)
    }
}
