//! A leader that has just removed itself takes another change of members, and trips a debug assertion.

use openraft::{Config, EmptyNode};
use openraft_bugs::Cluster;

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn main() {
    let leader = Cluster::new(3, Config::default()).await.raft(1);
    leader.change_membership([2, 3], false).await.unwrap();
    match leader.add_learner(4, EmptyNode {}, false).await {
        Ok(response) => println!("the removed leader has committed {}", response.log_id),
        Err(error) => println!("add_learner has failed: {error}"),
    }
}
