//! How a command ends: in a verdict, which the [judge](partita_judge) decides, or in a [`failure`].

pub(crate) mod failure;

pub(crate) use partita_judge::verdict::*;
