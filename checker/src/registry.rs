//! The registry: pairs each model with its algorithms, its explanations and its lints.
//!
//! This is the only place that knows both sides. To add a model, write its file in `models/` and add `plain(its::MODEL)`
//! to [`BUILT_IN`].

pub(crate) mod levels;

use std::sync::{Mutex, OnceLock, PoisonError};

use partita_transactions::Objects;

use crate::contradiction::{self, Rules};
use crate::engine::Algorithms;
use crate::eventual::checkers::{self as eventual, EventualChecker};
use crate::explain::{self, Template};
use crate::history_checker::{HistoryChecker, UNSPECIFIED, unspecified};
use crate::invariants::bank::BankChecker;
use crate::invariants::echo::{self, EchoChecker};
use crate::invariants::unique_ids::UniqueIdsChecker;
use crate::isolation::strong_session_causal::{STRONG_SESSION_CAUSAL, SessionCausalChecker};
use crate::isolation::{self, IsolationChecker};
use crate::kafka_log::{self, KafkaLogChecker};
use crate::lints::FindingKind::{
    self, FailedButSeen, NothingSeen, OtherValueCompleted, RefusedWithoutObserved, RepeatedValues,
};
use crate::monitor::sweep_adapter::MakeSweep;
use crate::ordered_map::{ACKNOWLEDGED_MAP, DURABLE_MAP, PREFIX_MAP};
use crate::revisions::{REVISIONS, WATCH};
use crate::search::{self, SpecialSearch};
use crate::specification::{Engine, Items, Model, Options};
use crate::{models, monitor, sql};

/// A model, and all that the checker has for it besides the general search.
pub(crate) struct Registration {
    model: Model,
    /// Checks a recorded history in near-linear time.
    monitor: Option<monitor::MakeMonitor>,
    /// Confirms a valid history in less time and memory than the monitor.
    in_one_pass: Option<monitor::InOnePass>,
    /// Finds operations that contradict each other in any order, before any search.
    contradiction: Option<Rules>,
    /// Searches faster than the general search.
    search: Option<SpecialSearch>,
    /// Checks the history as a whole, instead of all of the above.
    history_checker: Option<&'static dyn HistoryChecker>,
    pub(crate) online: OnlineEngine,
    pub(crate) explain: Template,
    /// The lints that apply to this model, among those that apply only to some.
    pub(crate) lints: &'static [FindingKind],
    items: Option<Items>,
}

/// How a history is checked while it is recorded.
#[derive(Clone, Copy)]
pub(crate) enum OnlineEngine {
    /// By the chains of versions of a register.
    Register,
    Sweep(MakeSweep),
    /// By a search; or by checking prefixes again and again, if the model has a [`HistoryChecker`].
    Search,
    /// The history is not checked meanwhile, since a prefix of a valid history may be invalid.
    Never,
}

/// A model that has only the general search.
const fn plain(model: Model) -> Registration {
    Registration {
        model,
        monitor: None,
        in_one_pass: None,
        contradiction: None,
        search: None,
        history_checker: None,
        online: OnlineEngine::Search,
        explain: explain::register::explain,
        lints: &[],
        items: None,
    }
}

const fn register(model: Model) -> Registration {
    Registration {
        monitor: Some(monitor::register::monitor),
        in_one_pass: Some(monitor::register::in_one_pass::linearization),
        search: Some(search::register_sources::search),
        online: OnlineEngine::Register,
        lints: &[
            FailedButSeen,
            OtherValueCompleted,
            NothingSeen,
            RepeatedValues,
            RefusedWithoutObserved,
        ],
        ..plain(model)
    }
}

/// A model with rules for contradictions, and explanations of them.
const fn with_rules(model: Model, rules: Rules, explain: Template) -> Registration {
    Registration {
        contradiction: Some(rules),
        explain,
        lints: &[NothingSeen],
        ..plain(model)
    }
}

/// [`with_rules`] for a model whose files in `models/`, `contradiction/` and `explain/` have the same name.
macro_rules! with_own_rules {
    ($name:ident) => {
        with_rules(
            models::$name::MODEL,
            contradiction::$name::find,
            explain::$name::explain,
        )
    };
}

const fn collection(model: Model, monitor: monitor::MakeMonitor, explain: Template) -> Registration {
    Registration {
        monitor: Some(monitor),
        lints: &[FailedButSeen, NothingSeen, RepeatedValues],
        items: Some(Items::Pool),
        ..with_rules(model, contradiction::collection::find_in_order, explain)
    }
}

const fn whole_history(model: Model, checker: &'static dyn HistoryChecker) -> Registration {
    Registration {
        history_checker: Some(checker),
        ..plain(model)
    }
}

const fn converging(it: &'static EventualChecker) -> Registration {
    Registration {
        online: OnlineEngine::Never,
        ..whole_history(it.eventual.model, it)
    }
}

const BUILT_IN: &[Registration] = &[
    register(models::register::MODEL),
    register(models::cas_register::MODEL),
    Registration {
        monitor: Some(monitor::versioned::versioned_register),
        lints: &[NothingSeen, RefusedWithoutObserved],
        ..with_own_rules!(versioned_register)
    },
    Registration {
        monitor: Some(monitor::tagged_register::monitor),
        explain: explain::tagged_register::explain,
        ..plain(models::tagged_register::MODEL)
    },
    with_own_rules!(write_once_register),
    with_own_rules!(multi_register),
    whole_history(models::list_append::MODEL, &IsolationChecker::of(Objects::Lists)),
    whole_history(
        models::txn_rw_register::MODEL,
        &IsolationChecker::of(Objects::Registers),
    ),
    whole_history(
        models::txn_rw_register::WRITES_FOLLOW_READS,
        &IsolationChecker {
            writes_follow_reads: true,
            ..IsolationChecker::of(Objects::Registers)
        },
    ),
    whole_history(STRONG_SESSION_CAUSAL, &SessionCausalChecker),
    Registration {
        monitor: Some(monitor::kv::monitor),
        search: Some(search::kv::search),
        ..with_own_rules!(kv)
    },
    Registration {
        monitor: Some(monitor::counter::monitor),
        search: Some(search::counter::search),
        online: OnlineEngine::Sweep(monitor::counter::stream),
        ..with_own_rules!(counter)
    },
    Registration {
        monitor: Some(monitor::set::monitor),
        search: Some(search::set::search),
        online: OnlineEngine::Sweep(monitor::set::stream),
        lints: &[FailedButSeen, NothingSeen],
        items: Some(Items::Set),
        ..with_own_rules!(set)
    },
    Registration {
        monitor: Some(monitor::grow_only::grow_only_set),
        explain: explain::set::explain,
        lints: &[FailedButSeen, NothingSeen],
        items: Some(Items::Set),
        ..plain(models::grow_only_set::MODEL)
    },
    Registration {
        monitor: Some(monitor::grow_only::list),
        explain: explain::list::explain,
        lints: &[FailedButSeen, NothingSeen],
        ..plain(models::list::MODEL)
    },
    Registration {
        monitor: Some(monitor::versioned::append_log),
        lints: &[FailedButSeen, NothingSeen],
        ..with_own_rules!(append_log)
    },
    Registration {
        search: Some(search::fifo_queue::search),
        items: Some(Items::Queue),
        ..collection(
            models::fifo_queue::MODEL,
            monitor::collection::queue,
            explain::collection::queue,
        )
    },
    Registration {
        contradiction: Some(contradiction::collection::find_in_bag),
        ..collection(
            models::bag::MODEL,
            monitor::collection::bag,
            explain::collection::bag,
        )
    },
    collection(
        models::stack::MODEL,
        monitor::collection::stack,
        explain::collection::stack,
    ),
    collection(
        models::priority_queue::MODEL,
        monitor::collection::priority_queue,
        explain::collection::priority_queue,
    ),
    Registration {
        monitor: Some(monitor::lock::mutex_monitor),
        online: OnlineEngine::Sweep(monitor::lock::mutex_stream),
        explain: explain::lock::mutex,
        ..plain(models::mutex::MODEL)
    },
    Registration {
        monitor: Some(monitor::lock::owned_mutex_monitor),
        online: OnlineEngine::Sweep(monitor::lock::owned_mutex_stream),
        explain: explain::lock::owned_mutex,
        ..plain(models::owned_mutex::MODEL)
    },
    Registration {
        explain: explain::lock::reentrant_mutex,
        ..plain(models::reentrant_mutex::MODEL)
    },
    Registration {
        monitor: Some(monitor::lock::semaphore_monitor),
        online: OnlineEngine::Sweep(monitor::lock::semaphore_stream),
        explain: explain::lock::semaphore,
        ..plain(models::semaphore::MODEL)
    },
    with_rules(
        models::fenced_lock::MODEL,
        contradiction::fenced_lock::find,
        explain::lock::fenced_lock,
    ),
    whole_history(models::bank::MODEL, &BankChecker),
    whole_history(echo::MODEL, &EchoChecker),
    whole_history(models::unique_ids::MODEL, &UniqueIdsChecker),
    converging(&eventual::SET),
    converging(&eventual::COUNTER),
    converging(&eventual::QUEUE),
    converging(&eventual::REGISTER),
    converging(&eventual::LIST),
    Registration {
        online: OnlineEngine::Never,
        ..whole_history(kafka_log::MODEL, &KafkaLogChecker)
    },
    Registration {
        online: OnlineEngine::Never,
        ..whole_history(REVISIONS.model, &REVISIONS)
    },
    Registration {
        online: OnlineEngine::Never,
        ..whole_history(WATCH.model, &WATCH)
    },
    Registration {
        online: OnlineEngine::Never,
        ..whole_history(DURABLE_MAP.model, &DURABLE_MAP)
    },
    Registration {
        online: OnlineEngine::Never,
        ..whole_history(ACKNOWLEDGED_MAP.model, &ACKNOWLEDGED_MAP)
    },
    Registration {
        online: OnlineEngine::Never,
        ..whole_history(PREFIX_MAP.model, &PREFIX_MAP)
    },
    Registration {
        online: OnlineEngine::Never,
        ..whole_history(sql::MODEL, &sql::SqlChecker)
    },
];

/// All built-in models.
pub const ALL: &[Model] = &{
    let (mut all, mut at) = ([*DEFAULT; BUILT_IN.len()], 0);
    while at < all.len() {
        all[at] = BUILT_IN[at].model;
        at += 1;
    }
    all
};

/// The model that is preferred when a history fits several.
pub(crate) const DEFAULT: &Model = &models::cas_register::MODEL;

static ADDED_MODELS: OnceLock<Vec<Model>> = OnceLock::new();
static ADDED_CHECKERS: OnceLock<Vec<Registration>> = OnceLock::new();
static UNLISTED: Mutex<Vec<&'static Registration>> = Mutex::new(Vec::new());

/// Adds your own models for the rest of the process, so that [`Model::by_name`] finds them. Call it once, before any model is
/// looked up.
///
/// # Panics
/// When two of your models have the same name, or this is not the first call.
pub fn add(models: Vec<Model>) {
    assert_new(models.iter().map(|model| model.name));
    assert!(ADDED_MODELS.set(models).is_ok(), "models can be added only once");
}

/// As [`add`], for your own checks of whole histories. Each becomes a model with the check's name.
///
/// # Panics
/// When a name is taken, or this is not the first call.
pub fn add_checkers(checkers: &[&'static dyn HistoryChecker]) {
    assert_new(checkers.iter().map(|checker| checker.name()));
    let added = checkers.iter().map(|&checker| Registration {
        online: OnlineEngine::Never,
        ..whole_history(unspecified(checker.name(), checker.summary()), checker)
    });
    assert!(
        ADDED_CHECKERS.set(added.collect()).is_ok(),
        "checkers can be added only once"
    );
}

/// A model for this check that no name leads to. So nothing that a stored result says can make it run.
pub fn unlisted(checker: &'static dyn HistoryChecker) -> &'static Model {
    let model = unspecified(checker.name().to_owned().leak(), checker.summary());
    let registration = Box::leak(Box::new(Registration {
        online: OnlineEngine::Never,
        ..whole_history(model, checker)
    }));
    UNLISTED
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .push(registration);
    &registration.model
}

fn added() -> impl Iterator<Item = &'static Model> {
    let checkers = ADDED_CHECKERS.get().into_iter().flatten().map(|it| &it.model);
    ADDED_MODELS.get().into_iter().flatten().chain(checkers)
}

/// Whether this name leads to a built-in model.
pub(crate) fn is_built_in(name: &str) -> bool {
    ALL.iter().any(|it| it.name == name) && !is_added(name)
}

fn is_added(name: &str) -> bool {
    added().any(|it| it.name == name)
}

fn assert_new(names: impl Iterator<Item = &'static str>) {
    let mut taken: Vec<&str> = added().map(|model| model.name).collect();
    for name in names {
        assert!(
            !taken.contains(&name),
            "there are two models with the name `{name}`"
        );
        taken.push(name);
    }
}

/// All models: the built-in ones, then those from [`add`] and [`add_checkers`].
pub fn all() -> impl Iterator<Item = &'static Model> {
    ALL.iter().filter(|it| !is_added(it.name)).chain(added())
}

/// The registration of a model. The specification says which it is: a user's own model may have any name.
pub(crate) fn of(model: &Model, options: &Options) -> &'static Registration {
    match (model.specification)(options).facts().model {
        UNSPECIFIED => {
            let unlisted = UNLISTED.lock().unwrap_or_else(PoisonError::into_inner);
            let own = unlisted.iter().find(|it| std::ptr::eq(it.model.name, model.name));
            own.copied().unwrap_or_else(|| named(model.name))
        }
        name => named(name),
    }
}

pub(crate) fn named(name: &str) -> &'static Registration {
    static USERS_OWN: Registration = plain(*DEFAULT);
    let mut all = ADDED_CHECKERS.get().into_iter().flatten().chain(BUILT_IN.iter());
    all.find(|it| it.model.name == name).unwrap_or(&USERS_OWN)
}

impl Registration {
    /// The algorithms that these options allow.
    pub(crate) fn algorithms(&self, &Options { engine, lease, .. }: &Options) -> Algorithms {
        Algorithms {
            monitor: self.monitor.filter(|_| engine != Engine::Search),
            in_one_pass: self.in_one_pass.filter(|_| engine != Engine::Search),
            // The rules know of no lock that expires.
            contradiction: self
                .contradiction
                .filter(|_| lease.is_none() || self.model.name != models::fenced_lock::MODEL.name),
            search: self.search,
            monitor_only: engine == Engine::Monitor,
        }
    }

    /// The check of the whole history, unless the search was asked for and the model has a specification to search.
    pub(crate) fn history_checker(&self, engine: Engine) -> Option<&'static dyn HistoryChecker> {
        self.history_checker
            .filter(|_| engine != Engine::Search || !self.model.has_specification())
    }
}

impl Model {
    /// The model with this name. `sequential-register` is `register` [at](Model::at) the level sequential.
    pub fn by_name(name: &str) -> Option<&'static Model> {
        let named = |name| all().find(|model| model.name == name);
        named(name)
            .or_else(|| named(name.strip_prefix(levels::SEQUENTIAL)?)?.at(levels::ObjectLevel::Sequential))
    }

    /// Whether this name leads to the built-in model `sql`. A program may have given it to a model or a check of its own.
    pub fn is_sql(name: &str) -> bool {
        name == sql::MODEL.name && !is_added(name)
    }

    /// Whether histories are checked for [isolation levels](crate::transactions::Level).
    pub fn has_levels(&self) -> bool {
        let checker = of(self, &Options::default()).history_checker;
        checker.is_some_and(|checker| checker.name() == isolation::CHECKER) && self.has_specification()
    }

    /// False if the model only names a [`HistoryChecker`]: its specification then says nothing about any operation.
    pub fn has_specification(&self) -> bool {
        (self.specification)(&Options::default()).facts().model != UNSPECIFIED
    }

    /// What its objects do with items, if they hold several; none for a user's own model.
    pub fn items(&self) -> Option<Items> {
        of(self, &Options::default()).items
    }
}

/// Looks a model up by its name.
impl TryFrom<&str> for Model {
    type Error = String;

    fn try_from(name: &str) -> Result<Model, String> {
        Model::by_name(name).copied().ok_or_else(|| {
            let names: Vec<&str> = all().map(|model| model.name).collect();
            format!("unknown model `{name}`; there are: {}", names.join(", "))
        })
    }
}

#[cfg(test)]
mod tests {
    use partita_history::{Call, History, Operation, Value};

    use super::*;
    use crate::Verdict;
    use crate::specification::{OpClass, Specification};

    /// A model that knows the functions of a register, and means something else by them.
    struct Own;

    impl Specification for Own {
        fn initial(&self) -> Value {
            Value::Null
        }

        fn classify(&self, operation: &Operation) -> Result<Option<OpClass>, String> {
            Ok(Some(OpClass::new("write", operation.input, operation.output)))
        }

        fn step(&self, _: &Value, _: &OpClass) -> Option<Value> {
            None
        }
    }

    #[test]
    fn a_users_own_model_is_only_searched_whatever_its_name() {
        let own = Model {
            name: "register",
            summary: "not the register of this crate",
            specification: |_| Box::new(Own),
        };
        let history = History::from_calls([Call::new(1, 0..1, "write", 7)]).unwrap();
        let verdict = |model, engine| {
            let options = Options {
                engine,
                ..Options::default()
            };
            crate::check(&history, model, &options, &|| false).unwrap().keys[0].verdict
        };
        let register = Model::by_name(own.name).unwrap();
        assert_eq!(verdict(register, Engine::Monitor), Verdict::Valid);
        assert_eq!(verdict(&own, Engine::Monitor), Verdict::Unknown);
        assert_eq!(verdict(&own, Engine::Auto), Verdict::Invalid);
    }

    #[test]
    fn every_built_in_specification_leads_to_its_own_registration() {
        for model in ALL {
            let found = of(model, &Options::default()).model.name;
            assert_eq!(found, model.name.trim_start_matches("cas-"));
        }
    }

    #[test]
    fn a_model_that_wraps_a_built_in_one_keeps_its_algorithms() {
        let wrapped = Model {
            name: "wrapped",
            summary: "",
            specification: |options| (models::list_append::MODEL.specification)(options),
        };
        assert!(wrapped.has_levels());
    }

    #[test]
    fn names_are_unique_and_kebab_case_and_found() {
        for (i, model) in ALL.iter().enumerate() {
            assert!(!model.summary.is_empty());
            assert!(model.name.chars().all(|c| c.is_ascii_lowercase() || c == '-'));
            assert!(ALL[..i].iter().all(|other| other.name != model.name));
            assert_eq!(Model::by_name(model.name).unwrap().summary, model.summary);
        }
        let unknown = Model::try_from("regster").unwrap_err();
        assert!(unknown.contains("`regster`; there are: register, "), "{unknown}");
    }
}
