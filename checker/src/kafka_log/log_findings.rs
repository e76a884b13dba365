//! The findings of logs: how long messages took to be polled, and which never were.

use partita_history::{History, Value};

use super::lag::Lag;
use super::lost_and_duplicated::{self, Message};
use crate::findings::{Fate, Findings, Item, Series, detail, ended};

pub(super) fn of(history: &History, messages: &[Message<'_>], worst_lag: Option<Lag<'_>>) -> Findings {
    let mut findings = Findings::default();
    let mut series = Series::of_delays(
        "How long messages took to be polled",
        "Each bar stands for the messages sent to the node at that time, and shows how long it took until a poll returned them.",
    );
    series.loss_label = Some("lost or unseen".to_owned());
    for message in messages {
        let send = history.operation(message.send);
        match message.first_poll {
            Some(poll) => series.add_delay(&send, ended(&send), ended(&history.operation(poll))),
            None => findings.items.push(Item {
                added: Some(message.send),
                ..Item::new(Some(message.key), message.value.clone(), fate(message)).at(&send)
            }),
        }
    }
    findings.series.push(series);
    let polled = messages.iter().filter(|it| it.first_poll.is_some());
    findings.add_unlisted(polled.map(|it| (Some(it.key), fate(it))));
    if let Some(lag) = worst_lag {
        let numbers = [
            ("time_ns", lag.time),
            ("process", lag.process),
            ("lag_ns", lag.lag),
        ];
        let numbers = numbers.map(|(name, it)| (name.into(), Value::Int(it.try_into().unwrap_or(i64::MAX))));
        let lag = Value::map(numbers.into_iter().chain([("key".into(), lag.key.clone())]));
        findings.details.insert(detail::WORST_LAG.to_owned(), lag);
    }
    findings
}

fn fate(message: &Message<'_>) -> Fate {
    use lost_and_duplicated::Fate::{Lost, NotAskedFor, Polled, Unseen};
    match message.fate {
        Polled => Fate::Ok,
        Lost | Unseen => Fate::Lost,
        NotAskedFor => Fate::Unaccounted,
    }
}
