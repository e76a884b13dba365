//! The ways of running a definition, and what each does with a key or an option.
//!
//! [`settings!`](crate::settings) lists the fields of a struct without `..`. So a new key does not compile until it has a treatment for each
//! way, and a new way does not until it has one for each key.

/// How the nodes of a definition run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    /// As processes in real time.
    Processes,
    /// As processes under `--virtual-time`.
    VirtualTime,
    /// In the simulator, within the definition's host.
    Host,
}

impl Way {
    /// In the order of the treatments of a [`Setting`].
    pub const ALL: [Way; 3] = [Way::Processes, Way::VirtualTime, Way::Host];
}

/// What a way of running does with a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Treatment {
    /// It has its documented meaning.
    Obeyed,
    /// It says how another way works, such as the port of a process. It is refused if the definition can't run in that way.
    Elsewhere,
    /// Like `Elsewhere`, but it is a promise. So the result names it as not tested.
    Untested,
    /// The way can't be used with it.
    Refused,
}

/// A key of a definition, or an option.
#[derive(Clone, Debug)]
pub struct Setting {
    /// As users write it: `[run] rate`, or `--rate`.
    pub name: String,
    /// For each of [`Way::ALL`].
    pub treatments: [Treatment; Way::ALL.len()],
}

impl Setting {
    /// What this way does with it.
    pub fn by(&self, way: Way) -> Treatment {
        self.treatments[way as usize]
    }
}

/// The [`Setting`]s of all fields of a struct. `name` gives the name of a field, or `None` if users don't write it.
#[macro_export]
macro_rules! settings {
    ($of:ident, $name:expr; $([$($treatment:ident),*]: $($field:ident)*;)*) => {{
        let _ = |$of { $($($field: _,)*)* }: $of| ();
        let mut all = Vec::<$crate::ways::Setting>::new();
        $(
            let treatments = [$($crate::ways::Treatment::$treatment),*];
            let names = [$(stringify!($field)),*].into_iter().filter_map($name);
            all.extend(names.map(|name| $crate::ways::Setting { name, treatments }));
        )*
        all
    }};
}
