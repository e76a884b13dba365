//! A web server for browsing runs and nights. By default only this machine can reach it.
//!
//! - [`server`]: connections and routing. It is read-only, and answers GET and HEAD.
//! - [`url`]: decodes a request, exactly once.
//! - [`safe_open`]: opens files. **Nothing outside the served directory can be reached**: neither by `..` nor by an
//!   absolute path, encoded or not, nor through a link.
//! - [`find_runs`]: finds runs and nights. [`index_page`], [`trend`], [`side_by_side`]: the pages.
//! - [`tar_download`]: streams a run as a tar file.

mod find_runs;
mod index_page;
mod safe_open;
pub(crate) mod server;
mod side_by_side;
pub(crate) mod tar_download;
mod trend;
mod url;
