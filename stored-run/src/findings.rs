//! `findings.json`: what the checks have found besides their verdicts, for tables and charts.

use partita_checker::findings::Findings;
use serde::{Deserialize, Serialize};

use crate::{FORMAT, LoadError, Run, RunFile, read_json};

#[derive(Serialize, Deserialize)]
pub(crate) struct StoredFindings {
    format: u32,
    checks: Vec<Findings>,
}

impl StoredFindings {
    pub(crate) fn of(findings: &[Findings]) -> StoredFindings {
        StoredFindings {
            format: FORMAT,
            checks: findings.iter().map(Findings::bounded).collect(),
        }
    }
}

impl Run {
    /// The stored findings. Without them, the built-in checks make theirs again, and the error says why if the file was there.
    pub fn findings(&self) -> (Vec<Findings>, Option<LoadError>) {
        let is_stored = self.judged && !self.directory.as_os_str().is_empty();
        match is_stored.then(|| read_json::<StoredFindings>(&RunFile::Findings.of(&self.directory))) {
            Some(Ok(Some(stored))) => (stored.checks, None),
            other => {
                let checks = self.summary.checks.iter();
                let made = checks.filter_map(|it| partita_checker::findings_of_old_run(&self.history, it));
                (made.collect(), other.and_then(Result::err))
            }
        }
    }
}
