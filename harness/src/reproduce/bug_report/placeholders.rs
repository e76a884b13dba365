//! Takes the secrets out of the files that a repeat needs. Each gets a placeholder, which `repeat.sh` fills in from a variable.

use partita_secrets::Secrets;

/// The secrets that were taken out so far.
pub(super) struct Placeholders<'a> {
    secrets: &'a Secrets,
    values: Vec<String>,
    /// What the reader must give for each of the `values`.
    pub(super) asked: Vec<Asked>,
}

/// A secret that the reader must give.
pub(super) struct Asked {
    pub(super) variable: String,
    /// The files of the archive that have its placeholder.
    pub(super) files: Vec<String>,
    /// The first line with that placeholder, up to there.
    pub(super) line: String,
}

impl<'a> Placeholders<'a> {
    pub(super) fn of(secrets: &'a Secrets) -> Placeholders<'a> {
        let (values, asked) = Default::default();
        Placeholders {
            secrets,
            values,
            asked,
        }
    }

    /// The text of a file of the archive, with `@SECRET_1@` and so on in place of its secrets.
    pub(super) fn put_into(&mut self, file: &str, text: &str) -> String {
        let (mut result, mut done) = (String::new(), 0);
        for place in self.secrets.places(text.as_bytes()) {
            let value = &text[place.clone()];
            let at = self
                .values
                .iter()
                .position(|it| it == value)
                .unwrap_or(self.values.len());
            let variable = format!("SECRET_{}", at + 1);
            result += &format!("{}@{variable}@", &text[done..place.start]);
            done = place.end;
            if at == self.values.len() {
                let line = result
                    .rsplit('\n')
                    .next()
                    .unwrap_or_default()
                    .trim_start()
                    .to_owned();
                self.values.push(value.to_owned());
                self.asked.push(Asked {
                    variable,
                    files: Vec::new(),
                    line,
                });
            }
            if !self.asked[at].files.iter().any(|it| it == file) {
                self.asked[at].files.push(file.to_owned());
            }
        }
        result + &text[done..]
    }
}
