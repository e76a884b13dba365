//! What the adapters of HTTP/JSON targets share.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};

use crate::ClientError;
use crate::client_skeleton::OpError;

/// An HTTP client with nothing hidden: it neither retries nor follows redirects nor uses a proxy, for any of
/// these would falsify when an operation began and what came of it.
///
/// It gives a connection up after half of the time. Then the request was certainly never sent, which nobody could tell
/// from a missing answer if both ended together; and where it takes so long to connect, there would be no answer in
/// time either.
pub(crate) fn client(timeout: Duration, source: Option<IpAddr>) -> Result<reqwest::Client, ClientError> {
    client_for_tries(timeout, timeout, source)
}

/// The same, for who waits for one try no longer than for so long.
pub(crate) fn client_for_tries(
    patience: Duration,
    timeout: Duration,
    source: Option<IpAddr>,
) -> Result<reqwest::Client, ClientError> {
    Ok(reqwest::Client::builder()
        .timeout(timeout)
        .connect_timeout(patience.min(timeout) / 2)
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none())
        .retry(reqwest::retry::never())
        .pool_max_idle_per_host(1)
        .tcp_nodelay(true)
        .local_address(source)
        .build()?)
}

/// Posts JSON; gives the status code and the body.
pub(crate) async fn post(
    http: &reqwest::Client,
    to: SocketAddr,
    path: &str,
    body: &impl Serialize,
) -> Result<(u16, Vec<u8>), OpError> {
    answer(http.post(format!("http://{to}{path}")).json(body)).await
}

/// The most that an answer may have: more than any value that Partita writes, and less than would hurt it.
const ANSWER_BYTES_MAX: usize = 16 << 20;

/// Sends a request; gives the status code and the body.
pub(crate) async fn answer(request: reqwest::RequestBuilder) -> Result<(u16, Vec<u8>), OpError> {
    send(request).await.map(|answer| (answer.status, answer.body))
}

/// What a server answered.
pub(crate) struct HttpResponse {
    pub(crate) status: u16,
    pub(crate) body: Vec<u8>,
    /// Did it say where its body ends? If not, nobody knows whether that is all of it (RFC 9112, section 6.3).
    pub(crate) is_framed: bool,
}

/// Sends a request.
pub(crate) async fn send(request: reqwest::RequestBuilder) -> Result<HttpResponse, OpError> {
    let mut response = request.send().await.map_err(classify)?;
    let is_framed = response.content_length().is_some()
        || response
            .headers()
            .contains_key(reqwest::header::TRANSFER_ENCODING);
    let mut body = Vec::new();
    while let Some(chunk) = response
        .chunk()
        .await
        .map_err(|error| OpError::Indefinite(explain(&error)))?
    {
        if body.len() + chunk.len() > ANSWER_BYTES_MAX {
            return Err(OpError::Indefinite("an answer without end".into()));
        }
        body.extend_from_slice(&chunk);
    }
    Ok(HttpResponse {
        status: response.status().as_u16(),
        body,
        is_framed,
    })
}

/// Gets or posts something that changes nothing; any trouble is told in words.
pub(crate) async fn ask<T: DeserializeOwned>(request: reqwest::RequestBuilder) -> Result<T, String> {
    let response = request.send().await.map_err(|error| explain(&error))?;
    let status = response.status();
    let body = response.bytes().await.map_err(|error| explain(&error))?;
    if !status.is_success() {
        return Err(format!(
            "HTTP {status}: {}",
            String::from_utf8_lossy(&body).trim()
        ));
    }
    serde_json::from_slice(&body).map_err(|error| format!("an answer that can't be read: {error}"))
}

/// [Asks](ask) with a POST of JSON.
pub(crate) async fn query<T: DeserializeOwned>(
    http: &reqwest::Client,
    to: SocketAddr,
    path: &str,
    body: serde_json::Value,
) -> Result<T, String> {
    ask(http.post(format!("http://{to}{path}")).body(body.to_string())).await
}

/// For `deserialize_with`: tells a member that is null, as a register that was never written, from one that is missing.
pub(crate) fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    member: D,
) -> Result<Option<T>, D::Error> {
    T::deserialize(member).map(Some)
}

/// Without a connection the request was never sent. After any other error it may have been.
fn classify(error: reqwest::Error) -> OpError {
    if error.is_connect() {
        OpError::Definite(explain(&error))
    } else {
        OpError::Indefinite(explain(&error))
    }
}

/// The innermost cause: reqwest's own text names only the address.
fn explain(error: &reqwest::Error) -> String {
    if error.is_timeout() {
        return if error.is_connect() {
            "timed out connecting".into()
        } else {
            "timed out".into()
        };
    }
    let mut cause: &dyn std::error::Error = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    cause.to_string()
}

#[cfg(test)]
pub(crate) mod tests {
    use tokio::io::AsyncReadExt;
    use tokio::net::{TcpListener, TcpSocket, TcpStream};

    use super::*;

    /// Where connections are never made, as behind a partition: nobody accepts those that fill the queue, and the
    /// kernel drops whatever else comes. It lasts as long as what is returned.
    pub(crate) async fn black_hole() -> (SocketAddr, (TcpListener, Vec<TcpStream>)) {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let listener = socket.listen(0).unwrap();
        let at = listener.local_addr().unwrap();
        let mut waiting = Vec::new();
        while let Ok(stream) = tokio::time::timeout(Duration::from_millis(200), TcpStream::connect(at)).await
        {
            waiting.push(stream.unwrap());
            assert!(waiting.len() < 10, "the queue has no end");
        }
        (at, (listener, waiting))
    }

    #[tokio::test]
    async fn what_finds_no_connection_was_certainly_not_sent() {
        let (at, _hole) = black_hole().await;
        let client = client(Duration::from_millis(400), None).unwrap();
        let answer = post(&client, at, "/", &1).await;
        assert!(matches!(answer, Err(OpError::Definite(why)) if why == "timed out connecting"));
    }

    #[tokio::test]
    async fn what_was_sent_and_not_answered_may_have_happened() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let at = listener.local_addr().unwrap();
        let client = client(Duration::from_millis(400), None).unwrap();
        let read = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = [0; 1024];
            assert!(stream.read(&mut request).await.unwrap() > 0);
            stream
        };
        let (answer, _stream) = tokio::join!(post(&client, at, "/", &1), read);
        assert!(matches!(answer, Err(OpError::Indefinite(why)) if why == "timed out"));
    }
}
