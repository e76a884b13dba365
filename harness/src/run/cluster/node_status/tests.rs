//! What the poller makes of the statuses that it is given.

use super::*;

fn cluster() -> Vec<Node> {
    let nowhere = std::net::SocketAddr::from(([127, 0, 0, 1], 0));
    let node = |name: &str| Node {
        name: name.to_owned(),
        peer_listen: nowhere,
        client_listen: nowhere,
        peer: nowhere,
        client: nowhere,
        control: nowhere,
    };
    ["n1", "n2", "n3"].map(node).into()
}

fn says(leader: &str, members: Option<&[&str]>) -> Result<Status, String> {
    let names = |names: &[&str]| names.iter().map(|&name| name.to_owned()).collect();
    Ok(Status {
        leader: Some(leader.to_owned()),
        members: members.map(names),
        ..Status::default()
    })
}

#[test]
fn a_cluster_is_whole_when_all_know_one_leader_and_all_members() {
    let all = Some(&["n1", "n2", "n3"][..]);
    let poll_all = |answers: [Result<Status, String>; 3]| unhealthy(&cluster(), &answers, true);
    assert_eq!(
        poll_all([says("n1", all), says("n1", all), says("n1", all)]),
        None
    );
    assert_eq!(
        poll_all([says("n1", None), says("n1", None), says("n1", None)]),
        None,
        "not every target tells"
    );
    let given = |answers, expected: &str| {
        let unhealthy = poll_all(answers).unwrap_or_default();
        assert!(unhealthy.contains(expected), "{unhealthy}");
    };
    let fewer = Some(&["n1", "n3"][..]);
    given(
        [says("n1", all), says("n1", all), says("n1", fewer)],
        "n3 does not list n2 as a member",
    );
    given(
        [says("n1", all), says("n2", all), says("n1", all)],
        "n2 reports n2 as the leader",
    );
    given(
        [says("n1", all), Err("silent".into()), says("n1", all)],
        "n2 gives no status",
    );
    let leaderless = |role: &str| {
        let role = role.to_owned();
        Ok(Status {
            role,
            ..Status::default()
        })
    };
    given(
        ["candidate", "follower", "candidate"].map(leaderless),
        "no leader is known",
    );
    let answers = [
        leaderless("candidate"),
        Err("refused".into()),
        leaderless("follower"),
    ];
    assert_eq!(
        states(&cluster(), &answers, false),
        "n1: candidate; n2: silent; n3: follower"
    );
    assert!(states(&cluster(), &answers, true).ends_with("n3: not leader"));
}

struct Nobody;

impl Observer for Nobody {
    fn status(&self, _: usize) -> BoxFuture<'_, Result<Status, String>> {
        Box::pin(async { Err("nobody answers".into()) })
    }
}

#[test]
fn installed_snapshots_are_counted_across_restarts() {
    let raft = partita_targets::find("raft").unwrap();
    let poller = StatusPoller::new(Box::new(Nobody), Arc::new(cluster()), raft);
    let tell = |node, installed| {
        let status = Status {
            snapshots_installed: installed,
            ..Status::default()
        };
        poller.note(node, &status);
    };
    tell(0, None);
    assert_eq!(poller.snapshots_installed(), None, "nobody has told");
    for installed in [0, 2, 2, 3, 1] {
        tell(0, Some(installed));
    }
    tell(1, Some(5));
    tell(1, None);
    assert_eq!(poller.snapshots_installed(), Some(3 + 1 + 5));
}
