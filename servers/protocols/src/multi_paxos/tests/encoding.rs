//! The formats on disk and on the wire.

#[test]
fn messages_records_and_snapshots_keep_their_format() {
    use crate::codec::golden_tests;
    golden_tests::check::<crate::multi_paxos::Message>(include_str!(
        "../../../tests/golden/multi_paxos_message.txt"
    ));
    golden_tests::check::<crate::multi_paxos::wal_record::Record>(include_str!(
        "../../../tests/golden/multi_paxos_record.txt"
    ));
    golden_tests::check::<crate::multi_paxos::snapshot::Contents>(include_str!(
        "../../../tests/golden/multi_paxos_snapshot.txt"
    ));
}
