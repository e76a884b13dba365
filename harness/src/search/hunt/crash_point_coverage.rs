//! How far the search of crash points has come.

use partita_history::printable;
use partita_nemesis::crash_points::CrashPoints;
use serde::Serialize;

/// The most crash points that the text names.
const NAMED_MAX: usize = 8;

#[derive(Debug, Default, Serialize)]
pub(crate) struct CrashPointCoverage {
    pub(crate) known: usize,
    pub(crate) visited: usize,
    /// The faults under which each is to be visited.
    faults: Vec<String>,
    not_visited: Vec<String>,
    /// The crash points that lack a side or a fault.
    partly_visited: Vec<String>,
    /// Whether there are more than a hunt keeps.
    is_truncated: bool,
}

impl CrashPointCoverage {
    pub(crate) fn new(points: &CrashPoints, faults: Vec<String>) -> CrashPointCoverage {
        let with_sides = |range: std::ops::Range<usize>| {
            let all = points.sides_visited(&faults);
            Vec::from_iter(
                all.filter(|(_, sides)| range.contains(sides))
                    .map(|(point, _)| point),
            )
        };
        let (not_visited, partly_visited) = (with_sides(0..1), with_sides(1..2 * faults.len()));
        CrashPointCoverage {
            known: points.len(),
            visited: points.len() - not_visited.len(),
            faults,
            not_visited,
            partly_visited,
            is_truncated: points.is_full(),
        }
    }

    /// Whether each point was visited on both sides, under each fault.
    pub(crate) fn is_complete(&self) -> bool {
        self.known > 0 && self.not_visited.is_empty() && self.partly_visited.is_empty()
    }

    /// Lines for the result of a hunt; none if no crash point was seen.
    pub(crate) fn text(&self) -> String {
        if self.known == 0 {
            return String::new();
        }
        let mut text = format!(
            "  {} of {} crash points visited; {} of them both before and after the system call, with each of these faults: {}\n",
            self.visited,
            self.known,
            self.visited - self.partly_visited.len(),
            self.faults.join(", ")
        );
        let not = self.not_visited.iter().map(|point| ("not", point));
        let mut left = not.chain(self.partly_visited.iter().map(|point| ("partly", point)));
        for (how, point) in left.by_ref().take(NAMED_MAX) {
            text += &format!("    {how} visited: {}\n", printable(point));
        }
        let never = self.not_visited.len().saturating_sub(NAMED_MAX);
        let more = [(never, "not"), (left.count() - never, "partly")].into_iter();
        let more = more.filter(|(count, _)| *count > 0);
        let more = Vec::from_iter(more.map(|(count, how)| format!("{count} more {how} visited")));
        if !more.is_empty() {
            text += &format!("    and {}, which --json lists\n", more.join(" and "));
        }
        if self.is_truncated {
            text += "    further crash points were ignored\n";
        }
        if self.visited > 0 {
            text += "    a visit tries one of the many states that a crash there can leave\n";
        }
        text
    }
}

/// At how many of the crash points a call has failed.
#[derive(Debug, Default, Serialize)]
pub(crate) struct ErrorPointCoverage {
    known: usize,
    visited: usize,
    not_visited: Vec<String>,
}

impl ErrorPointCoverage {
    pub(crate) fn new(points: &CrashPoints, fault: &String) -> ErrorPointCoverage {
        let all = points.sides_visited(std::slice::from_ref(fault));
        let not_visited = Vec::from_iter(all.filter(|(_, sides)| *sides == 0).map(|(point, _)| point));
        ErrorPointCoverage {
            known: points.len(),
            visited: points.len() - not_visited.len(),
            not_visited,
        }
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.known > 0 && self.not_visited.is_empty()
    }

    /// A line for the result of a hunt; none if no point was seen.
    pub(crate) fn text(&self) -> String {
        match (self.known, self.not_visited.is_empty()) {
            (0, _) => String::new(),
            (known, true) => format!("  {known} of {known} error points visited\n"),
            (known, false) => format!(
                "  {} of {known} error points visited; --json lists the others\n",
                self.visited
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn it_names_what_is_left_and_a_pause_is_no_visit() {
        let counts =
            |before, after| json!({"seen": {"load": 9}, "before": before, "after": after, "awaited_ms": 0});
        let points = json!({
            "write of log following fsync": counts(json!({"kill": 1}), json!({"kill": 3})),
            "fsync of log following write": counts(json!({}), json!({"kill": 2})),
            "mkdir of # following start": counts(json!({}), json!({"pause": 1})),
        });
        let coverage = CrashPointCoverage::new(&serde_json::from_value(points).unwrap(), vec!["kill".into()]);
        assert_eq!(
            coverage.text(),
            "  2 of 3 crash points visited; 1 of them both before and after the system call, with each of these faults: kill\n    \
             not visited: mkdir of # following start\n    partly visited: fsync of log following write\n    \
             a visit tries one of the many states that a crash there can leave\n"
        );
        let many = CrashPointCoverage {
            known: 30,
            visited: 20,
            not_visited: vec![String::new(); 10],
            partly_visited: vec![String::new(); 15],
            ..coverage
        };
        assert!(
            many.text()
                .contains("and 2 more not visited and 15 more partly visited, which")
        );
    }
}
