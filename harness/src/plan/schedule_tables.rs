//! Schedules written by hand: the `[[schedule]]` tables of a file.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::Path;

use anyhow::{Context, anyhow, bail};
use partita_generator::faults::FIRST_MS;
use partita_generator::tracks::{self, NoTime, Order};
use partita_nemesis::fault;
use serde::Deserialize;

use super::fault_triggers::{self};
use super::nemesis::{Constraints, Drawn};
use super::schedule_syntax::Length;
use super::schedule_syntax::{ScheduleTable, TableOrder};
use super::{FAULTS_MAX, RunRequest};

/// A file with such tables only.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    schedule: Vec<ScheduleTable>,
}

impl ScheduleTable {
    /// Reads the tables of a file, which may be the plan of a run.
    ///
    /// # Errors
    /// When it can't be read, has no tables, or has an invalid one (with the line).
    pub(crate) fn read(path: &Path) -> anyhow::Result<Vec<ScheduleTable>> {
        let cannot = || format!("`{}`", path.display());
        let text = std::fs::read_to_string(path).with_context(cannot)?;
        let schedule = ScheduleTable::parse(&text).with_context(cannot)?;
        if schedule.is_empty() {
            bail!("`{}` has no table [[schedule]]", path.display());
        }
        Ok(schedule)
    }

    fn parse(text: &str) -> anyhow::Result<Vec<ScheduleTable>> {
        let whole: toml::Table = toml::from_str(text)?;
        if whole.contains_key("format") {
            let options =
                RunRequest::parse_file(text).context("as it has a `format`, it must be a whole plan.toml")?;
            return Ok(options.schedule);
        }
        let file: Result<File, _> = toml::from_str(text);
        let schedule = file.map(|file| file.schedule);
        if whole.keys().any(|key| key != "schedule") {
            return schedule
                .context("it must hold [[schedule]] tables and nothing else, or be a whole plan.toml");
        }
        Ok(schedule?)
    }
}

/// Draws the faults of the tracks. `file` is where they were read, if not in a plan.
///
/// # Errors
/// When a track asks for something unknown or impossible, or for more time than there is.
pub(super) fn draw(
    seed: u64,
    asked: &[ScheduleTable],
    file: Option<&Path>,
    constraints: &Constraints<'_>,
    load_ms: u64,
) -> anyhow::Result<Drawn> {
    let in_table = |number: usize| {
        let file = file.map(|file| format!("`{}`: ", file.display()));
        format!("{}[[schedule]] number {number}", file.unwrap_or_default())
    };
    let mut drawn = Drawn {
        faults: Vec::new(),
        left_out: BTreeMap::new(),
    };
    let mut tracks = Vec::new();
    // The names of each track's faults in the file.
    let mut listed = Vec::new();
    for (number, track) in (1..).zip(asked) {
        let resolved = track.resolve(constraints, load_ms, &mut drawn.left_out);
        let (resolved, names) = resolved.with_context(|| in_table(number))?;
        tracks.push(resolved);
        listed.push(names);
    }
    drawn.faults = tracks::draw(seed, &tracks, &fault::hits_leader).map_err(|NoTime { track, kind }| {
        let name = kind.and_then(|kind| listed[track].get(kind));
        let (name, until_ms) = (name.map_or("any fault", String::as_str), tracks[track].until_ms);
        anyhow!(
            "{}: there is no time for `{name}`, as the track ends at {until_ms} ms: begin earlier, lower for_ms or every_ms, \
             or leave it out",
            in_table(track + 1)
        )
    })?;
    if drawn.faults.len() > FAULTS_MAX {
        let all = drawn.faults.len();
        bail!("the [[schedule]] tables make {all} faults; a plan may have at most {FAULTS_MAX}");
    }
    Ok(drawn)
}

impl ScheduleTable {
    /// The track that faults are drawn from, and the names of its faults.
    fn resolve(
        &self,
        constraints: &Constraints<'_>,
        load_ms: u64,
        left_out: &mut BTreeMap<String, super::LeftOut>,
    ) -> anyhow::Result<(tracks::Track, Vec<String>)> {
        if self.faults.is_empty() {
            bail!("`faults` is empty; name a fault, or leave the table out");
        }
        // Not each once: a sequence may list a fault twice, in two shapes or in one.
        let (each, without) = constraints.each(&self.faults)?;
        left_out.extend(without);
        if each.is_empty() {
            bail!(
                "there is no fault in `{}`; leave the table out",
                self.faults.join(",")
            );
        }
        let at_ms = self.at_ms.unwrap_or(FIRST_MS.min(load_ms / 2));
        let until_ms = self.until_ms.unwrap_or(load_ms);
        if until_ms > load_ms {
            bail!("until_ms = {until_ms} is after the end of the load, at {load_ms} ms");
        }
        if at_ms >= load_ms {
            bail!(
                "at_ms = {at_ms} is not before the end of the load, at {load_ms} ms: begin earlier, or raise --time-limit"
            );
        }
        if at_ms >= until_ms {
            bail!("until_ms = {until_ms} is not after at_ms = {at_ms}");
        }
        match self
            .every_ms
            .map(|every_ms| (until_ms - at_ms).checked_div(every_ms))
        {
            Some(None) => bail!("every_ms must be more than 0"),
            // Before they are drawn, as they would need too much memory.
            Some(Some(times)) if times > FAULTS_MAX as u64 => bail!(
                "every_ms makes {times} faults from {at_ms} to {until_ms} ms; a plan may have at most {FAULTS_MAX}"
            ),
            _ => {}
        }
        let (when, settings) = fault_triggers::as_planned(self.when.as_ref(), &self.settings);
        for asked in &each {
            fault::check(asked.fault, &settings).map_err(|wrong| anyhow!("settings: {wrong}"))?;
        }
        constraints.check_condition(when.as_ref(), &settings)?;
        let for_ms = self.lengths_ms(at_ms, until_ms)?;
        let spare = each
            .iter()
            .enumerate()
            .filter(|(_, asked)| asked.as_listed.is_none());
        let spare = spare.map(|(kind, _)| kind).collect();
        let (kinds, names) = each
            .into_iter()
            .map(|asked| {
                let name = asked.as_listed.unwrap_or_else(|| asked.kind.name.clone());
                (asked.kind, name)
            })
            .unzip();
        let resolved = tracks::Track {
            kinds,
            spare,
            order: match self.order {
                TableOrder::Mix => Order::Mix,
                TableOrder::Sequence => Order::Sequence,
            },
            at_ms,
            every_ms: self.every_ms,
            until_ms,
            for_ms,
            when,
            settings,
        };
        Ok((resolved, names))
    }

    /// How long each lasts, if the table says so.
    fn lengths_ms(&self, at_ms: u64, until_ms: u64) -> anyhow::Result<Option<RangeInclusive<u64>>> {
        let (least, most) = match self.for_ms {
            None => return Ok(None),
            Some(Length::Between([least, most])) => (least, most),
            Some(Length::Exactly(time)) => (time, time),
        };
        if least > most {
            bail!("for_ms must be a time, or a minimum and a maximum, and {least} is more than {most}");
        }
        if most == 0 {
            bail!("for_ms must be more than 0");
        }
        let left_ms = until_ms - at_ms;
        if most > left_ms {
            bail!(
                "for_ms = {most} is longer than the {left_ms} ms that are left after at_ms = {at_ms}: lower for_ms, or raise --time-limit"
            );
        }
        Ok(Some(least..=most))
    }
}

#[cfg(test)]
mod tests {
    use partita_generator::faults::When;

    use super::*;
    use crate::plan::Plan;
    use crate::plan::tests::{asked, read_back, scheduled};

    fn plan(text: &str) -> anyhow::Result<Plan> {
        scheduled("raft", text)
    }

    const GOOD: &str = r#"
        [[schedule]]
        faults = ["partition:halves"]
        at_ms = 2000
        for_ms = 20000

        [[schedule]]
        faults = ["kill:leader", "pause:n2"]
        order = "sequence"
        every_ms = 4000
        for_ms = [500, 1500]
        when = "leader"
    "#;

    #[test]
    fn tables_become_a_schedule_that_the_plan_keeps() {
        let plan = plan(GOOD).unwrap();
        let short: Vec<_> = plan
            .faults
            .iter()
            .filter(|fault| fault.fault != "partition")
            .collect();
        assert!(short.len() > 5);
        for (fault, name) in short.iter().zip(["kill", "pause"].iter().cycle()) {
            assert_eq!(fault.fault, *name);
            assert!((500..=1500).contains(&fault.for_ms) && fault.when == Some(When::Leader));
        }
        assert_eq!(plan.nemesis, ["partition:halves", "kill:leader", "pause:n2"]);
        assert_eq!(plan.asked().len(), 3);
        let text = read_back(&plan);
        // A plan is a file with tables, too.
        assert_eq!(ScheduleTable::parse(&text).unwrap(), plan.schedule);
    }

    #[test]
    fn an_impossible_schedule_is_refused_before_anything_starts() {
        for (table, expected) in [
            ("faults = [\"flood\"]", "unknown fault `flood`"),
            (
                "faults = [\"kill:n9\"]",
                "unknown shape of `kill` for 5 nodes `n9`",
            ),
            ("faults = []", "number 1: `faults` is empty; name a fault"),
            ("faults = [\"calm\"]", "there is no fault in `calm`"),
            ("faults = [\"none\"]", "`none` is not a fault: leave it out"),
            (
                "faults = [\"kill\"]\nuntil_ms = 40000",
                "until_ms = 40000 is after the end of the load, at 30000 ms",
            ),
            (
                "faults = [\"kill\"]\nat_ms = 30000",
                "at_ms = 30000 is not before the end of the load",
            ),
            (
                "faults = [\"kill\"]\nat_ms = 29000\nfor_ms = 2000",
                "longer than the 1000 ms",
            ),
            (
                "faults = [\"kill\"]\nfor_ms = [2, 1]",
                "a minimum and a maximum, and 2 is more than 1",
            ),
            (
                "faults = [\"kill\"]\nfor_ms = -1",
                "integer `-1`, expected a time in milliseconds, as in 1500, or a minimum and a maximum",
            ),
            (
                "faults = [\"kill\"]\nfor_ms = \"long\"",
                "string \"long\", expected a time in milliseconds",
            ),
            (
                "faults = [\"kill\"]\nfor_ms = [1500]",
                "length 1, expected a time in milliseconds",
            ),
            (
                "faults = [\"kill\"]\nfor_ms = [1, 2, 3]",
                "length 3, expected a time in milliseconds",
            ),
            (
                "faults = [\"kill\"]\nevery_ms = 0",
                "every_ms must be more than 0",
            ),
            (
                "faults = [\"kill:leader\", \"pause:n2\"]\norder = \"sequence\"\nfor_ms = 16000",
                "number 1: there is no time for `pause:n2`, as the track ends at 30000 ms",
            ),
            (
                "faults = [\"kill:leader\", \"kill:n2\"]\norder = \"sequence\"\nevery_ms = 40000",
                "there is no time for `kill:n2`, as the track ends at 30000 ms",
            ),
            (
                "faults = [\"kill:leader\", \"standard\", \"pause\"]\norder = \"sequence\"\nfor_ms = 16000",
                "there is no time for `pause`, as",
            ),
            (
                "faults = [\"kill\"]\nuntil_ms = 1501",
                "there is no time for `kill`",
            ),
            ("faults = [\"kill\"]\nfor_ms = 0", "for_ms must be more than 0"),
            (
                "faults = [\"kill\"]\nfor_ms = [0, 0]",
                "for_ms must be more than 0",
            ),
            ("faults = [\"kill\"]\nwhen = \"rain\"", "unknown condition `rain`"),
            (
                "faults = [\"kill\"]\nprobability = 2",
                "unknown field `probability`",
            ),
            ("faults = [\"kill\"]\nat_ms = -1", "invalid value"),
            (
                "faults = [\"kill\"]\nat_ms = \"3s\"",
                "string \"3s\", expected a time in milliseconds, as in 1500",
            ),
            (
                "faults = [\"kill\"]\nat_ms = [1, 2]",
                "sequence, expected a time in milliseconds, as in 1500",
            ),
            ("faults = \"kill\"", "expected a list, as in [\"kill:leader\"]"),
        ] {
            let error = plan(&format!("[[schedule]]\n{table}")).unwrap_err();
            assert!(format!("{error:#}").contains(expected), "{table}: {error:#}");
        }
    }

    #[test]
    fn a_sequence_is_what_was_listed_and_a_mix_that_goes_on_need_not_have_all() {
        let shapes = |text: &str| {
            let plan = plan(text).unwrap();
            plan.faults
                .iter()
                .map(|fault| format!("{}:{}", fault.fault, fault.shape))
                .collect::<Vec<_>>()
        };
        let listed = r#"faults = ["kill:n3", "pause:n2", "kill:n1", "kill:n3"]"#;
        let once = ["kill:n3", "pause:n2", "kill:n1", "kill:n3"];
        assert_eq!(
            shapes(&format!("[[schedule]]\n{listed}\norder = \"sequence\"")),
            once
        );
        let mut mixed = shapes(&format!("[[schedule]]\n{listed}"));
        mixed.sort_unstable();
        assert_eq!(mixed, ["kill:n1", "kill:n3", "kill:n3", "pause:n2"]);
        let seldom = shapes(&format!("[[schedule]]\n{listed}\nevery_ms = 20000"));
        assert_eq!(seldom.len(), 2);
        // What is only one of a set may be missing; the run then reports it as not exercised.
        let some = shapes("[[schedule]]\nfaults = [\"standard\"]\nfor_ms = 12000");
        assert_eq!(some.len(), 2);
        let both = "faults = [\"kill:leader\", \"standard\", \"pause:n2\"]\norder = \"sequence\"";
        let gives_way = shapes(&format!("[[schedule]]\n{both}\nfor_ms = 9000"));
        assert_eq!((gives_way.len(), gives_way[2].as_str()), (3, "pause:n2"));
    }

    #[test]
    fn more_faults_than_can_be_meant_are_refused_before_they_are_drawn() {
        let for_a_day = |every_ms: u64, tables: usize| {
            let table = format!("[[schedule]]\nfaults = [\"kill\"]\nevery_ms = {every_ms}\n");
            scheduled("raft --time-limit 24h", &table.repeat(tables))
        };
        let error = format!("{:#}", for_a_day(1, 1).unwrap_err());
        assert!(
            error.contains(
                "every_ms makes 86398500 faults from 1500 to 86400000 ms; a plan may have at most 100000"
            ),
            "{error}"
        );
        let error = for_a_day(1_000, 2).unwrap_err().to_string();
        assert!(
            error.contains("tables make 1727") && error.contains("a plan may have at most 100000"),
            "{error}"
        );
    }

    #[test]
    fn what_is_drawn_for_the_longest_load_is_not_too_much() {
        for fault in ["all", "kill"] {
            let line = format!("viewstamped --binary-b /tmp/b --nemesis {fault} --time-limit 24h");
            let drawn = asked(&line);
            assert!(drawn.unwrap().faults.len() <= FAULTS_MAX, "{fault}");
        }
    }

    #[test]
    fn a_file_without_tables_is_told_so_and_a_bad_one_with_its_line() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("schedule.toml");
        let read = |text: &str| {
            std::fs::write(&path, text).unwrap();
            ScheduleTable::read(&path).map_err(|error| format!("{error:#}"))
        };
        assert_eq!(read(GOOD).unwrap().len(), 2);
        assert!(read("schedule = []").unwrap_err().contains("has no table"));
        assert!(read("").unwrap_err().contains("schedule.toml` has no table"));
        let typo = format!("{GOOD}\n[[schedul]]\nfaults = [\"kill\"]\n");
        let error = read(&typo).unwrap_err();
        assert!(
            error.contains("unknown field `schedul`, expected `schedule`") && error.contains("line 14"),
            "{error}"
        );
        assert!(
            error.contains("[[schedule]] tables and nothing else, or be a whole plan.toml"),
            "{error}"
        );
        let text = toml::to_string(&plan(GOOD).unwrap()).unwrap();
        assert_eq!(read(&text).unwrap().len(), 2);
        let error = read(&text.replacen("rate = ", "rat = 1\nrate = ", 1)).unwrap_err();
        assert!(
            error.contains("a whole plan.toml") && error.contains("unknown field `rat`"),
            "{error}"
        );
        let error = read(&format!("format = 1\n{GOOD}")).unwrap_err();
        assert!(error.contains("missing field"), "{error}");
        let error = read(&text.replacen("format = 1", "format = 9", 1)).unwrap_err();
        assert!(error.contains("is a plan of format 9"), "{error}");
        assert!(
            read("\n[[schedule]]\nfaults = 3\n")
                .unwrap_err()
                .contains("line 3")
        );
        assert!(ScheduleTable::read(&folder.path().join("none")).is_err());
    }

    #[test]
    fn errors_name_the_file_and_the_table() {
        let refused = |more: &str| {
            let plan = plan(&format!("{GOOD}\n[[schedule]]\n{more}"));
            format!("{:#}", plan.unwrap_err())
        };
        let where_ = "/schedule.toml`: [[schedule]] number 3: ";
        for (more, what) in [
            ("faults = []", "`faults` is empty"),
            ("faults = [\"flood\"]", "unknown fault `flood`"),
            (
                "faults = [\"kill\"]\nat_ms = 29999",
                "there is no time for `kill`",
            ),
        ] {
            let error = refused(more);
            assert!(error.contains(&format!("{where_}{what}")), "{error}");
        }
    }
}
