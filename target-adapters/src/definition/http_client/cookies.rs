//! The cookies of one client (RFC 6265).
//!
//! All nodes are one site, as they are behind a load balancer that ends TLS. So `Domain` and `Secure` are ignored. No clock is
//! asked, since faults skew the servers' clocks: a cookie stays until a response deletes it.

use std::cmp::Reverse;

use percent_encoding::percent_decode_str;
use reqwest::header::{HeaderMap, HeaderValue, SET_COOKIE};

/// The years by which servers say that a cookie has expired.
const LONG_AGO: std::ops::Range<u16> = 1600..2020;

/// Those with longer paths come first.
#[derive(Default)]
pub(super) struct Cookies(Vec<Cookie>);

struct Cookie {
    name: String,
    value: String,
    path: String,
}

pub(super) fn without_query(path: &str) -> &str {
    path.split(['?', '#']).next().unwrap_or_default()
}

impl Cookies {
    /// Takes the cookies of the response to a request for this path.
    pub(super) fn keep(&mut self, asked: &str, headers: &HeaderMap) {
        let folder = without_query(asked).rsplit_once('/').map(|(folder, _)| folder);
        let folder = folder.filter(|it| !it.is_empty()).unwrap_or("/");
        for line in headers.get_all(SET_COOKIE) {
            let line = String::from_utf8_lossy(line.as_bytes());
            let mut parts = line.split(';').map(|part| part.split_once('='));
            let Some((name, value)) = parts.next().flatten() else {
                continue;
            };
            let attribute = |wanted: &str| {
                let found = parts
                    .clone()
                    .flatten()
                    .rfind(|(name, _)| name.trim().eq_ignore_ascii_case(wanted));
                found.map(|(_, value)| value.trim())
            };
            let is_past = |date: &str| {
                date.split([' ', '-'])
                    .any(|word| word.parse::<u16>().is_ok_and(|year| LONG_AGO.contains(&year)))
            };
            let is_deleted = match attribute("max-age").and_then(|age| age.parse::<i64>().ok()) {
                Some(age) => age <= 0,
                None => attribute("expires").is_some_and(is_past),
            };
            let path = attribute("path")
                .filter(|it| it.starts_with('/'))
                .unwrap_or(folder);
            let [name, value, path] = [name, value, path].map(|it| it.trim().to_owned());
            self.0.retain(|it| it.name != name || it.path != path);
            if !is_deleted {
                self.0.push(Cookie { name, value, path });
            }
        }
        self.0.sort_by_key(|it| Reverse(it.path.len()));
    }

    /// The header `Cookie` of a request for this path.
    pub(super) fn header(&self, asked: &str) -> Option<HeaderValue> {
        let sent = self.0.iter().filter(|it| {
            let rest = without_query(asked).strip_prefix(it.path.as_str());
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/') || it.path.ends_with('/'))
        });
        let line = Vec::from_iter(sent.map(|it| format!("{}={}", it.name, it.value))).join("; ");
        HeaderValue::from_bytes(line.as_bytes())
            .ok()
            .filter(|it| !it.is_empty())
    }

    /// A value without its percent-encoding, as a page's script would copy it into a request.
    pub(super) fn value(&self, name: &str) -> Option<String> {
        let cookie = self.0.iter().find(|it| it.name == name)?;
        let decoded = percent_decode_str(cookie.value.trim_matches('"'));
        Some(decoded.decode_utf8_lossy().into_owned())
    }
}
