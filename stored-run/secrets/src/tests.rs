use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};

use crate::{Secret, Secrets, find, unmasked};

fn of(definition: &str) -> Secrets {
    Secrets::from_iter(find::in_definition(definition, &[]))
}

#[test]
fn a_definition_gives_its_secrets_in_every_form() {
    for definition in [
        "variables.api_token = 'Made1Up'",
        "variables.api_token = ['first', 'Made1Up']",
        "variables.api_token = { values = ['Made1Up'], changes = true }",
        "[variant.other.variables]\napi_token = [\n  'Made1Up',\n]",
        "variables.ring = ['Made1Up']\nnode.command = 'db --token {ring}'",
        "variables.ring = 'Made1Up'\nclient.headers.Authorization = 'Bearer {ring}'",
        "variables.credentials = 'root:Made1Up'",
        "node.command = ['db', '--password', 'Made1Up']",
        "node.command = 'db --user root:Made1Up --quiet'",
        "node.environment.PASSWORD_OF_ROOT = 'Made1Up'",
        "client.headers.Cookie = 'sid=Made1Up; theme=dark'",
        "client.headers.X = 'Basic Made1Up'",
        "register.read.get = '/{key}?u=ann&access_token=Made1Up&x=1'",
        "url = 'redis://:Made1Up@db'",
        "dsn = 'app:Made1Up@tcp(db:3306)/shop'",
        "body = '{\"user\": \"ann\", \"password\": \"Made1Up\"}'",
        "node.files.a = '''\ncredentials:\n  password:\n    Made1Up\n'''",
        "node.files.a = '''\npassword: |-\n  Made1Up\nport: 1\n'''",
        "node.files.a = '''\nsecrets:\n  - Made1Up # the first\n'''",
        "node.files.a = '''\nport 1\nrequirepass Made1Up\n'''",
        "node.files.a = '<password>Made1Up</password>'",
        "node.files.a = '''\n-----BEGIN EC PRIVATE KEY-----\nAAAA1111\nMade1Up\n-----END EC PRIVATE KEY-----\n'''",
        "a = 1 # password = 'Made1Up'",
        "token = 'Made1Up' is no TOML",
    ] {
        assert_eq!(
            of(definition).hide("it said Made1Up."),
            "it said ***.",
            "{definition}"
        );
    }
}

#[test]
fn a_secret_may_have_any_sign() {
    let definition = "node.command = 'db --key Made5Up5'\nnode.files.a = 'password: Made up, too'\n[node.environment]\n\
                      DB_PASSWORD = 'Xy7;made-up'\nRING_KEY = '/Made+Up3'\nPASS = 'supersecret'\nTOKEN = '$2a$10$ab'";
    let text = "Made5Up5 Made up, too Xy7;made-up /Made+Up3 supersecret $2a$10$ab";
    assert_eq!(of(definition).hide(text), "*** *** *** *** *** ***");
}

#[test]
fn ordinary_values_are_no_secrets() {
    let definition = r#"
        node.command = "db --token-file /etc/t --password $FROM_ELSEWHERE --key {data}/tls.key --auth {auth}"
        node.files.a = "credentials:\n  username: Administrator\nauth:\n  enabled: true\ntoken = response.json()"
        node.files.b = "-----BEGIN CERTIFICATE-----\nPublic1Part\n-----END CERTIFICATE-----"
        cluster.setup = [{ post = "/login", save = { token = "header:X-Token", password = "/auth/secret" } }]
        client.headers.Authorization = "Bearer {token}"
        client.headers.X-Token = "{cookie.XSRF-TOKEN}"
        [variables]
        auth = ["scram-sha-256", "Kerberos"]
        session_timeout = ["10000ms", "1h30m15s"]
        session = "120000ms"
        token_bucket = ["adaptive"]
        max_tokens = [1000000]
        signature_algorithm = "SHA256withRSA"
        fencing_token = "Fence1Up"
        public_key = "Public2Part"
        sort_key = "user1234"
        auth_url = "http://Auth1.example:8080"
    "#;
    assert_eq!(find::in_definition(definition, &[]), []);
    for (name, value) in [
        ("PWD", "/tmp/Made1Up"),
        ("SSH_AUTH_SOCK", "Agent1Socket"),
        ("XDG_SESSION_TYPE", "wayland"),
    ] {
        assert_eq!(find::in_variable(name, value), [], "{name}");
    }
    for value in [
        "127.0.0.1:8001",
        "accounts",
        "1700000000",
        "http://n1.cluster.example/v1",
    ] {
        assert_eq!(find::in_saved("leader", value), [], "{value}");
    }
    let log = "fencing_token: 34abcdef, key=Made1Up, token: Expired, session=0x1000abc, password authentication failed";
    assert_eq!(find::in_output(log.as_bytes()), []);
}

#[test]
fn a_plain_word_is_masked_only_beside_its_name() {
    let secrets = of("url = 'postgres://postgres:postgres@db'");
    for text in [
        "postgres has started",
        "at postgres://postgres:***@db",
        "user: postgres\npassword:\n  ***\ndatabase: postgres",
        "password = { values = ['other', '***'] }\nuser = 'postgres'",
        r#"["password=***","user=postgres"]"#,
    ] {
        assert_eq!(secrets.hide(&text.replace("***", "postgres")), text);
    }
}

#[test]
fn a_secret_is_masked_however_its_signs_are_escaped() {
    let secrets = Secrets::from_iter(Secret::of("/a&b's_Made1Up\\é @"));
    for text in [
        r"/a&b's_Made1Up\é @",
        r"\/a\u0026b's_Made1Up\\\u00e9 @",
        r"/a&b's_Made1Up\\\\é @",
        r"%2Fa%26b%27s_Made1Up%5C%C3%A9%20%40",
        r"/a%26b's_Made1Up%5c%c3%a9+@",
        r"/a&amp;b&apos;s\_Made1Up\\é &#64;",
        r"/a&b'\''s_Made1Up\é @",
    ] {
        assert_eq!(secrets.hide(&format!("<{text}>")), "<***>", "{text}");
    }
    assert!(!secrets.is_in("Made1Up"));
}

#[test]
fn a_secret_is_masked_in_base64_wherever_it_begins() {
    let secret = "Made1Up???>>>";
    let secrets = Secrets::from_iter(Secret::of(secret));
    assert_eq!(secrets.hide(&STANDARD.encode(secret)), "***");
    for before in ["abc", "abcd", "abcde"] {
        let plain = format!("{before}{secret}...");
        for encoded in [STANDARD.encode(&plain), URL_SAFE_NO_PAD.encode(&plain)] {
            let places = secrets.places(encoded.as_bytes());
            assert!(matches!(&places[..], [it] if it.len() >= 16), "{encoded}");
        }
    }
}

#[test]
fn a_text_is_masked_before_it_is_cut() {
    let secret = "Made1Up".repeat(100);
    let (secrets, text) = (
        Secrets::from_iter(Secret::of(&secret)),
        format!("a {secret} ").repeat(20),
    );
    assert_eq!(secrets.hide_beginning(text.as_bytes(), 3), b"a ***");
    assert_eq!(
        secrets.hide_beginning(text.as_bytes(), 102),
        "a *** ".repeat(17).as_bytes()
    );
}

#[test]
fn a_key_is_one_place_and_keeps_its_lines() {
    let key = "-----BEGIN PRIVATE KEY-----\nMade1Up+a\nMade2Up/b\n-----END PRIVATE KEY-----";
    let secrets = Secrets::from_iter(find::in_variable("PRIVATE_KEY", key));
    assert_eq!(secrets.places(key.as_bytes()).len(), 1);
    assert_eq!(secrets.places(format!("{key:?}").as_bytes()).len(), 1);
    let mut bytes = key.as_bytes().to_vec();
    secrets.overwrite(&mut bytes);
    assert_eq!(
        bytes,
        b"-----BEGIN PRIVATE KEY-----\n*********\n*********\n-----END PRIVATE KEY-----"
    );
}

#[test]
fn what_a_system_prints_under_a_telling_name_is_a_secret() {
    let key = "Ab1/".repeat(16);
    let log = format!(
        "GET token=made1up). Authorization: Bearer made2up\n{{\"error\":\"{{\\\"api_key\\\":\\\"made3up\\\"}}\"}}\n\
         db -encrypt=made4up eyJhbGciOiJIUzI1NiJ9.e30.abc\n12:00 -----BEGIN PRIVATE KEY-----\n12:00 [n1] {key}\n"
    );
    let secrets = Secrets::from_iter(find::in_output(log.as_bytes()));
    let text = format!("made1up made2up made3up made4up eyJhbGciOiJIUzI1NiJ9.e30.abc {key}");
    assert_eq!(secrets.hide(&text), "*** *** *** *** *** ***");
}

#[test]
fn an_option_that_a_stored_sentence_advises_is_no_secret() {
    let stored = r#"{"note": "To make that a violation, pass `--max-outage 3s`"}"#;
    assert_eq!(find::in_stored(stored).secrets, []);
    assert_ne!(find::in_text("pass `Made 1;Up`"), []);
}

#[test]
fn stored_files_give_the_values_of_their_variables() {
    for text in [
        "variables = ['api_token=Made 1;Up']",
        r#"{"host": {"variables": {"api_token": "Made 1;Up"}}}"#,
        r#"{"command": ["run", "--variable", "ring=Made 1;Up"], "secret_variables": ["ring"]}"#,
    ] {
        assert_eq!(
            Secrets::from_iter(find::in_stored(text).secrets).hide("Made 1;Up"),
            "***",
            "{text}"
        );
    }
}

#[test]
fn secrets_that_come_one_by_one_are_all_kept() {
    let (mut secrets, tokens) = (
        Secrets::default(),
        Vec::from_iter((0..21).map(|it| format!("made{it}up"))),
    );
    tokens.iter().for_each(|it| secrets.extend(Secret::of(it)));
    assert_eq!(secrets.hide(&tokens.concat()), "***".repeat(21));
}

#[test]
fn an_overwritten_value_is_found_among_those_of_its_variable() {
    let listed = ["short", "a:Made1Up"].map(String::from);
    assert_eq!(unmasked("a:*******", &listed), "a:Made1Up");
    assert_eq!(unmasked("b:*******", &listed), "b:*******");
    assert_eq!(unmasked("s*ort", &listed), "s*ort");
}

#[test]
fn no_text_makes_the_search_panic() {
    let pieces = [
        "token",
        "password:",
        "://",
        "@tcp(",
        "\"",
        "\\",
        " ",
        "\n",
        "é",
        "[",
        "=",
        "Bearer",
        "--user",
        ":",
        "|",
        "AUTH",
        "-----BEGIN PRIVATE KEY-----",
        "{",
        "a1",
    ];
    let secrets = Secrets::from_iter([Secret::Value("é\\a1".into()), Secret::Word("Bearer".into())]);
    for (a, b) in pieces.iter().flat_map(|a| pieces.map(|b| (a, b))) {
        for text in pieces.map(|c| format!("{a}{b}{c}")) {
            let found = [find::in_text(&text), find::in_output(text.as_bytes())].concat();
            assert!(found.iter().all(|it| text.contains(it.text())), "{text}");
            assert_eq!(secrets.hide(&text) != text, secrets.is_in(&text));
        }
    }
}
