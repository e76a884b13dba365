//! Descriptors run out: no connection is accepted, no file opened.

use super::builtin::Builtin;
use super::resource_limit;
use crate::node::Resource;

pub(super) const FILE_DESCRIPTORS: Builtin = Builtin {
    name: "file-descriptors",
    summary: "Lets node processes open no further file descriptors (RLIMIT_NOFILE). A server may exit because of it.",
    nodes_were: "out of file descriptors",
    is_harsh: true,
    inject: |hit| Box::pin(resource_limit::inject(hit, Resource::FileDescriptors)),
    ..Builtin::PLAIN
};
