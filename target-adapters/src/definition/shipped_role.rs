//! A role whose nodes are those of a target that comes with Partita, such as an application's database.
//!
//! That target sees a cluster of only these nodes. It starts them and tells when they are ready, but gets no clients.

use std::io;
use std::net::IpAddr;
use std::ops::Range;
use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use partita_target::Url;

use super::validated::RoleSpec;
use crate::redis_sentinel::single::Redis;
use crate::{ALL, ClusterTarget, Node, Observer, Options, Program, Role, SHIPPED, Shipped, Start, Target};

/// The target of this name, which may have a variant, for so many nodes.
pub(super) fn target(named: &str, nodes: usize) -> Result<&'static dyn Target, String> {
    let (name, variant) = named
        .split_once(':')
        .map_or((named, None), |(name, it)| (name, Some(it)));
    if named == Redis.name() && nodes > 1 {
        return Err("`redis` is a single server: for replicas, use `redis-sentinel`".into());
    }
    let servers = || {
        [&Redis as &'static dyn Target]
            .into_iter()
            .chain(ALL.iter().copied())
            .filter(|it| !it.facts().relays_messages)
    };
    let built_in = servers().find(|it| it.name() == named.replace(':', "-"));
    let target = match (built_in, Shipped::find(name)) {
        (Some(target), _) => target,
        (None, Some(shipped)) => shipped.target(variant)?,
        (None, None) => {
            let names = servers()
                .map(Target::name)
                .chain(SHIPPED.iter().map(Shipped::name));
            let (alike, others): (Vec<_>, Vec<_>) = names.partition(|it| it.starts_with(name));
            return Err(match alike.first() {
                Some(alike) => format!("there is no target `{named}`: did you mean `{alike}`?"),
                None => format!("there is no target `{named}`; there are: {}", others.join(", ")),
            });
        }
    };
    if target.name() == crate::mariadb::MYSQL.name() {
        return Err(format!(
            "`{named}` is for servers that already run, and a role is started: use `mariadb`"
        ));
    }
    let least = target.facts().least_nodes;
    if nodes < least {
        return Err(format!("`{named}` runs only as a cluster: say nodes = {least}"));
    }
    let sizes = Role::sizes(target.facts().roles);
    match sizes.contains(&nodes) {
        true => Ok(target),
        false => Err(format!(
            "`{named}` has roles of its own: say nodes = {}",
            sizes.start()
        )),
    }
}

/// The URL of a role with this target. Without a target, it is the user's own program.
pub(super) fn url(target: Option<&dyn Target>) -> Option<Url> {
    target.map_or(Some(Url::plain("http")), |target| target.facts().url)
}

/// What comes before and after the address in the URL of a role.
pub(super) fn around_address(role: &RoleSpec) -> [String; 2] {
    let url = url(role.target).unwrap_or_default();
    let part = |variable: Option<&str>, usual: Option<&str>| {
        let given = variable.and_then(|name| role.plain.environment.get(name)?.try_fill(|_| None));
        given.or(usual.map(str::to_owned))
    };
    let user = part(url.user_variable, url.user).map(|user| format!("{user}@"));
    let database = part(url.database_variable, url.database).map(|name| format!("/{name}"));
    [
        format!("{}://{}", url.scheme, user.unwrap_or_default()),
        database.unwrap_or_default(),
    ]
}

/// A role that is a shipped target, in one cluster.
pub(super) struct ShippedRole {
    pub(super) target: ClusterTarget,
    /// The indexes of its nodes in the whole cluster.
    pub(super) nodes: Range<usize>,
    program: OnceLock<Program>,
    /// Whether the steps that make its nodes a cluster are done.
    is_formed: AtomicBool,
}

impl ShippedRole {
    pub(super) fn new(target: &'static dyn Target, nodes: Range<usize>, whole: &Options) -> ShippedRole {
        let options = Options {
            directory: whole.directory.clone(),
            own_program: whole.own_program.clone(),
            ..Options::default()
        };
        ShippedRole {
            // An SQL database would only get the tables of our workloads, whose names could be those of the application's.
            is_formed: AtomicBool::new(!target.facts().isolations.is_empty()),
            target: ClusterTarget::new(target, &options),
            nodes,
            program: OnceLock::new(),
        }
    }

    pub(super) fn cluster<'a>(&self, whole: &'a [Node]) -> &'a [Node] {
        whole.get(self.nodes.clone()).unwrap_or_default()
    }

    pub(super) fn prepare(&self, whole: &[Node], node: &Node, data: &Path) -> io::Result<()> {
        if self.program.get().is_none() {
            let program = self
                .target
                .locate(&Options::default())
                .map_err(io::Error::other)?;
            self.program.get_or_init(|| program);
        }
        self.target.prepare(self.cluster(whole), node, data)
    }

    /// The command of a node. It is empty until a node is prepared.
    pub(super) fn command(&self, options: &Options, whole: &[Node], node: &Node, data: &Path) -> Vec<String> {
        let options = Options {
            own_program: options.own_program.clone(),
            ..Options::default()
        };
        let command = |program| {
            self.target
                .command(program, &options, self.cluster(whole), node, data, Start::Member)
        };
        self.program.get().map(command).unwrap_or_default()
    }

    pub(super) async fn form(
        &self,
        whole: &[Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> Result<(), String> {
        if self.program.get().is_some() && !self.is_formed.load(Relaxed) {
            self.target
                .initialize(self.cluster(whole), source, timeout)
                .await?;
            self.is_formed.store(true, Relaxed);
        }
        Ok(())
    }

    /// `observer` is one of its target.
    pub(super) async fn is_ready(&self, observer: &dyn Observer, node: usize) -> Result<(), String> {
        let status = observer.status(node - self.nodes.start).await?;
        if !self.is_formed.load(Relaxed) {
            Err(format!("`{}` is still being set up", self.target.name()))
        } else if self.target.facts().has_leader && status.leader.is_none() {
            Err("it knows no leader".into())
        } else {
            Ok(())
        }
    }
}
