//! Starts an etcd node that joins a running cluster, once it has been added as a member.
//!
//! etcd itself can't wait: it exits at once if it is started before it was added, or with a list of members that differs from
//! that of the others. So a [helper process](crate::Target::helper) waits, and then starts etcd with the current list. It
//! does not trust a single node, because one that lags may still list the previous member at this address. etcd would then
//! start as that member, with an empty disk. The previous member has a name, while one that was just added has none yet.

use std::io;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::PathBuf;
use std::process::ExitStatus;
use std::time::Duration;

use nix::sys::signal::{Signal, raise};
use tokio::signal::unix::{SignalKind, signal};

use super::members::{Member, member_at};
use crate::server_launcher_common::{Arguments, exit_code, invalid, log, not_started, process};
use crate::{Options, http};

const LOG_PREFIX: &str = "partita helper etcd";
/// How often the others are asked, and how long each may take to answer.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const REQUEST_TIMEOUT: Duration = Duration::from_millis(500);

/// A node of etcd, and the cluster that it belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Joining {
    /// All nodes, itself included: their names, and where their peers find them (`http://10.0.0.1:2380`).
    pub(super) nodes: Vec<(String, String)>,
    /// The name of the node that is to join.
    pub(super) name: String,
    /// etcd's data directory.
    pub(super) data: PathBuf,
}

/// Parses the arguments of the helper process: the reverse of [`Joining::command`]. The rest is etcd's own command.
pub(super) fn parse(arguments: &[String]) -> io::Result<(Joining, Vec<String>)> {
    let usage = "--name NAME --data DIRECTORY --node NAME=URL... -- <ETCD>...";
    let arguments = Arguments::parse(arguments, usage)?;
    let joining = Joining {
        nodes: arguments.nodes("URL")?,
        name: arguments.one("--name")?.into(),
        data: arguments.one("--data")?.into(),
    };
    if joining.nodes.is_empty() {
        return Err(invalid(format!("expected {usage}")));
    }
    Ok((joining, arguments.command))
}

impl Joining {
    /// The command of a member of the initial cluster.
    pub(super) fn bootstrap(&self, command: Vec<String>) -> Vec<String> {
        with_members(command, self.nodes.iter(), "new")
    }

    /// The command of the helper process, which will start etcd with the command given.
    pub(super) fn command(&self, options: &Options, etcd: Vec<String>) -> Vec<String> {
        let mut command = options.helper("etcd");
        let mut option = |name: &str, value: String| command.extend([format!("--{name}"), value]);
        option("name", self.name.clone());
        option("data", self.data.display().to_string());
        for (name, url) in &self.nodes {
            option("node", format!("{name}={url}"));
        }
        command.push("--".into());
        command.extend(etcd);
        command
    }

    /// Waits until the node was added, and then runs etcd with this command. If its disk shows that it already is a member,
    /// etcd replaces this process. Returns the exit code of an etcd that ended as a member.
    ///
    /// # Errors
    /// When etcd can't be started.
    pub(super) async fn run(&self, command: Vec<String>) -> io::Result<u8> {
        if self.is_member() {
            // etcd reads the members from its log and ignores those in the command.
            let command = with_members(command, self.nodes.iter(), "existing");
            return Err(not_started(&command, &process(&command).exec()));
        }
        let http = http::client(REQUEST_TIMEOUT, None).map_err(io::Error::other)?;
        // While etcd runs, SIGTERM is ignored here: etcd gets it too, and the node ends when etcd does.
        let mut asked_to_end = signal(SignalKind::terminate())?;
        loop {
            log(LOG_PREFIX, "waiting to be added");
            let members = tokio::select! {
                members = self.wait(&http) => members,
                _ = asked_to_end.recv() => return Ok(exit_code(ExitStatus::from_raw(Signal::SIGTERM as i32))),
            };
            let names: Vec<&str> = members.iter().map(|(name, _)| name.as_str()).collect();
            log(
                LOG_PREFIX,
                &format!("was added; the members are {}", names.join(", ")),
            );
            let command = with_members(command.clone(), members.into_iter(), "existing");
            let ended = process(&command).status();
            let ended = ended.map_err(|error| not_started(&command, &error))?;
            if self.is_member() {
                if let Some(signal) = ended.signal().and_then(|signal| Signal::try_from(signal).ok()) {
                    // Pass on the signal that ended the node, which may show an out-of-memory kill. It is raised twice, because
                    // Rust's runtime catches the first of some signals.
                    let _ = (raise(signal), raise(signal));
                }
                return Ok(exit_code(ended));
            }
            // etcd asks the others too, and they may have been cut off meanwhile.
            log(LOG_PREFIX, &format!("etcd did not become a member: {ended}"));
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until the node has been added, and returns the members.
    async fn wait(&self, http: &reqwest::Client) -> Vec<&(String, String)> {
        loop {
            if let Some(members) = self.members(&self.ask(http).await) {
                return members;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Whether it has a write-ahead log yet.
    fn is_member(&self) -> bool {
        let files = std::fs::read_dir(self.data.join("member/wal"));
        let mut files = files.into_iter().flatten().flatten();
        files.any(|file| file.path().extension().is_some_and(|kind| kind == "wal"))
    }

    /// The member lists of the other nodes that answer.
    async fn ask(&self, http: &reqwest::Client) -> Vec<(&str, Vec<Member>)> {
        let mut replies = Vec::new();
        for (_, url) in self.nodes.iter().filter(|(name, _)| *name != self.name) {
            if let Ok(members) = http::ask(http.get(format!("{url}/members"))).await {
                replies.push((url.as_str(), members));
            }
        }
        replies
    }

    /// The members, if this node was added and all of them that have started agree.
    fn members(&self, replies: &[(&str, Vec<Member>)]) -> Option<Vec<&(String, String)>> {
        let own = self.nodes.iter().find(|(name, _)| *name == self.name)?;
        let (_, list) = replies.iter().find(|(_, list)| {
            let listed = member_at(list, &own.1);
            listed.is_some_and(|member| member.name.is_empty())
        })?;
        let is_member = |node: &&(String, String)| member_at(list, &node.1).is_some();
        let members: Vec<_> = self.nodes.iter().filter(is_member).collect();
        let says_so = |node: &(String, String)| {
            let list = sorted(list);
            replies
                .iter()
                .any(|(url, replies)| *url == node.1 && sorted(replies) == list)
        };
        // Two that were added in a row would otherwise wait for each other.
        let is_new = |node: &(String, String)| member_at(list, &node.1).is_some_and(|it| it.name.is_empty());
        let all_say_so = members.iter().all(|node| is_new(node) || says_so(node));
        all_say_so.then_some(members)
    }
}

/// In an order that does not depend on who was asked.
fn sorted(members: &[Member]) -> Vec<&Member> {
    let mut members: Vec<_> = members.iter().collect();
    members.sort();
    members
}

/// Adds these members to etcd's command.
fn with_members<'a>(
    mut command: Vec<String>,
    members: impl Iterator<Item = &'a (String, String)>,
    state: &str,
) -> Vec<String> {
    let members: Vec<_> = members.map(|(name, url)| format!("{name}={url}")).collect();
    command.extend(["--initial-cluster".into(), members.join(",")]);
    command.extend(["--initial-cluster-state".into(), state.into()]);
    command
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::etcd::members::tests::PEERS_LIST;

    fn joining(data: &Path) -> Joining {
        let nodes = [1, 2, 3].map(|n| (format!("n{n}"), format!("http://10.0.0.{n}:7000")));
        Joining {
            nodes: nodes.into(),
            name: "n3".into(),
            data: data.to_owned(),
        }
    }

    fn list() -> Vec<Member> {
        serde_json::from_str(PEERS_LIST).unwrap()
    }

    #[test]
    fn all_other_members_must_say_that_it_was_added() {
        let joining = joining(Path::new("d"));
        let [n1, n2] = ["http://10.0.0.1:7000", "http://10.0.0.2:7000"];
        let members = |replies: &[(&str, Vec<Member>)]| {
            let members = joining.members(replies)?;
            Some(members.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>())
        };
        let mut turned = list();
        turned.reverse();
        assert_eq!(
            members(&[(n1, list()), (n2, turned)]),
            Some(vec!["n1", "n2", "n3"])
        );
        assert_eq!(members(&[(n1, list())]), None, "n2 may lag");
        assert_eq!(members(&[(n1, list()), (n2, list()[..2].to_vec())]), None);
        assert_eq!(members(&[]), None);
        // The member that was here before, as one that lags lists it.
        let mut before = list();
        (before[2].id, before[2].name) = ("7".into(), "n3".into());
        assert_eq!(members(&[(n1, before.clone()), (n2, before.clone())]), None);
        assert_eq!(members(&[(n1, list()), (n2, before)]), None);
        // One of the others is no member just now, and need not answer.
        let mut fewer = list();
        fewer.remove(1);
        assert_eq!(members(&[(n1, fewer)]), Some(vec!["n1", "n3"]));
        // Nor can one that was added and has not started.
        let mut both_new = list();
        both_new[1].name.clear();
        assert_eq!(members(&[(n1, both_new)]), Some(vec!["n1", "n2", "n3"]));
    }

    #[test]
    fn it_is_a_member_once_it_has_a_log() {
        let folder = tempfile::tempdir().unwrap();
        let joining = joining(folder.path());
        assert!(!joining.is_member());
        let wal = folder.path().join("member/wal");
        std::fs::create_dir_all(&wal).unwrap();
        std::fs::write(wal.join("0.tmp"), "").unwrap();
        assert!(!joining.is_member());
        std::fs::write(wal.join("0000000000000000-0000000000000000.wal"), "").unwrap();
        assert!(joining.is_member());
    }

    #[test]
    fn an_initial_member_lists_all_nodes_and_a_joining_one_waits() {
        let joining = joining(Path::new("d"));
        let etcd = || vec!["etcd".to_owned(), "--name".into(), "n3".into()];
        let founds = joining.bootstrap(etcd()).join(" ");
        assert_eq!(
            founds,
            "etcd --name n3 --initial-cluster n1=http://10.0.0.1:7000,n2=http://10.0.0.2:7000,n3=http://10.0.0.3:7000 \
             --initial-cluster-state new"
        );
        let options = Options {
            own_program: "partita".into(),
            ..Options::default()
        };
        let joins = joining.command(&options, etcd());
        assert_eq!(parse(&joins[3..]).unwrap(), (joining, etcd()));
        assert_eq!(
            joins.join(" "),
            "partita helper etcd --name n3 --data d --node n1=http://10.0.0.1:7000 --node n2=http://10.0.0.2:7000 \
             --node n3=http://10.0.0.3:7000 -- etcd --name n3"
        );
    }

    /// A peer that tells everybody who the members are.
    async fn peer() -> String {
        use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let body = format!(
            r#"[{{"id":1,"name":"n1","peerURLs":["{url}"]}},{{"id":2,"peerURLs":["http://127.0.0.1:1"]}}]"#
        );
        let answer = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let answer = answer.clone();
                tokio::spawn(async move {
                    let mut request = [0; 1024];
                    while stream.read(&mut request).await.unwrap_or(0) > 0 {
                        stream.write_all(answer.as_bytes()).await.unwrap();
                    }
                });
            }
        });
        url
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn etcd_is_restarted_until_it_joins_and_then_its_exit_is_passed_on() {
        let folder = tempfile::tempdir().unwrap();
        let nodes = [("n1", peer().await), ("n2", "http://127.0.0.1:1".into())];
        let joining = Joining {
            nodes: nodes.map(|(name, url)| (name.to_owned(), url)).into(),
            name: "n2".into(),
            data: folder.path().join("etcd"),
        };
        // It fails once, then gets a log, and ends; that its parent is asked to end as well changes nothing.
        let script = format!(
            "cd {}; echo \"$@\" >> told; [ $(wc -l < told) = 2 ] || exit 1; mkdir -p etcd/member/wal; \
             touch etcd/member/wal/0.wal; kill -TERM $PPID; exit 7",
            folder.path().display()
        );
        let command = ["sh", "-c", &script, "etcd"].map(str::to_owned);
        assert_eq!(joining.run(command.into()).await.unwrap(), 7);
        let replies = std::fs::read_to_string(folder.path().join("told")).unwrap();
        let expected = format!(
            "--initial-cluster n1={},n2=http://127.0.0.1:1 --initial-cluster-state existing",
            joining.nodes[0].1
        );
        assert_eq!(replies.lines().collect::<Vec<_>>(), [&expected; 2]);

        let nothing = vec!["/there/is/no/etcd".to_owned()];
        assert!(joining.run(nothing).await.is_err(), "a member is started at once");
        // The failed `exec` has made SIGPIPE fatal, and other tests in this process write to closed pipes.
        drop(signal(SignalKind::pipe()).unwrap());
    }
}
