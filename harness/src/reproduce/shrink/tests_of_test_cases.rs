//! The search for a shorter test case, against stores that are only functions.

use std::cell::RefCell;

use partita_generator::random;
use rand::RngExt;

use super::search::Search;
use super::sighting::Sighting;
use super::test_case_reductions::{steps, writes};
use super::tests::{self, Fake};
use super::trials::Trials;
use crate::plan::tests::{Definition, lacks_disks};
use crate::plan::{Plan, RunRequest, TestCaseStep};
use crate::reproduce::{small_run, starts};
use crate::triage::signature::Signature;

const DEFINITION: &str = r#"
    variables.mode = { values = ["a", "b", "c"], changes = true }
    node.command = "true {address} {data} {mode}"
    run.nodes = 1
    [ordered-map]
    put = { post = "/put/{key}", body = "{value}" }
    batch = { post = "/batch", body = "{value}" }
    scan = { get = "/scan" }
"#;

/// What is left of a test case within `runs_max` runs. Each letter of `modes` is that of a start.
fn shrunk(steps: &str, modes: &str, runs_max: u64, fails: &dyn Fn(&Plan) -> bool) -> Plan {
    let definition = Definition::new(DEFINITION);
    let file = definition.path();
    let variables = Vec::from_iter(modes.chars().map(|it| format!("mode={it}")));
    let text = format!(
        "format = 1\nseed = 1\ntarget = {file:?}\nworkload = 'short-lives'\nvariables = {variables:?}\nsteps = [{steps}]"
    );
    let test_case = Plan::of(RunRequest::parse_file(&text).unwrap()).unwrap();
    let system = |plan: &Plan, _| tests::fails(Some(Sighting::default()), fails(plan));
    let store = Fake::new(&system, 1, 0);
    let mut trials = Trials::new(test_case, Sighting::default(), 3, &store, &|_| {});
    super::passes::run(&mut Search::new(&mut trials, &Signature::default(), None)).unwrap();
    let runs = trials.totals.tally.runs;
    assert!(runs <= runs_max, "{runs} runs");
    trials.best().plan.clone()
}

fn puts(values: std::ops::Range<u32>) -> String {
    String::from_iter(values.map(|it| format!(r#"'put("k{it}", {it})', "#)))
}

fn batch(values: std::ops::Range<u32>) -> String {
    let writes = Vec::from_iter(values.map(|it| format!(r#"["k{it}",{it}]"#)));
    format!("'batch([{}])', ", writes.join(","))
}

fn told(test_case: &Plan) -> String {
    small_run::lines(test_case).join(" | ")
}

/// Whether its steps have these texts in this order.
fn has(test_case: &Plan, texts: &[&str]) -> bool {
    let mut steps = steps(test_case).iter();
    texts
        .iter()
        .all(|text| steps.any(|it| it.to_string().contains(text)))
}

#[test]
fn each_start_keeps_its_options_when_other_restarts_go() {
    let test_case = String::from_iter((0..7).map(|it| puts(it..it + 1) + "'reopen()', "));
    // What is written in mode c can't be read in mode b.
    let fails = |test_case: &Plan| {
        let mode = |start: usize| {
            test_case
                .variables
                .iter()
                .cycle()
                .nth(start)
                .map_or("", String::as_str)
        };
        let processes = Vec::from_iter(steps(test_case).split(|it| *it == TestCaseStep::reopen()));
        (1..processes.len())
            .any(|at| !processes[at - 1].is_empty() && [mode(at - 1), mode(at)] == ["mode=c", "mode=b"])
    };
    let left = told(&shrunk(&test_case, "abaacba", 45, &fails));
    assert!(
        left.starts_with("the first start has mode=c | put(")
            && left.ends_with(") | reopen(); the next start has mode=b"),
        "{left}"
    );
    assert_eq!(left.matches('|').count(), 2, "{left}");
}

#[test]
fn after_a_failpoint_only_the_order_of_the_starts_is_told() {
    let text = "format = 1\nseed = 1\ntarget = 'a'\n\
                steps = ['reopen()', { fault = 'kill', settings.failpoint = 'after write then before fsync' }, 'reopen()']";
    let steps = RunRequest::parse_file(text).unwrap().steps.unwrap();
    let words = starts::steps_in_words(
        &steps,
        &["x=1", "x=2", "x=3", "y=a", "y=b", "z=0"].map(String::from),
    );
    assert_eq!(
        [&words[0], &words[2]],
        ["reopen(); the next start has x=2 y=b", "reopen()"]
    );
    assert!(
        words[1].ends_with("; further starts have x=3 y=a, then x=1 y=a, then x=2 y=b"),
        "{words:?}"
    );
}

#[test]
fn large_batches_shrink_in_few_runs_whether_one_key_matters_or_their_bulk() {
    let test_case = String::from_iter((0..8).map(|it| batch(250 * it..250 * (it + 1)))) + "'reopen()'";
    let one = shrunk(&test_case, "", 45, &|test_case| {
        has(test_case, &["k1234", "reopen"])
    });
    assert_eq!(told(&one), r#"batch([["k1234",1234]]) | reopen()"#);
    let bulk = |test_case: &Plan| steps(test_case).iter().map(writes).sum::<usize>();
    let left = bulk(&shrunk(&test_case, "", 60, &|test_case| bulk(test_case) >= 1_100));
    assert!((1_100..=1_250).contains(&left), "{left}");
}

#[test]
fn a_test_case_that_fails_only_now_and_then_shrinks_too() {
    let rng = RefCell::new(random(1, "luck"));
    let fails = |test_case: &Plan| has(test_case, &["k17", "reopen"]) && rng.borrow_mut().random_ratio(2, 3);
    let left = [(); 6].map(|()| steps(&shrunk(&(puts(0..20) + "'reopen()'"), "", 150, &fails)).len());
    assert!(left.iter().filter(|&&it| it <= 3).count() >= 5, "{left:?}");
}

#[test]
fn whole_rounds_between_two_flushes_go() {
    let fails = |test_case: &Plan| has(test_case, &["k17", "k21"]) && steps(test_case).len() % 7 == 5;
    assert_eq!(steps(&shrunk(&puts(3..22), "", 80, &fails)).len(), 5);
}

#[test]
fn a_failed_call_becomes_a_kill_only_where_that_suffices() {
    if lacks_disks() {
        return;
    }
    let fault =
        "{ fault = 'failed-call', settings = { failpoint = 'before write 3 of log', then = 'power-cut' } }, ";
    let test_case = puts(0..10) + fault + &puts(10..20);
    let any_crash =
        |test_case: &Plan| has(test_case, &["failed-call", "k15"]) || has(test_case, &["k15", "kill"]);
    assert_eq!(
        told(&shrunk(&test_case, "", 40, &any_crash)),
        r#"put("k15", 15) | kill"#
    );
    let left = told(&shrunk(&test_case, "", 60, &|test_case| {
        has(test_case, &["failed-call", "k15"])
    }));
    assert!(
        left.starts_with("failed-call")
            && left.contains("before write of log")
            && !left.contains("power-cut"),
        "{left}"
    );
}

#[test]
fn a_loss_that_each_removal_draws_anew_is_found_again_with_other_seeds() {
    if lacks_disks() {
        return;
    }
    let cut = "{ fault = 'strict-power-cut', seed = 7, settings.failpoint = 'after write of log' }, ";
    let fails = |test_case: &Plan| {
        let seed = test_case.fault_steps().next().map(|it| it.seed);
        // The seed that has found it is of no use in any other test case.
        let is_lucky = |seed| match seed {
            7 => steps(test_case).len() == 62,
            _ => random(seed, &told(test_case)).random_ratio(1, 4),
        };
        has(test_case, &["k33", "strict-power-cut, from", "k60"]) && seed.is_some_and(is_lucky)
    };
    let left = shrunk(&(puts(0..60) + cut + &puts(60..61)), "", 240, &fails);
    assert_eq!(steps(&left).len(), 3, "{}", told(&left));
}
