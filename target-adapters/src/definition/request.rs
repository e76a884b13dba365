//! A request of a definition, in any of its protocols.

use std::borrow::Cow;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

use prost_reflect::MethodDescriptor;
use reqwest::Method;
use reqwest::header::HeaderMap;
use rustls::ClientConfig;

use super::template::{Encoding, Template};
use crate::client_skeleton::{OpError, not_sent};

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Protocol {
    Http(Method),
    Grpc(MethodDescriptor),
    Redis,
    /// A line of text, and the texts that end its reply.
    Line(Vec<String>),
}

/// A request with placeholders.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct RequestSpec {
    pub(super) protocol: Protocol,
    /// The words of a command of Redis, or else one: the line, or the path. That begins with `/`, so that it can't leave the node.
    pub(super) words: Vec<Template>,
    pub(super) body: Option<Template>,
    /// The node's port that takes it, if not that for clients.
    pub(super) port: Option<Template>,
}

/// A request whose placeholders are filled with values.
#[derive(Clone)]
pub(super) struct Filled<'a> {
    pub(super) protocol: &'a Protocol,
    pub(super) words: Vec<String>,
    pub(super) body: Option<String>,
}

/// Where a value is filled in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Location {
    /// In a path, a value is percent-encoded text.
    Path,
    /// In a body, a value is JSON.
    Body,
    /// In a header, a value is text.
    Header,
}

impl RequestSpec {
    pub(super) fn templates(&self) -> impl Iterator<Item = &Template> {
        self.words.iter().chain(&self.body)
    }

    pub(super) fn has(&self, placeholder: &str) -> bool {
        self.templates().any(|it| it.has(placeholder))
    }

    pub(super) fn is_http(&self) -> bool {
        matches!(self.protocol, Protocol::Http(_))
    }

    pub(super) fn is_get(&self) -> bool {
        self.protocol == Protocol::Http(Method::GET)
    }

    /// The part that is written as JSON: the body, or a line that looks like that.
    pub(super) fn json(&self) -> Option<&Template> {
        match self.protocol {
            Protocol::Line(_) => self.words.first().filter(|it| it.looks_like_json()),
            _ => self.body.as_ref(),
        }
    }

    /// `in_body` says how the values of the body are written.
    pub(super) fn fill<'a>(
        &self,
        in_body: Location,
        value: impl Fn(&str, Encoding, Location) -> Cow<'a, str>,
    ) -> Result<Filled<'_>, OpError> {
        let in_words = match self.protocol {
            Protocol::Http(_) => Location::Path,
            _ if self.json().is_some() => Location::Body,
            _ => Location::Header,
        };
        let fill = |template: &Template, location| template.fill(|name, form| value(name, form, location));
        let words = Vec::from_iter(self.words.iter().map(|it| fill(it, in_words)));
        if let (Protocol::Line(_), [line], [template]) = (&self.protocol, &words[..], &self.words[..]) {
            let breaks = |text: &str| text.matches(['\r', '\n']).count();
            // The rest of the value would be a request of its own.
            if breaks(line) != breaks(&template.fill(|_, _| "".into())) {
                return Err(OpError::Definite(not_sent("a value has a line break")));
            }
        }
        Ok(Filled {
            protocol: &self.protocol,
            words,
            body: self.body.as_ref().map(|it| fill(it, in_body)),
        })
    }
}

impl Filled<'_> {
    /// The path of an HTTP request.
    pub(super) fn path(&self) -> &str {
        self.words.first().map_or("", String::as_str)
    }
}

/// On one line.
impl fmt::Display for Filled<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let method = match self.protocol {
            Protocol::Http(method) => method.as_str(),
            Protocol::Grpc(method) => method.name(),
            Protocol::Redis | Protocol::Line(_) => "",
        };
        let parts = [method]
            .into_iter()
            .chain(self.words.iter().chain(&self.body).map(String::as_str));
        f.write_str(&Vec::from_iter(parts.flat_map(str::split_whitespace)).join(" "))
    }
}

/// A request, and where it goes.
pub(super) struct Outgoing<'a> {
    pub(super) to: SocketAddr,
    /// The host name by which the user gave that address.
    pub(super) host: Option<&'a str>,
    pub(super) tls: Option<Arc<ClientConfig>>,
    /// Only HTTP and gRPC send them.
    pub(super) headers: HeaderMap,
    pub(super) request: Filled<'a>,
}
