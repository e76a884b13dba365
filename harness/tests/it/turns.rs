//! Decides how many clusters run at a time. They mostly wait, but one that is starved does too little for a verdict, so the number
//! follows the processor time that this machine has to spare.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

/// So many clusters run however busy the machine is, since the work may be somebody else's.
const ALWAYS: usize = 2;
const AT_MOST: usize = 7;
/// For so long the processors are watched before each further cluster. The last one shows its load by then.
const WATCH: Duration = Duration::from_secs(1);
/// What a further cluster needs in that time, in the kernel's hundredths of a second.
const SPARE_MIN: u64 = 15;

/// Clusters that run. A large one counts twice.
static RUNNING: AtomicUsize = AtomicUsize::new(0);

/// Held by every test that runs a cluster.
pub(crate) struct Turn(usize);

/// Waits until another cluster may run. Those of the second tier are large: JVMs and databases need CPU to start in time.
pub(crate) fn turn() -> Turn {
    let is_second_tier = std::env::args().any(|word| word.ends_with("-ignored"));
    wait_for_room(if is_second_tier { 2 } else { 1 })
}

/// Waits until another cluster may run that is small in either tier.
pub(crate) fn small_turn() -> Turn {
    wait_for_room(1)
}

fn wait_for_room(size: usize) -> Turn {
    static QUEUE: Mutex<()> = Mutex::new(());
    let _is_next = QUEUE.lock().unwrap();
    while RUNNING.load(SeqCst) >= ALWAYS {
        let before = spare_time();
        std::thread::sleep(WATCH);
        let is_busy = before
            .zip(spare_time())
            .is_some_and(|(before, now)| now < before + SPARE_MIN);
        if !is_busy && RUNNING.load(SeqCst) + size <= AT_MOST {
            break;
        }
    }
    RUNNING.fetch_add(size, SeqCst);
    Turn(size)
}

/// The time in which the processors were idle, or ran nice processes such as CI's lints. Only Linux tells it.
fn spare_time() -> Option<u64> {
    let text = std::fs::read_to_string("/proc/stat").ok()?;
    let columns = Vec::from_iter(text.lines().next()?.split_whitespace());
    let [_, _user, nice, _system, idle, waiting, ..] = columns[..] else {
        return None;
    };
    [nice, idle, waiting]
        .iter()
        .map(|it| it.parse::<u64>().ok())
        .sum()
}

impl Drop for Turn {
    fn drop(&mut self) {
        RUNNING.fetch_sub(self.0, SeqCst);
    }
}
