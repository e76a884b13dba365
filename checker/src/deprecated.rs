//! The former names of public items. Programs that use them keep compiling.

use partita_history::History;

use crate::specification::{Model, Options};
use crate::witness::Witness;

pub use crate::interpret::ModelMismatch as Misfit;
pub use crate::specification::InitialState as Before;

/// The former name of [`OpClass`](crate::model::OpClass).
#[deprecated = "renamed to `OpClass`"]
pub type Class = crate::specification::OpClass;

/// The former name of [`ClassifiedOp`](crate::model::ClassifiedOp).
#[deprecated = "renamed to `ClassifiedOp`"]
pub type Ran<'a> = crate::specification::ClassifiedOp<'a>;

/// The former name of [`LevelResult`](crate::LevelResult).
#[deprecated = "renamed to `LevelResult`"]
pub type Rung = crate::verdict::isolation::LevelResult;

/// The former name of [`DescribedStep`](crate::DescribedStep).
#[deprecated = "renamed to `DescribedStep`"]
pub type Told = crate::witness::DescribedStep;

impl Witness {
    /// The former name of [`Witness::describe`].
    #[deprecated = "renamed to `describe`"]
    pub fn tell(
        &self,
        history: &History,
        model: &Model,
        options: &Options,
    ) -> Vec<crate::witness::DescribedStep> {
        self.describe(history, model, options)
    }
}
