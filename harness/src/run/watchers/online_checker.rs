//! The online checker: follows the events of a run on its own thread or, in virtual time, in step. It reports a violation as soon as it happens.
//!
//! The offline checker decides the verdict. If the two disagree, one of them is wrong.

use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, SyncSender, TryRecvError, sync_channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use partita_checker::online::{Online, Standing, Violation};
use partita_checker::{Analysis, Model, Options, Verdict};
use partita_history::{OpEvent, Value, clock, counted};
use tokio::sync::watch;

/// The length of the queue of events. If it overflows, the rest is left to the offline checker, so that the load never waits.
const WAITING_MAX: usize = 1 << 14;
/// How often the queue is drained. Waking the thread for each event would cost more than checking it.
const PERIOD: Duration = Duration::from_millis(5);

/// A violation, and when it was noticed.
#[derive(Clone, Debug)]
pub(crate) struct Alarm {
    /// What is violated.
    pub(crate) violation: Violation,
    /// The time of the event that showed it, in nanoseconds since the start of the run.
    pub(crate) time: u64,
}

/// Sends events to the online checker.
pub(crate) enum Tap {
    /// `None` once the checker was too slow.
    ToThread(Option<SyncSender<(u32, OpEvent)>>),
    /// In virtual time each event is checked at once, so that an alarm comes at the same moment in every run.
    Direct(Box<Follower>),
}

impl Tap {
    /// Sends an operation's event, with its position in the history.
    pub(crate) fn send(&mut self, position: u64, event: OpEvent) {
        match (self, u32::try_from(position)) {
            (Tap::Direct(follower), Ok(position)) => follower.follow(position, &event),
            (Tap::Direct(_), Err(_)) => {}
            (Tap::ToThread(sender), position) => {
                sender.take_if(|sender| {
                    !position.is_ok_and(|position| sender.try_send((position, event)).is_ok())
                });
            }
        }
    }
}

/// The thread, unless the tap is direct, and what was found so far.
pub(crate) struct OnlineChecker {
    thread: Option<JoinHandle<OnlineResult>>,
    alarm: watch::Receiver<Option<Alarm>>,
}

/// What the online checker found.
#[derive(Debug, Default)]
pub(crate) struct OnlineResult {
    /// How many operations' events were followed.
    events: u64,
    /// The first violation.
    alarm: Option<Alarm>,
    /// What is known of each key, as far as it was followed.
    keys: Vec<(Option<Value>, Standing)>,
    /// Whether a violation is at the first event that shows one.
    finds_shortest_prefix: bool,
    /// Why no more events were followed, if there were more.
    failed: Option<String>,
}

/// Starts to follow a run.
///
/// # Errors
/// When the thread can't be started.
pub(crate) fn start(
    model: &Model,
    options: &Options,
    is_direct: bool,
) -> std::io::Result<(Tap, OnlineChecker)> {
    let (follower, alarm) = Follower::new(model, options);
    if is_direct {
        return Ok((
            Tap::Direct(Box::new(follower)),
            OnlineChecker { thread: None, alarm },
        ));
    }
    let (sender, events) = sync_channel(WAITING_MAX);
    let thread = thread::Builder::new().name("online checker".to_owned());
    let thread = Some(thread.spawn(move || follower.work(&events))?);
    Ok((Tap::ToThread(Some(sender)), OnlineChecker { thread, alarm }))
}

/// A checker that follows nothing, for this reason.
pub(crate) fn idle(model: &Model, why: &str) -> (Tap, OnlineChecker) {
    let (mut follower, alarm) = Follower::new(model, &Options::default());
    follower.result.failed = Some(why.into());
    (
        Tap::Direct(Box::new(follower)),
        OnlineChecker { thread: None, alarm },
    )
}

/// Checks one event after another.
pub(crate) struct Follower {
    online: Online,
    result: OnlineResult,
    raise: watch::Sender<Option<Alarm>>,
}

impl Follower {
    fn new(model: &Model, options: &Options) -> (Follower, watch::Receiver<Option<Alarm>>) {
        let ((raise, alarm), online) = (watch::channel(None), Online::new(model, options));
        let result = OnlineResult {
            finds_shortest_prefix: online.finds_shortest_prefix(),
            ..OnlineResult::default()
        };
        (
            Follower {
                online,
                result,
                raise,
            },
            alarm,
        )
    }

    fn work(mut self, events: &Receiver<(u32, OpEvent)>) -> OnlineResult {
        while self.result.failed.is_none() {
            match events.try_recv() {
                Ok((position, event)) => self.follow(position, &event),
                Err(TryRecvError::Empty) => thread::sleep(PERIOD),
                Err(TryRecvError::Disconnected) => break,
            }
        }
        self.finish()
    }

    fn follow(&mut self, position: u32, event: &OpEvent) {
        if self.result.failed.is_some() {
            return;
        }
        match self.online.push(position, event) {
            Ok(Some(violation)) if self.result.alarm.is_none() => {
                let time = event.time;
                self.result.alarm = Some(Alarm { violation, time });
                self.raise.send_replace(self.result.alarm.clone());
            }
            Ok(_) => {}
            Err(error) => return self.result.failed = Some(error.to_string()),
        }
        self.result.events += 1;
    }

    fn finish(mut self) -> OnlineResult {
        self.result.keys = self.online.finish();
        self.result
    }
}

impl OnlineChecker {
    /// Waits for the first violation; for ever, if there is none.
    pub(crate) fn alarm(&self) -> impl Future<Output = Alarm> + Send + 'static {
        let mut alarm = self.alarm.clone();
        async move {
            let seen = alarm.wait_for(Option::is_some).await.ok();
            match seen.and_then(|seen| seen.clone()) {
                Some(alarm) => alarm,
                None => std::future::pending().await,
            }
        }
    }

    /// Whether it has seen a violation.
    pub(crate) fn is_alarmed(&self) -> bool {
        self.alarm.borrow().is_some()
    }

    /// Waits until all events are checked, but no longer than `patience`. Dropping `tap` tells the thread that no more come.
    ///
    /// # Errors
    /// When the checker panicked.
    pub(crate) async fn finish(self, tap: Option<Tap>, patience: Duration) -> anyhow::Result<OnlineResult> {
        let fell_behind = match tap {
            Some(Tap::Direct(follower)) => return Ok(follower.finish()),
            Some(Tap::ToThread(sender)) => sender.is_none(),
            None => true,
        };
        let thread = self.thread.context("the online checker has lost its events")?;
        let began = Instant::now();
        while !thread.is_finished() {
            if began.elapsed() > patience {
                return Ok(OnlineResult {
                    alarm: self.alarm.borrow().clone(),
                    failed: Some("the offline checker was done long before".to_owned()),
                    ..OnlineResult::default()
                });
            }
            tokio::time::sleep(PERIOD).await;
        }
        let mut result = thread
            .join()
            .ok()
            .context("the online checker panicked; the history is whole, and can be checked")?;
        if fell_behind && result.failed.is_none() {
            result.failed = Some(format!(
                "more than {WAITING_MAX} events waited after {} were followed",
                result.events
            ));
        }
        Ok(result)
    }
}

impl OnlineResult {
    /// Describes the result, for the facts of the run.
    pub(crate) fn describe(&self) -> String {
        let mut text = match &self.alarm {
            // The thread was abandoned, so its count of events is unknown.
            alarm if self.events == 0 && self.failed.is_some() => {
                alarm.as_ref().map_or("no violation".into(), Alarm::describe)
            }
            None => format!("no violation in {}", counted(self.events, "event")),
            Some(alarm) => format!("{}, of {}", alarm.describe(), counted(self.events, "event")),
        };
        let unknown = self.keys.iter().find_map(|(_, standing)| match standing {
            Standing::Unknown { from, why } => Some((from, why)),
            Standing::Linearizable | Standing::Violated(_) => None,
        });
        if let Some((from, why)) = unknown {
            text.push_str(&format!("; unknown from event {from} on, because {why}"));
        }
        if let Some(failed) = &self.failed {
            text.push_str(&format!("; not followed to the end: {failed}"));
        }
        text
    }

    /// Fails if the offline checker says otherwise.
    ///
    /// # Errors
    /// With the key, and what each says.
    pub(crate) fn agree(&self, offline: &Analysis) -> anyhow::Result<()> {
        let verdicts: BTreeMap<&Option<Value>, Verdict> =
            offline.keys.iter().map(|key| (&key.key, key.verdict)).collect();
        for (key, standing) in &self.keys {
            let anomaly = offline.anomalies.iter().find(|anomaly| anomaly.key == *key);
            let (online, disagree) = match (standing, verdicts.get(key)) {
                // If the online checker stopped early, the violation may have come later.
                (Standing::Linearizable, Some(Verdict::Invalid)) => {
                    ("it is linearizable".to_owned(), self.failed.is_none())
                }
                (Standing::Violated(violation), Some(verdict)) => {
                    let events = violation.position + 1;
                    let is_late = self.finds_shortest_prefix
                        && anomaly.is_some_and(|anomaly| anomaly.prefix_events < events);
                    let text = format!("the first {events} events are no longer linearizable");
                    (text, is_late || *verdict == Verdict::Valid)
                }
                _ => continue,
            };
            if disagree {
                let offline = match anomaly {
                    Some(anomaly) => {
                        format!("the first {} events are not linearizable", anomaly.prefix_events)
                    }
                    None => format!("it is {}", verdicts[key]),
                };
                bail!(
                    "the checkers disagree{}: the online one says that {online}, the offline one that {offline}; \
                     one of them is wrong, and the history shows which",
                    on(key)
                );
            }
        }
        Ok(())
    }
}

impl Alarm {
    /// `violation at 12.4 s on key r3`.
    pub(crate) fn describe(&self) -> String {
        format!("violation at {}{}", clock(self.time, 1), on(&self.violation.key))
    }
}

fn on(key: &Option<Value>) -> String {
    key.as_ref().map_or(String::new(), |key| format!(" on key {key}"))
}

#[cfg(test)]
mod tests {
    use partita_checker::check;
    use partita_history::{Call, EventType, History};

    use super::*;

    fn standing(position: Option<u32>) -> Standing {
        match position {
            None => Standing::Linearizable,
            Some(position) => Standing::Violated(Violation {
                key: Some("x".into()),
                position,
                culprit: 3,
            }),
        }
    }

    /// What the offline checker says of a stale read on one key, with that verdict instead of its own.
    fn analysis(verdict: Verdict, prefix_events: u32) -> Analysis {
        let calls = [
            Call::new(1, 0..1, "write", 1).returned(1),
            Call::new(1, 2..3, "read", ()),
        ];
        let history = History::from_calls(calls.map(|it| it.on("x"))).unwrap();
        let model = Model::by_name("register").unwrap();
        let mut analysis = check(&history, model, &Options::default(), &|| false).unwrap();
        analysis.keys[0].verdict = verdict;
        match verdict {
            Verdict::Invalid => analysis.anomalies[0].prefix_events = prefix_events,
            _ => analysis.anomalies.clear(),
        }
        analysis
    }

    #[test]
    fn a_disagreement_between_the_checkers_is_never_hidden() {
        let result = |position| OnlineResult {
            keys: vec![(Some("x".into()), standing(position))],
            finds_shortest_prefix: true,
            ..OnlineResult::default()
        };
        let agree = |position, verdict, prefix| result(position).agree(&analysis(verdict, prefix));
        assert!(agree(None, Verdict::Valid, 0).is_ok());
        assert!(agree(None, Verdict::Unknown, 0).is_ok());
        assert!(agree(Some(7), Verdict::Invalid, 8).is_ok());
        assert!(agree(Some(7), Verdict::Unknown, 0).is_ok());
        // Only a budget can make the offline checker show a longer prefix.
        assert!(agree(Some(7), Verdict::Invalid, 12).is_ok());
        let error = agree(None, Verdict::Invalid, 8).unwrap_err().to_string();
        assert!(
            error.starts_with(
                "the checkers disagree on key x: the online one says that it is linearizable, the offline \
                 one that the first 8 events are not linearizable"
            ),
            "{error}"
        );
        let error = agree(Some(7), Verdict::Valid, 0).unwrap_err().to_string();
        assert!(
            error.contains("the first 8 events are no longer linearizable, the offline one that it is valid"),
            "{error}"
        );
        assert!(agree(Some(7), Verdict::Invalid, 6).is_err());
        let mut behind = result(None);
        behind.failed = Some("too slow".into());
        assert!(behind.agree(&analysis(Verdict::Invalid, 8)).is_ok());
    }

    #[test]
    fn only_checks_of_single_keys_must_agree_on_the_first_event() {
        for (model, agrees) in [("register", false), ("list-append", true)] {
            let (follower, _) = Follower::new(Model::by_name(model).unwrap(), &Options::default());
            let mut result = follower.finish();
            result.keys = vec![(Some("x".into()), standing(Some(7)))];
            assert_eq!(result.agree(&analysis(Verdict::Invalid, 6)).is_ok(), agrees);
            assert!(result.agree(&analysis(Verdict::Valid, 0)).is_err());
        }
    }

    #[tokio::test]
    async fn a_verdict_does_not_wait_for_ever() {
        let model = Model::by_name("register").unwrap();
        // The thread goes on for as long as there is a tap.
        let (_tap, online) = start(model, &Options::default(), false).unwrap();
        let result = online.finish(None, Duration::ZERO).await.unwrap();
        assert!(
            result
                .describe()
                .starts_with("no violation; not followed to the end")
        );
        assert!(result.agree(&analysis(Verdict::Invalid, 8)).is_ok());
    }

    #[tokio::test]
    async fn a_checker_that_is_too_slow_says_so_and_does_not_block_the_load() {
        let (sender, events) = sync_channel(1);
        let mut tap = Tap::ToThread(Some(sender));
        let event = OpEvent::new(1, EventType::Invoke, "read", ());
        tap.send(0, event.clone());
        tap.send(1, event.clone());
        tap.send(2, event);
        let (follower, alarm) = Follower::new(Model::by_name("register").unwrap(), &Options::default());
        let thread = Some(thread::spawn(move || follower.work(&events)));
        let result = OnlineChecker { thread, alarm }
            .finish(Some(tap), Duration::MAX)
            .await
            .unwrap();
        assert_eq!(result.events, 1);
        assert!(
            result.describe().contains("not followed to the end"),
            "{}",
            result.describe()
        );
    }
}
