//! Values as flat tokens, which a reader can make without allocating.

use crate::Value;

/// A part of a text, in bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Span {
    pub(crate) start: u32,
    pub(crate) end: u32,
}

impl Span {
    pub(crate) fn of(self, text: &str) -> &str {
        &text[self.start as usize..self.end as usize]
    }
}

/// A value, or the beginning of a list or a map.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Token {
    Null,
    Bool(bool),
    Int(i64),
    Text(Span),
    /// A list. This many values follow as its items.
    List(u32),
    /// A map. This many texts follow as its keys, each before its value.
    Map(u32),
}

/// The tokens from the beginning of a value on, and the text that they refer to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tokens<'a> {
    pub(crate) rest: &'a [Token],
    pub(crate) text: &'a str,
}

impl Tokens<'_> {
    /// Takes the next token.
    pub(crate) fn token(&mut self) -> Token {
        self.rest.split_off_first().copied().unwrap_or(Token::Null)
    }

    /// Takes the next value.
    pub(crate) fn value(&mut self) -> Value {
        match self.token() {
            Token::Null => Value::Null,
            Token::Bool(it) => Value::Bool(it),
            Token::Int(int) => Value::Int(int),
            Token::Text(span) => span.of(self.text).into(),
            Token::List(items) => Value::List((0..items).map(|_| self.value()).collect()),
            Token::Map(entries) => Value::map((0..entries).map(|_| (self.value(), self.value()))),
        }
    }

    /// Takes the next value, and says whether it is plainly this one. After false, the tokens are of no more use.
    pub(crate) fn takes(&mut self, value: &Value) -> bool {
        match (self.token(), value) {
            (Token::Null, Value::Null) => true,
            (Token::Int(a), Value::Int(b)) => a == *b,
            (Token::Text(a), Value::Str(b)) => a.of(self.text) == b,
            (Token::List(count), Value::List(items)) => {
                count as usize == items.len() && items.iter().all(|it| self.takes(it))
            }
            // Only if they are written in the order of their keys.
            (Token::Map(count), Value::Map(map)) => {
                count as usize == map.entries().len()
                    && (map.entries().iter()).all(|(key, it)| self.takes(key) && self.takes(it))
            }
            _ => false,
        }
    }
}
