//! The status of NATS nodes, from their HTTP monitoring. It has no terms.

use serde_json::Value as Json;

use super::{STREAM, monitoring};
use crate::{BoxFuture, Node, Observer, Status, http};

pub(super) struct NatsObserver {
    pub(super) http: reqwest::Client,
    pub(super) cluster: Vec<Node>,
}

impl Observer for NatsObserver {
    fn status(&self, node: usize) -> BoxFuture<'_, Result<Status, String>> {
        let at = monitoring(&self.cluster[node]);
        let request = self.http.get(format!("http://{at}/jsz?streams=true"));
        Box::pin(async move { Ok(status(&self.cluster, node, &http::ask(request).await?)) })
    }
}

fn status(cluster: &[Node], node: usize, reported: &Json) -> Status {
    let accounts = reported["account_details"].as_array().into_iter().flatten();
    let mut streams = accounts
        .filter_map(|account| account["stream_detail"].as_array())
        .flatten();
    let Some(stream) = streams.find(|stream| stream["name"] == STREAM) else {
        return Status {
            role: "without the stream".into(),
            ..Status::default()
        };
    };
    let leader = cluster
        .iter()
        .find(|node| stream["cluster"]["leader"] == node.name);
    let state = |name: &str| stream["state"][name].as_u64().unwrap_or(0);
    let role = match leader {
        Some(leader) if *leader == cluster[node] => "leader",
        Some(_) => "follower",
        None => "candidate",
    };
    Status {
        role: role.into(),
        leader: leader.map(|leader| leader.name.clone()),
        commit: state("last_seq"),
        applied: state("last_seq"),
        log_bytes: state("bytes"),
        ..Status::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_has_the_streams_leader() {
        let cluster = crate::tests::cluster();
        let reported = |text: &str| {
            let reported = serde_json::from_str(text).unwrap();
            let Status {
                role,
                leader,
                applied,
                ..
            } = status(&cluster, 1, &reported);
            (role, leader, applied)
        };
        let with = |leader: &str| {
            reported(&format!(
                r#"{{"account_details":[{{"name":"$G","stream_detail":[
                    {{"name":"partita","cluster":{{"name":"partita"{leader}}},"state":{{"last_seq":4}}}}]}}]}}"#
            ))
        };
        let named = |name: &str| Some(name.to_owned());
        assert_eq!(with(r#","leader":"n2""#), ("leader".into(), named("n2"), 4));
        assert_eq!(with(r#","leader":"n1""#), ("follower".into(), named("n1"), 4));
        assert_eq!(with(""), ("candidate".into(), None, 4));
        for none in ["{}", r#"{"account_details":[{"name":"$G"}]}"#] {
            assert_eq!(reported(none).1, None, "{none}");
        }
    }
}
