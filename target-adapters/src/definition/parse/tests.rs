use super::*;

const SMALLEST: &str = r#"
[node]
command = "./kv --port {port} --peers {peers}"

[register]
read = { get = "/{key}" }
write = { put = "/{key}", body = "{value}" }
"#;

fn definition(text: &str) -> Result<Definition, String> {
    read(Path::new("/home/me/My_kv.toml"), text, None)
}

#[test]
fn a_few_lines_are_enough() {
    let definition = definition(SMALLEST).unwrap();
    assert_eq!(definition.name, "my-kv");
    assert_eq!(definition.functions, [("register", &["read", "write"][..])]);
    assert!(!definition.needs_own_addresses && !definition.reads_locally && definition.status.is_none());
}

#[test]
fn the_definitions_that_come_with_partita_can_be_read() {
    fn visit(folder: &Path, names: &mut Vec<&'static str>) {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() && !path.ends_with("runs") {
                visit(&path, names);
            } else if path.extension().is_some_and(|extension| extension == "toml") {
                let text = std::fs::read_to_string(&path).unwrap();
                let read = |variant| read(&path, &text, variant).unwrap_or_else(|wrong| panic!("{wrong}"));
                let plain = read(None);
                for (variant, summary) in &plain.variants {
                    assert!(
                        read(Some(variant)).summary == summary && !summary.is_empty(),
                        "{variant}"
                    );
                }
                names.push(plain.name);
            }
        }
    }
    let mut names = Vec::new();
    visit(
        &Path::new(env!("CARGO_MANIFEST_DIR")).join("definitions"),
        &mut names,
    );
    names.sort_unstable();
    assert_eq!(
        names,
        [
            "cassandra",
            "ceph-mon",
            "consul",
            "etcd-gateway",
            "kafka",
            "mongodb",
            "ovsdb",
            "rabbitmq",
            "raft-by-http",
            "s3",
            "vault"
        ]
    );
}

#[test]
fn a_copy_means_the_same_elsewhere() {
    for text in [
        SMALLEST.to_owned(),
        format!("name = \"my-kv\"\nfolder = \"build\"\n{SMALLEST}"),
    ] {
        let original = definition(&text).unwrap();
        let copy = read(Path::new("/runs/1/definition.toml"), &original.copy, None).unwrap();
        assert_eq!(copy.name, "my-kv");
        assert_eq!(copy.placeholders.folder, original.placeholders.folder);
        assert_eq!(copy.copy, original.copy, "and so does a copy of the copy");
    }
}

#[test]
fn nodes_that_talk_over_the_port_for_clients_need_addresses_of_their_own() {
    let needs = |line: &str| {
        let text = SMALLEST.replace("[register]", &format!("{line}\n\n[register]"));
        definition(&text).unwrap().needs_own_addresses
    };
    assert!(needs("peers = \"{name}={address}\"") && needs("ports = [\"gossip\"]"));
    assert!(needs("own_address = true") && !needs("peers = \"{host}:700{number}\""));
    assert!(!needs("peers = \"{name}={peer_address}\""));
}

#[test]
fn mistakes_are_reported_with_their_line_and_what_was_expected() {
    for (right, wrong, line, message) in [
        ("command =", "comand =", 3, "unknown field `comand`"),
        (
            "{port}",
            "{prot}",
            3,
            "unknown placeholder `{prot}`; there are: {name}, ",
        ),
        (
            "\"./kv --port {port} --peers {peers}\"",
            "7",
            3,
            "expected a command, as in",
        ),
        ("--peers {peers}", "'--peers", 3, "a quote (') is not closed"),
        (
            "[register]",
            "stop = \"SIGKILL\"\n[register]",
            5,
            "`SIGKILL` does not ask a program to end",
        ),
        (
            "[register]",
            "[cluster]\nstart_limit = \"90\"\n[register]",
            6,
            "expected a number and a unit",
        ),
        ("[register]", "[registr]", 5, "unknown field `registr`"),
        (
            "read =",
            "raed =",
            6,
            "a register has no `raed`; it has: read, write, cas",
        ),
        ("get = \"/{key}\"", "get = \"{key}\"", 6, "a path begins with `/`"),
        ("get = \"/{key}\"", "get = \"/\"", 6, "does not say which {key}"),
        (
            "get = \"/{key}\"",
            "get = \"/{key}\", value = \"value\"",
            6,
            "is not a JSON pointer",
        ),
        (
            "get = \"/{key}\"",
            "get = \"/{key}\", null = 4040",
            6,
            "4040 is not an HTTP status",
        ),
        ("get = \"/{key}\"", "", 6, "say one method and its path"),
        (", body = \"{value}\"", "", 7, "does not send its value"),
        (
            "\"{value}\"",
            "'{\"v\": \"{key}\", \"w\": {value}}'",
            7,
            "the body is not valid JSON",
        ),
    ] {
        let text = SMALLEST.replacen(right, wrong, 1);
        assert_ne!(text, SMALLEST, "{right}");
        let expected = format!("/home/me/My_kv.toml:{line}: ");
        let wrong = definition(&text).err().unwrap_or_default();
        assert!(
            wrong.starts_with(&expected) && wrong.contains(message),
            "{wrong:?}, not {expected}{message}"
        );
    }
    let unknown = definition(&SMALLEST.replace("[register]", "[registr]"))
        .err()
        .unwrap();
    assert!(
        unknown.contains("`maintenance`, `object`, `register`, `write-once-register`"),
        "{unknown}"
    );
    assert_eq!(
        read(Path::new("raft.toml"), SMALLEST, None).unwrap().name,
        "my-raft"
    );
    let of_ours = definition(&format!("name = \"raft\"\n{SMALLEST}")).err().unwrap();
    assert!(
        of_ours.contains("such as my-raft. Write it as name = "),
        "{of_ours}"
    );
}

const VARIANTS: &str = r#"
[variables]
mode = "strict"
flags = "--sync always --port {port}"

[node]
command = "./kv {flags} --mode={mode}"

[register]
read = { get = "/{key}?mode={mode}", null = 404 }

[variant.fast]
summary = "without fsync"
variables.flags = "--port {port}"
run.consistency = "eventual"
"#;

fn words(spec: &crate::definition::validated::NodeSpec) -> Vec<String> {
    let shown = |word: &Template| word.fill(|name, _| format!("<{name}>").into());
    spec.command.iter().map(shown).collect()
}

#[test]
fn a_variant_overrides_what_it_names_and_its_copy_stays_that_variant() {
    let plain = definition(VARIANTS).unwrap();
    assert_eq!(
        words(&plain.roles[0].plain),
        ["./kv", "--sync", "always", "--port", "<port>", "--mode=strict"]
    );
    assert_eq!((plain.name, plain.run_defaults.consistency), ("my-kv", None));
    for text in [
        VARIANTS.to_owned(),
        format!("\u{feff}name = \"kv\"\ndefault_variant = \"other\"{VARIANTS}\n[variant.other]"),
    ] {
        let fast = read(Path::new("/kv.toml"), &text, Some("fast")).unwrap();
        let copy = read(Path::new("/runs/1/definition.toml"), &fast.copy, None).unwrap();
        for it in [fast, copy] {
            assert_eq!(
                words(&it.roles[0].plain),
                ["./kv", "--port", "<port>", "--mode=strict"]
            );
            assert_eq!(
                (it.name, it.summary, it.run_defaults.consistency),
                ("kv-fast", "without fsync", Some("eventual"))
            );
        }
    }
    let unknown = read(Path::new("/kv.toml"), VARIANTS, Some("fats")).err().unwrap();
    assert!(
        unknown.ends_with("has no variant `fats`; it has: fast"),
        "{unknown}"
    );
}

#[test]
fn roles_are_in_the_order_of_the_file_and_have_their_own_variables() {
    let roles = "[role.voter]\nnodes = 3\nclients = false\nvariables.mode = \"vote\"\n[role.reader]\n";
    let definition = definition(&format!("{VARIANTS}{roles}")).unwrap();
    let named = Vec::from_iter(
        definition
            .placeholders
            .roles
            .iter()
            .map(|role| (role.name, role.nodes)),
    );
    assert_eq!(named, [("voter", Some(3)), ("reader", None)]);
    let modes = definition
        .roles
        .iter()
        .zip(definition.placeholders.roles)
        .map(|(spec, role)| (words(&spec.plain).pop().unwrap(), role.serves_clients));
    assert_eq!(
        Vec::from_iter(modes),
        [("--mode=vote".into(), false), ("--mode=strict".into(), true)]
    );
}

#[test]
fn mistakes_in_variants_roles_and_steps_are_reported_with_their_line() {
    for (more, line, message) in [
        ("variables.flag = \"\"", 16, "there is no variable `flag`"),
        (
            "[register.write]\nput = \"/{key}/{value}\"\nheaders = { If-Match = \"{tag}\" }",
            18,
            "unknown placeholder `{tag}`",
        ),
        ("name = \"other\"", 16, "a variant can't change `name`"),
        ("node.comand = \"x\"", 16, "unknown field `comand`"),
        ("[role.a]\n[role.b]", 16, "only the last role may leave it out"),
        ("[role.a]\nclients = false", 16, "no role serves clients"),
        (
            "[cluster]\nsetup = [{ post = \"/{token}\" }]",
            17,
            "unknown placeholder `{token}`",
        ),
        (
            "[cluster]\nsetup = [\n{ psot = \"/\" }]",
            18,
            "unknown field `psot`",
        ),
        (
            "[cluster]\nsetup = [{ get = \"/\", command = \"x\" }]",
            17,
            "a step is one of",
        ),
        (
            "[cluster]\nsetup = [\"x\", { get = \"/\" }]",
            17,
            "either the words of a command or steps",
        ),
        (
            "[cluster]\nsetup = [{ get = \"/\", save = { port = \"/p\" } }]",
            17,
            "a placeholder `{port}` already",
        ),
        (
            "[cluster]\nsetup = [{ get = \"/\", save = { mode = \"/p\" } }]",
            17,
            "a placeholder `{mode}` already",
        ),
        (
            "[cluster]\nsetup = [{ get = \"/\", until = \"done\" }]",
            17,
            "not a JSON pointer",
        ),
        ("[cluster]\nsetup = [{ program = \"init\" }]", 17, "shared = true"),
        (
            "[register.write]\nput = \"/{key}/{value}\"\nsave = { v = \"/v\" }",
            16,
            "belongs in a step of `before`",
        ),
        (
            "[register.write]\nput = \"/{key}/{value}\"\nbefore = [{ get = \"/\", value = \"/v\" }]",
            18,
            "is for `cas`",
        ),
    ] {
        let wrong = read(Path::new("kv.toml"), &format!("{VARIANTS}{more}"), Some("fast")).err();
        let (wrong, expected) = (wrong.unwrap_or_default(), format!("kv.toml:{line}: "));
        assert!(
            wrong.starts_with(&expected) && wrong.contains(message),
            "{wrong:?}, not {expected}{message}"
        );
    }
}

#[test]
fn a_mistake_in_an_ordered_map_or_a_list_of_values_is_explained() {
    let map = r#"
node.command = "./kv {port} {cache}"
[ordered-map]
put = { put = "/{key}", body = "{value}" }
get = { get = "/{key}" }
"#;
    let variables = "[variables]\ncache = { values = [1_000, 'all'], changes = true }";
    let whole = definition(&format!("{map}\n{variables}")).unwrap();
    assert_eq!(whole.functions, [("ordered-map", &["get", "put"][..])]);
    for (line, variables, expected) in [
        (
            r#"range = { get = "/{from}" }"#,
            variables,
            "`range` does not send its {to}",
        ),
        (
            r#"clear = { delete = "/{space}" }"#,
            variables,
            "no {space} without `create-space`",
        ),
        (
            r#"snapshot = { put = "/{snapshot}" }"#,
            variables,
            "also needs `release`",
        ),
        (
            r#"scan = { get = "/{cache}" }"#,
            variables,
            "`cache` changes between restarts",
        ),
        ("", "[variables]\ncache = []", "`cache` needs at least one value"),
        (
            "",
            "[variables]\ncache = { values = [1], change = true }",
            "a variable is a text, a number",
        ),
    ] {
        let wrong = definition(&format!("{map}{line}\n{variables}")).err().unwrap();
        assert!(wrong.contains(expected), "{wrong}");
    }
}

const APPLICATION: &str = r#"
[role.db]
target = "postgres"
environment = { POSTGRES_USER = "shop" }
[role.worker]
command = "worker {db_url} {api_url} {api_cluster} {db_port}"
port = false
depends_on = ["api"]
[role.api]
nodes = 2
command = "api"
depends_on = ["db"]
[object.shop]
book = { post = "/book" }
"#;

#[test]
fn the_roles_of_an_application_start_in_order_and_know_each_others_addresses() {
    use crate::{Node, Role};

    let read = definition(APPLICATION).unwrap();
    let roles = read.placeholders.roles;
    assert_eq!(Role::start_order(roles), [[0], [2], [1]]);
    assert_eq!(
        Vec::from_iter(roles.iter().map(|it| it.serves_clients)),
        [false, false, true]
    );
    let node = |number: u8| Node {
        name: number.to_string(),
        client: ([10, 0, 0, number], 8000).into(),
        ..crate::tests::cluster()[0].clone()
    };
    let cluster = [1, 2, 3, 4].map(node);
    let context = crate::definition::placeholders::NodeContext {
        cluster: &cluster,
        node: &cluster[1],
        data: Path::new(""),
        shared: Path::new(""),
        saved: &Default::default(),
    };
    assert_eq!(
        read.placeholders
            .words(&read.roles[1].plain.command, context)
            .join(" "),
        "worker postgresql://shop@10.0.0.1:8000/postgres http://10.0.0.3:8000 10.0.0.3:8000,10.0.0.4:8000 8000"
    );
}

#[test]
fn a_role_calls_those_whose_address_it_has_and_gets_the_time_of_its_health_check() {
    let more = "[role.cron]\ncommand = 'c {db_host}'\nport = false\ndepends_on.api.condition = 'service_started'\n\
                healthcheck = { test = 'true', start_period = '2m30s', interval = '5s' }";
    let read = definition(&format!("{APPLICATION}{more}")).unwrap();
    let cron = read.placeholders.roles[3];
    assert_eq!((cron.depends_on, cron.calls), (&[2][..], &[0][..]));
    assert!(cron.waits_for.is_empty());
    assert_eq!(read.limits[0].map(|it| it.as_secs()), Some(165));
}

#[test]
fn a_role_has_the_url_that_its_target_states() {
    let with = |target: &str, more: &str| definition(&(APPLICATION.replace("postgres", target) + more));
    for (target, url) in [
        ("mariadb", "mysql://root@ADDRESS/partita"),
        ("redis", "redis://ADDRESS"),
        ("nats", "nats://ADDRESS"),
        ("redis-sentinel", "redis://ADDRESS"),
        ("etcd", "http://ADDRESS"),
    ] {
        assert_eq!(
            with(target, "").unwrap().placeholders.urls[0].join("ADDRESS"),
            url
        );
    }
    let wrong = with("zookeeper", "").err().unwrap();
    assert!(wrong.contains("unknown placeholder `{db_url}`"), "{wrong}");
    let own = with("mariadb", "[variables]\ndb_url = 'mine'").unwrap();
    assert_eq!(own.roles[1].plain.command[1].try_fill(|_| None).unwrap(), "mine");
}

#[test]
fn mistakes_in_an_application_say_what_to_do() {
    for (right, wrong, message) in [
        (
            "[\"db\"]",
            "[\"bd\"]",
            ":12: there is no role `bd`; there are: db, worker, api",
        ),
        ("[\"db\"]", "[\"worker\"]", "`worker` would never start"),
        (
            "\"postgres\"",
            "\"maria\"",
            ":3: there is no target `maria`: did you mean `mariadb`?",
        ),
        (
            "\"postgres\"",
            "\"mysql\"",
            "`mysql` is for servers that already run",
        ),
        (
            "[role.worker]",
            "command = \"db\"\n[role.worker]",
            "knows how to start its nodes",
        ),
        (
            "port = false",
            "",
            "worker and api serve clients: say which of them gets `book`",
        ),
        ("{ post", "{ role = \"worker\", post", "`worker` has no port"),
        (
            "{db_port}",
            "{worker_port}",
            "unknown placeholder `{worker_port}`",
        ),
        (
            "port = false",
            "port = false\nready.get = \"/\"",
            "use `log` or `command`",
        ),
        ("port = false", "restart = \"yes\"", "unknown policy `yes`"),
        (
            "port = false",
            "once = true\nrestart = 'always'",
            "`worker` is a job",
        ),
        (
            "port = false",
            "healthcheck.test = ['curl']",
            "`test` is a line for the shell",
        ),
        (
            "[role.worker]",
            "[role.a-b]\ncommand = 'a {a-b_url}'\n[role.worker]",
            "as in {a_b_url}",
        ),
        ("nodes = 2", "user = \"no such user\"", "give a number"),
        (
            "[object.shop]",
            "[status]\nget = \"/\"\n[object.shop]",
            "give each role a `ready`",
        ),
    ] {
        let error = definition(&APPLICATION.replacen(right, wrong, 1)).err().unwrap();
        assert!(error.contains(message), "{wrong}: {error}");
    }
}
