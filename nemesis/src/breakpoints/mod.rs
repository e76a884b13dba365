//! Breakpoints in the unchanged programs of a node (x86-64).
//!
//! A breakpoint replaces the first byte of an instruction by `int3`, in memory alone. The byte is put back when a thread comes, so no
//! thread is ever stepped. **A thread that meets one without a tracer kills its process.** So the user of [`Breakpoints`] must trace
//! every thread and every forked child, until all breakpoints are removed and no trap is pending.
//!
//! - [`symbols`] and [`names`]: the functions of a program.
//! - [`sites`]: the places in them.
//! - [`rotation`]: which of those have a breakpoint when.

mod names;
mod rotation;
mod sites;
mod symbols;

use std::collections::BTreeMap;
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::time::Duration;

use partita_generator::Random;
use partita_kernel::ptrace::Tracee;

pub(crate) use self::rotation::Frequency;
use self::rotation::Rotation;
use self::sites::{INT3, Sites};
pub(crate) use self::sites::{Unfit, Wanted};
use crate::procfs;

/// The time from one drawn site to the next while no thread is held, and how many draws are made up for at once.
const DRAW_EVERY: Duration = Duration::from_millis(1);
const DRAWS_MAX: u32 = 4;
/// A process gets breakpoints in all its functions only after this. Children that only start another program are gone by then.
const GRACE: Duration = Duration::from_millis(100);
/// One more thread may be held for so many sites. In a small program most sites are under one lock, and a second stall would stop it.
const SITES_A_THREAD: usize = 100;
const PAGE: u64 = 4_096;

/// The breakpoints of one fault on one node.
#[derive(Debug)]
pub(crate) struct Breakpoints {
    wanted: Wanted,
    rng: Random,
    /// `None` for one whose program can have no breakpoints.
    processes: BTreeMap<i32, Option<Process>>,
    next_draw: Duration,
    /// Says how many the first process has got.
    pub(crate) first: Option<String>,
    /// `None` until a program was read, and `Ok` as soon as any can have breakpoints.
    pub(crate) fitness: Option<Result<(), Unfit>>,
}

#[derive(Debug)]
struct Process {
    /// The process's memory. The file stays tied to this program: after an exec, it changes nothing in the next.
    memory: File,
    sites: Arc<Sites>,
    /// How far the loader has moved the program.
    shift: u64,
    since: Duration,
    /// `None` until its breakpoints are set. It may have inherited some all the same.
    rotation: Option<Rotation>,
}

/// What becomes of a thread that has met a breakpoint.
pub(crate) enum Trap {
    GoesOn,
    /// The thread is to be held, in the function of this name.
    Held(String, Frequency),
}

impl Breakpoints {
    pub(crate) fn new(wanted: Wanted, rng: Random) -> Breakpoints {
        Breakpoints {
            wanted,
            rng,
            processes: BTreeMap::new(),
            next_draw: Duration::ZERO,
            first: None,
            fitness: None,
        }
    }

    /// Finds the sites in the program of this process, which takes a while the first time.
    pub(crate) fn read_program(&mut self, process: i32) {
        self.sites(process);
    }

    fn sites(&mut self, process: i32) -> Option<Arc<Sites>> {
        let sites = Sites::of(process, &self.wanted)?;
        self.fitness = Some(match (self.fitness.take(), sites.clone()) {
            (Some(Ok(())), _) | (_, Ok(_)) => Ok(()),
            (Some(Err(known @ Unfit::Name(_))), _) | (_, Err(known)) => Err(known),
        });
        sites.ok()
    }

    /// Notes a process before it runs, unless it is known.
    pub(crate) fn add(&mut self, id: i32, now: Duration) {
        if !self.processes.contains_key(&id) {
            let process = Tracee(id).memory().ok().and_then(|memory| {
                let sites = self.sites(id)?;
                Some(Process {
                    memory,
                    shift: entry(id)?.wrapping_sub(sites.entry),
                    sites,
                    since: now,
                    rotation: None,
                })
            });
            self.processes.retain(|&it, _| procfs::exists(it));
            self.processes.insert(id, process);
        }
    }

    /// The process has ended, or has started another program.
    pub(crate) fn forget(&mut self, id: i32) {
        self.processes.remove(&id);
    }

    /// Sets those that are due, in the processes of which every thread is traced.
    pub(crate) fn set(&mut self, now: Duration, is_traced: impl Fn(i32) -> bool) {
        let grace = if matches!(self.wanted, Wanted::All { .. }) {
            GRACE
        } else {
            Duration::ZERO
        };
        let draws = (now.saturating_sub(self.next_draw).div_duration_f64(DRAW_EVERY) as u32).min(DRAWS_MAX);
        if draws > 0 {
            self.next_draw = now;
        }
        for (id, process) in self
            .processes
            .iter_mut()
            .filter_map(|(id, it)| Some((*id, it.as_mut()?)))
        {
            let count = process.sites.all.len();
            match &mut process.rotation {
                None if now >= process.since + grace && is_traced(id) => {
                    if let set @ 1.. = process.patch(0..count, true) {
                        self.first.get_or_insert_with(|| {
                            format!(
                                "`{}` has {}",
                                process.sites.program,
                                partita_history::counted(set as u64, "breakpoint")
                            )
                        });
                    }
                    process.rotation = Some(Rotation::new(count, now));
                }
                Some(rotation) => {
                    for (site, oldest) in
                        Vec::from_iter((0..draws).filter_map(|_| rotation.draw(now, &mut self.rng)))
                    {
                        process.patch(site..site + 1, true);
                        process.patch(oldest.map_or(0..0, |it| it..it + 1), false);
                    }
                }
                None => {}
            }
        }
    }

    /// A thread is held for so long. Puts the next draw off, so that on average at most `most` threads are held at a time.
    pub(crate) fn rest(&mut self, now: Duration, length: Duration, most: usize) {
        let reached: usize = self
            .processes
            .values()
            .flatten()
            .flat_map(|it| &it.rotation)
            .map(Rotation::reached)
            .sum();
        self.next_draw =
            self.next_draw.max(now) + length / (reached / SITES_A_THREAD).min(most).max(1) as u32;
    }

    /// Undoes the trap of a thread at a SIGTRAP. `None` if it is not ours, so that the thread must get the signal.
    pub(crate) fn undo_trap(&mut self, id: i32, thread: Tracee, now: Duration) -> Option<Trap> {
        let process = self.processes.get_mut(&id)?.as_mut()?;
        let address = thread.breakpoint()?.wrapping_sub(process.shift);
        let site = process
            .sites
            .all
            .binary_search_by_key(&address, |it| it.address)
            .ok()?;
        process.patch(site..site + 1, false);
        thread.step_back();
        let frequency = process
            .rotation
            .as_mut()
            .and_then(|it| it.reach(thread.0, site, now, &mut self.rng));
        Some(frequency.map_or(Trap::GoesOn, |it| Trap::Held(process.sites.function(site), it)))
    }

    /// Removes those of this process, or of all. Traps that are pending can still be undone.
    pub(crate) fn remove(&mut self, only: Option<i32>) {
        let meant = self
            .processes
            .iter_mut()
            .filter(|(id, _)| only.is_none_or(|it| it == **id));
        for process in meant.filter_map(|(_, it)| it.as_mut()) {
            process.patch(0..process.sites.all.len(), false);
            process.rotation = None;
        }
    }

    /// Forgets all processes, since nobody will tell of their next programs.
    pub(crate) fn forget_all(&mut self) {
        self.processes.clear();
    }
}

impl Process {
    /// Sets or removes the breakpoints of these sites, a page at a time. Returns how many bytes it has changed.
    fn patch(&self, sites: Range<usize>, is_set: bool) -> usize {
        let pages = self.sites.all[sites].chunk_by(|one, other| one.address / PAGE == other.address / PAGE);
        let counts = pages.filter_map(|page| {
            let (first, mut count) = (page[0].address, 0);
            let (at, mut bytes) = (
                first.wrapping_add(self.shift),
                vec![0; (page.last()?.address - first) as usize + 1],
            );
            self.memory.read_exact_at(&mut bytes, at).ok()?;
            for site in page {
                let (byte, (old, new)) = (
                    &mut bytes[(site.address - first) as usize],
                    if is_set {
                        (site.byte, INT3)
                    } else {
                        (INT3, site.byte)
                    },
                );
                if *byte == old {
                    (*byte, count) = (new, count + 1);
                }
            }
            (count > 0 && self.memory.write_all_at(&bytes, at).is_ok()).then_some(count)
        });
        counts.sum()
    }
}

/// The address at which the program of a process has started.
fn entry(process: i32) -> Option<u64> {
    /// From getauxval(3).
    const AT_ENTRY: u64 = 9;
    let vector = std::fs::read(format!("/proc/{process}/auxv")).ok()?;
    let pair = vector
        .as_chunks::<8>()
        .0
        .chunks_exact(2)
        .find(|it| it[0] == AT_ENTRY.to_ne_bytes())?;
    Some(u64::from_ne_bytes(pair[1]))
}
