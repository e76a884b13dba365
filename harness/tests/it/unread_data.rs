//! `partita check` on files with more, or less, than it reads. Names say nothing here: the data decides.

use crate::folder::Folder;
use crate::support::{partita, printed};

use Answer::{Invalid, Plain, Refused, Weak};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Answer {
    Plain,
    Weak,
    Invalid,
    Refused,
}

#[track_caller]
pub(crate) fn expect(text: &str, options: &str, expected: Answer, words: &str) -> String {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    let output = partita(&["check"])
        .arg(file.path())
        .args(options.split_whitespace())
        .output()
        .unwrap();
    let said = printed(&output).split_whitespace().collect::<Vec<_>>().join(" ");
    let answer = match output.status.code() {
        Some(0) if said.contains("weakly tested") => Weak,
        Some(0) => Plain,
        Some(1) => Invalid,
        Some(254) => Refused,
        _ => panic!("{text}\n{said}"),
    };
    assert!(
        answer == expected && said.contains(words),
        "not {expected:?} with `{words}`:\n{text}\n{said}"
    );
    said
}

/// Rows, separated by blanks, that follow each other in time.
pub(crate) fn table(rows: &str) -> String {
    let row = |(n, row)| match n {
        0 => format!("start,end,{row}\n"),
        _ => format!("{n}0,{n}5,{row}\n"),
    };
    rows.split(' ').enumerate().map(row).collect()
}

/// EDN of operations such as `read nil > ok 1 :more 2`, separated by semicolons.
pub(crate) fn edn(operations: &str) -> String {
    let events = operations.split(';').enumerate().map(|(process, it)| {
        let (call, end) = it.split_once('>').unwrap();
        let [(f, input), (kind, output)] = [call, end].map(|it| it.trim().split_once(' ').unwrap());
        let event = |kind, value| format!("{{:process {process} :type :{kind} :f :{f} :value {value}}}\n");
        event("invoke", input) + &event(kind, output)
    });
    events.collect()
}

/// The same correct history in each format and at several depths, with a member `zork` that is JSON, or absent if empty.
/// Operation `n` is by client `n % 3`. It writes `n` if that is even, and otherwise reads `n - 1`.
fn everywhere(zork: impl Fn(usize) -> String) -> [String; 5] {
    let mut texts: [String; 5] = Default::default();
    texts[0] += "client,op,key,value,start,end,zork\n";
    for n in 2..42 {
        let (client, f, value) = (n % 3, ["write", "read"][n % 2], n - n % 2);
        let (start, end, cell) = (100 * n, 100 * n + 2 + n % 7, zork(n));
        let json = if cell.is_empty() { "null" } else { &cell };
        let input = if n % 2 == 0 {
            value.to_string()
        } else {
            "null".to_owned()
        };
        texts[0] += &format!("{client},{f},x,{value},{start},{end},{cell}\n");
        texts[1] += &format!(
            r#"{{"ClientId":{client},"Input":{{"Op":"{f}","Key":"x","Value":{input},"zork":{json}}},"Output":{{"Value":{value}}},"Call":{start},"Return":{end}}}"#
        );
        for (kind, time, value, json) in [
            ("invoke", start, input, "null"),
            ("ok", end, value.to_string(), json),
        ] {
            let event = format!(
                r#""process":{client},"type":"{kind}","f":"{f}","key":"x","value":{value},"time":{time}"#
            );
            texts[2] += &format!("{{{event},\"zork\":{json}}}\n");
            texts[3] += &format!("{{{event},\"zork\":{{\"a\":[{{\"b\":{json}}}]}}}}\n");
            texts[4] += &format!("{{:process {client} :type :{kind} :f :{f} :key :x :value {value} :time {time} :zork {json}}}\n").replace("null", "nil");
        }
    }
    texts
}

/// The option that a message advises, such as `--columns ignore=a,ignore=b`.
#[track_caller]
fn option(said: &str, kind: &str) -> String {
    let at = said.find(&format!("--columns {kind}=")).expect(said);
    said[at..].split(' ').take(2).collect::<Vec<_>>().join(" ")
}

fn scattered(n: usize) -> usize {
    n * n * n * 7919 % 1009
}

fn only(is_there: bool, value: impl ToString) -> String {
    if is_there {
        value.to_string()
    } else {
        String::new()
    }
}

#[test]
fn metadata_columns_are_harmless() {
    let members: [fn(usize) -> String; 14] = [
        |_| "\"eu\"".to_owned(),
        |n| (n - 1).to_string(),
        |n| (2 + n % 7).to_string(),
        |n| (scattered(n) % 30).to_string(),
        |n| format!("0.{}1", scattered(n)),
        |n| format!("\"{:x}-{n}\"", scattered(n)),
        |n| only(n % 5 == 0, format!("\"trace-{n}\"")),
        |n| only(n % 2 == 0, 900 + scattered(n)),
        |n| only(n % 2 == 1, "\"linearizable\""),
        |n| ["\"QUORUM\"", "\"SERIAL\""][n % 2].to_owned(),
        |n| only(n % 2 == 0, true),
        |n| ["\"red\"", "\"green\"", "\"blue\""][n % 3].to_owned(),
        |n| (1 + n / 15).to_string(),
        |n| (201 - n % 2).to_string(),
    ];
    for text in members.into_iter().flat_map(everywhere) {
        expect(&text, "", Plain, "; not read: `");
    }
    expect(
        &table("row,op,value 1,put,1 2,put,2 3,get,2"),
        "",
        Plain,
        "ignored `row`",
    );
}

#[test]
fn evidence_is_refused_until_the_user_settles_it() {
    type Member = (fn(usize) -> String, &'static str);
    let members: [Member; 2] = [
        (|n| only(n % 2 == 0 && n > 2, n - 2), "holds values"),
        (
            |n| if n == 8 { "503" } else { "200" }.to_owned(),
            ":503 takes such outcomes",
        ),
    ];
    for (member, why) in members {
        for text in everywhere(member) {
            let said = expect(&text, "", Refused, why);
            expect(&text, &option(&said, "ignore"), Plain, "");
        }
    }
}

#[test]
fn a_few_rows_prove_little() {
    for (cells, found, answer) in [
        (["1", "0", "1"], 7, Refused),
        (["good", "clash", "good"], 7, Refused),
        (["0", "1", "0"], 9, Weak),
        (["7", "9", "7"], 9, Weak),
        (["312", "280", "95"], 9, Plain),
        (["af31", "9921", "bcde"], 9, Plain),
        (["h1", "h2", "h1"], 7, Invalid),
    ] {
        let [a, b, c] = cells;
        let rows = format!("client,op,key,value,zork a,put,x,7,{a} a,put,x,9,{b} b,get,x,{found},{c}");
        expect(&table(&rows), "", answer, "`zork`");
    }
}

#[test]
fn a_number_with_a_few_values_makes_a_pass_weak() {
    let mut rows = String::from("client,op,key,value,zork");
    for item in 100..115 {
        let left = if item == 107 { 5 } else { 0 };
        rows += &format!(" a,enqueue,q,{item},1 a,dequeue,q,{item},{left}");
    }
    expect(&table(&rows), "", Weak, "a few values");
}

#[test]
fn what_a_refused_compare_and_set_saw_is_no_reason_to_refuse_a_file() {
    let text = |seen: u8| {
        let events = [
            ":invoke :f :write :value 1".to_owned(),
            ":ok :f :write :value 1".to_owned(),
            ":invoke :f :cas :value [3 2]".to_owned(),
            format!(":fail :f :cas :value [3 2] :error :precondition :current {seen}"),
            ":invoke :f :read".to_owned(),
            ":ok :f :read :value 1".to_owned(),
        ];
        events
            .map(|event| format!("{{:process 0 :type {event}}}\n"))
            .concat()
    };
    expect(&text(1), "", Weak, "--columns observed=");
    expect(&text(1), "--columns observed=current", Plain, "");
    expect(&text(2), "--columns observed=current", Invalid, "");
}

#[test]
fn rare_retries_and_what_an_ok_operation_observed_make_a_pass_weak() {
    for (member, why) in [("retries", "a few values"), ("observed", "beside the result")] {
        let mut text = String::new();
        for n in 0..60 {
            let (old, new) = (100 + n / 3, 200 + n / 3);
            let (f, value) = &[
                ("write", format!("{old}")),
                ("cas", format!("[{old} {new}]")),
                ("read", format!("{new}")),
            ][n % 3];
            let more = only([9, 22, 30].contains(&n), format!(":{member} {}", 2 + n % 2));
            let event = format!(":process 0 :f :{f} :value {value}");
            text += &format!("{{:type :invoke {event}}}\n{{:type :ok {event} {more}}}\n");
        }
        expect(&text, "", Weak, why);
        expect(&text, &format!("--columns ignore={member}"), Plain, "");
    }
}

#[test]
fn flags_and_few_values_make_a_pass_weak_until_one_option_settles_them() {
    let members: [fn(usize) -> String; 6] = [
        |n| only(n == 8, "\"nx\""),
        |n| (n == 8).to_string(),
        |n| scattered(n).is_multiple_of(3).to_string(),
        |n| (1 + scattered(n) % 3).to_string(),
        |n| format!("\"db{}\"", scattered(n) % 3),
        |n| (100 + n / 2).to_string(),
    ];
    for text in members.into_iter().flat_map(everywhere) {
        let said = expect(&text, "", Weak, "; not read: `");
        let settled = expect(&text, &option(&said, "ignore"), Plain, "");
        assert!(!settled.contains("not read"), "{settled}");
    }
    // One of these has a name that a shell would split, and one is of use to the compare-and-set.
    let rows = table("op,expected,value,wait_(%),hit put,,1,3,no cas,1,2,3,no get,x,2,4,no get,,2,3,yes")
        .replace('_', " ");
    let said = expect(&rows, "--columns f=op", Weak, "`wait (%)`");
    let options = format!("--columns f=op {}", option(&said, "ignore"));
    expect(&rows, &options, Plain, "");
    expect(&rows.replace("cas,1", "cas,5"), &options, Invalid, "");
    let wrapped = r#"{"after":{"x":3},"all":[{"op":"get","key":"x","value":null,"start":1,"end":2}]}"#;
    expect(wrapped, "", Weak, "`after` was not read");
}

/// Every fifth operation has the second value. Such a write has no effect; with `is_seen`, every other one has.
fn with_outcomes([good, bad]: [&str; 2], is_seen: bool) -> String {
    let (mut rows, mut held) = (String::from("client,op,key,value,status,zork"), 0);
    for n in 2..62 {
        let mark = if n % 5 == 0 { bad } else { good };
        if n % 2 == 0 && (n % 5 != 0 || is_seen && n % 20 == 0) {
            held = 100 + n;
        }
        let (f, value) = [("put", 100 + n), ("get", held)][n % 2];
        let mark = if is_seen && f == "get" { good } else { mark };
        rows += &format!(" {},{f},x,{value},ok,{mark}", n % 3);
    }
    table(&rows)
}

#[test]
fn an_unread_outcome_raises_no_alarm_and_the_advice_works() {
    for marks in [
        ["true", "false"],
        ["false", "true"],
        ["0", "-1"],
        ["kept", "clash"],
        ["", "1"],
    ] {
        for (is_seen, kind) in [(false, "fail"), (true, "info")] {
            let rows = with_outcomes(marks, is_seen);
            let said = expect(&rows, "", Refused, &format!("--columns {kind}=zork:{}", marks[1]));
            expect(&rows, &option(&said, kind), Plain, "taken as");
            expect(&rows, &option(&said, "ignore"), Invalid, "");
        }
    }
    let seen = with_outcomes(["true", "false"], true);
    expect(&seen, "--columns fail=zork:false", Invalid, "");
    expect(
        &seen,
        "--columns info=zork:false,fail=zrok:false",
        Refused,
        "`zrok`",
    );
    expect(&seen, "--columns fail=zork", Refused, "a column and its value");
    let events = edn("write 1 > ok 1; write 2 > ok 2 :undone true; read nil > ok 1");
    expect(&events, "", Refused, "fail=undone:true");
    expect(&events, "--columns fail=undone:true", Plain, "");
}

#[test]
fn a_flag_on_the_wrong_read_does_not_excuse_it() {
    let rows = table("op,value,cached put,1, get,1,false put,2, get,2,false get,1,true");
    expect(
        &rows,
        "",
        Invalid,
        "it is valid if the operations whose `cached` is true",
    );
}

#[test]
fn a_constant_and_a_possible_key_are_named_with_the_verdict() {
    let undone = edn("txn [[:append :x 1]] > ok [[:append :x 1]] :committed false; \
                      txn [[:r :x nil]] > ok [[:r :x [1]]] :committed false");
    expect(&undone, "", Plain, "(2 operations; not read: `committed`)");
    let topics = table("op,value,topic enqueue,1,a dequeue,1,b enqueue,2,b dequeue,2,a");
    expect(&topics, "", Weak, "not read: `topic`");
    expect(&topics, "--columns key=topic", Invalid, "");
    let offsets = table("op,offset,value send,3,m send,3,n poll,3,m poll,4,n");
    expect(&offsets, "", Weak, "not read: `offset`");
}

#[test]
fn conditions_of_writes_are_used() {
    let rows = |name, second| table(&format!("op,value,{name} put,p, put,q,p put,r,{second} get,r,"));
    expect(&rows("expected", "p"), "", Invalid, "counts as a compare-and-set");
    expect(&rows("expected", "q"), "", Plain, "");
    for name in ["if_match", "prev"] {
        let option = format!("--columns expected={name}");
        expect(&rows(name, "p"), "", Refused, &option);
        expect(&rows(name, "p"), &option, Invalid, "");
        expect(&rows(name, "q"), &option, Plain, "");
    }
    expect(
        &table("op,value,prev put,1, put,2,1 put,3,1 get,3,"),
        "",
        Refused,
        "expected=prev",
    );
    let refused = table("op,expected,value,status put,,p,200 cas,p,q,412 get,,q,200");
    expect(&refused, "", Invalid, "");
    expect(&refused.replace("412", "503"), "", Plain, "");
}

#[test]
fn dropped_fields_are_not_reported_as_used() {
    let rows = table("op,value,latency,id,from,timeout put,1,9,a1,me,500 get,1,3,a2,me,500");
    let said = expect(&rows, "", Plain, "ignored `latency`, `id`, `from`, `timeout`");
    for name in ["latency", "id", "from", "timeout"] {
        assert!(!said.contains(&format!("`{name}` for")), "{said}");
    }
}

#[test]
fn an_unread_key_or_offset_raises_no_alarm() {
    let locks = table("client,op,door a,acquire,front b,acquire,back a,release,front b,release,back");
    expect(&locks, "", Refused, "key=door");
    expect(&locks, "--columns key=door", Plain, "");
    expect(&locks, "--columns ignore=door", Invalid, "");
    expect(
        &table("op,value,via put,1,h1 put,2,h2 get,1,h2"),
        "",
        Invalid,
        "stale read",
    );
    expect(
        &table("client,op,offset,value a,send,0,p a,send,1,q b,poll,0,p b,poll,1,q c,poll,0,p"),
        "",
        Refused,
        "`offset`",
    );
}

#[test]
fn data_that_a_model_ignores_is_judged_too() {
    let range = |input: &str, result: &str| {
        edn(&format!(
            "put {{:key :a :value :p}} > ok {{:revision 2 :cluster 9}}; put {{:key :a :value :q}} > ok {{:revision 3 :cluster 9}}; \
             range {{:key :a {input}}} > ok {{:revision 3 :cluster 9 {result}}}"
        ))
    };
    let (old, new) = (":entries [{:key :a :value :p}]", ":entries [{:key :a :value :q}]");
    expect(
        &range(":prefix false", new),
        "",
        Plain,
        "ignored `result.cluster`",
    );
    expect(&range(":revision 2", old), "", Plain, "");
    expect(&range(":rev 2", old), "", Refused, "`input.rev`");
    expect(&range(":rev 2", old), "--columns ignore=input.rev", Invalid, "");
    expect(&range(":prefix true", new), "", Weak, "`input.prefix`");
    expect(
        &range("", &old.replace("entries", "kvs")),
        "",
        Refused,
        "`result.kvs`",
    );
    expect(&range("", ":kvs []"), "", Weak, "`result.kvs`");
    expect(
        &range("", ":entries [{:key :a :val :p}]"),
        "",
        Refused,
        "`result.entries.val`",
    );
    let log = "send [[:send :k 5]] > ok [[:send :k [0 5]]]; assign {:keys [:k] :from 1} > ok nil; \
               poll [[:poll]] > ok [[:poll {:k [[0 5]]}]]";
    expect(&edn(log), "", Weak, "`input.from`");
    expect(
        &edn("write 1 > ok nil; write 2 > ok 1; write 3 > ok 1; read nil > ok 3"),
        "",
        Refused,
        "`write.result`",
    );
    expect(
        &edn("write 1 > ok :OK; write 2 > ok :OK; read nil > ok 2"),
        "",
        Plain,
        "",
    );
    expect(
        &edn("write 5 > ok 5; write 6 > ok 6; read {:at 1} > ok 5"),
        "",
        Refused,
        "`read.argument.at`",
    );
}

#[test]
fn failures_that_are_answers_count() {
    expect(
        &edn("write 1 > ok 1; cas [4 2] > fail [4 2] :error :not-found"),
        "",
        Invalid,
        "is an answer",
    );
    expect(
        &edn("cas [1 2] > fail [1 2] :error :not-found; write 1 > ok 1"),
        "",
        Plain,
        "",
    );
    let query = |from| {
        edn(&format!(
            "write 1 > ok 1; cas [{from} 2] > fail nil :error \"no rows\""
        ))
    };
    expect(&query(1), "", Invalid, "");
    expect(&query(4), "", Plain, "");
    let queue = |error| {
        edn(&format!(
            "enqueue 1 > ok 1; dequeue nil > fail nil :error {error}; dequeue nil > ok 1"
        ))
    };
    expect(&queue(":empty"), "", Invalid, "is an answer");
    expect(&queue(":exhausted"), "", Plain, "");
    expect(&queue(":empty-response"), "", Plain, "");
    let set = |error| {
        edn(&format!(
            "add 1 > ok 1; read nil > fail nil :error :not-found; add 2 > fail 2 :error {error}; read nil > ok [1]"
        ))
    };
    expect(&set(":not-found"), "", Weak, "writes fail with `not-found` too");
    expect(&set(":busy"), "", Invalid, "");
    let flag = |name| table(&format!("op,value,{name} put,1,true get,1,true get,,false"));
    expect(&flag("Output.Success"), "", Refused, "found=Success");
    expect(&flag("Output.Success"), "--columns found=Success", Invalid, "");
    expect(&flag("success"), "", Weak, "status=success");
    expect(&flag("success"), "--columns status=success", Plain, "");
}

#[test]
fn tables_and_records_say_what_json_lines_do() {
    let eventual = "--consistency eventual";
    let set = table(r#"client,op,value,final a,add,p, a,add,q, b,read,['p'],true a,read,"['p','q']",true"#);
    expect(&set, eventual, Invalid, "");
    expect(&set.replace("['p']", r#""['q', 'p']""#), eventual, Plain, "");
    expect(&table("op,value put,2.50 get,2.5"), "", Plain, "");
    expect(
        &table("op,value put,1.1 put,1.10 get,1.1"),
        "",
        Weak,
        "one number",
    );
    expect(
        &table(r#"op,value put,"p_" put,p get,"p_""#).replace('_', " "),
        "",
        Invalid,
        "stale read",
    );
    let wide = [("put", 1, 1), ("put", 2, 2), ("get", 1, 3)].map(|(f, last, at)| {
        format!(r#"{{"op":"{f}","value":9000000000000000000000{last},"start":{at}0,"end":{at}5}}"#)
    });
    expect(&wide.concat(), "", Invalid, "stale read");
    expect(
        &edn(r#"txn [[:append 4 "4"]] > ok [[:append 4 "4"]]; txn [[:r 4 nil]] > ok [[:r 4 [4]]]"#),
        "",
        Plain,
        "types differ",
    );
}

#[test]
fn a_damaged_file_is_no_plain_pass() {
    let text = |between: &str, end: &str| {
        format!(
            "0 :invoke :write 1\n0 :ok :write 1\n1 :invoke :write 12\n1 :info :write 12 it said:\n{between}\n0 :invoke :read nil\n0 :ok :read 1{end}"
        )
    };
    expect(&text("\n{:type :ok :f :x}\n500 errors", "\n"), "", Plain, "");
    expect(&text("#?2 :invoke :read nil", "\n"), "", Weak, "line 5");
    expect(&text(":bob :invoke :read nil", "\n"), "", Weak, "line 5");
    expect(&text("", ""), "", Weak, "cut short");
    expect(&text("", "\nstray words\n"), "", Refused, "line 8");
    let whole = edn("write 1 > ok 1; read nil > ok 1");
    for (numbers, answer) in [([1, 2, 3, 4], Plain), ([1, 2, 5, 6], Weak)] {
        let lines = || whole.lines().zip(numbers);
        let indexed: Vec<_> = lines()
            .map(|(line, n)| line.replace('}', &format!(" :index {n}}}\n")))
            .collect();
        let pasted: Vec<_> = lines().map(|(line, n)| format!("{n}: {line}\n")).collect();
        let rows = numbers.map(|n| format!(" {n},{},7", if n == 1 { "put" } else { "get" }));
        for text in [
            indexed.concat(),
            pasted.concat(),
            table(&format!("n,op,value{}", rows.concat())),
        ] {
            expect(&text, "", answer, "");
        }
    }
    let rows = table("op,value put,12 put,1 get,1");
    expect(&rows, "", Plain, "");
    expect(rows.trim_end(), "", Weak, "cut short");
    expect(&format!("40,45,get,12\n{rows}"), "", Weak, "above the header");
    let run = Folder::new();
    std::fs::write(run.path().join("plan.toml"), "workload = \"register\"").unwrap();
    let [_, _, lines, ..] = everywhere(|_| String::new());
    std::fs::write(run.path().join("history.jsonl"), &lines[..lines.len() - 9]).unwrap();
    let said = printed(&partita(&["check"]).arg(run.path()).output().unwrap());
    assert!(said.contains("not exercised"), "{said}");
}

#[test]
fn tokens_that_grow_and_are_handed_back_mean_a_fenced_lock() {
    let turns = |tokens: &[u32]| {
        let turn = |it| format!("acquire nil > ok {it}; release {it} > ok {it}");
        edn(&tokens.iter().map(turn).collect::<Vec<_>>().join(";"))
    };
    expect(&turns(&[1, 2, 5]), "", Plain, "fenced-lock");
    expect(
        &turns(&[1, 2, 3, 4, 5, 6, 4, 7, 8, 9, 10, 11]),
        "",
        Invalid,
        "fenced-lock",
    );
    let lease_ids = turns(&[907, 112, 530, 245]);
    expect(&lease_ids, "--columns ignore=acquire.result", Plain, "mutex");
}

#[test]
fn the_parts_of_a_final_operation_are_final() {
    use partita_history::{EventType, Value, format};

    let text = edn("read nil > ok 1; final-read nil > ok 1; read nil > ok 1");
    let history = format::read(text.as_bytes(), None, &format::Options::default()).unwrap();
    let split = history
        .split_operations(|_| Some(vec![("read", EventType::Ok, Value::Null); 2]))
        .unwrap();
    let finals: Vec<_> = (0..split.len()).filter(|&id| split.is_final(id)).collect();
    assert_eq!(finals, [2, 3]);
}
