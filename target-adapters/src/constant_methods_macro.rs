//! A short form for the methods of [`Target`](crate::Target) that only state a fact.

/// Implements methods of `Target` from a list of `method: value`, as in `facts! { self; name: "nats", has_leader: false }`.
/// `objects` lists the [types of objects](partita_history::object) whose functions are all offered.
macro_rules! facts {
    ($this:ident; $($method:ident: $value:expr),* $(,)?) => { $(facts!($method, $this, $value);)* };
    (objects, $this:ident, $value:expr) => {
        fn functions(&$this, object: &str) -> &'static [&'static str] {
            let offered: &[partita_history::object::ObjectType] = $value;
            offered.iter().find(|offered| offered.name == object).map_or(&[], |offered| offered.functions)
        }
    };
    ($method:ident, $this:ident, $value:expr) => { fn $method(&$this) -> facts!(type $method) { $value } };
    (type name) => { &'static str };
    (type summary) => { &'static str };
    (type package) => { Option<&'static str> };
    (type isolations) => { &'static [&'static str] };
    (type usual_nodes) => { usize };
    (type start_limit) => { std::time::Duration };
    (type recovery_limit) => { std::time::Duration };
    (type administers) => { &'static [$crate::Capability] };
    (type $flag:ident) => { bool };
}

pub(crate) use facts;
