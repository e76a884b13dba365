//! Writes the files of a result, unless one of those names holds something else.
//!
//! A file is known by its text and not by a [mark](crate::os::output): earlier releases set none, and the artifacts of CI lose them.

use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context, ensure};

use super::{Overview, PAGE, RESULT, junit, markdown, page};
use crate::os::files;

/// The name of a file, and texts of which each release has written one into it.
type Output = (&'static str, &'static [&'static str]);

const HTML: Output = (PAGE, &["<title>Partita: "]);
const MARKDOWN: Output = ("summary.md", &["## ✅ Partita: ", "## ❌ Partita: ", "## Hunt: "]);
const JUNIT: Output = (
    "junit.xml",
    &[
        r#"<testsuite name="partita.hunt""#,
        r#"<testsuite name="partita.matrix""#,
    ],
);

/// Refuses a directory in which an [`Overview`] would replace a file of another kind.
pub(crate) fn check(directory: &Path) -> anyhow::Result<()> {
    [HTML, MARKDOWN, JUNIT]
        .into_iter()
        .try_for_each(|it| check_one(directory, it))
}

/// Whether a hunt has written its result into this directory.
pub(crate) fn is_of_hunt(directory: &Path) -> bool {
    files::read(&directory.join(JUNIT.0)).is_ok_and(|it| it.contains(JUNIT.1[0]))
}

/// Frees the room of the largest file of a result.
pub(crate) fn remove_page(directory: &Path) {
    remove(directory, HTML);
}

/// Leaves a file of another kind. Whoever writes the next result reports what is wrong with the directory.
fn remove(directory: &Path, output: Output) {
    if check_one(directory, output).is_ok() {
        let _ = std::fs::remove_file(directory.join(output.0));
    }
}

/// Refuses a directory whose [`RESULT`] is not that of a matrix run.
pub(super) fn check_result(directory: &Path) -> anyhow::Result<()> {
    check_one(directory, (RESULT, &[r#""tally":"#]))
}

fn check_one(directory: &Path, (name, signs): Output) -> anyhow::Result<()> {
    let path = directory.join(name);
    let bytes = match std::fs::read(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        read => read.with_context(|| format!("`{}` can't be read", path.display()))?,
    };
    let text = String::from_utf8_lossy(&bytes);
    ensure!(
        text.is_empty() || signs.iter().any(|it| text.contains(it)),
        "`{}` is not replaced, since no hunt or matrix run has written it: move it away",
        path.display()
    );
    Ok(())
}

impl Overview<'_> {
    /// Writes the Markdown, the JUnit file and the page. None of an earlier result stays: on a full disk, those make room for the new ones,
    /// of which the small come first.
    ///
    /// # Errors
    /// The first, after the other files were written.
    pub(crate) fn write(&self) -> anyhow::Result<()> {
        partita_stored_run::secrets::recall(&self.directory);
        let texts = [
            (MARKDOWN, markdown::markdown(self)),
            (JUNIT, junit::junit(self)),
            (HTML, page::page(self)),
        ];
        let write = |(output, text): &(Output, String)| {
            check_one(&self.directory, *output)?;
            files::write(&self.directory, output.0, &partita_secrets::hide(text))?;
            // These hide secrets, and a CI system may read them as another user.
            let readable = std::os::unix::fs::PermissionsExt::from_mode(0o644);
            anyhow::Ok(std::fs::set_permissions(self.directory.join(output.0), readable)?)
        };
        texts.iter().try_for_each(write).or_else(|_| {
            texts.iter().for_each(|it| remove(&self.directory, it.0));
            texts.each_ref().map(write).into_iter().collect()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_has_appeared_meanwhile_stays_and_the_others_are_written() {
        let home = tempfile::tempdir().unwrap();
        let overview = Overview {
            command: "hunt",
            directory: home.path().into(),
            ..Overview::default()
        };
        std::fs::write(home.path().join(PAGE), "mine").unwrap();
        assert!(overview.write().unwrap_err().to_string().contains(PAGE));
        assert_eq!(files::read(&home.path().join(PAGE)).unwrap(), "mine");
        assert!(home.path().join("junit.xml").is_file());
        std::fs::remove_file(home.path().join(PAGE)).unwrap();
        overview.write().unwrap();
        check(home.path()).unwrap();
    }
}
