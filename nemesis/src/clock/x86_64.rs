//! Patches, restores and reads the clocks of one process (x86-64).

use std::ops::Range;

use partita_kernel::vdso::{Image, VdsoState};

use super::stopped_threads::StoppedThreads;
use super::{ClockError, Distortion, Patched, Wanted, read_clock};
use crate::procfs;

/// Patches the clocks of a process, or restores them if no distortion is wanted. `None` if there was nothing to do, or it has
/// no vDSO.
pub(super) fn patch(pid: i32, wanted: &Wanted) -> Result<Option<Patched>, ClockError> {
    let image = image()?;
    if (wanted.wall, wanted.monotonic) == (Distortion::NONE, Distortion::NONE) {
        match mapped(pid)? {
            // It may have ended or called exec between the two reads; then it is examined again once it is stopped.
            Some(mapped) if !matches!(image.state(pid, &mapped), Ok(VdsoState::Pristine)) => {}
            _ => return Ok(None),
        }
    }
    // Written while it is held: some kernels let nobody but a tracer write there (PROC_MEM_FORCE_PTRACE).
    let held = StoppedThreads::all(pid)?;
    let Some(mapped) = mapped(pid)? else {
        return Ok(None);
    };
    let before = match image.state(pid, &mapped)? {
        VdsoState::Pristine => None,
        VdsoState::Patched(distortion) => Some(distortion),
        VdsoState::Foreign => return Err(ClockError::Other("its vDSO differs from the controller's".into())),
    };
    // Only now: until it was stopped, it read the old clock.
    let now = wanted.epoch.elapsed();
    let monotonic = match wanted.at_once {
        true => wanted.monotonic,
        false => wanted.monotonic.never_decreasing(before.as_ref(), now),
    };
    let distortions = (wanted.wall, monotonic);
    if distortions == (Distortion::NONE, Distortion::NONE) {
        image.restore(pid, &mapped)?;
    } else {
        image.put(
            pid,
            &mapped,
            &wanted.epoch.seen_by(wanted.boot_ahead),
            distortions,
        )?;
    }
    Ok(Some(Patched {
        stop_time: held.elapsed(),
        back_at: monotonic.arrival(now),
    }))
}

/// How the monotonic clock of a process is distorted; `None` if the process reads its clocks by the code that the kernel gave
/// it.
pub(super) fn patched(pid: i32) -> Result<Option<Distortion>, ClockError> {
    let Some(mapped) = mapped(pid)? else {
        return Ok(None);
    };
    Ok(match image()?.state(pid, &mapped)? {
        VdsoState::Patched(distortion) => Some(distortion),
        VdsoState::Pristine | VdsoState::Foreign => None,
    })
}

/// What a process's clock of this number shows, in nanoseconds.
pub(super) fn read(pid: i32, clock: usize) -> Result<i64, ClockError> {
    let (held, thread) = StoppedThreads::one(pid)?;
    // Looked up now that it is held: a process that only just started has none yet.
    let mapped = mapped(pid)?.ok_or_else(|| ClockError::Other("it has no vDSO".into()))?;
    read_clock::read(&held, thread, &mapped, image()?, clock)
}

fn image() -> Result<&'static Image, ClockError> {
    Image::own().map_err(|why| ClockError::Other(why.into()))
}

/// Where a process has its vDSO, if it has one.
fn mapped(pid: i32) -> Result<Option<Range<u64>>, ClockError> {
    match procfs::vdso(pid) {
        Ok(mapped) => Ok(mapped),
        Err(_) if !procfs::is_alive(pid) => Err(ClockError::Gone),
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use std::process::{Child, Command};

    use super::super::detect_support::obstacle;
    use super::super::{CLOCKS, ClockKind, Epoch, UNIT, on_own_thread, shows};
    use super::*;

    struct Sleeper(Child);

    impl Drop for Sleeper {
        fn drop(&mut self) {
            let _ = self.0.kill();
            let _ = self.0.wait();
        }
    }

    /// Reads the clock all the time, and spends about a quarter of its time in a handler of signals.
    const INTERRUPTED: &str = "#include <signal.h>\n#include <time.h>\n#include <unistd.h>\n\
        void handle(int signal) { unsigned long long end = __builtin_ia32_rdtsc() + 10000000; while (__builtin_ia32_rdtsc() < end); ualarm(10000, 0); }\n\
        int main() { struct timespec now; signal(SIGALRM, handle); ualarm(10000, 0); write(1, \"\", 1); for (;;) clock_gettime(CLOCK_MONOTONIC, &now); }";

    #[test]
    fn a_thread_that_a_signal_has_interrupted_in_the_clock_survives_its_change() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("main.c"), INTERRUPTED).unwrap();
        let built = Command::new("cc").arg("main.c").current_dir(&folder).output();
        if partita_skip::skip_optional(
            "a C compiler, and clocks that can be changed",
            built.is_ok() && obstacle().is_none(),
        ) {
            return;
        }
        let mut command = Command::new(folder.path().join("a.out"));
        let mut program = Sleeper(command.stdout(std::process::Stdio::piped()).spawn().unwrap());
        std::io::Read::read_exact(program.0.stdout.as_mut().unwrap(), &mut [0]).unwrap();
        for step in [1, 0].repeat(100) {
            let wanted = Wanted {
                epoch: Epoch::now(),
                boot_ahead: 0,
                wall: Distortion {
                    step,
                    ..Distortion::NONE
                },
                monotonic: Distortion::NONE,
                at_once: true,
            };
            let pid = program.0.id().cast_signed();
            match on_own_thread(|| patch(pid, &wanted)) {
                // The kernel releases the program some time after the thread has ended, and refuses another tracer until then.
                Err(ClockError::Busy(_)) => break,
                patched => assert!(patched.is_ok(), "{patched:?}"),
            }
            std::thread::sleep(std::time::Duration::from_millis(1));
        }
        assert_eq!(program.0.try_wait().unwrap(), None);
    }

    /// Compares the machine code with the formula that it implements.
    #[test]
    fn the_machine_code_matches_the_formula() {
        if let Some(unsupported) = obstacle() {
            partita_skip::skip_optional(&format!("clocks that can be changed: {}", unsupported.why), false);
            return;
        }
        let mut sleeper = Sleeper(Command::new("sleep").arg("1000").spawn().unwrap());
        let pid = sleeper.0.id().cast_signed();
        let epoch = Epoch::now();
        let patch = |pid, (wall, monotonic)| {
            let wanted = Wanted {
                epoch,
                boot_ahead: 0,
                wall,
                monotonic,
                at_once: true,
            };
            super::patch(pid, &wanted)
        };
        let jump = Distortion {
            step: -5_000_000_000,
            ..Distortion::NONE
        };
        let skew = Distortion {
            step: 7,
            rate: -UNIT * 4 / 5,
            ..Distortion::NONE
        };
        let strobe = Distortion {
            amplitude: 3_600_000_000_000,
            half: 1 << 14,
            ..Distortion::NONE
        };
        let stutter = Distortion {
            rate: UNIT / 2,
            slope: UNIT,
            half: 1 << 26,
            ..Distortion::NONE
        };
        let creep = Distortion {
            floor: 40_000_000_000,
            ..Distortion::NONE
        };
        for distortions in [(jump, skew), (strobe, stutter), (skew, creep), (creep, jump)] {
            patch(pid, distortions).unwrap().expect("it has a vDSO");
            assert_eq!(patched(pid).unwrap(), Some(distortions.1));
            for clock in 0..CLOCKS {
                let distortion = match ClockKind::of(clock) {
                    Some(ClockKind::Wall) => distortions.0,
                    Some(ClockKind::Monotonic) => distortions.1,
                    None => continue,
                };
                for _ in 0..20 {
                    let before = shows(clock).unwrap();
                    let theirs = read(pid, clock).unwrap();
                    let after = shows(clock).unwrap();
                    let (least, most) = distortion.range(before - epoch.0[clock], after - epoch.0[clock]);
                    assert!(
                        theirs >= before + least && theirs <= after + most,
                        "clock {clock}, {distortion:?}: {theirs} from {before} to {after}"
                    );
                }
            }
        }
        let none = (Distortion::NONE, Distortion::NONE);
        patch(pid, none).unwrap().expect("there was something to undo");
        assert_eq!(patched(pid).unwrap(), None);
        assert_eq!(patch(pid, none).unwrap(), None, "all is as it should be");
        for clock in [0, 1] {
            let (before, theirs, after) = (shows(clock), read(pid, clock), shows(clock));
            assert!((before.unwrap()..=after.unwrap()).contains(&theirs.unwrap()));
        }
        assert_eq!(sleeper.0.try_wait().unwrap(), None, "it sleeps on");
        drop(sleeper);
        assert!(matches!(read(pid, 0), Err(ClockError::Gone)));
    }
}
