//! A run keeps its secrets from other users, and nothing that leaves its directory has them.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Output};

use crate::folder::Folder;
use crate::serving::Server;
use crate::support::{lacks_python, partita, printed, turn};

/// The server logs both secrets, has one in its data, and starts only with the token that its script has too.
const START: &str = r#"echo "starting with $1 and $DEPLOY_TOKEN"
echo "$DEPLOY_TOKEN" >"$4/state"
[ "$1" = MadeUp7given ] && shift && exec python3 server.py "$@"
"#;
const DEFINITION: &str = r#"
variables.token = "MadeUp7given"
node.command = "sh start.sh {token} {host} {port} {data} server.py"
cluster.setup = [{ post = "/setup", save = { ticket = "/id" } }]
client.login = [{ post = "/login", save = { visit = "/id" } }]
register.read = { get = "/{key}", null = 404 }
register.write = { put = "/{key}", body = "{value}" }
"#;
/// Every tenth write fails with three secrets, of which the last is where a quote is cut.
const SERVER: &str = r#"
import http.server, itertools, os, sys
values, issued, writes = {}, {}, itertools.count()
class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self, status, body=b""):
        self.send_response(status)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)
    def do_POST(self):
        token = issued[self.path] = "MadeUp" + str(7) + self.path[1:]
        print("issued", token, flush=True)
        self.answer(200, b'{"id": "%s"}' % token.encode())
    def do_GET(self):
        self.answer(*((200, values[self.path]) if self.path in values else (404,)))
    def do_PUT(self):
        value = self.rfile.read(int(self.headers["Content-Length"]))
        if next(writes) % 10 == 3:
            said = f"{os.environ.get('DEPLOY_TOKEN')} {issued['/setup']}".ljust(192, ".")
            return self.answer(500, (said + issued["/login"]).encode())
        values[self.path] = value  # right
        self.answer(200)
http.server.HTTPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
"#;
const RUN: &str = "run kv.toml --nodes 1 --nemesis none --workload plain-register --time-limit 1s --rate 50 --min-ok 1 \
                   --concurrency 2 --operation-timeout 60s";

/// It ends with its variables, and with a secret of its environment.
const HOST: &str = r#"
import json, os, sys
print("host 1", flush=True)
given = json.loads(sys.stdin.readline()[6:])["variables"]
raise RuntimeError(f"refused {given['password']} {given['ring']} {os.environ['DEPLOY_TOKEN']}")
"#;
const HOSTED: &str = r#"
host.command = "python3 host.py"
variables = { password = { values = ["MadeUp7listed"] }, ring = "none" }
"#;

fn call(home: &Path, line: &str) -> Output {
    let mut command = partita(&Vec::from_iter(line.split_whitespace()));
    command.current_dir(home).output().unwrap()
}

/// The files below a folder that have this text, also if they are compressed.
pub(crate) fn files_with(folder: &Path, text: &str) -> Vec<String> {
    let script = format!(
        "find . -type f | sort | while read -r it; do gzip -cdf \"$it\" | grep -qa {text} && echo \"$it\"; done"
    );
    let output = Command::new("sh")
        .args(["-c", &script])
        .current_dir(folder)
        .output();
    Vec::from_iter(
        String::from_utf8(output.unwrap().stdout)
            .unwrap()
            .lines()
            .map(str::to_owned),
    )
}

/// Makes one run, with a secret in the environment that later commands lack.
fn run_of(server: &str, code: i32) -> Folder {
    let home = Folder::new();
    for (name, text) in [
        ("kv.toml", DEFINITION),
        ("start.sh", START),
        ("server.py", server),
    ] {
        fs::write(home.path().join(name), text).unwrap();
    }
    let mut command = partita(&Vec::from_iter(RUN.split_whitespace()));
    let output = command
        .env("DEPLOY_TOKEN", "MadeUp7environment")
        .current_dir(home.path())
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(code), "{}", printed(&output));
    assert!(!printed(&output).contains("MadeUp7"), "{}", printed(&output));
    home
}

#[test]
fn a_passing_run_is_private_and_its_export_and_served_files_have_no_secret() {
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let home = run_of(SERVER, 0);
    let (home, run) = (home.path(), home.path().join("runs/latest"));
    assert_eq!(files_with(&run, "MadeUp7environment"), [""; 0]);
    let holders = files_with(&run, "MadeUp7given");
    assert!(holders.contains(&"./nodes/n1/node.log".into()), "{holders:?}");
    for path in holders.iter().map(|it| run.join(it)).chain([run.clone()]) {
        assert_eq!(
            path.metadata().unwrap().permissions().mode() & 0o077,
            0,
            "{path:?}"
        );
    }

    let output = call(home, "report runs --export copy");
    assert!(output.status.success(), "{}", printed(&output));
    assert_eq!(files_with(&home.join("copy"), "MadeUp7"), [""; 0]);
    let name = run.read_link().unwrap().display().to_string();
    assert_eq!(call(home, &format!("check copy/{name}")).status.code(), Some(0));
    for taken in ["copy", "runs/inside"] {
        assert_eq!(
            call(home, &format!("report runs --export {taken}")).status.code(),
            Some(254)
        );
    }

    let server = Server::of(&home.join("runs"));
    for path in [
        format!("/files/{name}/nodes/n1/node.log"),
        format!("/archive/{name}.tar"),
    ] {
        let (_, body) = server.get(&path);
        assert!(
            body.contains("starting with ****") && !body.contains("MadeUp7"),
            "{path}"
        );
    }
}

#[test]
fn a_bug_report_has_no_secret_and_its_script_asks_for_the_one_that_it_needs() {
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let home = run_of(&SERVER.replace("value  # right", "b'-7'"), 1);
    let data = fs::read_to_string(home.path().join("runs/latest/nodes/n1/data/state"));
    assert_eq!(data.unwrap(), "MadeUp7environment\n");
    assert!(
        call(home.path(), "report runs/latest --export copy")
            .status
            .success()
    );
    assert_eq!(files_with(&home.path().join("copy"), "MadeUp7"), [""; 0]);

    let output = call(home.path(), "report runs/latest --bug-report bug");
    assert!(
        printed(&output).contains("variables.token = \"@SECRET_1@"),
        "{}",
        printed(&output)
    );
    let shell = |script: &str, secret: &str| {
        let mut command = Command::new("sh");
        command.args(["-c", script]).current_dir(home.path().join("bug"));
        command.envs([("PARTITA", env!("CARGO_BIN_EXE_partita")), ("SECRET_1", secret)]);
        command.env("XDG_STATE_HOME", home.path()).output().unwrap()
    };
    assert!(shell("tar xzf *.tar.gz", "").status.success());
    assert_eq!(files_with(&home.path().join("bug"), "MadeUp7"), [""; 0]);
    let output = shell("sh */repeat.sh", "");
    assert!(
        output.status.code() == Some(254) && printed(&output).contains("Set SECRET_1"),
        "{}",
        printed(&output)
    );
    let output = shell("sh */repeat.sh", "Another8one");
    assert_eq!(output.status.code(), Some(1), "{}", printed(&output));
}

#[test]
fn the_hunt_of_a_host_shows_no_secret_and_its_suppression_matches() {
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let folder = Folder::new();
    let home = folder.path();
    fs::write(home.join("host.py"), HOST).unwrap();
    fs::write(home.join("host.toml"), HOSTED).unwrap();
    let with_secrets = |line: &str| {
        let line = format!("{line} --jobs 1 --shrink-time 0s --variable ring=MadeUp7ring");
        let mut command = partita(&Vec::from_iter(line.split_whitespace()));
        command.envs([
            ("DEPLOY_TOKEN", "MadeUp7environment"),
            ("RING_PASSWORD", "MadeUp7ring"),
        ]);
        let output = command
            .env("GITHUB_STEP_SUMMARY", "step.md")
            .current_dir(home)
            .output()
            .unwrap();
        assert!(!printed(&output).contains("MadeUp7"), "{}", printed(&output));
        (output.status.code(), printed(&output))
    };
    let (code, text) = with_secrets("hunt host.toml --time-budget 60s --dir hunt");
    assert!(code == Some(1) && text.contains("refused *** *** ***"), "{text}");
    assert_eq!(files_with(home, "MadeUp7environment"), [""; 0]);
    for page in ["step.md", "hunt/index.html", "hunt/summary.md", "hunt/junit.xml"] {
        assert!(
            !fs::read_to_string(home.join(page)).unwrap().contains("MadeUp7"),
            "{page}"
        );
    }

    // CI restores only the state, and exports in a step that lacks the environment.
    fs::create_dir(home.join("state")).unwrap();
    fs::copy(home.join("hunt/corpus.json"), home.join("state/corpus.json")).unwrap();
    for name in ["hunt", "state"] {
        assert!(
            call(home, &format!("report {name} --export copy/{name}"))
                .status
                .success()
        );
    }
    assert_eq!(files_with(&home.join("copy"), "MadeUp7"), [""; 0]);

    let (_, text) = with_secrets("simulate host.toml --seeds 1");
    let table = &text[text.find("[[known]]").unwrap()..text.find("note = ").unwrap()];
    fs::write(home.join("host.known.toml"), table).unwrap();
    let (code, text) = with_secrets("simulate host.toml --seeds 1");
    assert!(matches!(code, Some(0 | 3)), "{text}");
}
