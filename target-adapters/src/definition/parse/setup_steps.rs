//! Parses the steps of `bootstrap`, `after_start`, `setup`, `settle` and `after_lost_majority`.

use toml::Spanned;

use super::Source;
use super::requests::request_keys;
use crate::definition::extract_from_response::Condition;
use crate::definition::saved_values::Origin;
use crate::definition::toml_schema::{self, Steps, Text, Variables};
use crate::definition::validated::{Query, SetupStep};

impl Source<'_> {
    /// `saved` holds the names of the values that earlier steps save, and gets those of these steps.
    pub(super) fn steps(
        &self,
        key: &str,
        steps: &Option<Spanned<Steps>>,
        of_node: &[&str],
        saved: &mut Vec<String>,
    ) -> Result<Vec<SetupStep>, String> {
        let Some(steps) = steps else { return Ok(Vec::new()) };
        let known = |saved: &[String]| {
            [
                Vec::from_iter(of_node.iter().map(|&word| word.to_owned())),
                saved.to_vec(),
            ]
            .concat()
        };
        let list = match steps.get_ref() {
            Steps::List(list) => list,
            Steps::Command(words) => {
                let (known, command) = (known(saved), toml_schema::Words(words.0.clone()));
                let known = Vec::from_iter(known.iter().map(String::as_str));
                return Ok(vec![SetupStep {
                    name: key.to_owned(),
                    role: None,
                    query: Query::Command(self.command(&Spanned::new(steps.span(), command), &known)?),
                    // In this form it has no other way to wait for a leader.
                    is_retried: key.ends_with("setup"),
                    until: None,
                    save: Vec::new(),
                }]);
            }
        };
        let mut all = Vec::new();
        for (number, table) in (1..).zip(list) {
            let (step, known) = (table.get_ref(), known(saved));
            let known = Vec::from_iter(known.iter().map(String::as_str));
            let until = step.until.as_ref().map(|until| {
                let template = self.template(until, &known)?;
                self.parse(until, |_| Condition::parse(&template.fill(|_, _| "1".into())))?;
                Ok::<_, String>(template)
            });
            all.push(SetupStep {
                name: format!("step {number} of {key}"),
                role: self.addressee(step.role.as_ref(), step.command.is_none())?,
                query: self.step_query(table, &known)?,
                is_retried: step.retry || until.is_some(),
                until: until.transpose()?,
                save: self.save(&step.save, &known)?,
            });
            saved.extend(step.save.keys().map(|name| name.get_ref().clone()));
        }
        Ok(all)
    }

    /// The steps of `[cluster] settle`, which are repeated until they succeed.
    pub(super) fn settle(
        &self,
        table: &Option<Spanned<Steps>>,
        words: &[&str],
    ) -> Result<Vec<SetupStep>, String> {
        let mut steps = self.later_steps("[cluster] settle", table, words)?;
        steps.iter_mut().for_each(|step| step.is_retried = true);
        Ok(steps)
    }

    /// Steps that come after the start, and so can't save values.
    pub(super) fn later_steps(
        &self,
        key: &str,
        table: &Option<Spanned<Steps>>,
        words: &[&str],
    ) -> Result<Vec<SetupStep>, String> {
        let mut saved = Vec::new();
        let steps = self.steps(key, table, words, &mut saved)?;
        match table.as_ref().filter(|_| !saved.is_empty()) {
            Some(table) => Err(self.wrong(table.span(), "`save` is for [cluster] bootstrap and setup")),
            None => Ok(steps),
        }
    }

    fn step_query(
        &self,
        table: &Spanned<toml_schema::SetupStepTable>,
        words: &[&str],
    ) -> Result<Query, String> {
        let step = table.get_ref();
        let keys = request_keys!(step, get GET, put PUT, post POST, patch PATCH, delete DELETE; port);
        match (self.request_spec(&keys, words)?, &step.command, &step.program) {
            (Some(request), None, None) => {
                self.check_all_fit(&[&request], &[&step.until], &[])?;
                Ok(Query::Request(request))
            }
            (_, Some(command), None) if keys.count() == 0 && step.body.is_none() => {
                Ok(Query::Command(self.command(command, words)?))
            }
            (_, None, Some(f)) if keys.count() == 0 => self.program_query(f, step.body.as_ref(), words),
            _ => Err(self.wrong(
                table.span(),
                "a step is one of: a request, as in post = \"/init\"; command = \"...\"; program = \"...\"",
            )),
        }
    }

    pub(super) fn save(&self, table: &Variables, words: &[&str]) -> Result<Vec<(String, Origin)>, String> {
        let taken = Vec::from_iter(words.iter().copied().chain(self.variable_names()));
        let read = |(name, origin): (&Text, &Text)| {
            self.check_new_name(name, &taken)?;
            Ok((
                name.get_ref().clone(),
                self.parse(origin, |text| Origin::parse(&self.pattern(text, words)?))?,
            ))
        };
        table.iter().map(read).collect()
    }
}
