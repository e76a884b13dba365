//! Parses a role's `healthcheck`. As in Compose, it only holds back the start: nothing is done to a node that turns unhealthy.

use std::time::Duration;

use partita_history::duration;
use toml::Value;

use super::Source;
use crate::definition::toml_schema;
use crate::definition::validated::StartCheck;

/// Docker's defaults, which it also takes in place of a zero.
const INTERVAL: Duration = Duration::from_secs(30);
const TIMEOUT: Duration = Duration::from_secs(30);
const RETRIES: u16 = 3;
/// A longer time is surely a mistake.
const LONGEST: Duration = Duration::from_secs(24 * 3600);

impl Source<'_> {
    pub(super) fn health_check(
        &self,
        role: &toml_schema::Role,
        words: &[&str],
    ) -> Result<Option<StartCheck>, String> {
        let Some(table) = role.healthcheck.as_ref().filter(|it| !it.get_ref().disable) else {
            return Ok(None);
        };
        let (check, wrong) = (table.get_ref(), |what: &str| self.wrong(table.span(), what));
        let test: Option<Vec<&str>> = match &check.test {
            Some(Value::String(line)) => Some(vec!["CMD-SHELL", line.as_str()]),
            Some(Value::Array(list)) => list.iter().map(Value::as_str).collect(),
            _ => None,
        };
        let command = match test.as_deref() {
            Some(["NONE", ..]) => return Ok(None),
            _ if role.target.is_some() => {
                return Err(wrong("a `target` knows when it is ready: remove `healthcheck`"));
            }
            Some(["CMD", rest @ ..]) if !rest.is_empty() => rest.to_vec(),
            Some(["CMD-SHELL", rest @ ..]) if !rest.is_empty() => [&["/bin/sh", "-c"][..], rest].concat(),
            _ => {
                return Err(wrong(
                    "`test` is a line for the shell, or a list, as in [\"CMD\", \"curl\", \"-f\", \"{address}\"]",
                ));
            }
        };
        // Compose fills in `$NAME` itself, so its files double each dollar that is for the shell.
        let command = command
            .iter()
            .map(|word| self.expanded(&word.replace("$$", "$"), words));
        let time = |text, usual: Duration| {
            let given = self.optional(text, in_parts);
            given.map(|it| it.filter(|it| !it.is_zero()).unwrap_or(usual))
        };
        // Each run would lose an interval, so the test is repeated at once.
        time(&check.start_interval, INTERVAL)?;
        let retries = check.retries.filter(|&it| it > 0).unwrap_or(RETRIES);
        Ok(Some(StartCheck::Command {
            command: command.collect::<Result<_, _>>().map_err(|why| wrong(&why))?,
            timeout: time(&check.timeout, TIMEOUT)?,
            limit: time(&check.start_period, Duration::ZERO)?
                + time(&check.interval, INTERVAL)? * u32::from(retries),
        }))
    }
}

/// A duration such as `1m30s`.
fn in_parts(text: &str) -> Result<Duration, String> {
    let from_unit = text.trim_start_matches(|c: char| !c.is_ascii_alphabetic());
    let rest = from_unit.trim_start_matches(|c: char| c.is_ascii_alphabetic());
    let first = duration(&text[..text.len() - rest.len()])?;
    match rest {
        _ if first > LONGEST => Err("that is out of range: at most 24h".into()),
        "" => Ok(first),
        rest => Ok(first + in_parts(rest)?),
    }
}
