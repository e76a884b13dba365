//! How hard a run tested, and when that makes a pass weak. docs/start/concepts.md gives the reasons for the thresholds.

use partita_history::History;

use super::{OUTAGE_NS_MIN, Outages, all_and_write_outages};
use partita_checker::Analysis;

/// A pass is weak below this share of the requested rate. Clients wait while a fault keeps the system from answering, so
/// under the default faults a half or a third is ordinary.
const RATE_SHARE_MIN: f64 = 0.25;
/// A pass is weak if outages took more than this share of the time: a system that does not answer can't answer wrongly.
/// Elections cost half a second to a second, and the default faults force one every two or three seconds.
const OUTAGE_SHARE_MAX: f64 = 0.45;
/// A pass is weak if fewer than this share of the planned faults were injected.
const FAULTS_SHARE_MIN: f64 = 0.5;

/// The load and the faults of a run: what was planned, and what was done.
#[derive(Clone, Copy, Debug)]
pub struct Effort {
    requested_rate: f64,
    rate: f64,
    planned_faults: u64,
    injected_faults: u64,
}

/// How hard a run tested.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Strength {
    /// Why a pass is weak, each reason in a few words; empty if it is not.
    pub weaknesses: Vec<String>,
    /// The share of the requested rate that was reached, if one was requested.
    pub rate_share: Option<f64>,
    /// The outages of all operations.
    pub all: Outages,
    /// The outages of writes, if it is known which operations write.
    pub writes: Option<Outages>,
}

impl Effort {
    /// Rates are in operations a second; `requested_rate` is 0 if none was requested.
    pub fn new(requested_rate: f64, rate: f64, planned_faults: u64, injected_faults: u64) -> Effort {
        Effort {
            requested_rate,
            rate,
            planned_faults,
            injected_faults,
        }
    }

    /// How hard the run with this history tested. Returns `None` if it has no operations.
    pub fn strength(&self, checks: &[Analysis], history: &History) -> Option<Strength> {
        if history.is_empty() {
            return None;
        }
        let (all, writes) = all_and_write_outages(checks, history, u64::MAX, OUTAGE_NS_MIN);
        let rate_share = (self.requested_rate > 0.0).then(|| self.rate / self.requested_rate);
        let mut weaknesses = Vec::new();
        if let Some(share) = rate_share.filter(|share| *share < RATE_SHARE_MIN) {
            weaknesses.push(format!("{:.0} % of the requested rate", 100.0 * share));
        }
        weaknesses.extend(too_long("operation", &all).or_else(|| too_long("write", writes.as_ref()?)));
        let (planned, injected) = (self.planned_faults, self.injected_faults);
        if (injected as f64) < FAULTS_SHARE_MIN * planned as f64 {
            weaknesses.push(format!("{injected} of {planned} planned faults were injected"));
        }
        let missed = history
            .faults
            .iter()
            .filter(|it| it.value.has_missed_aim())
            .count() as u64;
        if missed > 0 && (injected.saturating_sub(missed) as f64) < FAULTS_SHARE_MIN * injected as f64 {
            weaknesses.push(format!(
                "{missed} of {injected} faults did not bring about the state that they aimed at"
            ));
        }
        Some(Strength {
            weaknesses,
            rate_share,
            all,
            writes,
        })
    }

    /// What to change so that a weak run tests more, given the share of its time in outages and its [`Strength::rate_share`].
    pub fn remedy(&self, outage_share: f64, rate_share: Option<f64>) -> String {
        self.remedy_of_load(outage_share, rate_share)
            .unwrap_or_else(|| "see in the report what the probes of the faults found".into())
    }

    /// What to change if the load or the number of faults has made a run weak.
    pub fn remedy_of_load(&self, outage_share: f64, rate_share: Option<f64>) -> Option<String> {
        Some(if outage_share > OUTAGE_SHARE_MAX && self.injected_faults > 0 {
            "give the system more time between faults: a longer --time-limit, a longer --nemesis-interval, or fewer faults \
             in the schedule"
                .into()
        } else if outage_share > OUTAGE_SHARE_MAX {
            "see the clients' errors in the report; if they are timeouts, raise --operation-timeout".into()
        } else if rate_share.is_some_and(|share| share < RATE_SHARE_MIN) {
            let enough = (2.0 * self.rate).ceil();
            format!("raise --concurrency, or ask for just enough to keep the system busy: --rate {enough}")
        } else if (self.injected_faults as f64) < FAULTS_SHARE_MIN * self.planned_faults as f64 {
            "see in the report why faults were skipped; if they met each other, raise --nemesis-interval"
                .into()
        } else {
            return None;
        })
    }
}

/// `no write succeeded for 10 of 21 s`, if that makes a pass weak.
fn too_long(what: &str, outages: &Outages) -> Option<String> {
    let (part, all) = (outages.without_ns() as f64, outages.asked_ns as f64);
    let digits = usize::from(all < 20e9);
    (part > OUTAGE_SHARE_MAX * all).then(|| {
        format!(
            "no {what} succeeded for {:.digits$} of {:.digits$} s",
            part / 1e9,
            all / 1e9
        )
    })
}
