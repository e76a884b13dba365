//! TCP helpers for adapters that implement their system's wire protocol.

use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};

use tokio::net::{TcpSocket, TcpStream};

/// The address of `HOST:PORT`, and the host if it is a name. Of several addresses, the first of IPv4 is taken: servers that
/// are reached as `localhost` often listen on no other.
///
/// # Errors
/// When it has another form, or the name is unknown.
pub fn resolve(text: &str) -> Result<(SocketAddr, Option<String>), String> {
    if let Ok(address) = text.parse() {
        return Ok((address, None));
    }
    let parts = text
        .rsplit_once(':')
        .and_then(|(host, port)| Some((host, port.parse::<u16>().ok()?)));
    let is_name = |host: &str| !host.is_empty() && !host.contains([':', '/', '@', ' ']);
    let Some((host, port)) = parts.filter(|(host, _)| is_name(host)) else {
        return Err("expected a host and a port, as in 127.0.0.1:2379 or db.example.com:5432".into());
    };
    let unknown =
        |why: String| format!("the host `{host}` is unknown ({why}): check its name, or give its IP address");
    let all = (host, port)
        .to_socket_addrs()
        .map_err(|error| unknown(error.to_string()))?;
    let address = all
        .min_by_key(SocketAddr::is_ipv6)
        .ok_or_else(|| unknown("it has no address".into()))?;
    Ok((address, Some(host.to_owned())))
}

/// Connects to `at`, from `source` if given, with Nagle's algorithm off.
pub(crate) async fn connect(at: SocketAddr, source: Option<IpAddr>) -> io::Result<TcpStream> {
    let socket = match at {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    if let Some(source) = source {
        socket.bind((source, 0).into())?;
    }
    let stream = socket.connect(at).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Whether the server has closed an idle connection. Between requests there is nothing to read but the end of the stream.
pub(crate) fn is_closed(stream: &TcpStream) -> bool {
    !matches!(stream.try_read(&mut [0]), Err(error) if error.kind() == io::ErrorKind::WouldBlock)
}

/// The error for bytes that break the protocol.
pub(crate) fn malformed(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}

/// Why the bytes received so far are not a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ParseError {
    /// The rest has not arrived yet.
    Incomplete,
    /// No further bytes can make them one.
    Malformed,
}

/// The first `length` bytes, which must be followed by CRLF, and what comes after that.
pub(crate) fn split_payload(bytes: &[u8], length: usize) -> Result<(&[u8], &[u8]), ParseError> {
    let (payload, rest) = bytes.split_at_checked(length).ok_or(ParseError::Incomplete)?;
    match rest.split_at_checked(2).ok_or(ParseError::Incomplete)? {
        (b"\r\n", rest) => Ok((payload, rest)),
        _ => Err(ParseError::Malformed),
    }
}

#[cfg(test)]
pub(crate) mod tests {
    //! Real servers on loopback, for the tests of what they answer.

    use std::path::{Path, PathBuf};
    use std::process::{Child, Command, Stdio};
    use std::sync::Mutex;
    use std::time::Duration;

    use tokio::time::{Instant, sleep};

    use super::*;
    use crate::Node;

    /// The program of this name on the search path, or where its package puts it; the environment may name another, by
    /// which the tests run with another release: `PARTITA_TEST_NATS_SERVER=/path/to/nats-server`. If there is none, the
    /// test is reported as skipped, or fails if tools are required.
    pub(crate) fn program(name: &str, packaged: &str, package: &str) -> Option<PathBuf> {
        let variable = format!("PARTITA_TEST_{}", name.to_uppercase().replace(['-', '.'], "_"));
        let named = std::env::var_os(variable).map(PathBuf::from);
        let found = named
            .into_iter()
            .chain([packaged.into()])
            .chain(which::which(name))
            .find(|path| path.is_file());
        partita_skip::skip_without(&format!("{name} (apt-get install {package})"), found.is_some());
        found
    }

    /// A program that runs, and is killed when it is dropped.
    pub(crate) struct Process(Child);

    impl Process {
        pub(crate) fn start(program: &Path, arguments: &[&str], folder: &Path) -> Process {
            let mut command = Command::new(program);
            command.args(arguments).current_dir(folder);
            command
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .stderr(Stdio::null());
            Process(command.spawn().unwrap())
        }

        pub(crate) fn signal(&self, signal: nix::sys::signal::Signal) {
            let pid = nix::unistd::Pid::from_raw(self.0.id().try_into().unwrap());
            nix::sys::signal::kill(pid, signal).unwrap();
        }
    }

    impl Drop for Process {
        fn drop(&mut self) {
            let _ = self.0.kill();
            let _ = self.0.wait();
        }
    }

    /// Nobody listens there, and nobody else is given it while this process runs: a socket keeps it, which does not
    /// listen, so that a server can.
    pub(crate) fn free_address() -> SocketAddr {
        static KEPT: Mutex<Vec<TcpSocket>> = Mutex::new(Vec::new());
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_reuseaddr(true).unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let address = socket.local_addr().unwrap();
        KEPT.lock().unwrap().push(socket);
        address
    }

    /// Waits until somebody listens there.
    pub(crate) async fn listens(at: SocketAddr) {
        let deadline = Instant::now() + partita_skip::wait_limit();
        while let Err(error) = connect(at, None).await {
            assert!(Instant::now() < deadline, "{at}: {error}");
            sleep(Duration::from_millis(50)).await;
        }
    }

    /// A node whose every address is this.
    pub(crate) fn node_at(at: SocketAddr) -> Node {
        Node {
            name: "n1".into(),
            peer_listen: at,
            client_listen: at,
            peer: at,
            client: at,
            control: at,
        }
    }
}
