//! Twins (Bano et al., 2020): two copies of a node run under its name, each with a part of its peers and clients. Both follow
//! the protocol, but together they vote twice and tell each peer something else, like a node that lies.

use std::collections::BTreeSet;
use std::time::Duration;

use partita_generator::random;
use partita_history::counted;
use partita_target::TwinStatus;
use rand::RngExt;
use rand::seq::SliceRandom;
use tokio::time::{Instant, sleep};

use super::builtin_definition::Builtin;
use super::injection_context::{ExplicitVictims, Hit, Injection};
use super::{Allowed, Context, Setting};
use crate::cluster::{Cluster, Twin};
use crate::fault_evidence::FaultEvidence;
use crate::network::{Endpoint, Interference, Link};
use crate::shape::{Victims, links, nodes, shapes};

pub(super) const TWINS: Builtin = Builtin {
    name: "twins",
    summary: "Runs a second copy of a node under its name, and gives each copy a part of the peers and clients: a \
              Byzantine fault. For Maelstrom's nodes; in no set.",
    nodes_were: "given a twin",
    shapes: shapes![nodes::BUSIEST],
    shapes_on_request: shapes![nodes::ONE],
    explicit_victims: ExplicitVictims::Twin,
    least_nodes: 3,
    // The half without a leader must have time to elect one, and to serve its clients.
    lengths_ms: &[1_500..=3_000],
    settings: &[HALVES],
    needs_real_time: true,
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

const HALVES: Setting = Setting {
    name: "halves",
    summary: "whether the peers of one copy are cut off from those of the other",
    allowed: Allowed::Word(&["apart", "connected"]),
};

/// How long messages are counted to find the busiest node.
const SAMPLE: Duration = Duration::from_millis(500);
/// How long a twin may take to answer `init` and to read its node's past input.
const START_LIMIT: Duration = Duration::from_secs(20);
/// How long the copies may take to speak: a follower says nothing until it misses its leader.
const SILENCE_LIMIT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Checks links that are given as a shape: they lead from one node to the peers that its twin gets.
pub(super) fn check_links(named: &Victims, cluster_size: usize) -> Result<(), String> {
    let is_to_peer = |link: &Link| link.from != Endpoint::Clients && link.to != Endpoint::Clients;
    let senders: BTreeSet<_> = named.links.iter().map(|link| link.from).collect();
    if senders.len() != 1 || !named.links.iter().all(is_to_peer) {
        return Err("name one node and the peers of its twin, as in n1>n2+n3".into());
    }
    match named.links.len() + 1 < cluster_size {
        true => Ok(()),
        false => Err("the twin can't have all peers: leave at least one to the first copy".into()),
    }
}

async fn inject(mut hit: Hit<'_>) -> Injection {
    let (cluster, id) = (hit.cluster, hit.id);
    let node = choose_node(&hit).await?;
    hit.victims = vec![node];
    hit.running()?;
    let (kept, given) = split_peers(&hit, node)?;
    let is_apart = match hit.settings.text(HALVES.name) {
        Some(halves) => halves == "apart",
        None => random(hit.seed, "halves").random_ratio(2, 3),
    };

    let twin = cluster.start_twin(node)?;
    let ready = wait(&twin, START_LIMIT, |status| status.is_ready).await;
    if let Some(why) = twin.why_ended() {
        return Err(why);
    }
    if !ready.is_ready {
        let seconds = START_LIMIT.as_secs();
        return Err(format!(
            "the twin did not answer `init` and read its input within {seconds} s"
        ));
    }
    let mut evidence = FaultEvidence::default();

    // The protocol owes nothing to a node that contradicts itself, so it may end over the replies to its twin.
    let excuse = "it has had a twin, so it is faulty".to_owned();
    cluster.node(node).expect_exit(id, Some(excuse));
    let faulty = cluster.note_twin(node);
    if faulty.len() > 1 {
        evidence.note(format!("{} have had twins", hit.names(&faulty)));
    }
    hit.links = match is_apart {
        true => links::between(&kept, &given),
        false => BTreeSet::new(),
    };
    // Also without links, as this marks the moment at which the fault begins.
    let imposed = cluster.impose(id, Interference::Stall, hit.links.clone()).await;
    twin.split(&given);
    let mut period = None;
    if is_apart {
        let (cut, since) = cluster.network().probe_cut(&hit.links, None).await;
        evidence.add(cut);
        period = Some(since);
    }
    let status = wait(&twin, SILENCE_LIMIT, is_exercised).await;
    let mut spoken = probe_both_copies(cluster, node, &twin);
    let all = counted(status.replayed + status.missed, "earlier message");
    spoken.note(format!(
        "the twin had read {} of the node's {all}",
        status.replayed
    ));
    let evidence = spoken.and(evidence).unless(imposed);

    let heal = move |context: Context, _| async move {
        let cluster = &context.cluster;
        // What the copies said is only reported here: it does not decide whether the fault is healed.
        let mut evidence = FaultEvidence::new(true, probe_both_copies(cluster, node, &twin).to_string());
        evidence.add(twin.end().await);
        let lifted = cluster.lift(id).await.map(drop);
        if let Some(period) = period {
            evidence.add(cluster.network().probe_healed(&period).await);
        }
        evidence.unless(lifted)
    };
    let mut injected = hit.injected(vec![node], evidence, heal);
    let (name, halves) = (cluster.name(node), if is_apart { "apart" } else { "connected" });
    let (kept, given) = (hit.names(&kept), hit.names(&given));
    injected.what = format!("{name} with {kept} | {name}' with {given}; halves {halves}");
    injected.effect.cut = hit.links.iter().map(|&link| cluster.named(link)).collect();
    Ok(injected)
}

/// A node that has had a twin stays faulty, and a protocol tolerates only so many. So only a name makes a second one faulty.
async fn choose_node(hit: &Hit<'_>) -> Result<usize, String> {
    let Some(def) = hit.def else {
        return Ok(hit.victims[0]);
    };
    if let Some(node) = hit.cluster.first_with_twin() {
        return Ok(node);
    }
    if def.shape != nodes::BUSIEST.shape {
        return Ok(hit.victims[0]);
    }
    let before = hit.cluster.messages_heard()?;
    sleep(SAMPLE).await;
    let after = hit.cluster.messages_heard()?;
    let busiest = (0..after.len()).max_by_key(|&node| (after[node] - before[node], node == hit.victims[0]));
    Ok(busiest.unwrap_or(hit.victims[0]))
}

/// The peers that the first copy keeps, and those that the twin is given.
fn split_peers(hit: &Hit<'_>, node: usize) -> Result<(Vec<usize>, Vec<usize>), String> {
    let size = hit.cluster.len();
    let peers = (0..size).filter(|&peer| peer != node);
    let mut given: Vec<usize> = hit.links.iter().filter_map(|link| link.to.node()).collect();
    if given.is_empty() {
        let mut rng = random(hit.seed, "peers");
        given.extend(peers.clone());
        given.shuffle(&mut rng);
        given.truncate((given.len() + rng.random_range(0..2)) / 2);
    } else {
        let (nodes, links) = (vec![node], hit.links.clone());
        check_links(&Victims { nodes, links }, size)?;
    }
    Ok(peers.partition(|peer| !given.contains(peer)))
}

/// Waits until the status is as wanted, the twin has ended, or the time is up. Returns the last status.
async fn wait(twin: &Twin, limit: Duration, is_wanted: fn(&TwinStatus) -> bool) -> TwinStatus {
    let deadline = Instant::now() + limit;
    loop {
        let status = twin.status();
        if is_wanted(&status) || twin.why_ended().is_some() || Instant::now() >= deadline {
            return status;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// A twin takes time to start. If the load has ended meanwhile, no client could have noticed it.
fn is_exercised(status: &TwinStatus) -> bool {
    status.requests > 0 && status.sent.iter().all(|to| !to.is_empty())
}

/// Certain if both copies have sent messages to peers while clients were at work, and no peer got any from both.
fn probe_both_copies(cluster: &Cluster, node: usize, twin: &Twin) -> FaultEvidence {
    let status = twin.status();
    let [first, second] = &status.sent;
    let are_disjoint = first.keys().all(|peer| !second.contains_key(peer));
    let mut evidence = FaultEvidence::default();
    evidence.require(is_exercised(&status) && are_disjoint);
    for (mark, sent) in [("", first), ("'", second)] {
        let peers: Vec<&str> = sent.keys().map(|&peer| cluster.name(peer)).collect();
        let said = match sent.values().sum() {
            0 => "nothing to its peers".to_owned(),
            count => format!("{} to {}", counted(count, "message"), peers.join(", ")),
        };
        evidence.note(format!("{}{mark} sent {said}", cluster.name(node)));
    }
    evidence.note(format!("clients sent {}", counted(status.requests, "request")));
    evidence.notes.extend(twin.why_ended());
    evidence
}
