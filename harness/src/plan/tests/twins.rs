//! Plans with the fault `twins`.

use super::{asked, refused};

#[test]
fn twins_come_only_by_name_and_need_carried_messages_and_two_peers() {
    assert!(
        !asked("maelstrom --nemesis all --time-limit 900s")
            .unwrap()
            .has_twins()
    );
    for shape in ["", ":one", ":busiest", ":n2", ":n1>n2+n3"] {
        let line = format!("maelstrom --nemesis twins{shape} --nodes");
        assert!(asked(&format!("{line} 4")).unwrap().has_twins(), "{shape}");
        assert!(
            refused(&format!("{line} 2")).contains("at least 3 nodes"),
            "{shape}"
        );
    }
    for (line, why) in [
        ("raft --nemesis twins", "as for target `maelstrom`"),
        ("maelstrom --nemesis twins:all", "unknown shape of `twins`"),
        ("maelstrom --nemesis twins:n1<>n2", "name one node"),
        ("maelstrom --nemesis twins:n1>clients", "name one node"),
        (
            "maelstrom --nemesis twins:n1>n2+n3 --nodes 3",
            "leave at least one",
        ),
    ] {
        assert!(refused(line).contains(why), "{}", refused(line));
    }
}
