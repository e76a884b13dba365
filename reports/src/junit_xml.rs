//! A writer of JUnit XML, for the result of a run and of a matrix.

use std::fmt::Write as _;

use partita_checker::Verdict;

use crate::markup::escape;

/// A test suite, to which properties and test cases are added.
#[derive(Clone, Debug, Default)]
pub struct Suite {
    properties: String,
    cases: String,
    tests: usize,
    failures: usize,
    errors: usize,
    skipped: usize,
}

/// How a test case ended.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum TestOutcome {
    /// It passed, with some output or none.
    Passed(Option<String>),
    /// It did not run, for this reason.
    Skipped(String),
    /// It failed: a type, a message, and details.
    Failure(String, String, String),
    /// It could not be decided: a type, a message, and details.
    Error(String, String, String),
}

impl TestOutcome {
    /// Invalid and not exercised are failures. An unknown verdict and a harness failure are errors.
    pub fn of(verdict: Verdict, kind: String, message: String, details: String) -> TestOutcome {
        match verdict {
            Verdict::Valid => TestOutcome::Passed(None),
            Verdict::Invalid | Verdict::NotExercised => TestOutcome::Failure(kind, message, details),
            Verdict::Unknown | Verdict::HarnessFailure => TestOutcome::Error(kind, message, details),
        }
    }
}

impl Suite {
    /// Adds a property.
    pub fn property(&mut self, name: &str, value: &str) {
        let (name, value) = (escape(name), escape(value));
        let _ = writeln!(
            self.properties,
            r#"      <property name="{name}" value="{value}"/>"#
        );
    }

    /// Adds a test case.
    pub fn case(&mut self, class: &str, name: &str, seconds: Option<f64>, outcome: &TestOutcome) {
        self.tests += 1;
        self.failures += usize::from(matches!(outcome, TestOutcome::Failure(..)));
        self.errors += usize::from(matches!(outcome, TestOutcome::Error(..)));
        self.skipped += usize::from(matches!(outcome, TestOutcome::Skipped(_)));
        let problem = |element: &str, texts: [&str; 3]| {
            let [kind, message, details] = texts.map(escape);
            let end = match details.is_empty() {
                true => "/>".to_owned(),
                false => format!(">{details}</{element}>"),
            };
            format!(">\n      <{element} type=\"{kind}\" message=\"{message}\"{end}\n    </testcase>")
        };
        let end = match outcome {
            TestOutcome::Passed(None) => "/>".to_owned(),
            TestOutcome::Passed(Some(output)) => {
                format!("><system-out>{}</system-out></testcase>", escape(output))
            }
            TestOutcome::Skipped(why) => format!(r#"><skipped message="{}"/></testcase>"#, escape(why)),
            TestOutcome::Failure(kind, message, details) => problem("failure", [kind, message, details]),
            TestOutcome::Error(kind, message, details) => problem("error", [kind, message, details]),
        };
        let (class, name) = (escape(class), escape(name));
        let time = seconds.map_or(String::new(), |seconds| format!(r#" time="{seconds:.3}""#));
        let _ = writeln!(
            self.cases,
            r#"    <testcase classname="{class}" name="{name}"{time}{end}"#
        );
    }

    /// The whole document. `started` is a time such as `2026-11-21T04:05:06`.
    pub fn finish(self, name: &str, seconds: f64, started: Option<&str>) -> String {
        let (name, tests, failures, errors) = (escape(name), self.tests, self.failures, self.errors);
        let timestamp = started.map_or(String::new(), |time| format!(r#" timestamp="{}""#, escape(time)));
        format!(
            r#"<?xml version="1.0" encoding="UTF-8"?>
<testsuites>
  <testsuite name="{name}" tests="{tests}" failures="{failures}" errors="{errors}" skipped="{}" time="{seconds:.3}"{timestamp}>
    <properties>
{}    </properties>
{}  </testsuite>
</testsuites>
"#,
            self.skipped, self.properties, self.cases
        )
    }
}
