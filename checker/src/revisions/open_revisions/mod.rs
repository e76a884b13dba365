//! Tries out what can have made the open revisions: each needs its own write of unknown outcome, or the end of a lease.
//!
//! The replay asks of each key only whether such a write *may* have changed it. That misses that one of them *must* have
//! happened, whole and once. So this follows every state that the store can be in, and reports if none is left. Where those
//! are too many, it goes on from a state of which nothing is known: that may miss a violation, and never invents one.

mod observations;
mod store;

use std::collections::BTreeSet;

use partita_history::{History, OpId};
use rustc_hash::FxHashMap;

use self::observations::Observations;
use self::store::{Store, VISITED_MAX};
use super::anomalies::{Anomalies, Focus, Kind};
use super::change_log::ChangeLog;
use super::claim::Claim;
use super::index::{Index, Lease, Read, Request, RequestStep, Revision};
use super::leases;
use super::real_time::HighWater;
use super::replay::{Task, agenda};

/// How many keys may be copied or visited in one go, which bounds the memory; and how many more for each request, which keeps
/// the time linear.
const BUDGET_MAX: usize = 1 << 18;
const BUDGET_A_REQUEST: usize = 32;

struct Search<'r, 'a> {
    seen: Observations<'r, 'a>,
    stores: Vec<Store<'a>>,
    /// The requests that may have written at an unknown revision, each after a revision that this lies above; sorted.
    unplaced: Vec<(Revision, usize)>,
    has_one_life: FxHashMap<Lease<'a>, bool>,
    /// Whether keys of which nothing is known may have leases.
    has_leases: bool,
    reached: HighWater,
    budget: usize,
    last_open: Revision,
}

/// No state is left at the current revision.
struct DeadEnd {
    /// The response that contradicts them all; none if nothing can have made this revision.
    response: Option<OpId>,
    /// The requests that were tried.
    tried: BTreeSet<usize>,
}

/// For a history in which nothing else was found: it relies on the log of changes.
pub(super) fn check<'a>(
    history: &History,
    index: &'a Index<'a>,
    log: &ChangeLog<'a>,
    anomalies: &mut Anomalies<'_>,
) {
    let changed = log.changes.iter().map(|it| it.revision);
    let highest = index
        .reached
        .iter()
        .map(|it| it.0)
        .chain(changed)
        .max()
        .unwrap_or(0);
    let has_open = highest - log.base > log.owners.len() as Revision;
    if !has_open || index.lacks_writers {
        return;
    }
    let mut search = Search::new(history, index, log);
    if let Err(end) = search.follow(history, highest) {
        let focus = Focus::on(search.seen.revision, None);
        anomalies.add(Kind::UnexplainedRevision, focus, || search.claim(&end));
    }
}

impl<'r, 'a> Search<'r, 'a> {
    fn new(history: &History, index: &'a Index<'a>, log: &'r ChangeLog<'a>) -> Self {
        let reached = HighWater::new(history, &index.reached);
        let unplaced = (index.requests.iter().enumerate())
            .filter(|&(number, it)| log.placed[number].is_none() && index.may_write(it))
            .map(|(number, it)| (reached.floor(it.invoked), number));
        let has_one_life = leases::has_one_life(history, index, log);
        let has_old_leases = log.changes.iter().any(|it| log.may_have_old_lease(it));
        let mut store = Store::default();
        store.is_complete = log.begins_empty();
        Search {
            seen: Observations::new(index, log),
            stores: vec![store],
            unplaced: unplaced.collect(),
            has_leases: index.is_shared || has_old_leases || !has_one_life.is_empty(),
            has_one_life,
            reached,
            budget: BUDGET_MAX,
            last_open: log.base,
        }
    }

    fn follow(&mut self, history: &History, highest: Revision) -> Result<(), DeadEnd> {
        let (index, log) = (self.seen.index, self.seen.log);
        for (revision, task) in agenda(index, log) {
            if !(log.base..=highest).contains(&revision) {
                continue;
            }
            self.budget = BUDGET_MAX.min(self.budget + BUDGET_A_REQUEST);
            self.advance(revision)?;
            match task {
                Task::Write(number) | Task::Read(number) => {
                    let (request, placed) = (&index.requests[number], log.placed[number]);
                    let Some(branch) = placed.map(|it| it.branch).or(request.taken) else {
                        continue;
                    };
                    self.keep(
                        request.op,
                        self.cost(index.branch(request, branch)),
                        |store, seen| {
                            let effect = store.run(seen, request, branch);
                            effect.is_some_and(|it| placed.is_none() || it.makes_revision(seen))
                        },
                    )?;
                }
                Task::OlderRead(op, step) => {
                    if let RequestStep::Range(read) = &index.steps[step] {
                        let cost = self.cost(&index.steps[step..=step]);
                        self.keep(op, cost, |store, seen| store.read(seen, read).is_some())?;
                    }
                }
                Task::Revoke(number) => {
                    let (op, lease, _) = index.revocations[number];
                    if self.has_one_life[&lease] {
                        let floor = self.reached.floor(history.operation(op).invoked.position);
                        self.keep(op, self.stores[0].size(), |store, seen| {
                            store.agrees_with_revocation(seen, lease, floor)
                        })?;
                    }
                }
                Task::Seen(_) | Task::UncountedDelete(_) => {}
            }
        }
        self.advance(highest)
    }

    /// About how many keys these steps visit in one state.
    fn cost(&self, steps: &[RequestStep<'_>]) -> usize {
        let visited = |step: &RequestStep<'_>| match step {
            RequestStep::Put { .. } => 1,
            RequestStep::Delete { selection, .. } | RequestStep::Range(Read { selection, .. }) => {
                selection.keys().len().min(self.stores[0].size().max(VISITED_MAX))
            }
        };
        1 + steps.iter().map(visited).sum::<usize>()
    }

    /// Takes this much for each state from the budget. If that is too small, all is forgotten instead.
    fn afford(&mut self, each: usize) -> bool {
        let rest = self.budget.checked_sub(each.saturating_mul(self.stores.len()));
        match rest {
            Some(rest) => self.budget = rest,
            None => self.stores = vec![Store::default()],
        }
        rest.is_some()
    }

    /// Keeps the states that agree with a response.
    fn keep(
        &mut self,
        op: OpId,
        cost: usize,
        agrees: impl Fn(&mut Store<'a>, &Observations<'_, 'a>) -> bool,
    ) -> Result<(), DeadEnd> {
        if !self.afford(cost) {
            return Ok(());
        }
        let dropped: Vec<_> = self.stores.extract_if(.., |it| !agrees(it, &self.seen)).collect();
        match self.stores.is_empty() {
            true => Err(DeadEnd {
                response: Some(op),
                tried: dropped.into_iter().flat_map(|it| it.spent).collect(),
            }),
            false => Ok(()),
        }
    }

    /// Passes the open revisions up to this one. None before it has an owner, whose write would have been on the agenda.
    fn advance(&mut self, revision: Revision) -> Result<(), DeadEnd> {
        while self.seen.revision < revision {
            self.seen.advance(self.seen.revision + 1);
            if self.seen.log.owners.contains_key(&self.seen.revision) {
                continue;
            }
            self.last_open = self.seen.revision;
            match self.successors() {
                None if self.seen.revision < revision => self.seen.advance(revision),
                None => {}
                Some(stores) if stores.is_empty() => {
                    return Err(DeadEnd {
                        response: None,
                        tried: self.begun().iter().map(|it| it.1).collect(),
                    });
                }
                Some(stores) => self.stores = stores.into_iter().collect(),
            }
        }
        Ok(())
    }

    /// The unplaced writes that began in time for the current revision.
    fn begun(&self) -> &[(Revision, usize)] {
        &self.unplaced[..self.unplaced.partition_point(|it| it.0 < self.seen.revision)]
    }

    /// The states after the current revision, which is open; none if the budget is too small.
    fn successors(&mut self) -> Option<BTreeSet<Store<'a>>> {
        let size = self.stores.iter().map(Store::size).max()? + self.seen.watching.len();
        let most_leases = self.stores.iter().map(|it| it.leases(&self.seen).len()).max()?;
        self.afford(size.saturating_mul(1 + self.begun().len() + most_leases))
            .then_some(())?;
        let index = self.seen.index;
        let branches = |request: &'a Request| request.possible().map(move |it| index.branch(request, it));
        let steps = self.begun().iter().flat_map(|it| branches(&index.requests[it.1]));
        let cost = steps.map(|it| self.cost(it)).sum();
        self.afford(cost).then_some(())?;
        let mut next = BTreeSet::new();
        for store in &self.stores {
            self.after_a_write(store, &mut next);
            self.after_a_lease(store, &mut next);
            // Somebody wrote outside the namespaces of the history.
            if index.is_shared && self.seen.changed.is_empty() {
                next.insert(store.clone());
            }
        }
        Some(next)
    }

    fn after_a_write(&self, store: &Store<'a>, next: &mut BTreeSet<Store<'a>>) {
        let seen = &self.seen;
        for &(_, number) in self.begun() {
            let request = &seen.index.requests[number];
            if store.spent.contains(&number) || request.revision.is_some_and(|it| it < seen.revision) {
                continue;
            }
            for branch in request.possible() {
                let mut store = store.clone();
                if store
                    .run(seen, request, branch)
                    .is_some_and(|it| it.makes_revision(seen))
                {
                    store.spent.insert(number);
                    next.insert(store);
                }
            }
        }
    }

    fn after_a_lease(&self, store: &Store<'a>, next: &mut BTreeSet<Store<'a>>) {
        let seen = &self.seen;
        let unknown = (self.has_leases && !store.is_complete).then_some(None);
        for lease in store.leases(seen).into_iter().map(Some).chain(unknown) {
            let mut store = store.clone();
            if store
                .end_lease(seen, lease)
                .is_some_and(|it| it.makes_revision(seen))
            {
                store.ended.extend(
                    lease
                        .filter(|it| self.has_one_life.get(it) == Some(&true))
                        .map(|it| (it, Some(seen.revision))),
                );
                next.insert(store);
            }
        }
    }

    fn claim(&self, end: &DeadEnd) -> Claim {
        let (index, revision) = (self.seen.index, self.seen.revision);
        Claim::Unexplained {
            open: self.last_open,
            revision,
            tried: end.tried.iter().rev().map(|&it| index.requests[it].op).collect(),
            has_leases: !self.has_one_life.is_empty(),
            response: end.response,
            reached: index
                .reached
                .iter()
                .filter(|it| it.0 >= revision)
                .min()
                .map(|it| it.1),
        }
    }
}
