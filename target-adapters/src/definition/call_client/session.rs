//! What a client keeps between its calls, and how it logs in.

use partita_history::{Value, object};
use reqwest::header::{COOKIE, HeaderMap, HeaderName};
use tokio::time::Instant;

use super::cookies::Cookies;
use super::{CLIENT_NUMBER, Call, CallClient};
use crate::client_skeleton::OpError;
use crate::definition::extract_from_response;
use crate::definition::reply::{
    LOCATION_IS, ResponseMatcher, any_confirms, any_matches, path_of, without_query,
};
use crate::definition::request::Protocol;
use crate::definition::saved_values::{self, Saved};
use crate::definition::template::{COOKIE_OF, Template};
use crate::http::HttpResponse;
use crate::{Request, Role, lock};

/// What `[client]` says about sessions.
pub(in crate::definition) struct SessionSpec {
    pub(in crate::definition) cookies: Option<bool>,
    pub(in crate::definition) login: Vec<Call>,
    /// The headers of all calls that have a value of the session. Each is left out until there is one.
    pub(in crate::definition) headers: Vec<(HeaderName, Template)>,
}

impl SessionSpec {
    /// Keeps only the headers that need no session.
    pub(in crate::definition) fn others(
        &self,
        mut all: Vec<(HeaderName, Template)>,
    ) -> Vec<(HeaderName, Template)> {
        all.retain(|(name, _)| self.headers.iter().all(|(own, _)| own != name));
        all
    }
}

#[derive(Default)]
pub(super) struct Session {
    cookies: Cookies,
    /// What the login has saved, once it is complete.
    saved: Option<Saved>,
    /// The paths of its steps.
    login_pages: Vec<String>,
    /// The path of the login's last step, which takes the password. An earlier step may create the user, as `/users` does.
    last_page: Option<String>,
}

pub(super) enum NoLogin {
    /// The node did not serve the login, and another node may do better.
    Unanswered(String),
    Refused(String),
}

impl CallClient {
    fn spec(&self) -> &'static SessionSpec {
        &self.target.definition.session
    }

    /// The value of a placeholder such as `{cookie.csrftoken}`.
    pub(super) fn cookie(&self, placeholder: &str) -> Option<String> {
        let name = placeholder.strip_prefix(COOKIE_OF)?;
        lock(&self.session).cookies.value(name)
    }

    pub(super) fn keep_cookies(&self, path: &str, answer: &HttpResponse) {
        // A cookie that ties a store's client to one replica would hide stale reads.
        let is_usual = object::find(self.object).is_none() || !self.spec().login.is_empty();
        if self.spec().cookies.unwrap_or(is_usual) {
            lock(&self.session).cookies.keep(path, &answer.headers);
        }
    }

    /// A header `Cookie` that the definition sets takes precedence.
    pub(super) fn add_session(
        &self,
        headers: &mut HeaderMap,
        path: &str,
        saved: &Saved,
    ) -> Result<(), OpError> {
        if let Some(cookies) = lock(&self.session).cookies.header(path) {
            headers.entry(COOKIE).or_insert(cookies);
        }
        let value = |name: &str| match name {
            "client" => Some(self.name.clone()),
            _ => saved.get(name).cloned().or_else(|| self.cookie(name)),
        };
        for header in &self.spec().headers {
            if header.1.try_fill(value).is_some() {
                super::add_headers(headers, std::slice::from_ref(header), |name, form| {
                    super::written(
                        &Value::Str(value(name).unwrap_or_default()),
                        form,
                        super::Location::Header,
                    )
                })?;
            }
        }
        Ok(())
    }

    /// The saved values of the cluster and of the session. Without a session, the client first logs in, if possible at this node.
    pub(super) async fn logged_in(&self, at: usize, deadline: Instant) -> Result<Saved, NoLogin> {
        let (mut saved, definition) = (self.target.saved(), self.target.definition);
        saved
            .entry(CLIENT_NUMBER.into())
            .or_insert_with(|| self.number.to_string());
        let kept = lock(&self.session).saved.clone();
        if kept.is_some() || self.spec().login.is_empty() {
            return Ok(kept.unwrap_or(saved));
        }
        *lock(&self.session) = Session::default();
        self.transport.log_out();
        let request = Request {
            f: "login",
            key: None,
            value: &Value::Null,
        };
        for (number, step) in (1..).zip(&self.spec().login) {
            let failed = |why: String| format!("step {number} of the login: {why}");
            let role = step.role.or(definition.role_for_steps);
            let nodes =
                role.map(|role| Role::members(definition.placeholders.roles, role, self.cluster.len()));
            let nodes = nodes.filter(|nodes| !nodes.contains(&at) && !nodes.is_empty());
            let mut at = nodes.map_or(at, |nodes| nodes.start + self.home % nodes.len());
            let step = &*self.with_pointers(step, request, &saved);
            let answer = self
                .exchange(&mut at, step, request, &saved, false, deadline)
                .await;
            let answer = answer.map_err(|error| NoLogin::Unanswered(failed(error.into())))?;
            let json = extract_from_response::json(&answer.body);
            // A form with a wrong password often comes back with a 200, so here `done` is the only success.
            let is_done = match step.done.is_empty() {
                true => answer.is_success() || (300..=303).contains(&answer.status),
                false => any_confirms(&step.done, &answer),
            };
            let is_refused = [&step.fail, &step.info]
                .iter()
                .any(|list| any_matches(list, &answer));
            if !is_done || is_refused || step.ok.as_ref().is_some_and(|ok| !ok.holds(&json)) {
                return Err(
                    match answer.status >= 500 || any_matches(&step.elsewhere, &answer) {
                        true => NoLogin::Unanswered(failed(answer.described())),
                        false => NoLogin::Refused(failed(answer.described())),
                    },
                );
            }
            if step.ask.protocol == Protocol::Redis {
                let sent = self.filled(step, request, &saved);
                (self.transport).greet_with(sent.map_err(|it| NoLogin::Refused(failed(it.into())))?.words);
            }
            let page = String::from_iter(
                step.ask
                    .words
                    .iter()
                    .map(|it| it.fill(|name, _| saved.get(name).unwrap_or(&self.name).into())),
            );
            // Many forms redirect to the front page when they have succeeded.
            let page = Some(page_of(&page).to_owned()).filter(|it| !it.is_empty() || step.ask.body.is_some());
            lock(&self.session).last_page.clone_from(&page);
            lock(&self.session).login_pages.extend(page);
            let more = saved_values::extract_secrets(&step.save, &answer.headers, &json);
            saved.extend(more.map_err(|why| NoLogin::Refused(failed(why)))?);
        }
        lock(&self.session).saved = Some(saved.clone());
        Ok(saved)
    }

    pub(super) fn leads_to_login(&self, answer: &HttpResponse) -> bool {
        // The form is often below the path that it posts to, as `/session/new` is.
        let is_below = |page: &str, path: &str| {
            page.strip_prefix(path)
                .is_some_and(|it| it.is_empty() || it.starts_with('/'))
        };
        let is_of_login = |page: &str| {
            let session = lock(&self.session);
            session.login_pages.iter().any(|it| it == page)
                || session.last_page.as_ref().is_some_and(|it| is_below(page, it))
        };
        answer.location().map(page_of).is_some_and(is_of_login)
    }

    /// Ends the session if the answer asks for a login. Returns whether it does so by a redirect, which `done = 302` would take
    /// for a success. That is no certain failure either: a call may do its work and then log the user out.
    pub(super) fn is_sent_to_login(&self, call: &Call, answer: &HttpResponse) -> bool {
        let says = |list: &[ResponseMatcher]| any_matches(list, answer);
        let is_by_location =
            |it: &ResponseMatcher| matches!(it, ResponseMatcher::Text(text) if text.starts_with(LOCATION_IS));
        let is_sent = self.leads_to_login(answer)
            && !call
                .done
                .iter()
                .any(|it| is_by_location(it) && it.matches(answer));
        let is_expected = says(&call.done) || says(&call.null) || says(&call.fail);
        if is_sent || answer.status == 401 || (answer.status == 403 && !is_expected) {
            lock(&self.session).saved = None;
        }
        is_sent && !says(&call.fail) && !says(&call.elsewhere)
    }
}

fn page_of(url: &str) -> &str {
    without_query(path_of(url)).trim_matches('/')
}
