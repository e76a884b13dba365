//! A short form for the methods of [`Target`](crate::Target) that only describe it.

/// Implements `Target::facts` from the fields that differ from the default, as in `facts! { self; name: "nats", has_leader: false }`.
/// `name` and `summary` become those methods. `objects` lists the [types of objects](partita_history::object) whose functions are all
/// offered. A target with `isolations` is an SQL database, and also offers [sessions](crate::sql_session).
macro_rules! facts {
    ($this:ident; $($fact:ident: $value:expr),* $(,)?) => {
        $(facts!(@method $fact, $this, $value);)*

        fn facts(&$this) -> $crate::TargetFacts<'_> {
            let mut facts = $crate::TargetFacts::default();
            $(facts!(@field $fact, facts, $value);)*
            facts
        }
    };

    (@method name, $this:ident, $value:expr) => { fn name(&$this) -> &'static str { $value } };
    (@method summary, $this:ident, $value:expr) => { fn summary(&$this) -> &'static str { $value } };
    (@method objects, $this:ident, $value:expr) => {
        fn functions(&$this, object: &str) -> &'static [&'static str] {
            if object == $crate::sql_session::OBJECT && !$this.facts().isolations.is_empty() {
                return $crate::sql_session::FUNCTIONS;
            }
            let offered: &[partita_history::object::ObjectType] = $value;
            offered.iter().find(|offered| offered.name == object).map_or(&[], |offered| offered.functions)
        }
    };
    (@method $($field:tt)*) => {};

    (@field name, $($method:tt)*) => {};
    (@field summary, $($method:tt)*) => {};
    (@field objects, $($method:tt)*) => {};
    (@field $field:ident, $facts:ident, $value:expr) => { $facts.$field = $value };
}

pub(crate) use facts;
