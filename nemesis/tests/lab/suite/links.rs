//! What is done to links.

use super::{need_netns, need_root, need_tools, need_user_namespaces};
use crate::subprocess::{Theatre, Who};

pub(super) fn as_root() -> Result<(), String> {
    need_netns()?;
    by_the_switch(Who::Self_);
    Ok(())
}

pub(super) fn as_user() -> Result<(), String> {
    need_root()?;
    need_user_namespaces(Who::Nobody)?;
    for output in by_the_switch(Who::Nobody) {
        assert!(output.contains("without root, in a user namespace"));
    }
    Ok(())
}

/// Plays both scenes side by side, and returns what they printed.
fn by_the_switch(who: Who) -> [String; 2] {
    let theatre = Theatre::open();
    let begun = ["cut-links", "spoil-links"].map(|name| theatre.scene(who, name, "switch"));
    begun.map(|mut scene| {
        scene.succeed();
        scene.output()
    })
}

pub(super) fn behind_a_proxy() -> Result<(), String> {
    Theatre::open()
        .scene(Who::Self_, "spoil-links", "proxy")
        .succeed();
    Ok(())
}

pub(super) fn by_filters() -> Result<(), String> {
    need_tools()?;
    need_netns()?;
    Theatre::open()
        .scene(Who::Self_, "spoil-links", "netns")
        .succeed();
    Ok(())
}

pub(super) fn tcp_default() -> Result<(), String> {
    need_netns()?;
    Theatre::open()
        .scene(Who::Self_, "tcp-default", "switch")
        .succeed();
    Ok(())
}
