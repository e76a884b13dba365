//! Runs and nights in a browser. Only this machine can read them unless told otherwise.
//!
//! - [`server`]: connections, and which page a request is for. Read only: it answers GET and HEAD.
//! - [`url`]: what a request asks for: decoded once, and never trusted.
//! - [`safe_open`]: from there to files. **Nothing outside the directory that is served can be reached**: neither by `..`
//!   nor by an absolute path, encoded or not, nor through a link.
//! - [`runs`]: what there is, as rows. [`index`], [`trend`], [`side_by_side`]: the pages.
//! - [`archive`]: a run as a tar file, while it is read.

mod archive;
mod index;
mod runs;
mod safe_open;
pub(crate) mod server;
mod side_by_side;
mod trend;
mod url;
