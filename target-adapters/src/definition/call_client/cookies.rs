//! The cookies of one client (RFC 6265).
//!
//! All nodes are one site, as they are behind a load balancer that ends TLS. So `Domain` and `Secure` are ignored. Faults skew
//! the servers' clocks, so `Expires` counts from the `Date` of its response, if that has one.

use std::cmp::Reverse;
use std::time::{Duration, Instant};

use cookie::time::OffsetDateTime;
use percent_encoding::percent_decode_str;
use reqwest::header::{DATE, HeaderMap, HeaderValue, SET_COOKIE};

use crate::definition::reply::without_query;

/// A client's cookies. The ones with longer paths come first.
#[derive(Default)]
pub(super) struct Cookies(Vec<Cookie>);

struct Cookie {
    name: String,
    value: String,
    path: String,
    expires: Option<Instant>,
}

/// When a response was sent, by its server's clock. `Date` is written as `Expires` is.
fn sent(headers: &HeaderMap) -> OffsetDateTime {
    let date = || {
        cookie::Cookie::parse(format!("date=; Expires={}", headers.get(DATE)?.to_str().ok()?))
            .ok()?
            .expires_datetime()
    };
    date().unwrap_or_else(OffsetDateTime::now_utc)
}

impl Cookie {
    fn is_alive(&self) -> bool {
        self.expires.is_none_or(|it| Instant::now() < it)
    }
}

impl Cookies {
    /// Takes the cookies of the response to a request for this path.
    pub(super) fn keep(&mut self, asked: &str, headers: &HeaderMap) {
        let folder = without_query(asked).rsplit_once('/').map(|(folder, _)| folder);
        let folder = folder.filter(|it| !it.is_empty()).unwrap_or("/");
        for line in headers.get_all(SET_COOKIE) {
            let line = String::from_utf8_lossy(line.as_bytes());
            let Ok(parsed) = cookie::Cookie::parse(line) else {
                continue;
            };
            let life = parsed
                .max_age()
                .or_else(|| Some(parsed.expires_datetime()? - sent(headers)));
            let expires =
                life.and_then(|it| Instant::now().checked_add(Duration::try_from(it).unwrap_or_default()));
            let path = parsed.path().filter(|it| it.starts_with('/')).unwrap_or(folder);
            let [name, value, path] = [parsed.name(), parsed.value(), path].map(str::to_owned);
            self.0
                .retain(|it| it.is_alive() && (it.name != name || it.path != path));
            self.0.push(Cookie {
                name,
                value,
                path,
                expires,
            });
        }
        self.0.sort_by_key(|it| Reverse(it.path.len()));
    }

    /// The header `Cookie` of a request for this path.
    pub(super) fn header(&self, asked: &str) -> Option<HeaderValue> {
        let sent = self.0.iter().filter(|it| it.is_alive()).filter(|it| {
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
        let cookie = self.0.iter().find(|it| it.name == name && it.is_alive())?;
        let decoded = percent_decode_str(cookie.value.trim_matches('"'));
        Some(decoded.decode_utf8_lossy().into_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cookie_lasts_as_long_as_its_server_says() {
        for (attributes, seconds) in [
            ("Path=/", None),
            ("Max-Age=600; Expires=Thu, 01 Jan 1970 00:00:00 GMT", Some(600)),
            ("Max-Age=-1", Some(0)),
            ("Expires=Wed, 01 Jan 2025 12:00:00 GMT", Some(0)),
            ("expires=Thu, 02-Jan-2025 13:00:00 GMT", Some(3_600)),
        ] {
            let headers = [
                (DATE, "Thu, 02 Jan 2025 12:00:00 GMT".into()),
                (SET_COOKIE, format!("a=b; {attributes}")),
            ];
            let (mut cookies, before) = (Cookies::default(), Instant::now());
            cookies.keep(
                "/",
                &headers
                    .into_iter()
                    .map(|(name, it)| (name, it.parse().unwrap()))
                    .collect(),
            );
            let minutes = cookies.0[0].expires.map(|it| (it - before).as_secs() / 60);
            assert_eq!(minutes, seconds.map(|it| it / 60), "{attributes}");
            assert_eq!(cookies.header("/").is_some(), seconds != Some(0), "{attributes}");
        }
    }
}
