//! The names of the anomalies of single objects which say that acknowledged data is gone.

pub(crate) const WRITE: &str = "lost write";
pub(crate) const ELEMENT: &str = "lost element";
pub(crate) const VANISHED: &str = "element vanished";
pub(crate) const ITEM: &str = "lost item";
pub(crate) const CHANGE: &str = "lost change";
pub(crate) const INCREMENT: &str = "lost increment";
pub(crate) const CHANGE_OR_REPEAT: &str = "lost or repeated change";

pub(crate) const ALL: [&str; 7] = [
    WRITE,
    ELEMENT,
    VANISHED,
    ITEM,
    CHANGE,
    INCREMENT,
    CHANGE_OR_REPEAT,
];
