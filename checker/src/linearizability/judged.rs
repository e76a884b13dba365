//! A check in two steps: the verdict, which is known first, and then what explains it.

use partita_history::{History, Outcome, Value};

use super::by_key::{self, ByKey};
use crate::entire::Entire;
use crate::model::{Engine, Model, Options};
use crate::verdict::Analysis;
use crate::{InputError, Witness, answers};

/// A history that was judged, and not yet explained.
///
/// ```
/// use partita_checker::{Model, Options, Verdict, judge};
/// use partita_checker::history::jsonl;
///
/// let history = jsonl::read(
///     br#"{"process":1,"type":"invoke","f":"read"}
/// {"process":1,"type":"ok","f":"read","value":7}
/// "#.as_slice(),
///     false,
/// )?;
/// let register = Model::by_name("register").expect("it is in the registry");
/// let judged = judge(&history, register, &Options::default(), &|| false)?;
/// assert_eq!(judged.analysis().verdict, Verdict::Invalid); // at once
/// let (analysis, _) = judged.explain(&|| false); // may take a second
/// assert_eq!(analysis.anomalies[0].name, "read from nowhere");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub struct Judged<'h>(Kind<'h>);

enum Kind<'h> {
    ByKey(Box<ByKey<'h>>),
    /// Judged as a whole, or with unreadable answers, which is explained at once.
    Entire(Box<Explained>),
}

struct Explained {
    /// All but the anomalies.
    verdict: Analysis,
    analysis: Analysis,
    witnesses: Vec<Witness>,
}

/// Judges a history: whether it is linearizable, and which keys are not. `stop` is asked now and then whether to give up
/// (for a time limit, or a cancelled run); what is then not yet known is [`Verdict::Unknown`](crate::Verdict::Unknown).
///
/// # Errors
/// When an operation makes no sense to the model, or the results of a function [never did](InputError::is_not_understood).
pub fn judge<'h>(
    history: &'h History,
    model: &Model,
    options: &Options,
    stop: &(dyn Fn() -> bool + Sync),
) -> Result<Judged<'h>, InputError> {
    // Most histories have no unreadable answer, and are gone through only once.
    let refusal = match answers::has_undecoded(history) {
        true => None,
        false => match judge_understood(history, model, options, stop) {
            Err(error) => Some(error),
            judged => return judged,
        },
    };
    let specification = (model.specification)(options);
    let unreadable = match (
        answers::unreadable(history.operations().enumerate(), &*specification),
        refusal,
    ) {
        (Ok(found), _) if !found.is_empty() => found,
        (Err(error), _) if error.is_not_understood() => return Err(error),
        (_, Some(error)) | (Err(error), None) => return Err(error),
        (Ok(_), None) => return judge_understood(history, model, options, stop),
    };
    let mut rest = history.clone();
    for it in &unreadable {
        rest.restate(it.operation, Outcome::Info, &Value::Null)
            .expect("null has a number in every history");
    }
    let (mut analysis, _) = judge_understood(&rest, model, options, stop)?.explain(stop);
    answers::add(&mut analysis, history, &unreadable, options.explained_max);
    Ok(explained(analysis, Vec::new()))
}

/// Judges a history whose results the model can read.
fn judge_understood<'h>(
    history: &'h History,
    model: &Model,
    options: &Options,
    stop: &(dyn Fn() -> bool + Sync),
) -> Result<Judged<'h>, InputError> {
    let Some(entire) = entire(model, options) else {
        let judged = by_key::judge(history, model, options, stop)?;
        return Ok(Judged(Kind::ByKey(Box::new(judged))));
    };
    let (analysis, witnesses) = entire.analyse(history, model, options, stop)?;
    Ok(explained(analysis, witnesses))
}

fn explained(analysis: Analysis, witnesses: Vec<Witness>) -> Judged<'static> {
    let mut verdict = Analysis {
        anomalies: Vec::new(),
        ..analysis.clone()
    };
    let levels = verdict
        .isolation
        .iter_mut()
        .flat_map(|isolation| &mut isolation.levels);
    levels.for_each(|level| level.broken_by = None);
    Judged(Kind::Entire(Box::new(Explained {
        verdict,
        analysis,
        witnesses,
    })))
}

/// How the model judges a history as a whole, if it does and no search was asked for.
pub(crate) fn entire(model: &Model, options: &Options) -> Option<&'static Entire> {
    match options.engine {
        Engine::Search => None,
        Engine::Auto | Engine::Monitor => (model.specification)(options).facts().entire,
    }
}

impl Judged<'_> {
    /// What is known: all but the anomalies. The reason names them once they are explained.
    pub fn analysis(&self) -> &Analysis {
        match &self.0 {
            Kind::ByKey(judged) => judged.analysis(),
            Kind::Entire(explained) => &explained.verdict,
        }
    }

    /// Explains the violations, and gives for each linearizable key the linearization found, as
    /// [`check_with_witness`](crate::check_with_witness) does. That has a budget of its own, counted in steps: a
    /// second or so for each violation, and a fraction of that if `stop` says already that the time is up. If it says
    /// so later, what is not yet told is told in short.
    pub fn explain(self, stop: &(dyn Fn() -> bool + Sync)) -> (Analysis, Vec<Witness>) {
        match self.0 {
            Kind::ByKey(judged) => judged.explain(stop),
            Kind::Entire(explained) => (explained.analysis, explained.witnesses),
        }
    }
}
