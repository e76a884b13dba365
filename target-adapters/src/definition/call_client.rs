//! The client that makes the calls of a definition: fills in request templates, and tries other nodes where that is safe.

mod cookies;
mod filling;
mod redirects;
mod resending;
mod session;
mod steps;

use std::borrow::Cow;
use std::fmt::Write as _;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use partita_history::{Cause, Outcome, Value, object};
use reqwest::header::{HeaderMap, HeaderName};
use tokio::time::{Instant, sleep};

pub(super) use self::resending::Resent;
pub(super) use self::session::SessionSpec;
use self::session::{NoLogin, Session};
use self::steps::Prepared;
use super::DefinedTarget;
use super::extract_from_response::{Condition, Pointer};
use super::reply::{ResponseMatcher, any_doubts, any_matches};
use super::request::{Location, RequestSpec};
use super::saved_values::{Origin, Saved};
use super::template::{Encoding, FIELD_OF, Template};
use super::transport::Transport;
use crate::client_skeleton::{Driver, OpError, not_sent, to_json};
use crate::http::HttpResponse;
use crate::{ClientError, ClientOptions, Completion, Node, Reads, Request, Role};

/// The placeholders of a call.
pub(super) const PLACEHOLDERS: &[&str] = &["key", "value", "from", "to", "client", "local"];

/// The placeholders by which a server recognises a request that it has seen before.
pub(super) const CLIENT_NUMBER: &str = "client_number";
pub(super) const SEQUENCE: &str = "sequence";

/// For a system whose keys are numbers.
pub(super) const KEY_NUMBER: &str = "key_number";

/// The placeholders that only the calls of an ordered map have.
pub(super) const MAP_PLACEHOLDERS: &[&str] = &["space", "snapshot"];

/// The placeholder of `recover`. It has no quotes in a body.
pub(super) const DIRECTORY: &str = "directory";

/// The call for a compare-and-set whose expected value is null.
pub(super) const CREATE: &str = "create";

/// The calls that depend on the state of their object, which a step before them can read.
pub(super) const CONDITIONAL: [&str; 4] = ["cas", CREATE, "acquire", "release"];

/// How one function is called, and what its answers mean.
#[derive(Clone, Debug)]
pub(super) struct Call {
    /// The index of the role whose nodes get it, if not all that serve clients do.
    pub(super) role: Option<usize>,
    pub(super) ask: RequestSpec,
    /// Whether the values in its body are percent-encoded.
    pub(super) is_form: bool,
    /// Where the result is; by default it is the whole response.
    pub(super) value: Option<Pointer>,
    /// Responses that mean "no value".
    pub(super) null: Vec<ResponseMatcher>,
    /// What must hold for the operation to have happened.
    pub(super) ok: Option<Condition>,
    /// Whether a missing `ok` member means false, as in protobuf's JSON.
    pub(super) missing_is_false: bool,
    /// Responses that mean success, although they look like errors.
    pub(super) done: Vec<ResponseMatcher>,
    /// Responses that mean an unknown outcome, whatever else matches.
    pub(super) info: Vec<ResponseMatcher>,
    /// Responses that mean a definite failure.
    pub(super) fail: Vec<ResponseMatcher>,
    /// Responses by which a node refuses any call, so that another node can be tried.
    pub(super) elsewhere: Vec<ResponseMatcher>,
    /// The responses of unknown outcome after which the call is sent to another node, with the same sequence number.
    pub(super) retry: Vec<ResponseMatcher>,
    /// Where a refused compare-and-set has the value that it observed.
    pub(super) observed: Option<Pointer>,
    /// Whether the pointer has ever found a value; for an object of the user's, whether an answer was ever JSON.
    pub(super) has_found: Arc<AtomicBool>,
    /// Has a change of any object of this type been acknowledged?
    pub(super) is_written: Arc<AtomicBool>,
    /// Whether a number in a reply to its `line` has ever had an end after it, other than that of the connection.
    pub(super) ends_numbers: Arc<AtomicBool>,
    /// Headers besides those of every request.
    pub(super) headers: Vec<(HeaderName, Template)>,
    /// The steps that come before this request.
    pub(super) before: Vec<Call>,
    /// What a step keeps of its answer.
    pub(super) save: Vec<(String, Origin)>,
}

/// The calls of one type of object.
pub(super) type Calls = std::collections::BTreeMap<&'static str, Call>;

/// How long to wait before all nodes are asked once more.
const PAUSE: Duration = Duration::from_millis(50);
/// Nodes that disagree about the leader may redirect in a circle.
const REDIRECTS_MAX: usize = 4;
/// With less time left, another attempt would only end in a timeout.
const MIN_ATTEMPT_TIME: Duration = Duration::from_millis(150);

pub(super) struct CallClient {
    pub(super) target: DefinedTarget,
    pub(super) transport: Transport,
    pub(super) cluster: Vec<Node>,
    /// The node that it was given.
    pub(super) home: usize,
    /// The nodes that served it last: for changes, and for reads.
    pub(super) at: [usize; 2],
    /// Whether it tries other nodes when one does not serve it.
    pub(super) fails_over: bool,

    pub(super) object: &'static str,
    pub(super) calls: &'static Calls,
    pub(super) name: String,
    pub(super) reads: Reads,
    /// Unique in the cluster, like its name.
    number: u64,
    /// How many sequence numbers its earlier operations have used.
    sequence: u64,
    /// Whether a node has served the client, if the client must keep to one node.
    is_bound: Option<bool>,
    session: Mutex<Session>,
    /// Whether it has yet to try to log in.
    is_new: bool,
}

impl Call {
    /// Whether one of its requests has this placeholder.
    pub(super) fn says(&self, name: &str) -> bool {
        let mut requests = self.before.iter().chain([self]).map(|step| &step.ask);
        requests.any(|ask| ask.has(name))
    }

    /// Whether a server can tell that it has seen its last request before.
    pub(super) fn is_numbered(&self) -> bool {
        self.ask.has(SEQUENCE) || self.headers.iter().any(|it| it.1.has(SEQUENCE))
    }

    /// A field that one of its requests needs, and that the value lacks.
    fn missing_field(&self, object: &str, request: Request<'_>) -> Option<&str> {
        let templates = self.before.iter().chain([self]).flat_map(|step| {
            let headers = step.headers.iter().map(|(_, value)| value);
            headers.chain(step.ask.templates())
        });
        let mut names = templates.flat_map(Template::names);
        names.find(|name| name.starts_with(FIELD_OF) && argument(object, request, name).is_none())
    }

    /// Whether its body has quotes of its own around this placeholder.
    fn quotes(&self, name: &str) -> bool {
        self.ask.json().is_some_and(|body| body.quotes(name))
    }
}

/// Sets these headers, with placeholders filled in by `value`.
pub(super) fn add_headers<'a>(
    headers: &mut HeaderMap,
    more: &[(HeaderName, Template)],
    value: impl Fn(&str, Encoding) -> Cow<'a, str>,
) -> Result<(), OpError> {
    for (name, template) in more {
        let text = template.fill(&value);
        let wrong = |_| OpError::Definite(format!("a saved value can't be part of the header {name}"));
        headers.insert(name, text.parse().map_err(wrong)?);
    }
    Ok(())
}

pub(super) fn base64(text: &str) -> String {
    BASE64.encode(text)
}

/// Formats a value for a path or a body.
pub(super) fn written(value: &Value, form: Encoding, location: Location) -> Cow<'static, str> {
    let plain = || match value {
        Value::Str(text) => text.clone(),
        other => to_json(other),
    };
    let text = match (form, location) {
        (Encoding::Base64, _) => base64(&plain()),
        (Encoding::Plain, Location::Body) => return to_json(value).into(),
        (Encoding::Plain | Encoding::Path, _) => plain(),
    };
    if location != Location::Path {
        return text.into();
    }
    let mut path = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' => path.push(byte.into()),
            b'/' if form == Encoding::Path => path.push('/'),
            _ => drop(write!(path, "%{byte:02X}")),
        }
    }
    path.into()
}

/// Is the function known to change nothing? A `read` of the user's own type may consume what it returns.
pub(super) fn only_reads(object: &str, f: &str) -> bool {
    object::find(object).is_some() && is_called_a_read(object, f)
}

/// Does `--reads local` apply to the function?
fn is_called_a_read(object: &str, f: &str) -> bool {
    object::signature_in(object, f).is_read_only
}

/// The part of a request that a placeholder stands for; `None` if it stands for none.
pub(super) fn argument<'a>(object: &str, request: Request<'a>, name: &str) -> Option<&'a Value> {
    if let Some(fields) = name.strip_prefix(FIELD_OF) {
        return fields
            .split('.')
            .try_fold(request.value, |value, field| match value {
                Value::List(items) => items.get(field.parse::<usize>().ok()?),
                _ => value.get(field),
            });
    }
    let (from, to) = request.value.as_pair().unzip();
    let part = match name {
        _ if object == object::ORDERED_MAP.name => return request.value.get(name),
        "key" => request.key,
        "value" => Some(request.value),
        "from" => from,
        "to" => to,
        _ => return None,
    };
    Some(part.unwrap_or(&Value::Null))
}

pub(super) fn contains(body: &[u8], text: &[u8]) -> bool {
    body.windows(text.len()).any(|window| window == text)
}

/// The result of asking one node.
#[derive(Debug)]
pub(super) enum Attempt {
    Done(Completion),
    /// The node was not reached.
    Unreachable(Completion),
    /// The node certainly did nothing, or the request has a number, so another node can be tried. The completion applies if none succeeds.
    Redirect(Completion),
}

impl Driver for CallClient {
    fn disable_failover(&mut self) {
        self.fails_over = false;
    }

    async fn get_ready(&mut self, timeout: Duration) {
        // Hashing a password takes long. After a failure, the operation tries again and says why.
        if std::mem::take(&mut self.is_new) {
            let _ = self.logged_in(self.home, Instant::now() + timeout).await;
        }
    }

    async fn execute(&mut self, request: Request<'_>, deadline: Instant) -> Result<Completion, OpError> {
        // Not every system can express null as a value, so many have a separate call for this.
        let f = match request.value.as_pair() {
            Some((Value::Null, _)) if request.f == "cas" && self.object == object::REGISTER.name => CREATE,
            _ => request.f,
        };
        let Some(call) = self.calls.get(f) else {
            return Err(OpError::Definite(format!("the definition has no `{f}`")));
        };
        if call.says(KEY_NUMBER) && !self.target.state.life_cycle.are_nodes_ours() {
            let why = "a {key_number} can't have the prefix that keeps a run's keys from the others of an attached cluster";
            return Err(OpError::Definite(not_sent(why)));
        }
        if let Some(name) = call.missing_field(self.object, request) {
            let why = format!("there is no {{{name}}} in {}", to_json(request.value));
            return Err(OpError::Definite(not_sent(why)));
        }

        let is_read = is_called_a_read(self.object, f);
        let stays = !self.fails_over || self.stays(request.f);
        let nodes = self.cluster.len();
        let mut at = self.at[usize::from(is_read)];
        let own = call
            .role
            .map(|role| Role::members(self.target.definition.placeholders.roles, role, nodes));
        let takes_it = |node| {
            own.as_ref()
                .map_or(self.target.role(node).serves_clients, |own| own.contains(&node))
        };
        if let Some(own) = own.as_ref().filter(|own| !own.contains(&at) && !own.is_empty()) {
            // The clients of other roles' nodes spread out.
            at = own.start + self.home % own.len();
        }
        let mut asked = 0;
        // After an operation that could not reach some node, the client returns to its home node, as others of its site do.
        let mut returns = !self.fails_over;
        // An attempt that may have taken effect. No later refusal undoes it.
        let mut doubt = None;
        // The values with which it was sent. A new login or new steps might make it another request in the eyes of the server.
        let (mut open, mut is_resent) = (None, false);
        loop {
            while !takes_it(at) {
                at = (at + 1) % nodes;
            }
            let tried = match &open {
                Some(saved) => {
                    let (tried, _) = self.send(&mut at, (call, request, saved), true, deadline).await;
                    is_resent |= !matches!(tried, Attempt::Unreachable(_));
                    tried
                }
                None => self.try_at(&mut at, call, request, &mut open, deadline).await,
            };
            let gives_up = stays && open.is_none();
            let (completion, serves, is_over) = match tried {
                Attempt::Done(completion) => (completion, true, true),
                Attempt::Unreachable(completion) => {
                    returns = true;
                    (completion, false, gives_up)
                }
                Attempt::Redirect(completion) => (completion, false, gives_up),
            };
            if completion.outcome == Outcome::Info && !only_reads(self.object, f) {
                doubt = Some(completion.clone());
            }
            if is_over || Instant::now() + MIN_ATTEMPT_TIME >= deadline {
                if is_resent {
                    self.target.state.resent.count();
                }
                self.sequence += 1 + call.before.len() as u64;
                let completion = doubt
                    .filter(|_| completion.outcome == Outcome::Fail)
                    .unwrap_or(completion);
                let node = (at != self.home).then(|| self.cluster[at].name.clone());
                let is_guest = own.as_ref().is_some_and(|own| !own.contains(&self.home));
                match self.is_bound {
                    Some(false) if serves => (self.at, self.is_bound) = ([at; 2], Some(true)),
                    Some(_) => {}
                    None if serves && !returns && !is_guest => self.at[usize::from(is_read)] = at,
                    None => self.at[usize::from(is_read)] = self.home,
                }
                return Ok(Completion { node, ..completion });
            }
            asked += 1;
            if stays || asked % nodes == 0 {
                sleep(PAUSE).await;
            }
            at = (at + usize::from(!stays)) % nodes;
        }
    }
}

impl CallClient {
    pub(super) fn new(
        target: DefinedTarget,
        calls: &'static Calls,
        cluster: &[Node],
        (home, name): (usize, &str),
        options: ClientOptions,
    ) -> Result<CallClient, ClientError> {
        Ok(CallClient {
            number: target.next_client_number(name),
            sequence: 0,
            is_bound: target.state.binds_clients.then_some(false),
            target,
            transport: Transport::new(options.timeout, None)?,
            cluster: cluster.to_vec(),
            home,
            at: [home; 2],
            fails_over: true,
            object: options.object,
            calls,
            name: name.to_owned(),
            reads: options.reads,
            session: Mutex::default(),
            is_new: true,
        })
    }

    /// Whether this function must not go to another node.
    ///
    /// A client that must keep to one node looks for it with its first read. If writes could move it, all would end at the leader.
    fn stays(&self, f: &str) -> bool {
        let is_read = is_called_a_read(self.object, f);
        is_read && self.reads == Reads::Local || self.is_bound.is_some_and(|is_bound| is_bound || !is_read)
    }

    /// Makes a call at a node. `at` follows redirects. `open` gets the values of a request that is to be sent again.
    async fn try_at(
        &self,
        at: &mut usize,
        call: &Call,
        request: Request<'_>,
        open: &mut Option<Saved>,
        deadline: Instant,
    ) -> Attempt {
        let mut saved = match self.logged_in(*at, deadline).await {
            Ok(saved) => saved,
            Err(NoLogin::Unanswered(why)) => {
                return Attempt::Unreachable(Completion::refused(request, not_sent(why)));
            }
            Err(NoLogin::Refused(why)) => return Attempt::Done(Completion::refused(request, not_sent(why))),
        };
        // Definitions that are older than this placeholder may save a value of its name.
        let mut saved_by_steps = call.before.iter().flat_map(|it| &it.save);
        let is_free = !saved.contains_key(SEQUENCE) && saved_by_steps.all(|it| it.0 != SEQUENCE);
        let count = |saved: &mut Saved, number: usize| {
            saved.extend(is_free.then(|| (SEQUENCE.into(), (self.sequence + number as u64).to_string())));
        };
        for (number, step) in (1..).zip(&call.before) {
            count(&mut saved, number);
            let step = &*self.with_pointers(step, request, &saved);
            let answer = self.exchange(at, step, request, &saved, true, deadline).await;
            // Only the last request has an effect on the object.
            let not_sent = |why: String| {
                Completion::refused(
                    request,
                    format!("{}, because of step {number}: {why}", Cause::NotSent),
                )
            };
            let prepare = |answer: HttpResponse| match self.is_sent_to_login(step, &answer) {
                true => Prepared::Elsewhere(answer.described()),
                false => step.prepare(self.object, request, &answer),
            };
            match answer.map(prepare) {
                Ok(Prepared::Proceed(more)) => saved.extend(more),
                Ok(Prepared::Decided(completion)) => return Attempt::Done(completion),
                Ok(Prepared::Refused(why)) => return Attempt::Done(not_sent(why)),
                Ok(Prepared::Elsewhere(why)) => return Attempt::Redirect(not_sent(why)),
                Err(error) => return Attempt::Unreachable(not_sent(error.into())),
            }
        }
        count(&mut saved, call.before.len() + 1);
        let resends = is_free && call.is_numbered() && !self.is_harmless(call, request);
        let mut until = deadline;
        if resends {
            self.target.state.resent.expect();
            until = resending::end_of_first_attempt(deadline);
        }
        let (attempt, is_open) = self.send(at, (call, request, &saved), resends, until).await;
        *open = is_open.then_some(saved);
        attempt
    }

    fn is_harmless(&self, call: &Call, request: Request<'_>) -> bool {
        // Only its method tells that a user's own function reads.
        let gets_a_value = object::find(self.object).is_none() && call.ask.is_get() && call.value.is_some();
        only_reads(self.object, request.f) || gets_a_value
    }

    /// Sends the last request of a call. Also returns whether it may have changed something, and is to be sent again.
    async fn send(
        &self,
        at: &mut usize,
        (call, request, saved): (&Call, Request<'_>, &Saved),
        resends: bool,
        deadline: Instant,
    ) -> (Attempt, bool) {
        let (filled, is_harmless) = (
            &*self.with_pointers(call, request, saved),
            self.is_harmless(call, request),
        );
        let again = |why| (Attempt::Redirect(Completion::unknown(request, why)), !is_harmless);
        let attempt = match self
            .exchange(at, filled, request, saved, is_harmless, deadline)
            .await
        {
            Ok(answer) if self.is_sent_to_login(filled, &answer) => Attempt::Done(Completion::unknown(
                request,
                format!("sent to the login page: {}", answer.described()),
            )),
            Ok(answer) if any_matches(&filled.retry, &answer) => return again(answer.described()),
            Ok(answer) => {
                let attempt = filled.interpret(self.object, request, &answer);
                self.note_observed(call, request, &attempt, &answer);
                match attempt {
                    Attempt::Done(done) => Attempt::Done(Completion {
                        reply: Some(answer.described()),
                        ..done
                    }),
                    other => other,
                }
            }
            Err(OpError::Definite(why)) => Attempt::Unreachable(Completion::refused(request, why)),
            Err(OpError::Indefinite(why)) if resends => return again(why),
            Err(error) => Attempt::Done(error.complete(request)),
        };
        (attempt, false)
    }

    /// Sends one request, and follows redirects to other nodes. A node may redirect after it has forwarded a request in vain.
    /// So unless the request `is_harmless` twice, it follows only a redirect that the definition lists as a failure.
    async fn exchange(
        &self,
        at: &mut usize,
        call: &Call,
        request: Request<'_>,
        saved: &Saved,
        is_harmless: bool,
        deadline: Instant,
    ) -> Result<HttpResponse, OpError> {
        let mut sent = self.filled(call, request, saved)?;
        let stays = self.stays(request.f);
        let mut redirects = 0;
        loop {
            let (node, path) = (&self.cluster[*at], sent.path());
            let mut outgoing = self.target.outgoing(node, node.client, sent.clone())?;
            self.add_session(&mut outgoing.headers, path, saved)?;
            add_headers(&mut outgoing.headers, &call.headers, |name, form| {
                self.placeholder((call, request, saved), name, form, Location::Header)
            })?;
            let left = deadline.saturating_duration_since(Instant::now());
            let answer = self.transport.send(outgoing, left).await.map_err(|it| it.error);
            self.target.state.exchanges.note(|| {
                // The answer to a login is quoted, and cut, before its values are saved.
                if let Some(answer) = answer.as_ref().ok().filter(|_| request.f == "login") {
                    let body = super::extract_from_response::json(&answer.body);
                    let _ = super::saved_values::extract_secrets(&call.save, &answer.headers, &body);
                }
                let answer = match &answer {
                    Ok(answer) => answer.described(),
                    Err(error) => error.clone().into(),
                };
                (sent.to_string(), format!("{answer} ({})", node.name))
            });
            let answer = answer?;
            self.keep_cookies(path, &answer);
            let says = |list: &[ResponseMatcher]| any_matches(list, &answer);
            let is_certain = says(&call.elsewhere) && !any_doubts(&call.info, &answer) && !says(&call.fail);
            let is_plain = !says(&call.null) && !says(&call.done) && !says(&call.fail);
            let may_follow = (is_certain || (is_harmless && is_plain)) && !stays && redirects < REDIRECTS_MAX;
            let redirect = self.redirect(&answer, is_harmless.then_some((*at, path)));
            let leader = || self.leader_in(&answer).filter(|leader| leader != at);
            match redirect.filter(|_| !self.leads_to_login(&answer)) {
                _ if !may_follow => return Ok(answer),
                Some((node, path)) => (*at, sent.words) = (node, vec![path]),
                None => match is_certain.then(leader).flatten() {
                    Some(leader) => *at = leader,
                    None => return Ok(answer),
                },
            }
            redirects += 1;
        }
    }
}

#[cfg(test)]
mod tests;
