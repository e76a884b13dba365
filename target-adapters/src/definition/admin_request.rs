//! Asks a node for something other than an operation: by a request, a command, or the shared client program.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use reqwest::Method;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use serde_json::{Value as Json, json};

use super::http_transport::{Outgoing, Transport};
use super::validated::Query;
use super::{DefinedTarget, extract_from_response, http_client};
use crate::client_skeleton::OpError;
use crate::{Node, tls};

/// What a query gave.
pub(super) struct Answer {
    /// The status of HTTP. A command or the program has 200, or [`NOT_HTTP`] if it failed.
    pub(super) status: u16,
    pub(super) headers: HeaderMap,
    pub(super) body: Vec<u8>,
}

const NOT_HTTP: u16 = 0;

impl Answer {
    fn of(result: Result<Vec<u8>, String>) -> Answer {
        let (status, body) = result.map_or_else(|why| (NOT_HTTP, why.into_bytes()), |body| (200, body));
        let headers = HeaderMap::new();
        Answer {
            status,
            headers,
            body,
        }
    }

    pub(super) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    pub(super) fn describe(&self) -> String {
        match self.status {
            NOT_HTTP => String::from_utf8_lossy(&self.body).into_owned(),
            status => http_client::describe(status, &self.body),
        }
    }

    /// Its content, if it is a success.
    pub(super) fn content(&self) -> Result<Json, String> {
        match self.is_success() {
            true => Ok(extract_from_response::status(&self.body)),
            false => Err(self.describe()),
        }
    }
}

impl DefinedTarget {
    /// Asks the node `at`, with the placeholders of the node `about`.
    pub(super) async fn ask(
        &self,
        transport: &Transport,
        query: &Query,
        cluster: &[Node],
        [at, about]: [usize; 2],
        time: Duration,
    ) -> Result<Answer, OpError> {
        let (node, text) = (&cluster[at], |template| {
            self.text(template, cluster, &cluster[about])
        });
        match query {
            Query::Http(ask) => {
                let (path, body) = (text(&ask.path), ask.body.as_ref().map(text));
                let outgoing = self.outgoing(node, node.control, &ask.method, &path, body)?;
                let crate::http::HttpResponse {
                    status,
                    headers,
                    body,
                    ..
                } = transport.send(outgoing, time).await?;
                Ok(Answer {
                    status,
                    headers,
                    body,
                })
            }
            Query::Command(command) => {
                let command_spec = self.command_spec(command, cluster, &cluster[about]);
                let ran = command_spec.run(time).await;
                Ok(Answer::of(ran.map_err(|why| self.state.life_cycle.mask(why))))
            }
            Query::Program { f, value } => {
                let value = value
                    .as_ref()
                    .map(|value| extract_from_response::json(text(value).as_bytes()));
                let request = json!({
                    "f": f, "value": value, "node": node.name, "address": node.control, "source": transport.source,
                });
                let answer = self.running_program(cluster)?.query(request, time).await?;
                Ok(Answer::of(answer.map(|value| value.to_string().into_bytes())))
            }
        }
    }

    /// The host name by which the user gave a node.
    pub(super) fn host(&self, node: &Node) -> Option<&str> {
        let is_as_defined = self
            .definition
            .attached
            .contains(&(node.name.clone(), node.client));
        let defined = self.definition.hosts.get(&node.name).filter(|_| is_as_defined);
        self.state.hosts.get(&node.name).or(defined).map(String::as_str)
    }

    /// A request to one of a node's addresses, with the headers and the TLS of the definition.
    pub(super) fn outgoing<'a>(
        &'a self,
        node: &Node,
        to: SocketAddr,
        method: &'a Method,
        path: &'a str,
        body: Option<String>,
    ) -> Result<Outgoing<'a>, OpError> {
        let mut headers =
            HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static("application/json"))]);
        let saved = self.saved();
        http_client::add_headers(&mut headers, &self.definition.headers, |name, _| {
            saved.get(name).map_or("", String::as_str).into()
        })?;
        let (host, tls) = (self.host(node), self.tls(node).map_err(OpError::Definite)?);
        Ok(Outgoing {
            to,
            host,
            tls,
            method,
            path,
            headers,
            body,
        })
    }

    /// The authority is read when it is first needed, because a node's `setup` may be what writes it.
    fn tls(&self, node: &Node) -> Result<Option<Arc<rustls::ClientConfig>>, String> {
        let Some(authority) = &self.definition.authority else {
            return Ok(None);
        };
        if self.state.tls.get().is_none() {
            let path = match self.text(authority, &[], node) {
                system if system == tls::SYSTEM => system.into(),
                path => Path::new(&self.definition.placeholders.folder).join(path),
            };
            let config = tls::config(tls::Verify::AuthorityAndName(&path), None)?;
            self.state.tls.get_or_init(|| Arc::new(config));
        }
        Ok(self.state.tls.get().cloned())
    }
}
