//! Arbitrary bytes as frames on the peer port.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| partita_replica::fuzzing::peer(bytes));
