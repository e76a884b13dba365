//! Why a fault of a set is not in a plan. Plans store the reason as a sentence, which only this file knows.

use std::collections::BTreeMap;
use std::fmt;

use partita_nemesis::fault;
use serde::{Deserialize, Serialize};

use super::Plan;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub(crate) enum LeftOut {
    /// The target does not promise to survive it.
    Unpromised,
    /// The default set has no crashes for nodes that need not be durable.
    NotDurable,
    /// The fault may find no connection, and would then make the run not exercised.
    MayMiss,
    /// The target gets it only by name.
    Unnamed,
    /// This target, network, machine or stored plan can't have it.
    Impossible(String),
}

impl LeftOut {
    fn as_str(&self) -> &str {
        match self {
            Self::Unpromised => {
                "this system does not promise to stay consistent under it; to see what happens, name it in --nemesis"
            }
            Self::NotDurable => "these nodes need not keep files; if yours do, say --nemesis standard,kill",
            Self::MayMiss => {
                "it needs clients that keep their connections; if yours do, name it in --nemesis"
            }
            Self::Unnamed => "this target gets it only if you name it in --nemesis",
            Self::Impossible(why) => why,
        }
    }
}

impl fmt::Display for LeftOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl From<LeftOut> for String {
    fn from(reason: LeftOut) -> String {
        reason.to_string()
    }
}

impl From<String> for LeftOut {
    fn from(text: String) -> LeftOut {
        let fixed = [Self::Unpromised, Self::NotDurable, Self::MayMiss, Self::Unnamed];
        let found = fixed.into_iter().find(|reason| reason.as_str() == text);
        found.unwrap_or(Self::Impossible(text))
    }
}

impl Plan {
    /// The faults that were left out, but for those that operate a replicated database if the target is none.
    pub(crate) fn missed_faults(&self) -> impl Iterator<Item = (&String, &LeftOut)> {
        let is_for_replicas = |name: &str| {
            let facts = fault::find(name).map(|it| it.facts());
            facts.is_some_and(|it| it.needs.is_some() || it.needs_maintenance)
        };
        let has_replicas = self.target.facts().has_replicas;
        self.left_out
            .iter()
            .filter(move |(name, _)| has_replicas || !is_for_replicas(name))
    }

    /// The faults that were left out only because of this machine, by their obstacle. Call it before there are threads.
    pub(crate) fn obstacles(&self) -> BTreeMap<String, Vec<String>> {
        let mut all: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (name, why) in self.missed_faults() {
            if let LeftOut::Impossible(why) = why
                && fault::find(name).and_then(self.obstacle).as_ref() == Some(why)
            {
                all.entry(why.clone()).or_default().push(name.clone());
            }
        }
        all
    }

    /// A clause that names the faults which were asked for as part of a set, and which a pass says nothing about.
    pub(crate) fn faults_left_out(&self, was_used: impl Fn(&str) -> bool) -> Option<String> {
        let names = Vec::from_iter(
            self.missed_faults()
                .map(|(name, _)| name.as_str())
                .filter(|name| !was_used(name)),
        );
        let were = if names.len() == 1 { "was" } else { "were" };
        (!names.is_empty()).then(|| format!("{} {were} left out of the faults", names.join(", ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::nemesis::Obstacle;
    use crate::plan::tests::asked_where;

    #[test]
    fn only_what_the_machine_lacks_is_an_obstacle() {
        let no_fuse: Obstacle = |fault| fault.facts().needs_disks.then(|| "there is no /dev/fuse".into());
        let obstacles = |obstacle| asked_where("raft --nemesis all", obstacle).unwrap().obstacles();
        assert_eq!(obstacles(no_fuse).len(), 1);
        assert!(obstacles(no_fuse)["there is no /dev/fuse"].contains(&"power-cut".to_owned()));
        assert_eq!(obstacles(|_| None), BTreeMap::new());
    }

    #[test]
    fn the_sentences_of_stored_plans_are_read_back_as_reasons() {
        let stored = r#"["this system does not promise to stay consistent under it; to see what happens, name it in --nemesis","there is no /dev/fuse"]"#;
        let read: Vec<LeftOut> = serde_json::from_str(stored).unwrap();
        let impossible = LeftOut::Impossible("there is no /dev/fuse".into());
        assert_eq!(read, [LeftOut::Unpromised, impossible]);
        assert_eq!(serde_json::to_string(&read).unwrap(), stored);
    }
}
