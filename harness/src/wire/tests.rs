use partita_secrets::patterns::mask;

use super::texts;

/// Connections of redis-cli, psql, pgbench, MariaDB's clients and curl, with `hunter2` for each secret.
/// Each exchange has three lines: the request and the reply in hex, and their texts.
const RECORDED: &str = include_str!("recorded.txt");

fn each_exchange(check: impl Fn(&[[Vec<u8>; 2]], &[Vec<u8>; 2], &str)) {
    for connection in RECORDED.split("\n\n") {
        let mut earlier = Vec::new();
        for lines in connection.lines().collect::<Vec<_>>().chunks(3) {
            let exchange = [lines[0], lines[1]].map(|hex| {
                (1..hex.len())
                    .step_by(2)
                    .map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap())
                    .collect()
            });
            check(&earlier, &exchange, lines[2]);
            earlier.push(exchange);
        }
    }
}

#[test]
fn real_traffic_is_read() {
    each_exchange(|earlier, [request, reply], expected| {
        assert_eq!(
            texts(earlier, request, reply)
                .join(" => ")
                .replace('\n', "⏎")
                .trim(),
            expected
        );
    });
}

#[test]
fn messages_that_are_cut_show_no_secret() {
    each_exchange(|earlier, [request, reply], _| {
        let requests = (0..request.len())
            .step_by(5)
            .map(|end| texts(earlier, &request[..end], b""));
        let replies = (0..reply.len())
            .step_by(5)
            .map(|end| texts(earlier, request, &reply[..end]));
        for text in requests.chain(replies).flatten() {
            assert!(!text.contains("hun"), "{text}");
        }
    });
}

#[test]
fn secrets_in_text_are_masked() {
    for expected in [
        "redis://:***@db:6379/0 postgres://ann:***@db",
        r#"{"a":"{\"apiKey\":\"***\",\"n\":1}","pwd": ***}"#,
        "{'password': '***', 'n': 1} ('token', '***')",
        "PGPASSWORD=*** run --token *** --port 1",
        "\x1b[3mpwd\x1b[0m=\x1b[0m*** n=1",
        "Cookie: ***\nsent Bearer *** é",
        "LOG: insert into u(password) values('***')",
        "ALTER ROLE a PASSWORD '***' LOGIN",
        "CREATE USER a IDENTIFIED BY \"***\"",
    ] {
        assert_eq!(mask(&expected.replace("***", "hunter2")), expected);
    }
    assert_eq!(
        mask(r#"pass="a\" b" eyJhbGciOiJIUzI1NiJ9.e30.abc ok"#),
        r#"pass="***" *** ok"#
    );
    let plain =
        "app::auth::db key=1 idempotency_key=2 author=ann http://db:80/a@b password authentication failed";
    assert_eq!(mask(plain), plain);
}

#[test]
fn unknown_bytes_are_escaped_masked_and_shortened() {
    let text = |bytes: &[u8]| texts(&[], bytes, b"")[0].clone();
    assert_eq!(
        text(b"CONNECT {\"pass\":\"hunter2\"}\r\n"),
        r#"CONNECT {"pass":"***"}\r\n"#
    );
    assert_eq!(text(b"\x81\xa4pass\xa7hunter2"), r"\x81\xa4pass***");
    assert_eq!(text(b"\0ann\0hunter2"), r"\x00ann\x00***");
    assert_eq!(
        text(b"\x05PLAIN\0\0\0\x0c\0ann\0hunter2\x05en_US"),
        r"\x05PLAIN***"
    );
    assert_eq!(text(&[b'z'; 700]), "z".repeat(600) + "…");
}

#[test]
fn a_call_of_grpc_shows_the_texts_of_its_body() {
    let opening = [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(), Vec::new()];
    let put = b"\0\0\x02\x01\x04\0\0\0\x03`$\0\0\x0f\0\x01\0\0\0\x03\0\0\0\0\n\n\x04\"r2\"\x12\x0231";
    assert_eq!(texts(&[opening], put, b"")[0], "(HTTP/2) \"r2\" 31");
}
