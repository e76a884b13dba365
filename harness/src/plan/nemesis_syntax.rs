//! The words of `--nemesis`: `none`, `standard`, `kill:leader`, `kill@broker`.

use partita_generator::faults::PlannedFault;

/// The value of `--nemesis` for no faults.
pub(super) const NONE: &str = "none";

/// The default of `--nemesis`.
pub(super) const DEFAULT: &str = "standard";

/// `kill:leader` is the fault `kill` in the shape `leader`; `kill` is that fault in any shape; `kill@broker` has the shape
/// `@broker`, which is any for that role.
pub(super) fn named(asked: &str) -> (&str, Option<&str>) {
    let (name, shape) = asked.split_at(asked.find([':', '@']).unwrap_or(asked.len()));
    (
        name,
        shape
            .strip_prefix(':')
            .or(Some(shape).filter(|shape| !shape.is_empty())),
    )
}

/// Whether a planned fault is of this name, and of this shape if there is one.
pub(crate) fn is_asked(fault: &PlannedFault, (name, shape): (&str, Option<&str>)) -> bool {
    let fits = |shape: &str| fault.shape == shape || (shape.starts_with('@') && fault.shape.ends_with(shape));
    fault.fault == name && shape.is_none_or(fits)
}
