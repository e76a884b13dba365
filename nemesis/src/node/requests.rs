//! Every request that a node serves, with its answer.
//!
//! A request that *waits* may take seconds: make it through [`Cluster::on_each`](crate::Cluster::on_each). Make the others
//! directly, so that a fault that is cancelled can't change a node after the final healing.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::process_spec::Exits;
use super::{
    CommandEnd, CommandSpec, KeptData, LocalNode, Node, OsError, ProcessState, ProcessThreads, Resource, Root,
};
use crate::clock::{ClockFault, ClockKind};
use crate::disk::{
    self, Awaited, Damage, DamageKind, DiskSupport, Extent, Failure, FileCall, FilePattern, Hits, IoFault,
    Loss, Progress, Seen,
};
use crate::fault_evidence::FaultEvidence;
use crate::thread_stall::{StallOptions, StallRecord};

/// For each `fn name(arguments) -> Answer => refused;` this defines a variant of `Request` and of `Response`, a method of
/// `dyn Node` that makes the request, and its dispatch to `LocalNode::name`. If a node can't serve the request, `refused`
/// turns the reason into an answer; without it, the answer is the type's default.
macro_rules! requests {
    ($($(#[$doc:meta])* fn $name:ident($($arg:ident: $type:ty),*) -> $answer:ty $(=> $refused:expr)?;)*) => {
        #[derive(Debug, Serialize, Deserialize)]
        #[expect(non_camel_case_types, reason = "variants have the names of the methods")]
        pub(crate) enum Request {
            $($name { $($arg: $type),* },)*
        }

        #[derive(Debug, Serialize, Deserialize)]
        #[expect(non_camel_case_types, reason = "variants have the names of the methods")]
        pub(crate) enum Response {
            $($name($answer),)*
        }

        impl dyn Node {
            $($(#[$doc])* pub(crate) fn $name(&self, $($arg: $type),*) -> $answer {
                let answer = self.handle(Request::$name { $($arg),* }).and_then(|response| match response {
                    Response::$name(answer) => Ok(answer),
                    _ => Err("the node answered another request".into()),
                });
                requests!(@or answer $($refused)?)
            })*
        }

        impl Node for LocalNode {
            fn local(&self) -> Option<&LocalNode> {
                Some(self)
            }

            fn handle(&self, request: Request) -> Result<Response, String> {
                Ok(match request {
                    $(Request::$name { $($arg),* } => Response::$name(self.$name($($arg),*)),)*
                })
            }
        }
    };
    (@or $answer:ident) => { $answer.unwrap_or_default() };
    (@or $answer:ident $refused:expr) => { $answer.unwrap_or_else($refused) };
}

fn failed<T>(why: String) -> Result<T, OsError> {
    Err(OsError::Other(why))
}

requests! {
    /// Starts the node, unless it runs. Returns its pid if it was started.
    fn start(spec: CommandSpec) -> Result<Option<i32>, OsError> => failed;
    /// Starts it with its last command, unless it runs or never did.
    fn restart() -> Result<Option<i32>, OsError> => failed;
    /// Sets the command for later starts.
    fn set_command(spec: CommandSpec) -> ();
    /// Makes its restarts take these commands in turn, until it is given another.
    fn set_commands_in_turn(specs: Vec<CommandSpec>) -> ();
    /// The command of its next start; `None` if it never had one.
    fn command() -> Option<CommandSpec>;
    /// Selects its other program for later starts, or its own. False if it has no other.
    fn use_other_program(other: bool) -> bool;
    /// Selects its other program permanently: healing does not undo this.
    fn keep_other_program() -> ();
    fn keeps_other_program() -> bool;
    /// Makes its programs start in the file system of an image. Call it before the first start.
    fn use_root(root: Root) -> ();
    /// Checks that its process runs the selected program.
    fn probe_program() -> FaultEvidence => FaultEvidence::uncertain;
    /// Waits for a short command on its machine, and returns what that printed. Call it before the first start.
    fn output_of(spec: CommandSpec) -> Result<String, String> => Err;

    fn state() -> ProcessState => |_| ProcessState::NotStarted;
    /// Waits until it is in the middle of its work, and keeps it there for the kill or the pause that must follow. False on timeout.
    /// Only virtual time needs this: there, a node is otherwise found with all its threads waiting.
    fn catch_at_work(timeout: Duration) -> bool;
    /// Sends SIGKILL to all its processes. Like the next three, it returns the pid if a signal was sent.
    fn kill() -> Option<i32>;
    /// Sends the signal that asks it to exit.
    fn terminate() -> Option<i32>;
    fn pause() -> Option<i32>;
    fn resume() -> Option<i32>;
    /// Waits until all threads of the process and its children are stopped, or none is.
    fn probe_pause(pid: i32, stopped: bool) -> FaultEvidence => FaultEvidence::uncertain;
    /// Waits until the process and its children are gone. Returns how it ended; `None` on timeout.
    fn wait_for_exit(pid: i32, timeout: Duration) -> Option<ProcessState>;
    /// From now on it may exit for this reason, even after a restart. `None` withdraws the fault's reason.
    fn expect_exit(fault: u64, reason: Option<String>) -> ();
    /// From now on the node may exit because of a fault of its disk. Such a reason excuses no segmentation fault.
    fn expect_deliberate_exit(fault: u64, reason: String) -> ();
    /// The exits that no signal of ours caused.
    fn exits() -> Exits;

    fn log_tail(lines: usize) -> String;
    /// What its log has from this offset on (`None`: from its end), and the offset after that.
    fn read_log(from: Option<u64>) -> Option<(Vec<u8>, u64)>;

    /// What the threads of its processes are doing.
    fn thread_states() -> Vec<ProcessThreads>;
    /// Waits for a command in its network, and returns what that printed.
    fn run_beside(spec: CommandSpec, timeout: Duration) -> Option<(String, CommandEnd)>;
    /// Waits while those of its processes that can do so print their stacks into its log. That may end them. False if none can.
    fn dump_stacks(timeout: Duration) -> bool;
    /// The first few megabytes of its log from this offset on.
    fn log_since(offset: u64) -> String;
    /// How long ago each crash was after which it was started again.
    fn crash_ages() -> Vec<Duration>;
    /// Keeps the data of the crash at this position among those, and of no other.
    fn keep_crash(number: Option<usize>) -> ();
    /// Forgets its crashes so far, and their data.
    fn forget_crashes() -> ();
    /// What became of its data at that crash, or else at its last one.
    fn kept_data() -> KeptData;
    /// The data that was kept at a crash, as an archive in Base64.
    fn pack_kept_data() -> Result<String, OsError> => failed;

    /// How many bytes wait on its connection between these addresses.
    fn unsent_bytes(local: SocketAddr, remote: SocketAddr) -> u64;
    /// Resets its connections to these addresses. Returns how many there were.
    fn reset_connections(peers: BTreeSet<IpAddr>) -> u64;
    /// Whether it is known to have no socket towards these addresses. The kernel lists a closed one for another minute.
    fn is_idle_towards(peers: BTreeSet<IpAddr>) -> bool;

    /// Lets it run for only this share of the time, also after a restart, until the fault is released.
    fn throttle_cpu(fault: u64, percent: u32) -> Result<(), String> => Err;
    /// Waits half a second, and samples its state. Returns how many samples showed it stopped, and how many there were.
    fn sample_stopped() -> (usize, usize);
    /// Moves its processes into a control group, and freezes that.
    fn freeze(fault: u64) -> Result<(), String> => Err;
    /// Waits until the group is frozen.
    fn probe_freeze(fault: u64) -> FaultEvidence => FaultEvidence::uncertain;
    /// Thaws the group, and waits until it is removed.
    fn thaw(fault: u64) -> FaultEvidence => FaultEvidence::uncertain;
    /// Stalls its threads now and then, also after a restart, until the fault is released.
    fn begin_stalls(fault: u64, options: StallOptions) -> Result<(), String> => Err;
    /// Waits for the first stall.
    fn probe_stalls(fault: u64) -> FaultEvidence => FaultEvidence::uncertain;
    /// What its stalls have been so far.
    fn stalls_so_far(fault: u64) -> StallRecord;
    /// Makes stalls more frequent for a while.
    fn raise_stall_rate(fault: u64) -> ();
    /// Begins no long stall for at least so long. Returns for how long it now begins none.
    fn suspend_long_stalls(fault: u64, length: Duration) -> Duration;
    /// Waits until no thread is traced any more.
    fn end_stalls(fault: u64) -> StallRecord;
    /// Limits its processes to little more of a resource than they use.
    fn lower_limit(fault: u64, resource: Resource) -> FaultEvidence => FaultEvidence::uncertain;
    fn restore_limit(fault: u64) -> FaultEvidence => FaultEvidence::uncertain;
    /// Ends the fault's throttle, freeze, stalls, limit or watch for new files, without a probe.
    fn release(fault: u64) -> ();

    /// Takes over the files that the controller has written into its folder.
    fn fetch_files() -> Result<(), OsError> => failed;
    /// The free space where its folder is, in bytes.
    fn free_bytes() -> Option<u64>;
    /// Empties its data directory. Returns how many files it had.
    fn delete_data() -> Result<usize, OsError> => failed;
    /// Waits until the list of files in that directory is durable, or for the timeout.
    fn sync_data(timeout: Duration) -> Result<(), OsError> => failed;
    /// Which disk faults are possible on its machine, with or without mounts of its own.
    fn possible_disk(has_own_mounts: bool) -> Option<DiskSupport>;
    /// Puts its data on a disk that can be made to fail. Call it before the first start.
    fn mount_disk(support: DiskSupport, options: disk::Options) -> Result<(), OsError> => failed;
    /// Makes that disk promise only what POSIX does. Call it before the first start, too.
    fn make_disk_strict(atomic_bytes: u64) -> ();
    /// Which faults its disk supports; `None` if none was mounted.
    fn disk_support() -> Option<DiskSupport>;
    /// The path of its data on its machine, bypassing disk faults.
    fn data_path() -> Option<PathBuf>;
    /// Makes everything that it has written durable.
    fn settle_disk() -> ();
    /// The system calls that it made and that its file system does not support.
    fn refused_calls() -> Vec<String>;
    /// Makes calls to its disk fail or wait. With an `exit_reason`, it may exit once a call was hit.
    fn begin_io_fault(fault: u64, io_fault: IoFault, files: Option<FilePattern>, exit_reason: Option<String>) -> ();
    /// Waits until the fault has hit a call, or for the timeout.
    fn wait_for_io_fault(fault: u64, timeout: Duration) -> Hits;
    fn end_io_fault(fault: u64, exit_reason: Option<String>) -> Hits;
    /// Makes its disk count calls from now on, and hold the chosen one until it is disarmed, or the node is killed.
    fn arm_failpoint(fault: u64, awaited: Awaited) -> ();
    fn failpoint_progress(fault: u64) -> Progress;
    /// Makes the held call fail when it goes on. Returns its kind; `None` if none is held.
    fn fail_held_call(fault: u64, failure: Failure) -> Option<FileCall>;
    /// Returns the crash points that it saw, if it waited for any.
    fn disarm_failpoint(fault: u64) -> Seen;
    /// Makes its disk lose power in the next write that is long enough to be torn.
    fn arm_torn_write() -> ();
    /// Waits for that write. False on timeout.
    fn wait_for_torn_write(timeout: Duration) -> bool;
    /// Cuts its disk's power: nothing is answered or becomes durable until the next start.
    fn cut_power() -> ();
    /// Waits while unsynced changes are undone. Its processes must be gone. `None` if it was restarted first.
    fn roll_back(extent: Extent) -> Option<Loss>;
    /// Waits while it notes the content of its files, to which the next damage may roll a block back.
    fn remember_files(files: Option<FilePattern>) -> Result<(), OsError> => failed;
    /// Damages one file of its data, while it is down. It may exit because of that.
    fn corrupt_file(fault: u64, kind: DamageKind, files: Option<FilePattern>, seed: u64)
        -> (Option<Damage>, FaultEvidence) => |why| (None, FaultEvidence::uncertain(why));
    /// Undoes the damage, unless the node has written over it. Returns whether nothing is left of it.
    fn restore_file(damage: Damage) -> (bool, FaultEvidence) => |why| (false, FaultEvidence::uncertain(why));
    /// Begins to watch its data, and kills it as soon as a new file appears, or at the timeout.
    fn kill_on_new_file(fault: u64, timeout: Duration) -> Result<(), String> => Err;
    /// Ends that watch, and kills it if that has not happened yet. Returns the new file and the pid.
    fn finish_kill_on_new_file(fault: u64) -> (Option<PathBuf>, Option<i32>);

    /// Makes its programs start with libfaketime, if its machine needs that. Call it before the first start. Returns how clocks
    /// are changed there; `None` if they can't be.
    fn prepare_clock(has_own_mounts: bool) -> Result<Option<String>, OsError> => failed;
    /// Waits to find out which of its clocks can be changed. The error says why none can.
    fn changeable_clocks() -> Result<Vec<ClockKind>, String> => Err;
    /// Changes its clocks, also after a restart, and waits until readings show that.
    fn change_clocks(fault: u64, changes: BTreeMap<ClockKind, ClockFault>) -> FaultEvidence => FaultEvidence::uncertain;
    /// Undoes the fault's changes of these clocks, and waits until they have caught up.
    fn restore_clocks(fault: u64, kinds: Vec<ClockKind>) -> FaultEvidence => FaultEvidence::uncertain;
    /// Its machine's time since boot, in seconds.
    fn uptime() -> i64;
    /// Makes later starts see a time since boot that is this many seconds ahead. `None` withdraws the fault's shift.
    fn shift_uptime(fault: u64, ahead: Option<i64>) -> ();
    /// Checks that its process sees the time since boot that faults ask for.
    fn probe_uptime() -> FaultEvidence => FaultEvidence::uncertain;

    /// Undoes all faults, and kills it if that takes a restart. Returns what was done, and why it is not gone if it should be.
    fn heal_all() -> (Vec<String>, Option<OsError>);
    /// What is left of faults, in words.
    fn leftovers() -> Vec<String> => |why| vec![why];
}
