//! Real programs read the time through the assembled code.

use std::ffi::CString;
use std::io;
use std::ops::Range;
use std::os::fd::AsFd as _;
use std::time::{SystemTime, UNIX_EPOCH};

use super::{Image, VdsoState, clock_page};
use crate::child::TracedCommand;
use crate::child::tests::next_stop;
use crate::clock::{CLOCKS, Distortion};
use crate::procfs;
use crate::ptrace::{Stop, Tracee};
use crate::seccomp::Calls;

const CLOCK_GETTIME: [&str; 2] = ["/bin/date", "+%s.%N"];
const GETTIMEOFDAY: [&str; 3] = ["/bin/bash", "-c", "echo $EPOCHREALTIME"];
const TIME: [&str; 3] = ["/usr/bin/perl", "-e", "print time"];
const READERS: [&[&str]; 3] = [&CLOCK_GETTIME, &GETTIMEOFDAY, &TIME];

/// What a program prints after `patch` has changed its vDSO. `None` if the test is skipped.
fn printed(words: &[&str], patch: impl Fn(Tracee, Range<u64>)) -> Option<String> {
    if partita_skip::skip_without(words[0], std::path::Path::new(words[0]).exists()) {
        return None;
    }
    let (output, its_output) = io::pipe().unwrap();
    let mut words = words.iter().map(|&word| CString::new(word).unwrap());
    let command = TracedCommand {
        program: words.next().unwrap(),
        arguments: words.collect(),
        variables: Vec::new(),
        directory: c"/".into(),
        standard: [its_output.as_fd(); 3],
        calls: Calls::default(),
    };
    let child = command.spawn().unwrap();
    if partita_skip::skip_optional("ptrace and seccomp", child.is_some()) {
        return None;
    }
    let child = child?;
    patch(child, procfs::vdso(child.0).unwrap().unwrap());
    assert_eq!(next_stop(child), Stop::Ended(0));
    drop(its_output);
    Some(io::read_to_string(output).unwrap().trim().to_owned())
}

/// Asserts that each reader's clock is so many seconds ahead after `patch`.
fn assert_ahead(ahead: i64, patch: impl Fn(Tracee, Range<u64>)) {
    let now = || {
        SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap()
            .as_secs()
            .cast_signed()
    };
    for reader in READERS {
        // `time` reads a coarse clock, which may still show the second before.
        let before = now() - 1;
        let Some(text) = printed(reader, &patch) else {
            return;
        };
        let seconds: i64 = text.split('.').next().unwrap().parse().unwrap();
        assert!(
            (before..=now()).contains(&(seconds - ahead)),
            "{reader:?}: {text}"
        );
    }
}

fn install_page(child: Tracee, vdso: &Range<u64>, readings: i64) {
    // The kernel maps 128 KiB of stack at first, of which these programs use less.
    let page = child.registers().unwrap().rsp - 100_000;
    clock_page::install(child, vdso.start, page).unwrap();
    clock_page::write(child, page, readings, |clock| {
        [1_000 + clock.cast_signed(), 123_456_789]
    })
    .unwrap();
}

#[test]
fn each_function_shows_the_time_on_the_page() {
    for (reader, expected) in READERS.into_iter().zip(["1000.123456789", "1000.123456", "1000"]) {
        let Some(text) = printed(reader, |child, vdso| install_page(child, &vdso, 100)) else {
            return;
        };
        assert_eq!(text, expected);
    }
}

#[test]
fn a_page_without_readings_leads_to_the_system_call() {
    assert_ahead(0, |child, vdso| install_page(child, &vdso, 0));
}

#[test]
fn each_function_shows_a_distorted_clock_and_the_patch_can_be_undone() {
    const YEAR: i64 = 365 * 86_400;
    let image = Image::own().unwrap();
    let jump = |seconds: i64| Distortion {
        step: seconds * 1_000_000_000,
        ..Distortion::NONE
    };
    let distort = |child: Tracee, vdso: Range<u64>| {
        image
            .put(child.0, &vdso, &[0; CLOCKS], (jump(-YEAR), jump(5)))
            .unwrap();
        assert_eq!(image.state(child.0, &vdso).unwrap(), VdsoState::Patched(jump(5)));
    };
    assert_ahead(-YEAR, |child, vdso| {
        distort(child, vdso.clone());
        image.restore(child.0, &vdso).unwrap();
        assert_eq!(image.state(child.0, &vdso).unwrap(), VdsoState::Pristine);
        distort(child, vdso);
    });
}
