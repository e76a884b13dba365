//! The form in which the built-in workloads are declared.

use partita_generator::Generator;
use partita_history::object::ObjectType;

use crate::{Parameters, Settings, Workload};

/// A workload as data. Each field is what the method of [`Workload`] with its name returns.
pub(crate) struct Builtin {
    pub(crate) name: &'static str,
    pub(crate) summary: &'static str,
    pub(crate) object: ObjectType,
    /// The functions that it calls, if not all that the object has.
    pub(crate) functions: Option<&'static [&'static str]>,
    pub(crate) model: &'static str,
    pub(crate) remembers: bool,
    pub(crate) settings: &'static [&'static str],
    pub(crate) generator: fn(&Parameters) -> Box<dyn Generator>,
}

impl Workload for Builtin {
    fn name(&self) -> &'static str {
        self.name
    }

    fn summary(&self) -> &'static str {
        self.summary
    }

    fn object(&self) -> &'static str {
        self.object.name
    }

    fn functions(&self) -> &'static [&'static str] {
        self.functions.unwrap_or(self.object.functions)
    }

    fn model(&self) -> &'static str {
        self.model
    }

    fn generator(&self) -> Box<dyn Generator> {
        self.generator_with(&Settings::default())
    }

    fn remembers(&self) -> bool {
        self.remembers
    }

    fn settings(&self) -> &'static [&'static str] {
        self.settings
    }

    fn generator_with(&self, settings: &Settings) -> Box<dyn Generator> {
        self.generator_for(&Parameters::from(*settings))
    }

    fn generator_for(&self, parameters: &Parameters) -> Box<dyn Generator> {
        (self.generator)(parameters)
    }
}
