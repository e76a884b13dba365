//! `partita serve [DIR]`: browse runs and matrix runs.

use std::fs::File;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::Context;
use partita_checker::Verdict;
use partita_stored_run::RunFile;

use super::{Failure, print, say};
use crate::serve::server;
use crate::verdict::failure::usage;

/// Arguments of `serve`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The folder of runs and matrix runs
    #[arg(default_value = "runs")]
    dir: PathBuf,
    /// The address to listen on; whoever knows the URL that is printed can read the runs
    #[arg(long, default_value = "127.0.0.1:8642")]
    listen: SocketAddr,
}

pub(super) fn main(arguments: &Arguments) -> Result<Verdict, Failure> {
    serve(&arguments.dir, arguments.listen)
}

/// Serves a folder until Ctrl-C.
pub(super) fn serve(dir: &Path, listen: SocketAddr) -> Result<Verdict, Failure> {
    let root = Some(dir).filter(|dir| dir.is_dir());
    let root = root.and_then(|dir| File::open(dir).ok()).ok_or_else(|| {
        let dir = dir.display();
        usage!("`{dir}` is not a readable directory")
    })?;
    if RunFile::Verdict.of(dir).is_file() {
        say("this is one run: open its report.html, or serve its parent directory");
    }
    let runtime = crate::os::runtime::start(2, "the server")?;
    runtime.block_on(async {
        let listener = tokio::net::TcpListener::bind(listen)
            .await
            .with_context(|| format!("can't listen on {listen}"))
            .map_err(Failure::Usage)?;
        let address = listener.local_addr().context("the server's address is unknown")?;
        if !address.ip().is_loopback() {
            say("warning: this is not a loopback address, and the connection is not encrypted");
        }
        let draw = || getrandom::u64().context("can't draw a token");
        let token = format!("{:016x}{:016x}", draw()?, draw()?);
        print(&format!("http://{address}/{token}/\n"));
        tokio::select! {
            () = server::serve(listener, root, dir.to_owned(), token) => {}
            interrupted = tokio::signal::ctrl_c() => interrupted.context("can't listen for signals")?,
        }
        Ok(Verdict::Valid)
    })
}
