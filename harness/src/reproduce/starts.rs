//! Which options each start of a test case has. The n-th start takes the n-th value of a variable that changes.

use partita_nemesis::fault::Failpoint;

use crate::plan::TestCaseStep;
use crate::plan::variables::by_name;

/// A batch may have thousands of keys. So many characters of a call are shown.
const STEP_MAX: usize = 200;

/// How often a step starts the store, at most: a failpoint may never come, or come in a close that another step's start follows.
pub(super) fn count(step: &TestCaseStep) -> usize {
    match step {
        TestCaseStep::Fault(it) => Failpoint::of(&it.settings).map_or(1, |it| it.crashes().len()),
        call => usize::from(*call == TestCaseStep::reopen()),
    }
}

/// Whose options a process has that does the work of two, because the restart between them is gone.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Heir {
    Earlier,
    Later,
}

/// The numbers of the starts that remain, from 0, if the step at each position makes only `left` of its own.
pub(super) fn remaining(steps: &[TestCaseStep], heir: Heir, left: impl Fn(usize) -> usize) -> Vec<usize> {
    let (mut starts, mut next) = (vec![0], 1);
    for (at, own) in steps.iter().map(count).enumerate().filter(|it| it.1 > 0) {
        next += own;
        let mut left = left(at).min(own);
        if left == 0 && heir == Heir::Later {
            starts.pop();
            left = 1;
        }
        starts.extend(next - left..next);
    }
    starts
}

/// The variables of a test case that has only these of the starts.
pub(super) fn variables_of(given: &[String], starts: &[usize]) -> Vec<String> {
    let all = by_name(given);
    let Some(period @ 2..) = all.values().map(Vec::len).max() else {
        return given.to_vec();
    };
    let each = all.iter().flat_map(|(name, values)| {
        let mut values = Vec::from_iter(starts.iter().map(|start| values[start % period % values.len()]));
        if values.iter().all(|it| *it == values[0]) {
            values.truncate(1);
        }
        values.into_iter().map(move |value| format!("{name}={value}"))
    });
    each.collect()
}

/// The given variables of the first start, as in `cache=1 mode=a`. `None` if none is given.
pub(super) fn first(given: &[String]) -> Option<String> {
    (!given.is_empty()).then(|| variables_of(given, &[0]).join(" "))
}

/// Each step in words. A restart names the values of the variables that change.
pub(super) fn steps_in_words(steps: &[TestCaseStep], given: &[String]) -> Vec<String> {
    let changing = by_name(given).into_iter().filter(|(_, all)| all.len() > 1);
    let changing = changing.flat_map(|(name, all)| all.into_iter().map(move |it| format!("{name}={it}")));
    let changing = Vec::from_iter(changing);
    let last = if changing.is_empty() {
        0
    } else {
        steps.iter().map(count).sum()
    };
    let mut starts = (1..=last).map(|start| variables_of(&changing, &[start]).join(" "));
    let in_words = |step: &TestCaseStep| {
        // From a failpoint on, only the order of the starts is certain, and not the step of each.
        let told = if step.is_aimed() { last } else { count(step) };
        let mut text = step.to_string();
        if let (TestCaseStep::Call(_), Some((end, _))) = (step, text.char_indices().nth(STEP_MAX)) {
            text.replace_range(end.., "…");
        }
        match Vec::from_iter(starts.by_ref().take(told)).as_slice() {
            [] => text,
            [one] => format!("{text}; the next start has {one}"),
            all => format!("{text}; further starts have {}", all.join(", then ")),
        }
    };
    steps.iter().map(in_words).collect()
}
