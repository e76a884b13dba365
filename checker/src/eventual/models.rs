//! The eventual models. Each reads operations as a linearizable model does.

use partita_history::{Operation, Value};

use crate::history_checker::UNSPECIFIED;
use crate::models;
use crate::specification::function_names::{CAS, DEQUEUE, ENQUEUE, READ, WRITE};
use crate::specification::{Access, Facts, Function, Model, OpClass, Options, Specification};

pub(crate) struct Eventual {
    pub(crate) model: Model,
    /// The linearizable models that it weakens. The first is its own stronger form.
    pub(crate) weakens: &'static [Model],
    /// The model among `weakens` that reads this model's operations.
    reads_as: Model,
    functions: &'static [Function],
}

pub(crate) const SET: Eventual = Eventual {
    model: Model {
        name: "eventual-set",
        summary: "add, remove, read all; reads may be late, but in the end every node has every element",
        specification: |options| SET.reader(options),
    },
    weakens: &[models::grow_only_set::MODEL, models::set::MODEL],
    reads_as: models::set::MODEL,
    functions: &[
        Function::new("add", &["insert", "sadd", "broadcast"]),
        Function::new("remove", &["delete", "del", "srem"]),
        Function::new("contains", &["has", "ismember", "exists"]),
        READ,
    ],
};

pub(crate) const LIST: Eventual = Eventual {
    model: Model {
        name: "eventual-list",
        summary: "append, read the whole list; reads may be late, but in the end all have every item, in one order",
        specification: |options| LIST.reader(options),
    },
    weakens: &[models::list::MODEL],
    reads_as: models::list::MODEL,
    functions: &[Function::new("append", &["push", "rpush", "add"]), READ],
};

pub(crate) const COUNTER: Eventual = Eventual {
    model: Model {
        name: "eventual-counter",
        summary: "increment, decrement, add, read; reads may be late, but in the end every node has the sum",
        specification: |options| COUNTER.reader(options),
    },
    weakens: &[models::counter::MODEL],
    reads_as: models::counter::MODEL,
    functions: models::counter::FUNCTIONS,
};

pub(crate) const QUEUE: Eventual = Eventual {
    model: Model {
        name: "eventual-queue",
        summary: "enqueue, dequeue, drain; every item comes out at least once, in any order",
        specification: |options| QUEUE.reader(options),
    },
    weakens: &[
        models::fifo_queue::MODEL,
        models::bag::MODEL,
        models::stack::MODEL,
        models::priority_queue::MODEL,
    ],
    reads_as: models::fifo_queue::MODEL,
    functions: &[ENQUEUE, DEQUEUE, Function::new("peek", &["front", "head"])],
};

pub(crate) const REGISTER: Eventual = Eventual {
    model: Model {
        name: "eventual-register",
        summary: "read, write, cas; reads may be late, but in the end all agree on a value that was not overwritten",
        specification: |options| REGISTER.reader(options),
    },
    weakens: &[models::cas_register::MODEL, models::register::MODEL],
    reads_as: models::cas_register::MODEL,
    functions: &[READ, WRITE, CAS],
};

impl Eventual {
    fn reader(&self, options: &Options) -> Box<dyn Specification> {
        Box::new(Reader {
            model: self.model.name,
            functions: self.functions,
            strong: (self.reads_as.specification)(options),
        })
    }
}

/// The model's name for a function.
pub(super) fn meant(functions: &[Function], f: &str) -> Option<&'static str> {
    // What a priority queue calls `enqueue`.
    let f = if f == "insert" && functions[0] == ENQUEUE {
        "enqueue"
    } else {
        f
    };
    let exact = functions.iter().find(|it| it.name == f);
    let found = exact.or_else(|| functions.iter().find(|it| it.is_called(f)));
    found.map(|it| it.name)
}

/// Classifies and describes operations. It has no states: there is no order to search for.
struct Reader {
    model: &'static str,
    functions: &'static [Function],
    strong: Box<dyn Specification>,
}

impl Specification for Reader {
    fn initial(&self) -> Value {
        self.strong.initial()
    }

    fn functions(&self) -> &'static [Function] {
        self.functions
    }

    fn classify(&self, operation: &Operation) -> Result<Option<OpClass>, String> {
        let f = meant(self.functions, operation.f).ok_or_else(|| {
            let names: Vec<&str> = self.functions.iter().map(|it| it.name).collect();
            format!("the model `{}` knows {}", self.model, names.join(", "))
        })?;
        let mut operation = Operation { f, ..*operation };
        // A grow-only set may acknowledge an addition with anything.
        self.strong.classify(&operation).or_else(|error| {
            if (self.model, f) != (SET.model.name, "add") {
                return Err(error);
            }
            operation.output = &Value::Null;
            self.strong.classify(&operation)
        })
    }

    fn is_observer(&self, class: &OpClass) -> bool {
        self.strong.is_observer(class)
    }

    fn step(&self, _: &Value, _: &OpClass) -> Option<Value> {
        None
    }

    fn describe(&self, operation: &Operation) -> String {
        let f = meant(self.functions, operation.f).unwrap_or(operation.f);
        self.strong.describe(&Operation { f, ..*operation })
    }

    fn access<'a>(&self, class: &'a OpClass) -> Option<Access<'a>> {
        self.strong.access(class)
    }

    fn facts(&self) -> &'static Facts {
        &Facts { model: UNSPECIFIED }
    }
}
