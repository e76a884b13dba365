//! Tries each form once, to leave out those that a server does not know.

use crate::Failure;
use crate::forms::{Form, Meaning, Part};
use crate::server::Server;
use crate::spell::Filling;
use partita_sql_checker::Kind;

/// A form that the server does not accept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refused {
    /// Its name.
    pub form: String,
    /// The server's error.
    pub error: String,
}

pub(crate) async fn probe(server: &mut Server) -> Result<Vec<Refused>, Failure> {
    let mut forms = server.forms.clone();
    server.connect(false).await?;
    try_set_up(server).await?;
    server.schema = None;
    let undropped = server.drop_tables().await?;
    server.make_tables(&forms.schema(2, &[])).await?;
    server
        .run(server.keeper, &[forms.begin.as_str(), "COMMIT"])
        .await?;
    // Forms that need the same tables are tried together.
    forms
        .all
        .sort_by_key(|form| (form.part < Part::Condition, form.needs.clone()));
    let mut refused = Vec::new();
    for form in &forms.all {
        match attempt(server, form).await {
            Err(Failure::Error(error)) if forms.means(&error, Meaning::Conflict) => {}
            Err(Failure::Error(error))
                if form.part >= Part::Condition && forms.means(&error, Meaning::Constraint) => {}
            Err(Failure::Error(error)) => refused.push(Refused {
                form: form.name.clone(),
                error,
            }),
            other => other?,
        }
    }
    let names: Vec<_> = refused.iter().map(|refused| refused.form.clone()).collect();
    let mut accepted = server.forms.clone();
    if let Err(problem) = accepted.leave_out(&names) {
        let Refused { form, error } = &refused[0];
        return Err(Failure::Error(format!(
            "{problem}; the server refused `{form}` with {error}"
        )));
    }
    server.forms = accepted;
    refused.extend(undropped.map(|error| Refused {
        form: "DROP TABLE".into(),
        error: error.to_string(),
    }));
    Ok(refused)
}

/// Finds out how to give a test case its first rows. Otherwise only the test cases with the fewest rows might begin, and pass.
pub(crate) async fn try_set_up(server: &mut Server) -> Result<(), Failure> {
    let mut refusal = String::new();
    for singly in [false, true] {
        (server.forms.inserts_singly, server.schema) = (singly, None);
        server.make_tables(&server.forms.schema(1, &[])).await?;
        match load_in_each_way(server).await {
            Err(Failure::Error(error))
                if server.forms.means(&error, Meaning::Constraint)
                    || server.forms.means(&error, Meaning::Conflict) =>
            {
                return Ok(());
            }
            Err(Failure::Error(error)) => refusal = error,
            other => return other,
        }
    }
    Err(Failure::Error(format!(
        "test cases need `INSERT INTO t VALUES (1, 1, NULL, 1)`, `SELECT * FROM t`, `DELETE FROM t WHERE k IN (1, 2)` and \
         `DELETE FROM t`; the server refused one of them with {refusal}"
    )))
}

async fn load_in_each_way(server: &mut Server) -> Result<(), Failure> {
    server.rows = None;
    let rows = vec!["1, 1, NULL, 1".to_owned(), "2, 2, 2, 2".to_owned()];
    server.load(&vec![rows].into(), false).await?;
    server.read().await?;
    server.load(&vec![Vec::new()].into(), false).await
}

async fn attempt(server: &mut Server, form: &Form) -> Result<(), Failure> {
    let forms = &server.forms;
    let mut needs: Vec<_> = form.needs.iter().cloned().collect();
    let steps = match form.part {
        Part::Step(_) => forms.steps(form, forms.plain(Part::Condition), &Filling::PLAIN),
        Part::Condition => {
            let select = Form {
                part: Part::Step(Kind::Read),
                sql: "SELECT * FROM {t} WHERE {where}".into(),
                ..form.clone()
            };
            forms.steps(&select, form, &Filling::PLAIN)
        }
        Part::Table | Part::Constraint | Part::Index => {
            needs.push(form.name.clone());
            let schema = forms.schema(1 + usize::from(form.is_foreign_key()), &needs);
            return server.make_tables(&schema).await;
        }
    };
    let mut sql = vec![forms.begin.clone()];
    sql.extend(steps.iter().map(|step| step.sql.to_string()));
    server.make_tables(&forms.schema(2, &needs)).await?;
    server.rows = None;
    let tried = server.run(server.keeper, &sql).await;
    if !matches!(tried, Err(Failure::Broken(_))) {
        server.roll_back().await?;
    }
    tried.map(drop)
}
