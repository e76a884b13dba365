//! As much of gRPC as etcd and definitions need: calls on an HTTP/2 connection, whose flow control the caller drives.

use std::net::SocketAddr;

use h2::client::{Builder, ResponseFuture, SendRequest};
use h2::{Ping, PingPong, RecvStream, SendStream};
use http::header::{CONTENT_TYPE, TE};
use http::{HeaderMap, HeaderValue};
use nix::sys::socket::{setsockopt, sockopt};
use percent_encoding::percent_decode_str;
use prost::Message;
use prost::bytes::{Buf, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;

use crate::client_skeleton::{self, OpError};
use crate::tcp;

/// The window of a connection. `h2` also derives from it how many small frames may wait to be read.
pub(crate) const LARGE_WINDOW: u32 = 4 << 20;
/// The longest message that is read.
const MESSAGE_BYTES_MAX: usize = 16 << 20;
/// Before each message: whether it is compressed, and its length.
const PREFIX_BYTES: usize = 5;

/// Why a call has no response.
pub(crate) enum Failure {
    /// The server has ended it with an error.
    Status {
        code: String,
        message: String,
    },
    Broken(OpError),
}

impl From<OpError> for Failure {
    fn from(error: OpError) -> Failure {
        Failure::Broken(error)
    }
}

/// A connection to one node. It is closed when it is dropped.
pub(crate) struct Connection {
    /// The scheme and the authority of its requests.
    origin: String,
    requests: SendRequest<Bytes>,
    pings: Option<PingPong>,
    _io: JoinSet<Result<(), h2::Error>>,
}

impl Connection {
    /// Connects, and waits until the node answers. On each call, it may send `window` bytes more than were read.
    pub(crate) async fn open(at: SocketAddr, window: u32) -> Result<Connection, String> {
        let mut connection = Connection::open_unanswered(at, window).await?;
        // A paused or starting node accepts connections, too. A request to it would have an unknown outcome.
        if let Some(pings) = &mut connection.pings {
            pings
                .ping(Ping::opaque())
                .await
                .map_err(|error| error.to_string())?;
        }
        Ok(connection)
    }

    /// Connects, and does not wait until the node answers.
    pub(crate) async fn open_unanswered(at: SocketAddr, window: u32) -> Result<Connection, String> {
        let opened = async {
            let socket = tcp::connect(at, None).await?;
            // A watch only listens, so it would never notice a node that died behind a partition.
            setsockopt(&socket, sockopt::KeepAlive, &true)?;
            #[cfg(target_os = "linux")]
            setsockopt(&socket, sockopt::TcpKeepIdle, &1)?;
            #[cfg(target_os = "linux")]
            setsockopt(&socket, sockopt::TcpKeepInterval, &1)?;
            Ok::<_, crate::ClientError>(Connection::over(socket, format!("http://{at}"), window).await?)
        };
        opened.await.map_err(|error| error.to_string())
    }

    /// Begins a connection on a stream that is already open.
    pub(crate) async fn over(
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        origin: String,
        window: u32,
    ) -> Result<Connection, h2::Error> {
        let mut builder = Builder::new();
        builder.initial_window_size(window);
        builder.initial_connection_window_size(LARGE_WINDOW);
        let (requests, mut connection) = builder.handshake(stream).await?;
        let pings = connection.ping_pong();
        let mut io = JoinSet::new();
        io.spawn(connection);
        Ok(Connection {
            origin,
            requests,
            pings,
            _io: io,
        })
    }

    /// The connection, unless it is known to have ended.
    pub(crate) async fn if_open(mut self) -> Option<Connection> {
        let ready = std::future::poll_fn(|context| self.requests.poll_ready(context)).await;
        ready.is_ok().then_some(self)
    }

    /// Begins a call of a method, such as `etcdserverpb.KV/Put`. It has no effect before a message is sent.
    pub(crate) fn call(&mut self, method: &str, mut metadata: HeaderMap) -> Result<Call, OpError> {
        metadata.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
        metadata.insert(TE, HeaderValue::from_static("trailers"));
        let mut request = http::Request::post(format!("{}/{method}", self.origin))
            .body(())
            .map_err(not_sent)?;
        *request.headers_mut() = metadata;
        let (response, outgoing) = self.requests.send_request(request, false).map_err(not_sent)?;
        Ok(Call {
            outgoing,
            response,
            incoming: None,
            buffer: BytesMut::new(),
        })
    }

    /// Makes a call with one request and one response.
    pub(crate) async fn unary<R: Message + Default>(
        &mut self,
        method: &str,
        request: &impl Message,
    ) -> Result<R, Failure> {
        let response = self
            .call(method, HeaderMap::new())?
            .only_response(request)
            .await?;
        Ok(R::decode(response).map_err(OpError::unclear)?)
    }
}

/// A call in progress.
pub(crate) struct Call {
    outgoing: SendStream<Bytes>,
    response: ResponseFuture,
    /// None until the headers of the response have come, which a server may send only with its first message.
    incoming: Option<RecvStream>,
    buffer: BytesMut,
}

impl Call {
    /// Queues a message, without waiting for the node. After an error it was certainly not sent.
    pub(crate) fn send(&mut self, message: &impl Message, is_last: bool) -> Result<(), OpError> {
        let body = message.encode_to_vec();
        let length = u32::try_from(body.len()).map_err(not_sent)?;
        let framed = [&[0][..], &length.to_be_bytes(), &body].concat();
        self.outgoing.send_data(framed.into(), is_last).map_err(not_sent)
    }

    /// Sends the only request of a call, and waits for its only response.
    pub(crate) async fn only_response(mut self, request: &impl Message) -> Result<BytesMut, Failure> {
        self.send(request, true)?;
        match (self.receive_bytes().await?, self.receive_bytes().await?) {
            (Some(response), None) => Ok(response),
            _ => Err(OpError::unclear("not exactly one response").into()),
        }
    }

    /// The next message; none if the call has ended well. Only this lets the node send more. Cancelling it loses nothing.
    pub(crate) async fn receive<M: Message + Default>(&mut self) -> Result<Option<M>, Failure> {
        let message = self.receive_bytes().await?.map(M::decode);
        Ok(message.transpose().map_err(OpError::unclear)?)
    }

    async fn receive_bytes(&mut self) -> Result<Option<BytesMut>, Failure> {
        loop {
            if let Some(message) = take_message(&mut self.buffer)? {
                return Ok(Some(message));
            }
            let Some(incoming) = &mut self.incoming else {
                let (head, body) = (&mut self.response).await.map_err(broken)?.into_parts();
                self.incoming = Some(body);
                // A call that is refused at once has its status among the headers.
                if head.headers.contains_key(STATUS) {
                    status(&head.headers)?;
                    return Err(OpError::unclear("a call that ended without a response").into());
                }
                if head.status != http::StatusCode::OK {
                    return Err(OpError::unclear(format!(
                        "HTTP {}, which is no response of gRPC",
                        head.status.as_u16()
                    ))
                    .into());
                }
                continue;
            };
            let Some(data) = incoming.data().await.transpose().map_err(broken)? else {
                let trailers = incoming.trailers().await.map_err(broken)?;
                return status(&trailers.unwrap_or_default()).map(|()| None);
            };
            // This fails only on a stream that has ended, whose data must still be delivered.
            let _ = incoming.flow_control().release_capacity(data.len());
            self.buffer.extend_from_slice(&data);
        }
    }
}

/// Takes the first message out of the buffer, if all of it has come.
fn take_message(buffer: &mut BytesMut) -> Result<Option<BytesMut>, OpError> {
    let Some(&[is_compressed, ref length @ ..]) = buffer.first_chunk::<PREFIX_BYTES>() else {
        return Ok(None);
    };
    let length = u32::from_be_bytes(*length) as usize;
    if is_compressed != 0 || length > MESSAGE_BYTES_MAX {
        return Err(OpError::unclear("a message that is compressed or too long"));
    }
    Ok((buffer.len() >= PREFIX_BYTES + length).then(|| {
        buffer.advance(PREFIX_BYTES);
        buffer.split_to(length)
    }))
}

const STATUS: &str = "grpc-status";

/// How a call ended.
fn status(headers: &HeaderMap) -> Result<(), Failure> {
    let text = |name| {
        headers
            .get(name)
            .map(|value| String::from_utf8_lossy(value.as_bytes()))
    };
    match text(STATUS).as_deref() {
        Some("0") => Ok(()),
        Some(code) => Err(Failure::Status {
            code: code.to_owned(),
            message: percent_decode_str(&text("grpc-message").unwrap_or_default())
                .decode_utf8_lossy()
                .into_owned(),
        }),
        None => Err(OpError::unclear("a response without a gRPC status").into()),
    }
}

fn not_sent(error: impl std::fmt::Display) -> OpError {
    OpError::Definite(client_skeleton::not_sent(error))
}

fn broken(error: h2::Error) -> OpError {
    // The first bytes of another protocol are taken for the length of a frame.
    match error.is_library() && error.reason() == Some(h2::Reason::FRAME_SIZE_ERROR) {
        true => {
            OpError::Indefinite("the answer is not HTTP/2, so this port speaks no gRPC, or wants TLS".into())
        }
        false => OpError::Indefinite(error.to_string()),
    }
}
