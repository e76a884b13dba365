//! Failpoints without a special build: a fault waits until one of its victims makes a certain call to its disk, and is
//! injected while the disk holds that call.

use std::pin::pin;
use std::str::FromStr;
use std::time::Duration;

use partita_generator::faults::PlannedFault;
use partita_generator::settings::{Settings, Value};
use partita_history::{FaultOutcome, counted, printable};
use tokio::time::{Instant, sleep, timeout};

use super::injection_context::{Hit, Injection};
use super::{BoxFuture, Fault, Injected};
use crate::cluster::Cluster;
use crate::disk::{ChosenCall, DiskSupport, FileCall, FilePattern, Files};

/// How long the call is held before the fault. The node's other threads go on, as they do at a slow disk, and may tell
/// clients of what is not yet written.
const HEAD_START: Duration = Duration::from_millis(30);
/// How long it is held at most once the fault has begun. Some faults need the node to go on: a thread stops only after its call.
const HOLD_MAX: Duration = Duration::from_millis(250);
/// How long the call may come after its cause is over.
const WAIT_AFTER_CAUSE: Duration = Duration::from_millis(300);
const WITHIN_SECONDS: usize = 10;
const POLL_INTERVAL: Duration = Duration::from_millis(5);

const CALLS: [(&str, FileCall); 3] = [
    ("write", FileCall::Write),
    ("fsync", FileCall::Fsync),
    ("rename", FileCall::Rename),
];
const SYNTAX: &str = "a failpoint is written as in \"before write of *.wal\", or in full: \
    before|after write|fsync|rename [N] [of PATTERN | of file N] [during FAULT] [within Ns]";

/// The moment at which a fault is injected, such as `after fsync 3 of *.wal`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failpoint {
    text: String,
    chosen: ChosenCall,
    /// The fault that makes the node write.
    cause: Option<String>,
    within: Duration,
}

impl FromStr for Failpoint {
    type Err = String;

    fn from_str(text: &str) -> Result<Failpoint, String> {
        Failpoint::parse(text).map_err(|wanted| format!("`{}`: expected {wanted}; {SYNTAX}", printable(text)))
    }
}

impl Failpoint {
    /// The [setting](PlannedFault::settings) that holds a fault's failpoint.
    pub const SETTING: &'static str = "failpoint";

    /// The failpoint in these settings, if they have a valid one.
    pub fn of(settings: &Settings) -> Option<Failpoint> {
        settings.text(Failpoint::SETTING)?.parse().ok()
    }

    /// The name of the fault that is injected first, to make the node write.
    pub fn cause(&self) -> Option<&str> {
        self.cause.as_deref()
    }

    /// The error says what was expected.
    fn parse(text: &str) -> Result<Failpoint, &'static str> {
        let positive = |word: &str| {
            let number = word
                .parse()
                .ok()
                .filter(|number| (1..=1_000_000).contains(number));
            number.ok_or("a number from 1 to 1000000")
        };
        let mut words = text.split_whitespace().peekable();
        let is_after = match words.next() {
            Some("before") => false,
            Some("after") => true,
            _ => return Err("`before` or `after`"),
        };
        let call = words.next().and_then(|word| CALLS.iter().find(|it| it.0 == word));
        let &(_, call) = call.ok_or("`write`, `fsync` or `rename`")?;
        let number = words.next_if(|word| !word.starts_with(char::is_alphabetic));
        let number = number.map_or(Ok(1), positive)?;
        let files = match words.next_if_eq(&"of").map(|_| words.next()) {
            None => Files::Matching(FilePattern::new("*")),
            Some(Some("file")) => Files::Nth(positive(words.next().unwrap_or_default())?),
            Some(Some(pattern)) if !pattern.starts_with('/') => Files::Matching(FilePattern::new(pattern)),
            Some(_) => return Err("paths below the node's data directory after `of`"),
        };
        let cause = words.next_if_eq(&"during");
        let cause = cause.map(|_| words.next().ok_or("a fault after `during`"));
        let seconds = words.next_if_eq(&"within").map(|_| {
            let seconds = words.next().and_then(|word| word.strip_suffix('s'));
            seconds
                .and_then(|it| positive(it).ok())
                .ok_or("whole seconds after `within`")
        });
        let seconds = seconds.unwrap_or(Ok(WITHIN_SECONDS))?;
        if words.next().is_some() {
            return Err("no further words");
        }
        Ok(Failpoint {
            text: text.to_owned(),
            chosen: ChosenCall {
                is_after,
                call,
                number,
                files,
            },
            cause: cause.transpose()?.map(str::to_owned),
            within: Duration::from_secs(seconds as u64),
        })
    }

    /// Checks the value of the setting for a fault.
    pub(super) fn check(fault: &dyn Fault, value: &Value) -> Result<(), String> {
        if !fault.facts().takes_failpoints {
            return Err(format!("fault `{}` can't wait for a failpoint", fault.name()));
        }
        let Value::Text(text) = value else {
            return Err(SYNTAX.into());
        };
        let causes = || super::all().filter(|fault| fault.facts().rewrites_files && !fault.facts().lasts);
        match text.parse::<Failpoint>()?.cause {
            Some(cause) if causes().all(|fault| fault.name() != cause) => {
                let names: Vec<&str> = causes().map(|fault| fault.name()).collect();
                let (cause, names) = (printable(&cause), names.join(", "));
                Err(format!("`during {cause}`: the fault must be one of: {names}"))
            }
            _ => Ok(()),
        }
    }

    /// What a disk must support for it.
    pub(super) fn needs_disk(&self) -> DiskSupport {
        match (self.chosen.is_after, self.chosen.call) {
            (false, FileCall::Fsync) => DiskSupport::Syncs,
            _ => DiskSupport::Everything,
        }
    }

    /// Waits for the call, and injects the fault while it is held. Also says which call that was.
    pub(super) async fn strike(
        &self,
        mut hit: Hit<'_>,
        inject: for<'a> fn(Hit<'a>) -> BoxFuture<'a, Injection>,
    ) -> Result<(Injected, String), String> {
        let (context, cluster) = (hit.context, hit.cluster);
        let nodes = match hit.victims.is_empty() {
            true => (0..cluster.len()).collect(),
            false => hit.victims.clone(),
        };
        let armed = Armed::on(cluster, hit.id, nodes, self)?;
        let cause = self.cause().map(|cause| PlannedFault {
            id: hit.id,
            at_ms: 0,
            for_ms: 0,
            fault: cause.to_owned(),
            shape: cluster.name(armed.nodes[0]).to_owned(),
            required: false,
            when: None,
            seed: hit.seed,
            settings: Settings::default(),
        });
        // Ends when the call is no longer expected, and says why. A cause has nothing to heal, so it can be dropped.
        let mut patience = pin!(timeout(self.within, async {
            let Some((planned, fault)) = cause.as_ref().and_then(|it| Some((it, context.find(&it.fault)?)))
            else {
                return std::future::pending().await;
            };
            let caused = fault.inject(context, planned).await;
            if caused.outcome == FaultOutcome::Skipped {
                return format!("`{}` was skipped: {}", planned.fault, caused.evidence);
            }
            sleep(WAIT_AFTER_CAUSE).await;
            format!("`{}` was over", planned.fault)
        }));
        let why = tokio::select! {
            () = armed.until_held() => None,
            why = &mut patience => Some(why.unwrap_or_else(|_| format!("{} s passed", self.within.as_secs()))),
        };
        if let Some(why) = why {
            // The call may have come, and still be under way.
            let calls = armed.most_calls();
            if calls < self.chosen.number || timeout(self.within, armed.until_held()).await.is_err() {
                let (text, calls) = (printable(&self.text), counted(calls as u64, "such call"));
                return Err(format!("it waited for `{text}`: {why}, after {calls}"));
            }
        }
        sleep(HEAD_START).await;
        hit.update_roles().await;
        let moment = self.describe(&armed);
        cluster.imposed.lock().insert(hit.id, Instant::now().into_std());
        let mut injecting = inject(hit);
        let early = timeout(HOLD_MAX, &mut injecting).await;
        drop(armed);
        let injected = match early {
            Ok(injected) => injected,
            Err(_) => injecting.await,
        };
        Ok((injected?, moment))
    }

    /// Says at which calls nodes are held.
    fn describe(&self, armed: &Armed<'_>) -> String {
        let ChosenCall { call, number, .. } = self.chosen;
        let side = if self.chosen.is_after { "after" } else { "before" };
        let call = CALLS.iter().find(|it| it.1 == call).map_or("", |it| it.0);
        let on = |(node, file): &(&str, String)| match armed.nodes.len() {
            1 => file.clone(),
            _ => format!("{file} on {node}"),
        };
        let files: Vec<String> = armed.held().iter().map(on).collect();
        let cause = self.cause().map(|cause| format!(", during `{cause}`"));
        format!(
            "{side} {call} {number} of {}{}",
            files.join(" and "),
            cause.unwrap_or_default()
        )
    }
}

/// A failpoint on the disks of some nodes. Dropping it lets their calls go on.
struct Armed<'a> {
    cluster: &'a Cluster,
    fault: u64,
    nodes: Vec<usize>,
}

impl<'a> Armed<'a> {
    fn on(cluster: &'a Cluster, fault: u64, nodes: Vec<usize>, at: &Failpoint) -> Result<Armed<'a>, String> {
        let is_unfit = |&&node: &&usize| cluster.node(node).disk_support() < Some(at.needs_disk());
        if let Some(&node) = nodes.iter().find(is_unfit) {
            return Err(format!(
                "the disk of {} can't hold such a call",
                cluster.name(node)
            ));
        }
        for &node in &nodes {
            cluster.node(node).arm_failpoint(fault, at.chosen.clone());
        }
        Ok(Armed {
            cluster,
            fault,
            nodes,
        })
    }

    /// The nodes whose call is held, each with its file.
    fn held(&self) -> Vec<(&'a str, String)> {
        let held = |&node: &usize| {
            let file = self.cluster.node(node).failpoint_progress(self.fault).held?;
            let file = match file.to_string_lossy() {
                file if file.is_empty() => "the data directory".to_owned(),
                file => printable(&file).to_string(),
            };
            Some((self.cluster.name(node), file))
        };
        self.nodes.iter().filter_map(held).collect()
    }

    async fn until_held(&self) {
        while self.held().is_empty() {
            sleep(POLL_INTERVAL).await;
        }
    }

    fn most_calls(&self) -> usize {
        let calls = |&node: &usize| self.cluster.node(node).failpoint_progress(self.fault).calls;
        self.nodes.iter().map(calls).max().unwrap_or(0)
    }
}

impl Drop for Armed<'_> {
    fn drop(&mut self) {
        for &node in &self.nodes {
            self.cluster.node(node).disarm_failpoint(self.fault);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_but_the_call_may_be_left_out() {
        let parsed = |text: &str| {
            let Failpoint {
                chosen,
                cause,
                within,
                ..
            } = text.parse().unwrap();
            (
                chosen.is_after,
                chosen.call,
                chosen.number,
                chosen.files,
                cause,
                within.as_secs(),
            )
        };
        let matching = |pattern| Files::Matching(FilePattern::new(pattern));
        assert_eq!(
            parsed("before rename"),
            (false, FileCall::Rename, 1, matching("*"), None, 10)
        );
        assert_eq!(
            parsed("after write of *.wal"),
            (true, FileCall::Write, 1, matching("*.wal"), None, 10)
        );
        assert_eq!(
            parsed("after fsync 3 of file 2 during snapshot within 4s"),
            (
                true,
                FileCall::Fsync,
                3,
                Files::Nth(2),
                Some("snapshot".into()),
                4
            )
        );
    }

    #[test]
    fn an_invalid_failpoint_is_refused_with_the_expected_syntax() {
        for (text, expected) in [
            ("", "expected `before` or `after`"),
            ("after read", "expected `write`, `fsync` or `rename`"),
            ("after write 0", "expected a number from 1"),
            ("after write -1", "expected a number from 1"),
            ("after write of", "expected paths below"),
            ("after write of /var/db", "expected paths below"),
            ("after write of file 0", "expected a number from 1"),
            ("after write during", "expected a fault"),
            ("after write within 5", "expected whole seconds"),
            ("after write of a b", "expected no further words"),
            ("after write during membership", "the fault must be one of: "),
        ] {
            let kill = crate::fault::find("kill").unwrap();
            let error = Failpoint::check(kill, &Value::Text(text.into())).unwrap_err();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
