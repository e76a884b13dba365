//! Message sequence diagrams, as SVG.
//!
//! Time runs downwards, but not to scale: close events are spread apart, and long silences are shortened. Each lane is
//! a node, styled by its role. Each arrow is a message, and ends in a cross if it was lost. An arrow has a number and
//! one word; the legend below has the full message.
//!
//! - `layout`: the coordinates. `draw`: the SVG.

mod draw;
mod layout;

use partita_stored_run::diagram::Diagram;

/// The diagram as a standalone SVG.
pub fn svg(diagram: &Diagram) -> String {
    draw::svg(diagram, true)
}

/// The SVG without its style sheet, for a page that has it.
pub(crate) fn unstyled(diagram: &Diagram) -> String {
    draw::svg(diagram, false)
}

#[cfg(test)]
mod tests;
