//! Explains violations of several registers: one of them was read with an impossible value.

use partita_history::Value;

use super::claim::{Claim, Datum, Said, Story};
use super::explainer::{Explainer, precedes};
use super::source;
use crate::contradiction::multi_register;
use crate::models::multi_register::parts_of;
use crate::specification::OpClass;
use crate::verdict::AnomalyKind;

pub(crate) fn explain(explainer: &Explainer<'_>) -> Option<Story> {
    let (register, orphan) = multi_register::orphan(explainer.subhistory())?;
    let reader = Some(&explainer.prefix[orphan.reader]).filter(|it| it.id == explainer.culprit)?;
    let value = parts_of(explainer.class(reader))
        .find(|part| part.is_read && part.register == register)?
        .value;
    let datum = |value: &Value| Datum::Register {
        register: register.clone(),
        value: value.clone(),
    };
    let answer = Claim::answer(
        reader.id,
        Said::Register {
            register: register.clone(),
            value: value.clone(),
        },
    );
    let writes = |class: &OpClass| {
        parts_of(class).any(|it| !it.is_read && it.register == register && it.value == value)
    };
    let Some(change) = orphan.overwriter.map(|at| &explainer.prefix[at]) else {
        let no_source = source::no_source(explainer, datum(value), reader, writes)?;
        return Some(Story::new(source::kind(&no_source), [answer, no_source]));
    };
    let newer = parts_of(explainer.class(change))
        .filter(|part| !part.is_read && part.register == register)
        .last()?
        .value;
    let writers = || {
        explainer
            .begun_by(reader)
            .iter()
            .filter(|it| writes(explainer.class(it)))
    };
    let older = Claim::Older {
        datum: datum(value),
        writers: writers().map(|it| it.id).collect(),
        than: change.id,
        by: reader.id,
    };
    let claims = [
        answer,
        Claim::acknowledged(change.id, &datum(newer), reader.id),
        older,
    ];
    writers()
        .all(|it| precedes(it, change))
        .then(|| Story::new(AnomalyKind::StaleRead, claims))
}
