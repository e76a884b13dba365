//! The value of a key that takes a command, a step, or a list of steps.

use std::fmt;

use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use toml::Spanned;

use super::SetupStepTable;
use crate::definition::toml_values::{Words, WordsVisitor};

/// One command, or a list of steps.
pub(in crate::definition) enum Steps {
    Command(Words),
    List(Vec<Spanned<SetupStepTable>>),
}

impl<'de> Deserialize<'de> for Steps {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(StepsVisitor)
    }
}

struct StepsVisitor;

impl<'de> Visitor<'de> for StepsVisitor {
    type Value = Steps;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a command, or a list of steps, as in [{ post = \"/init\" }]")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Steps, E> {
        WordsVisitor.visit_str(text).map(Steps::Command)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Steps, A::Error> {
        let (mut words, mut steps) = (Vec::new(), Vec::new());
        while let Some(item) = items.next_element::<Spanned<WordOrStep>>()? {
            let at = item.span();
            match item.into_inner() {
                WordOrStep::Word(word) => words.push(word),
                WordOrStep::Step(step) => steps.push(Spanned::new(at, *step)),
            }
        }
        match (words.is_empty(), steps.is_empty()) {
            (true, _) => Ok(Steps::List(steps)),
            (false, true) => Ok(Steps::Command(Words(words))),
            (false, false) => Err(Error::custom(
                "a list has either the words of a command or steps: write a command as { command = \"...\" }",
            )),
        }
    }
}

/// Not `untagged`, which would lose the positions in the file.
enum WordOrStep {
    Word(String),
    Step(Box<SetupStepTable>),
}

impl<'de> Deserialize<'de> for WordOrStep {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(WordOrStepVisitor)
    }
}

struct WordOrStepVisitor;

impl<'de> Visitor<'de> for WordOrStepVisitor {
    type Value = WordOrStep;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a word of a command, or a step, as in { post = \"/init\" }")
    }

    fn visit_str<E: Error>(self, word: &str) -> Result<WordOrStep, E> {
        Ok(WordOrStep::Word(word.to_owned()))
    }

    fn visit_map<A: MapAccess<'de>>(self, table: A) -> Result<WordOrStep, A::Error> {
        Deserialize::deserialize(MapAccessDeserializer::new(table)).map(WordOrStep::Step)
    }
}
