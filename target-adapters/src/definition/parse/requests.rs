//! Parses a request in any protocol, and checks the names in one of gRPC against its `.proto` file.

use std::ops::Range;
use std::path::Path;

use partita_history::Value;
use prost_reflect::DescriptorPool;
use reqwest::Method;

use super::Source;
use crate::definition::call_client::written;
use crate::definition::extract_from_response::{Condition, Pointer};
use crate::definition::reply::ResponseMatcher;
use crate::definition::request::{Location, Protocol, RequestSpec};
use crate::definition::template::Template;
use crate::definition::toml_schema::{self, Command, Matchers, Port, Text};
use crate::definition::toml_values::PortValue;
use crate::definition::{proto_files, proto_messages};

pub(super) const NEEDS_DONE: &str =
    "any line may be an error: say how one that means success begins, as in done = \"OK\"";

/// What `[client]` says about all requests.
#[derive(Clone, Default)]
pub(super) struct Protocols {
    types: Option<DescriptorPool>,
    reply_ends: Vec<String>,
}

/// The keys of a table that describe its request.
#[derive(Default)]
pub(super) struct RequestKeys<'a> {
    pub(super) paths: Vec<(Method, Option<&'a Text>)>,
    pub(super) grpc: Option<&'a Text>,
    pub(super) redis: Option<&'a Command>,
    pub(super) line: Option<&'a Text>,
    pub(super) body: Option<&'a Text>,
    pub(super) port: Option<&'a Port>,
}

/// Collects the keys that describe a request, from a table that has these methods of HTTP and perhaps a `port`.
macro_rules! request_keys {
    ($table:expr, $($key:ident $method:ident),+ $(; $port:ident)?) => {
        super::requests::RequestKeys {
            paths: vec![$((reqwest::Method::$method, $table.$key.as_ref())),+],
            grpc: $table.grpc.as_ref(),
            redis: $table.redis.as_ref(),
            line: $table.line.as_ref(),
            body: $table.body.as_ref(),
            port: None$(.or($table.$port.as_ref()))?,
        }
    };
}
pub(super) use request_keys;

impl RequestKeys<'_> {
    /// How many requests they describe.
    pub(super) fn count(&self) -> usize {
        let others = [self.grpc.is_some(), self.redis.is_some(), self.line.is_some()];
        self.paths
            .iter()
            .map(|it| it.1.is_some())
            .chain(others)
            .filter(|&it| it)
            .count()
    }
}

impl Source<'_> {
    pub(super) fn protocols(&self, client: &toml_schema::Client, folder: &Path) -> Result<Protocols, String> {
        let read = |paths: &toml_schema::Texts| {
            proto_files::read(&Vec::from_iter(paths.all().iter().map(|it| folder.join(it))))
        };
        Ok(Protocols {
            types: client.proto.as_ref().map(|it| self.parse(it, read)).transpose()?,
            reply_ends: client
                .reply_ends
                .as_ref()
                .map_or(vec!["\n".into()], |it| it.all().to_vec()),
        })
    }

    /// The request of these keys, if they describe exactly one.
    pub(super) fn request_spec(
        &self,
        keys: &RequestKeys<'_>,
        words: &[&str],
    ) -> Result<Option<RequestSpec>, String> {
        let http = keys
            .paths
            .iter()
            .find_map(|(method, path)| Some((method, (*path)?)));
        let (protocol, own_words) = match (http, keys.grpc, keys.redis, keys.line) {
            _ if keys.count() != 1 => return Ok(None),
            (Some((method, path)), ..) => (Protocol::Http(method.clone()), vec![self.path(path, words)?]),
            (_, Some(name), ..) => (self.parse(name, |name| self.grpc(name))?, Vec::new()),
            (_, _, Some(command), _) => (Protocol::Redis, self.command(command, words)?),
            (.., line) => {
                let line = line.map(|it| self.template(it, words)).transpose()?;
                (
                    Protocol::Line(self.protocols.reply_ends.clone()),
                    Vec::from_iter(line),
                )
            }
        };
        let body = keys.body.map(|text| {
            let body = self.template(text, words)?;
            self.parse(text, |_| match &protocol {
                Protocol::Http(_) => Ok(body),
                Protocol::Grpc(method) => {
                    proto_messages::request(method, Some(&example(&body))).map(|_| body)
                }
                _ => Err("`redis` and `line` hold the whole request: remove `body`".into()),
            })
        });
        let body = body.transpose()?;
        let port = keys.port.map(|port| {
            self.parse(port, |port| match port {
                PortValue::Number(number) => self.expanded(&number.to_string(), words),
                PortValue::Text(text) if !text.contains('{') && text.parse::<u16>().is_err() => Err(format!(
                    "give a number, or a placeholder such as \"{{{text}_port}}\""
                )),
                PortValue::Text(text) => self.expanded(text, words),
            })
        });
        Ok(Some(RequestSpec {
            protocol,
            words: own_words,
            body,
            port: port.transpose()?,
        }))
    }

    fn grpc(&self, name: &str) -> Result<Protocol, String> {
        let types = self.protocols.types.as_ref();
        let types = types
            .ok_or("`grpc` needs the file that describes the service, as in [client] proto = \"kv.proto\"")?;
        proto_messages::method(types, name).map(Protocol::Grpc)
    }

    /// Checks that the pointer, which stands `at` that position, fits the reply to one of these requests.
    pub(super) fn check_fits(
        &self,
        requests: &[&RequestSpec],
        pointer: &Pointer,
        at: Range<usize>,
        is_for_a_value: bool,
    ) -> Result<(), String> {
        let tried = Vec::from_iter(requests.iter().map(|it| match &it.protocol {
            Protocol::Grpc(method) => proto_messages::check_pointer(method, pointer, is_for_a_value),
            _ => Ok(()),
        }));
        match tried.first() {
            Some(Err(wrong)) if tried.iter().all(Result::is_err) => Err(self.wrong(at, wrong)),
            _ => Ok(()),
        }
    }

    /// Checks that each pointer or condition in these keys fits the reply to one of the requests. Their syntax is checked elsewhere.
    pub(super) fn check_all_fit(
        &self,
        requests: &[&RequestSpec],
        texts: &[&Option<Text>],
        lists: &[&Matchers],
    ) -> Result<(), String> {
        for text in texts.iter().copied().flatten() {
            if let Ok(condition) = Condition::parse(text.get_ref()) {
                self.check_fits(requests, condition.subject(), text.span(), false)?;
            }
        }
        for Matchers(list, at) in lists {
            for matcher in list {
                if let ResponseMatcher::If(condition) = matcher {
                    self.check_fits(requests, condition.subject(), at.clone(), false)?;
                }
            }
        }
        Ok(())
    }
}

/// A body with a value for each placeholder. What may be anything is both a number and base64.
pub(super) fn example(body: &Template) -> String {
    body.fill(|name, form| {
        let value = match name {
            "key" | "client" => "x".into(),
            "local" => Value::Bool(true),
            "value" | "from" | "to" => Value::Int(1),
            _ => Value::Int(1111),
        };
        written(&value, form, Location::Body)
    })
}
