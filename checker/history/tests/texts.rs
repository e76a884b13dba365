//! Histories as other systems save them, and as pages show them.

#[path = "support/records.rs"]
mod support;

use partita_history::format::{self, Options};
use support::{read, told};

#[test]
fn jepsens_present_log_is_read() {
    let log = read(include_str!("fixtures/jepsen-current.log"));
    assert_eq!(
        told(&log)[..3],
        [
            "0 write 1 -> ok 1 (0-5)",
            "2 write 4 -> ok 4 (1-6)",
            "1 read null -> ok null (2-3)"
        ]
    );
    assert_eq!(log.operation(1).invoked.time, 21_000_000);
    let lines = include_str!("fixtures/jepsen-current.log");
    let noisy = format!(
        "2025-06-23 13:09:51,000{{GMT}}\tINFO\t[main] jepsen.core: Test\n{{:name \"x\",\n :n 3}}\n{lines}"
    );
    assert_eq!(read(&noisy).len(), log.len());
}

#[test]
fn what_other_programs_do_to_a_text_is_read_or_named() {
    for text in [
        "{\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"value\":1}\n{\"process\":0,\"type\":\"ok\",\"f\":\"write\",\"value\":1}\n",
        "{:process 0, :type :invoke, :f :write, :value 1}\n{:process 0, :type :ok, :f :write, :value 1}\n",
        "0 :invoke :write 1\n0 :ok :write 1\n",
        "INFO  jepsen.util - 0 :invoke :write 1\nINFO  jepsen.util - 0 :ok :write 1\n",
    ] {
        let expected = read(text);
        assert_eq!(expected.len(), 1);
        let lines = |prefix: &dyn Fn(usize) -> String| -> String {
            let lines = text.lines().enumerate();
            lines
                .map(|(at, line)| format!("{}{line}\n", prefix(at)))
                .collect()
        };
        for other in [
            text.replace('\n', "\r\n"),
            text.replace('\n', "\n\n  \n"),
            text.replace("invoke", "INVOKE").replace("ok", "OK"),
        ] {
            assert_eq!(read(&other), expected, "{other:?}");
        }
        for (other, cause) in [
            (text.replace('\n', "\r"), "carriage returns"),
            (lines(&|at| format!("{:6}\t", at + 1)), "line numbers"),
            (lines(&|_| "> ".to_owned()), "`>`"),
            (format!("```\n{text}```\n"), "code fence"),
            (text.replace(' ', "\u{a0}"), "hard spaces"),
        ] {
            match format::read(other.as_bytes(), None, &Options::default()) {
                Ok(history) => assert_eq!(history, expected, "{other:?}"),
                Err(error) => assert!(error.message.contains(cause), "{other:?}: {error}"),
            }
        }
        let units: Vec<u16> = text.encode_utf16().collect();
        for bytes in [
            units
                .iter()
                .flat_map(|unit| unit.to_le_bytes())
                .collect::<Vec<u8>>(),
            units.iter().flat_map(|unit| unit.to_be_bytes()).collect(),
        ] {
            let read = |bytes: &[u8]| format::read(bytes, None, &Options::default()).unwrap();
            let mark: &[u8] = if bytes[0] == 0 {
                &[0xfe, 0xff]
            } else {
                &[0xff, 0xfe]
            };
            assert_eq!(read(&[mark, &bytes].concat()), expected);
        }
    }
}

#[test]
fn numbers_may_have_a_point_as_tables_with_gaps_are_saved() {
    let lines = |process: &str, time: &str| {
        format!(
            "{{\"process\":{process},\"type\":\"invoke\",\"f\":\"write\",\"value\":1,\"time\":{time}}}\n\
             {{\"process\":{process},\"type\":\" ok\",\"f\":\"write\",\"value\":1,\"time\":{time}}}\n"
        )
    };
    assert_eq!(read(&lines("3.0", "70.0")), read(&lines("3", "70")));
    for (process, time) in [("3.5", "70"), ("3", "70.5"), ("-3.0", "70")] {
        let text = lines(process, time);
        assert!(
            format::read(text.as_bytes(), None, &Options::default()).is_err(),
            "{text}"
        );
    }
}
