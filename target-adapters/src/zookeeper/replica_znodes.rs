//! Reads the znodes of each server. A server answers reads from its own tree.

use futures_util::future::join_all;
use tokio::time::Instant;

use super::client::key_of;
use super::errors;
use super::jute::{Reader, Writer};
use super::session::{OpCode, Reply, Session};
use crate::client_skeleton::until;
use crate::replica_contents::{AWAY, READ_LIMIT, STILL_CHANGING, abridged, written};
use crate::{Contents, Node, Replica, ReplicaItem};

const CUT_OFF: &str = "a record ends too soon";

pub(super) async fn read(cluster: &[Node], is_present: impl Fn(usize) -> bool) -> Contents {
    let deadline = Instant::now() + READ_LIMIT;
    // A new session is a transaction, so all are opened before any server is read.
    let open = async |(node, at): (usize, &Node)| match is_present(node) {
        true => until(deadline, Session::open(at.client)).await,
        false => Err(AWAY.into()),
    };
    let sessions = join_all(cluster.iter().enumerate().map(open)).await;
    let read = async |session: Result<Session, String>| until(deadline, znodes(session?)).await;
    Contents {
        item: "znode",
        replicas: join_all(sessions.into_iter().map(read)).await,
        left_out: 0,
    }
}

async fn znodes(mut session: Session) -> Result<Replica, String> {
    ask(&mut session, OpCode::Sync, "/").await?;
    let children = ask(&mut session, OpCode::GetChildren, "/").await?;
    let mut items = Vec::new();
    for path in paths(&children.record).ok_or(CUT_OFF)? {
        let znode = ask(&mut session, OpCode::GetData, &path).await?;
        items.push(item(path, &znode.record).ok_or(CUT_OFF)?);
    }
    // Old sessions expire meanwhile, so the zxid moves on. What was read is still the tree at the first one, unless a znode is newer.
    let is_newer = |(_, changed): &(ReplicaItem, i64)| *changed > children.zxid;
    if items.iter().any(is_newer) {
        return Err(STILL_CHANGING.into());
    }
    Ok(Replica {
        position: children.zxid.unsigned_abs(),
        items: items.into_iter().map(|(item, _)| item).collect(),
    })
}

async fn ask(session: &mut Session, kind: OpCode, path: &str) -> Result<Reply, String> {
    let record = Writer::default().bytes(path.as_bytes());
    let record = match kind {
        OpCode::Sync => record,
        // Without a watch.
        _ => record.flag(false),
    };
    let reply = session
        .ask(kind, record)
        .await
        .map_err(|error| error.to_string())?;
    match reply.error {
        0 => Ok(reply),
        code => Err(errors::describe(code)),
    }
}

/// The children of the root, in order, without ZooKeeper's own.
fn paths(record: &[u8]) -> Option<Vec<String>> {
    let mut reader = Reader(record);
    let count = reader.int()?;
    let path = |_| Some(format!("/{}", String::from_utf8_lossy(reader.bytes()?)));
    let mut paths: Vec<String> = (0..count).map(path).collect::<Option<_>>()?;
    paths.retain(|path| path != "/zookeeper");
    paths.sort_unstable();
    Some(paths)
}

/// A znode's data and version, and the transaction that last changed it.
fn item(path: String, record: &[u8]) -> Option<(ReplicaItem, i64)> {
    let mut reader = Reader(record);
    let data = reader.bytes()?;
    let [_created, changed, _created_at, _changed_at] = [(); 4].map(|()| reader.long());
    let item = ReplicaItem {
        content: format!("{} (version {})", abridged(data), reader.int()?),
        written: Vec::from_iter(key_of(&path).and_then(|key| written(&key, data))),
        name: path,
        position: None,
    };
    Some((item, changed?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn children_and_znodes_are_decoded() {
        let children = Writer::default()
            .int(3)
            .bytes(b"b")
            .bytes(b"zookeeper")
            .bytes(b"a")
            .finish();
        assert_eq!(paths(&children).unwrap(), ["/a", "/b"]);
        assert_eq!(paths(&children[..children.len() - 1]), None);
        let znode = Writer::default()
            .bytes(b"7")
            .long(1)
            .long(9)
            .long(0)
            .long(0)
            .int(4)
            .finish();
        let (item, changed) = item("/partita-227222".into(), &znode).unwrap();
        assert_eq!((item.content.as_str(), changed), ("7 (version 4)", 9));
        assert_eq!(item.written, [("r".into(), 7.into())]);
    }
}
