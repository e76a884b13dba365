//! A web server for browsing runs and nights. By default only this machine can reach it.
//!
//! - [`server`]: connections and routing. It is read-only, and answers GET and HEAD.
//! - [`url`]: decodes a request, exactly once.
//! - [`safe_open`]: opens files. **Nothing outside the served directory can be reached**: neither by `..` nor by an
//!   absolute path, encoded or not, nor through a link.
//! - [`runs`]: finds runs and nights. [`index`], [`trend`], [`side_by_side`]: the pages.
//! - [`archive`]: streams a run as a tar file.

mod archive;
mod index;
mod runs;
mod safe_open;
pub(crate) mod server;
mod side_by_side;
mod trend;
mod url;
