//! A web server for browsing runs and matrix runs. By default only this machine can reach it.
//!
//! - [`server`]: connections and routing. It is read-only, and answers GET and HEAD.
//! - [`url`]: decodes a request, exactly once.
//! - [`find_runs`]: finds runs and matrix runs. [`index_page`], [`trend`], [`side_by_side`]: the pages.
//!
//! Files are opened through [`crate::os::safe_open`], so **nothing outside the served directory can be reached**: neither by `..` nor by
//! an absolute path, encoded or not, nor through a link.

mod find_runs;
mod index_page;
pub(crate) mod server;
mod side_by_side;
mod trend;
mod url;
