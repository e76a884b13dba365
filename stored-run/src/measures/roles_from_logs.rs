//! Reads changes of role from the lines of a node's log.

use serde::Deserialize;

/// A node's new role, as it logged it.
#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct RoleChange {
    /// `leader`, `follower`, `candidate`, ...
    pub role: String,
    /// Raft's term, or the like.
    #[serde(deserialize_with = "required")]
    pub term: Option<u64>,
    /// The node that it takes for the leader.
    pub leader: Option<String>,
}

/// A JSON record without a term is about something else.
fn required<'de, D: serde::Deserializer<'de>>(term: D) -> Result<Option<u64>, D::Error> {
    u64::deserialize(term).map(Some)
}

/// Whether this is what a leader calls its role.
pub fn is_leader(role: &str) -> bool {
    matches!(role, "leader" | "primary" | "leading")
}

impl RoleChange {
    /// The change that a line reports, in the format of our own servers or of etcd.
    pub fn parse(line: &str) -> Option<RoleChange> {
        json(line).or_else(|| etcd(line)).or_else(|| key_value(line))
    }

    /// The term that the node leads, if this line of its log says that it was elected.
    pub fn elected(line: &str) -> Option<u64> {
        let change = RoleChange::parse(line).filter(|change| is_leader(&change.role));
        change.map_or_else(|| election_won(line), |change| change.term)
    }

    /// The name, id or address by which such a line calls the winner. It need not be the node that has logged it.
    pub fn winner(line: &str) -> Option<String> {
        let Some((before, _)) = line.split_once(" became leader") else {
            return RoleChange::parse(line)?.leader;
        };
        let word = before.rsplit([' ', '\t', '"', '=']).next()?;
        let is_time = word.matches(':').count() > 1;
        let is_id = word.contains(|it: char| it.is_ascii_digit()) && word.ends_with(char::is_alphanumeric);
        (is_id && !is_time).then(|| word.to_owned())
    }
}

/// `... election won: term=2 tally=2`, or the same as JSON, as hashicorp/raft logs it. Its other changes of role name no term.
fn election_won(line: &str) -> Option<u64> {
    let (_, rest) = line.split_once("election won")?;
    let (_, term) = rest
        .split_once(" term=")
        .or_else(|| rest.split_once("\"term\":"))?;
    term.split(|char: char| !char.is_ascii_digit())
        .next()?
        .parse()
        .ok()
}

/// `... {"role":"leader","term":2,"leader":"n4"}`, as our own servers log it. Any other system may, too.
fn json(line: &str) -> Option<RoleChange> {
    // Most lines need not be parsed.
    let start = line.contains("\"role\":").then(|| line.find('{'))??;
    serde_json::from_str(&line[start..]).ok()
}

/// `... 8e9e05c52164694d became leader at term 2"...`, as etcd's Raft library logs it about the node itself.
fn etcd(line: &str) -> Option<RoleChange> {
    let (_, role) = line.split_once(" became ")?;
    let (role, term) = role.split_once(" at term ")?;
    let role = match role {
        "pre-candidate" => "candidate",
        "leader" | "follower" | "candidate" => role,
        _ => return None,
    };
    Some(RoleChange {
        role: role.to_owned(),
        term: term
            .split(|char: char| !char.is_ascii_digit())
            .next()?
            .parse()
            .ok(),
        leader: None,
    })
}

/// `... now role="leader" term=2 leader=n4 ...`, as older builds of our own servers logged it.
fn key_value(line: &str) -> Option<RoleChange> {
    let (_, role) = line
        .split_once("role=\"")
        .filter(|(before, _)| before.ends_with("now "))?;
    let (role, rest) = role.split_once('"')?;
    let mut words = rest.split_whitespace();
    let digits = words.next()?.strip_prefix("term=")?;
    let leader = words.next().and_then(|word| word.strip_prefix("leader="));
    Some(RoleChange {
        role: role.to_owned(),
        term: digits.parse().ok(),
        leader: leader.filter(|leader| *leader != "nobody").map(str::to_owned),
    })
}
