//! The HTTP calls of a definition against a web application: sessions, forms, redirects and pages.

use std::fs;

use crate::folder::Folder;
use crate::longer_runs::{TooLittle, until_enough};
use crate::support::{lacks_python, partita, printed, root, small_turn};

const DEFINITION: &str = r#"
node.command = "python3 -BS web_site.py {host} {port}"
run = { workload = "web_site.py", nodes = 1, operation_timeout = "60s" }
variables.gone = "sold out"

[client]
headers = { X-Token = "{cookie.XSRF-TOKEN}", Authorization = "Bearer {bearer}" }
fail = 401
login = [
  { get = "/login/", save.hidden = 'text:value="*"' },
  { post = "/login/", form = { user = "{client}", hidden = "{hidden}", word = "a&b" }, done = 302, save.bearer = "header:Bearer" },
]

[object.site]
cookies = { get = "/cookies" }
inner = { get = "/inner/cookies" }
form = { post = "/echo/{value.user.Id}/{key:path}", form = { "a b" = "{value.items.1}!" } }
spelt = { post = "/echo/{key}", body = "a={value}", headers.Content-Type = "application/x-www-form-urlencoded" }
json = { post = "/echo/", body = '{"a": {value.a}}' }
post = { post = "/{key}", form = {}, done = 302, fail = "{value} is {gone}" }
buy = { post = "/{key}", form = {}, done = "location:/thanks" }
page = { get = "/{key}" }
first = { get = "/{key}", value = "text:<li>*</li>", done = "<ul>" }
all = { get = "/{key}", value = "texts:<li>*</li>", done = "<ul>" }
logins = { get = "/logins" }
"#;

/// What a command prints, with this change to the definition.
fn said(line: &str, (old, new): (&str, &str)) -> Option<String> {
    if lacks_python() {
        return None;
    }
    let (home, _turn) = (Folder::new(), small_turn());
    fs::copy(
        root().join("harness/tests/nodes/web_site.py"),
        home.path().join("web_site.py"),
    )
    .unwrap();
    fs::write(home.path().join("site.toml"), DEFINITION.replace(old, new)).unwrap();
    let output = partita(&Vec::from_iter(line.split(' ')))
        .current_dir(&home)
        .output();
    Some(Vec::from_iter(printed(&output.unwrap()).split_whitespace()).join(" "))
}

/// The script has the calls, and what each must give.
#[test]
fn each_call_of_a_session_ends_as_the_site_means_it() {
    until_enough(|factor| {
        let line = format!(
            "run site.toml --nemesis none --concurrency 1 --rate 200 --min-ok 1 --time-limit {}s -v",
            2 * factor
        );
        let Some(said) = said(&line, ("", "")) else {
            return Ok(());
        };
        assert!(!said.contains("surprise"), "{said}");
        if said.contains("Calls are left") {
            return Err(TooLittle::Operations(said));
        }
        assert!(said.contains("The check found nothing"), "{said}");
        Ok(())
    });
}

#[test]
fn mistakes_are_named_and_final_reads_are_tried() {
    for (command, change, part) in [
        (
            "check-target",
            ("a&b", "wrong"),
            "not sent: step 2 of the login: HTTP 200",
        ),
        ("check-target", ("/logins", "/nowhere"), "GET /nowhere"),
        (
            "list",
            ("form = {},", "form = {}, body = '',"),
            "neither `body` nor `get`",
        ),
        ("list", (", done = \"<ul>\"", ""), "only the right answer has"),
        ("list", ("<li>*", "<li>"), "a pattern has one `*`"),
        ("list", ("{client}", "{key}"), "unknown placeholder `{key}`"),
    ] {
        let Some(said) = said(&format!("{command} site.toml"), change) else {
            return;
        };
        assert!(said.contains(part), "{said}");
    }
}

#[test]
fn a_client_keeps_cookies_without_a_login_unless_it_is_told_not_to() {
    for (more, keeps) in [("", true), ("client.cookies = false", false)] {
        let calls = "cookies inner form spelt json post buy page first all logins".split(' ');
        let calls = String::from_iter(calls.map(|f| format!("object.site.{f}.get = '/sticky'\n")));
        let session = &DEFINITION[DEFINITION.find("[client]").unwrap()..];
        let Some(said) = said("check-target site.toml", (session, &(calls + more))) else {
            return;
        };
        assert!(said.contains("any replica"), "{said}");
        assert_eq!(said.contains("same replica"), keeps, "{more}: {said}");
    }
}
