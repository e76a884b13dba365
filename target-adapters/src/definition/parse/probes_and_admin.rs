//! Parses the tables that send a request or run a command: `[ready]`, `[status]`, `[checksum]` and `[change]`.

use std::ops::Range;

use partita_target::MemberFacts;
use reqwest::Method;
use toml::Spanned;

use super::Source;
use super::requests::{NEEDS_DONE, RequestKeys, request_keys};
use crate::Capability;
use crate::definition::extract_from_response::{Condition, Pointer};
use crate::definition::groups::{GroupName, GroupsSpec};
use crate::definition::placeholders::{self, ASKED, GROUP, ID, LEADER};
use crate::definition::toml_schema::{self, Command, Matchers, Text};
use crate::definition::validated::{
    ChangeSpec, Changes, ChecksumSpec, Installations, Query, Ready, StatusSpec,
};

impl Source<'_> {
    pub(super) fn ready(&self, table: &Spanned<toml_schema::Ready>, words: &[&str]) -> Result<Ready, String> {
        let toml_schema::Ready { get, log, command } = table.get_ref();
        match (get, log, command) {
            (None, Some(text), None) => {
                let text = self.pattern(text, words);
                return text
                    .map(Ready::Log)
                    .map_err(|wrong| self.wrong(table.span(), &wrong));
            }
            (Some(_), None, None) | (None, None, Some(_)) => {}
            _ => {
                return Err(self.wrong(
                    table.span(),
                    "say one of: get = \"/health\", log = \"a text in the node's log\", command = \"...\"",
                ));
            }
        }
        let keys = RequestKeys {
            paths: vec![(Method::GET, get.as_ref())],
            ..RequestKeys::default()
        };
        self.query(table.span(), &keys, (command, &None), words)
            .map(Ready::Answer)
    }

    fn query(
        &self,
        at: Range<usize>,
        keys: &RequestKeys<'_>,
        (command, program): (&Option<Command>, &Option<Text>),
        words: &[&str],
    ) -> Result<Query, String> {
        match (self.request_spec(keys, words)?, command, program) {
            (Some(request), None, None) => Ok(Query::Request(request)),
            (_, Some(command), None) if keys.count() == 0 => {
                Ok(Query::Command(self.command(command, words)?))
            }
            (_, None, Some(f)) if keys.count() == 0 => self.program_query(f, keys.body, words),
            (.., Some(f)) => Err(self.wrong(
                f.span(),
                "ask in one way only: by a request, a command or the program",
            )),
            _ => Err(self.wrong(
                at,
                "say how to ask: one of get = \"/status\", post, grpc, redis, line, command and program",
            )),
        }
    }

    pub(super) fn program_query(
        &self,
        f: &Text,
        body: Option<&Text>,
        words: &[&str],
    ) -> Result<Query, String> {
        if !self.has_shared_program {
            return Err(self.wrong(
                f.span(),
                "`program` asks the one client program that serves all clients: say [client] shared = true",
            ));
        }
        Ok(Query::Program {
            f: f.get_ref().clone(),
            value: body.map(|body| self.template(body, words)).transpose()?,
        })
    }

    /// Checks that these pointers and conditions fit the reply to a query.
    fn check_reply(&self, query: &Query, texts: &[&Option<Text>], lists: &[&Matchers]) -> Result<(), String> {
        match query {
            Query::Request(request) => self.check_all_fit(&[request], texts, lists),
            _ => Ok(()),
        }
    }

    pub(super) fn status(
        &self,
        table: &Spanned<toml_schema::Status>,
        words: &[&str],
    ) -> Result<StatusSpec, String> {
        let status = table.get_ref();
        let keys = request_keys!(status, get GET, post POST; port);
        if status.leads.is_none() && status.leader.is_none() && status.position.is_none() {
            return Err(self.wrong(
                table.span(),
                "say where the response names the leader: leads = \"/role = leader\", or leader = \"/leader\"",
            ));
        }
        if status.term.is_none()
            && (status.durable_term == Some(true) || status.monotonic && status.position.is_none())
        {
            return Err(self.wrong(
                table.span(),
                "`durable_term` needs `term`, and `monotonic` needs `term` or `position`",
            ));
        }
        let knows_terms = status.term.is_some() || status.election_log.is_some();
        let knows_leaders = status.leads.is_some() || status.leader.is_some();
        let one_leader_a_term = status.one_leader_a_term.unwrap_or(knows_terms && knows_leaders);
        if status.election_log.is_some() && !one_leader_a_term {
            return Err(self.wrong(table.span(), "`election_log` needs one_leader_a_term = true"));
        }
        if one_leader_a_term && !knows_terms {
            return Err(self.wrong(
                table.span(),
                "one_leader_a_term needs to know the term, as in term = \"/term\", or from the log, by `election_log`",
            ));
        }
        if let (Some(_), Some(log)) = (&status.groups, &status.election_log) {
            return Err(self.wrong(
                log.span(),
                "a line of a log does not say in which of a node's `groups` it has won: remove `election_log`, and write a trace",
            ));
        }
        if status.members.is_none() && (status.learners.is_some() || status.members_from.is_some()) {
            return Err(self.wrong(
                table.span(),
                "`learners` and `members_from` need `members`, as in members = \"/servers/*/id\"",
            ));
        }
        let members_from = status.members_from.as_ref().map(|table| {
            let from = table.get_ref();
            self.query(
                table.span(),
                &request_keys!(from, get GET, post POST; port),
                (&from.command, &from.program),
                words,
            )
        });
        let members_from = members_from.transpose()?;
        let installations = |text: &str| match text.strip_prefix("log:").map(str::trim) {
            Some("") => Err("say what a node logs, as in \"log:installed snapshot\"".into()),
            Some(line) => Ok(Installations::LogLine(line.into())),
            None => Pointer::parse(text).map(Installations::Counter),
        };
        let query = self.query(table.span(), &keys, (&status.command, &status.program), words)?;
        let pointers = [
            &status.leads,
            &status.leader,
            &status.term,
            &status.position,
            &status.id,
            &status.snapshot,
            &status.snapshots_installed,
        ];
        self.check_reply(&query, &[&status.groups], &[])?;
        if status.groups.is_none() {
            self.check_reply(&query, &pointers, &[])?;
            let lists = [&status.members, &status.learners];
            self.check_reply(members_from.as_ref().unwrap_or(&query), &lists, &[])?;
        }
        Ok(StatusSpec {
            groups: GroupsSpec {
                list: self.optional_pattern(&status.groups, words, Pointer::parse)?,
                name: self.optional_pattern(&status.group, words, GroupName::parse)?,
            },
            query,
            leads: self.optional_pattern(&status.leads, words, Condition::parse)?,
            leader: self.optional_pattern(&status.leader, words, Pointer::parse)?,
            term: self.optional_pattern(&status.term, words, Pointer::parse)?,
            position: self.optional_pattern(&status.position, words, Pointer::parse)?,
            one_leader_a_term,
            logs_one_leader_a_term: status.one_leader_a_term == Some(true) || status.election_log.is_some(),
            has_fixed_leader: status.fixed_leader,
            monotonic: status.monotonic,
            durable_term: status.durable_term,
            election_log: self.optional(&status.election_log, election_pattern)?,
            candidate_log: self.optional(&status.candidate_log, election_pattern)?,
            vote_log: self.optional(&status.vote_log, super::log_pattern)?,
            truncation_log: self.optional(&status.truncation_log, super::log_pattern)?,
            members: self.optional_pattern(&status.members, words, Pointer::parse)?,
            learners: self.optional_pattern(&status.learners, words, Pointer::parse)?,
            members_from,
            id: self.optional_pattern(&status.id, words, Pointer::parse)?,
            snapshots_installed: self.optional_pattern(&status.snapshots_installed, words, installations)?,
            snapshot: self.optional_pattern(&status.snapshot, words, Pointer::parse)?,
        })
    }

    pub(super) fn changes(
        &self,
        tables: &toml_schema::Definition,
        least_nodes: Option<usize>,
        words: &[&str],
    ) -> Result<Changes, String> {
        let table = &tables.change;
        if let (Some(alone), None) | (None, Some(alone)) = (&table.add_learner, &table.promote) {
            return Err(self.wrong(
                alone.span(),
                "`add_learner` and `promote` work only together: add the other",
            ));
        }
        if let (Some(alone), None) = (&table.demote, &table.promote) {
            return Err(self.wrong(
                alone.span(),
                "`demote` is undone by `promote`: add that, and `add_learner`",
            ));
        }
        if let (Some(alone), None) | (None, Some(alone)) = (&table.backup, &table.restore) {
            return Err(self.wrong(
                alone.span(),
                "`backup` and `restore` work only together: add the other",
            ));
        }
        let has_learners = table.promote.is_some();
        let id = tables
            .status
            .as_ref()
            .and_then(|it| it.get_ref().id.as_ref())
            .map(|_| ID);
        let of_parties = [LEADER, ASKED].into_iter().flat_map(placeholders::of_party);
        let of_parties = Vec::from_iter(of_parties.map(|(name, _)| name));
        let of_parties = Vec::from_iter(of_parties.iter().map(String::as_str));
        let of_group = &[
            words,
            &of_parties,
            tables.has_groups().then_some(GROUP).as_slice(),
        ]
        .concat();
        let of_member = &[of_group, id.as_slice()].concat();
        // A node that does not run yet can't give its id.
        let of_new = if table.starts_after_add {
            &of_group[..]
        } else {
            &of_member[..]
        };
        let has = [
            (
                Capability::Members,
                tables.joining.is_some() && (table.add.is_some() || has_learners) && table.remove.is_some(),
            ),
            (Capability::Leadership, table.transfer.is_some()),
            (Capability::Snapshots, table.snapshot.is_some()),
            (Capability::EmptyDisks, table.survives_lost_disk),
        ];
        let capabilities = has
            .into_iter()
            .filter_map(|(capability, has)| has.then_some(capability));
        Ok(Changes {
            capabilities: capabilities.collect::<Vec<_>>().leak(),
            add: self.change(table.add.as_ref(), of_new)?,
            add_learner: self.change(table.add_learner.as_ref(), of_new)?,
            promote: self.change(table.promote.as_ref(), of_member)?,
            demote: self.change(table.demote.as_ref(), of_member)?,
            remove: self.change(table.remove.as_ref(), of_member)?,
            transfer: self.change(table.transfer.as_ref(), of_member)?,
            snapshot: self.change(table.snapshot.as_ref(), of_member)?,
            can_roll_back: table.rolls_back,
            backup: self.optional_command(table.backup.as_ref(), words)?,
            restore: self.optional_command(table.restore.as_ref(), words)?,
            restores_online: table.restores_online,
            force: self.optional_command(table.new_cluster.command.as_ref(), words)?,
            forcing_arguments: self.optional_command(table.new_cluster.arguments.as_ref(), words)?,
            ends_when_removed: table.ends_when_removed,
            members: MemberFacts {
                has_learners,
                can_demote: table.demote.is_some(),
                needs_learners: has_learners && table.add.is_none(),
                starts_after_add: table.starts_after_add,
                can_move: table.new_address,
                // Nodes that wait for their turn run `sleep`, which an image may lack.
                can_grow_from_one: least_nodes == Some(1) && tables.node.image.is_none(),
                needs_two_to_grow: false,
            },
        })
    }

    fn change(
        &self,
        table: Option<&Spanned<toml_schema::Change>>,
        words: &[&str],
    ) -> Result<Option<ChangeSpec>, String> {
        let Some(table) = table else { return Ok(None) };
        let change = table.get_ref();
        let keys = request_keys!(change, get GET, put PUT, post POST, patch PATCH, delete DELETE; port);
        let mut query = self.query(table.span(), &keys, (&change.command, &change.program), words)?;
        if let Query::Program {
            value: value @ None, ..
        } = &mut query
        {
            // The request itself names only the node that is asked.
            *value = Some(self.expanded("\"{name}\"", words)?);
        }
        self.check_reply(&query, &[], &[&change.fail, &change.done])?;
        if change.line.is_some() && change.done.0.is_empty() {
            return Err(self.wrong(table.span(), NEEDS_DONE));
        }
        Ok(Some(ChangeSpec {
            query,
            fail: change.fail.0.clone(),
            done: change.done.0.clone(),
        }))
    }

    /// Refuses a checksum that can't agree.
    pub(super) fn sum_beside(
        &self,
        status: Option<&StatusSpec>,
        table: &Spanned<toml_schema::Checksum>,
        words: &[&str],
    ) -> Result<ChecksumSpec, String> {
        let sum = self.sum(table, words)?;
        if status.is_none_or(|it| it.groups.list.is_none()) {
            let table = table.get_ref();
            self.check_reply(&sum.query, &[&Some(table.position.clone()), &table.sum], &[])?;
        }
        // A condition with the node's name in it may tell the nodes apart although all give the same response.
        let has_role = sum.sum.is_none()
            && status.is_some_and(|it| {
                it.query == sum.query && it.leads.as_ref().is_some_and(|it| !it.may_have_placeholders())
            });
        self.parse(table, |_| match has_role {
true => Err("without `sum` the whole response is compared, and this one has each node's own role: point to the checksum, as in sum = \"/hash\"".into()),
false => Ok(sum),
})
    }

    fn sum(&self, table: &Spanned<toml_schema::Checksum>, words: &[&str]) -> Result<ChecksumSpec, String> {
        let sum = table.get_ref();
        let query = self.query(
            table.span(),
            &request_keys!(sum, get GET, post POST; port),
            (&sum.command, &sum.program),
            words,
        )?;
        Ok(ChecksumSpec {
            query,
            position: self.parse(&sum.position, |text| Pointer::parse(&self.pattern(text, words)?))?,
            sum: self.optional_pattern(&sum.sum, words, Pointer::parse)?,
            is_atomic: sum.atomic,
        })
    }
}

fn election_pattern(text: &str) -> Result<String, String> {
    if regex::bytes::Regex::new(text).is_ok_and(|it| it.captures_len() != 2) {
        return Err(r"it needs one group, which is the term, as in 'won term (\d+)'".into());
    }
    super::log_pattern(text)
}
