//! The HTTP server: connections, routing and headers.

use std::convert::Infallible;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::header::{self, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use maud::html;
use partita_secrets::Secrets;
use partita_stored_run::RunFile;
use partita_stored_run::secrets;
use rustix::fs::FileType;
use sha2::{Digest as _, Sha256};
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, mpsc};

use super::find_runs::{RunIndex, has_runs, is_in_store, is_run};
use super::url::{decode, encode, form};
use super::{index_page, side_by_side};
use crate::os::safe_open::{Entry, entries, open_beneath, open_directory};
use crate::os::tar_archive;

/// How long a client may take to send a request.
const IDLE: Duration = Duration::from_secs(60);
/// Connections at a time.
const CONNECTIONS: usize = 64;
/// How much of a file is sent at a time, in bytes.
const CHUNK: usize = 64 << 10;
/// Reports embed their style and script, and load nothing.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; img-src data:; \
                      form-action 'self'; frame-ancestors 'none'; base-uri 'none'";

type Body = UnsyncBoxBody<Bytes, io::Error>;
type Response = hyper::Response<Body>;

/// What is served.
struct Site {
    runs: RunIndex,
    /// The path of the served directory.
    folder: PathBuf,
    /// The first part of every path. Other users of the machine can reach the port, but don't know this.
    token: String,
}

/// Serves the runs in `folder`, which is open as `root`, until it is ended from outside.
pub(crate) async fn serve(listener: TcpListener, root: File, folder: PathBuf, token: String) {
    let runs = RunIndex::new(root);
    let site = Arc::new(Site { runs, folder, token });
    let local = listener
        .local_addr()
        .is_ok_and(|address| address.ip().is_loopback());
    let places = Arc::new(Semaphore::new(CONNECTIONS));
    loop {
        let Ok(place) = Arc::clone(&places).acquire_owned().await else {
            return;
        };
        let Ok((stream, _)) = listener.accept().await else {
            tokio::time::sleep(Duration::from_millis(100)).await;
            continue;
        };
        let site = Arc::clone(&site);
        tokio::spawn(async move {
            let service = service_fn(|request| answer(Arc::clone(&site), local, request));
            // A client that disconnects is not an error.
            let _ = http1::Builder::new()
                .timer(TokioTimer::new())
                .header_read_timeout(IDLE)
                .serve_connection(TokioIo::new(stream), service)
                .await;
            drop(place);
        });
    }
}

async fn answer(
    site: Arc<Site>,
    local: bool,
    request: hyper::Request<Incoming>,
) -> Result<Response, Infallible> {
    // Guards against DNS rebinding.
    let host = request
        .headers()
        .get(header::HOST)
        .and_then(|host| host.to_str().ok());
    let mut response = if local && !host.is_some_and(is_local) {
        refuse(StatusCode::FORBIDDEN, "this server only answers this machine")
    } else if ![Method::GET, Method::HEAD].contains(request.method()) {
        refuse(StatusCode::METHOD_NOT_ALLOWED, "this server is read-only")
    } else {
        let (path, query) = (
            request.uri().path().to_owned(),
            request.uri().query().map(str::to_owned),
        );
        let found = tokio::task::spawn_blocking(move || find(&site, &path, query.as_deref().unwrap_or("")));
        let broke = |_| refuse(StatusCode::INTERNAL_SERVER_ERROR, "this page failed");
        found.await.unwrap_or_else(broke)
    };
    for (name, value) in [
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "no-referrer"),
        (header::CACHE_CONTROL, "no-store"),
    ] {
        response
            .headers_mut()
            .insert(name, HeaderValue::from_static(value));
    }
    Ok(response)
}

/// Whether a Host header names the loopback interface, with or without a port.
fn is_local(host: &str) -> bool {
    let name = match host.strip_prefix('[') {
        Some(rest) => rest.split(']').next().unwrap_or_default(),
        None => host.split(':').next().unwrap_or_default(),
    };
    name == "localhost"
        || name
            .parse::<std::net::IpAddr>()
            .is_ok_and(|address| address.is_loopback())
}

fn find(site: &Site, path: &str, query: &str) -> Response {
    let (token, path) = path.split_at_checked(1 + site.token.len()).unwrap_or_default();
    // Digests are compared, so that the time of a refusal says nothing of the token.
    if Sha256::digest(token) != Sha256::digest(format!("/{}", site.token)) {
        return refuse(
            StatusCode::FORBIDDEN,
            "open the whole address that `partita serve` has printed",
        );
    }
    // Only links have this, since the quotes in a page's text are escaped.
    let html = |page: String| {
        whole(
            StatusCode::OK,
            "text/html; charset=utf-8",
            partita_secrets::hide(&page).replace("=\"/", &format!("=\"{token}/")),
        )
    };
    let runs = &site.runs;
    let nothing = || refuse(StatusCode::NOT_FOUND, "there is no such page");
    let Some(path) = decode(path) else {
        return nothing();
    };
    let form = form(query);
    if path.is_empty() || path == "/" {
        return html(index_page::page(runs, &form));
    }
    if path == "/compare" {
        let row = |name: &str| {
            let path = form.get(name)?;
            is_run(&runs.root, path).then(|| runs.row(path.clone()))
        };
        return match (row("a"), row("b")) {
            (Some(a), Some(b)) => html(side_by_side::page(&a, &b, |row| runs.latency(row))),
            _ => refuse(StatusCode::NOT_FOUND, "choose a run a and a run b"),
        };
    }
    if let Some(name) = path
        .strip_prefix("/archive/")
        .and_then(|name| name.strip_suffix(".tar"))
    {
        let directory = is_run(&runs.root, name).then(|| open_directory(&runs.root, name));
        return directory.flatten().map_or_else(nothing, |directory| {
            let secrets = secrets::within(&site.folder.join(name));
            let name = name.rsplit('/').next().unwrap_or(name).to_owned();
            streamed("application/x-tar", move |out| {
                tar_archive::write(&directory, &name, &secrets, out)
            })
        });
    }
    let Some(path) = path.strip_prefix("/files/") else {
        return nothing();
    };
    match open_beneath(&runs.root, path) {
        Ok(Entry::Directory(directory)) => listing(&directory, path).map_or_else(|_| nothing(), html),
        Ok(Entry::File(file)) => {
            let secrets = secrets_of(&site.folder, path);
            streamed(kind(&runs.root, path), move |out| {
                io::copy(&mut secrets::masked(&secrets, &file)?, out).map(drop)
            })
        }
        Err(_) => nothing(),
    }
}

/// The secrets of the run that has this file, or else of the runs beside the file.
fn secrets_of(served: &Path, file: &str) -> Secrets {
    let folders = Vec::from_iter(Path::new(file).ancestors().skip(1).map(|it| served.join(it)));
    // The outermost, since a node may imitate a run.
    let run = folders.iter().rfind(|it| partita_stored_run::looks_like_run(it));
    secrets::within(run.or(folders.first()).map_or(served, |it| it))
}

/// The content type. Only our own reports are HTML; a file that a node wrote is text, whatever its name.
fn kind(root: &File, path: &str) -> &'static str {
    if is_page(root, path) && path.ends_with(".svg") {
        "image/svg+xml"
    } else if is_page(root, path) {
        "text/html; charset=utf-8"
    } else if path.ends_with(".gz") {
        "application/gzip"
    } else if path.ends_with(".zst") {
        "application/zstd"
    } else {
        "text/plain; charset=utf-8"
    }
}

/// Whether a path is the report of a run or the page of a matrix run, where Partita puts them. Nodes write only further
/// down, where they could imitate a run.
fn is_page(root: &File, path: &str) -> bool {
    let (home, name) = path.rsplit_once('/').unwrap_or(("", path));
    let parts: Vec<&str> = home.split('/').collect();
    let matrix_around = match parts.as_slice() {
        [_] => None,
        ["runs", _] => Some(""),
        [matrix, "runs", _] => Some(*matrix),
        [_, _] => {
            return [RunFile::Report.name(), RunFile::MaelstromMessages.name()].contains(&name)
                && is_in_store(root, home);
        }
        _ => return false,
    };
    match name {
        _ if name == RunFile::Report.name() => {
            is_run(root, home) && matrix_around.is_none_or(|matrix| has_runs(root, matrix))
        }
        "index.html" => has_runs(root, home) && matrix_around.is_none(),
        _ => false,
    }
}

/// The files of a directory.
fn listing(directory: &File, path: &str) -> io::Result<String> {
    let path = path.trim_end_matches('/');
    let item = |(name, kind): (OsString, FileType)| {
        let slash = match kind {
            FileType::Directory => "/",
            FileType::RegularFile => "",
            _ => return None,
        };
        let name = name.into_string().ok()? + slash;
        // The path of the root is empty.
        let link = encode(format!("{path}/{name}").trim_start_matches('/'));
        Some(html! { li { a href={ "/files/" (link) } { (name) } } })
    };
    let items = entries(directory)?.into_iter().filter_map(item);
    let main = html! {
        main {
            h1 { (path) }
            p { a href="/" { "All runs" } }
            ul { @for item in items { (item) } }
        }
    };
    Ok(crate::text::html::page(path, &main))
}

fn refuse(status: StatusCode, why: &str) -> Response {
    whole(status, "text/plain; charset=utf-8", format!("{why}\n"))
}

fn whole(status: StatusCode, kind: &'static str, text: String) -> Response {
    let body = Full::new(Bytes::from(text)).map_err(|never| match never {});
    response(status, kind, body.boxed_unsync())
}

fn response(status: StatusCode, kind: &'static str, body: Body) -> Response {
    let mut response = hyper::Response::new(body);
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
    response
}

/// A body that is sent while it is written. An error breaks the connection, so that a client can't mistake a part for
/// the whole.
fn streamed(
    kind: &'static str,
    make: impl FnOnce(&mut io::BufWriter<Chunks>) -> io::Result<()> + Send + 'static,
) -> Response {
    let (sender, receiver) = mpsc::channel(4);
    tokio::task::spawn_blocking(move || {
        let mut out = io::BufWriter::with_capacity(CHUNK, Chunks(sender.clone()));
        if let Err(error) = make(&mut out).and_then(|()| out.flush()) {
            // The client may be gone.
            let _ = sender.blocking_send(Err(error));
        }
    });
    let chunks = stream::unfold(receiver, |mut receiver| async move {
        let chunk: io::Result<Bytes> = receiver.recv().await?;
        Some((chunk.map(Frame::data), receiver))
    });
    response(StatusCode::OK, kind, StreamBody::new(chunks).boxed_unsync())
}

/// Sends what is written to it.
struct Chunks(mpsc::Sender<io::Result<Bytes>>);

impl Write for Chunks {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let sent = self.0.blocking_send(Ok(Bytes::copy_from_slice(bytes)));
        sent.map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_host_names_are_recognised() {
        for good in [
            "localhost",
            "localhost:8642",
            "127.0.0.1:1",
            "[::1]:8642",
            "127.9.9.9",
        ] {
            assert!(is_local(good), "{good}");
        }
        for bad in [
            "evil.example",
            "evil.example:8642",
            "10.0.0.1",
            "localhost.evil.example",
            "",
        ] {
            assert!(!is_local(bad), "{bad}");
        }
    }

    #[test]
    fn node_files_are_never_served_as_html() {
        let home = tempfile::tempdir().unwrap();
        let make = |directory: &str, name: &str| {
            let directory = home.path().join(directory);
            std::fs::create_dir_all(&directory).unwrap();
            std::fs::write(directory.join(name), "").unwrap();
        };
        make("a", "plan.toml");
        make("night", "night.json");
        make("night/runs/a", "plan.toml");
        make("echo/b", "plan.toml");
        make("echo/b/node-logs", "n1.log");
        // Whatever a node makes.
        make("a/nodes/node-logs", "n1.log");
        for hostile in ["a/nodes", "a/nodes/n1/data", "a/nodes/n1/data/runs/b"] {
            make(hostile, "plan.toml");
            make(hostile, "night.json");
        }
        let root = File::open(home.path()).unwrap();
        for page in [
            "a/report.html",
            "night/index.html",
            "night/runs/a/report.html",
            "echo/b/report.html",
        ] {
            assert_eq!(kind(&root, page), "text/html; charset=utf-8", "{page}");
        }
        assert_eq!(kind(&root, "echo/b/messages.svg"), "image/svg+xml");
        for text in [
            "a/nodes/report.html",
            "a/nodes/messages.svg",
            "a/nodes/n1/node.log",
            "a/nodes/n1/data/report.html",
            "a/nodes/n1/data/index.html",
            "a/nodes/n1/data/runs/b/report.html",
            "a/index.html",
            "a/evil.html",
            "a/evil.svg",
            "a/report.html.txt",
            "night/report.html",
            "none/report.html",
        ] {
            assert_eq!(kind(&root, text), "text/plain; charset=utf-8", "{text}");
        }
    }
}
