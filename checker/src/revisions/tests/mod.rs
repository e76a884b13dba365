//! Small histories at the edges of what is allowed. Each is valid, or has exactly the anomalies named.

mod brute_force;
mod claims;
mod partial_knowledge;
mod unknown_outcomes;

use partita_history::{History, jsonl};
use serde_json::{Value as Json, json};

use crate::{Analysis, Model, Options, Verdict, check};

/// Operations one after the other. Client 1 writes and reads, client 2 watches; an unknown outcome has a client of its own.
#[derive(Clone, Default)]
struct Script {
    lines: Vec<Json>,
}

impl Script {
    fn op(mut self, outcome: &str, f: &str, input: Json, result: Json) -> Script {
        let process = match f {
            _ if outcome == "info" => 10 + self.lines.len(),
            "watch" | "poll" | "progress" | "cancel" => 2,
            _ => 1,
        };
        let member = if outcome == "fail" { "error" } else { "value" };
        self.lines
            .push(json!({"process": process, "type": "invoke", "f": f, "value": input}));
        self.lines
            .push(json!({"process": process, "type": outcome, "f": f, member: result}));
        self
    }

    fn ok(self, f: &str, input: Json, result: Json) -> Script {
        self.op("ok", f, input, result)
    }

    fn info(self, f: &str, input: Json) -> Script {
        self.op("info", f, input, Json::Null)
    }

    /// The value of a put is ten times its revision.
    fn put(self, key: &str, revision: i64) -> Script {
        self.ok(
            "put",
            json!({"key": key, "value": revision * 10}),
            json!({"revision": revision}),
        )
    }

    fn delete(self, selection: Json, deleted: i64, revision: i64) -> Script {
        self.ok(
            "delete",
            selection,
            json!({"revision": revision, "deleted": deleted}),
        )
    }

    fn list(self, revision: i64, entries: &[Json]) -> Script {
        self.ok(
            "range",
            all(),
            json!({"revision": revision, "entries": entries, "count": entries.len()}),
        )
    }

    fn compact(self, revision: i64) -> Script {
        self.ok("compact", json!({"revision": revision}), json!({}))
    }

    /// Watch 1, of all keys.
    fn watch(self, more: Json) -> Script {
        self.ok("watch", with(with(all(), json!({"watch": 1})), more), Json::Null)
    }

    fn ask(self) -> Script {
        self.ok("progress", Json::Null, Json::Null)
    }

    fn poll(self, responses: &[Json]) -> Script {
        self.ok("poll", Json::Null, json!(responses))
    }

    fn in_namespace(mut self) -> Script {
        self.lines.iter_mut().for_each(|line| line["key"] = json!("n/"));
        self
    }

    fn history(&self) -> History {
        let text: String = self.lines.iter().map(|line| format!("{line}\n")).collect();
        jsonl::read(text.as_bytes(), false).unwrap()
    }

    fn by(&self, model: &str) -> Analysis {
        claims::verify(&self.history(), model == "watch");
        check(
            &self.history(),
            Model::by_name(model).unwrap(),
            &Options::default(),
            &|| false,
        )
        .unwrap()
    }

    #[track_caller]
    fn has(&self, names: &[&str]) -> String {
        let analysis = self.by("revisions");
        let mut found: Vec<&str> = analysis.anomalies.iter().map(|it| it.name.as_str()).collect();
        found.sort_unstable();
        found.dedup();
        assert_eq!(found, names, "{analysis}");
        assert_eq!(analysis.verdict == Verdict::Invalid, !names.is_empty());
        analysis.to_string()
    }

    #[track_caller]
    fn is_valid(&self) {
        let analysis = self.by("revisions");
        assert_eq!(analysis.verdict, Verdict::Valid, "{analysis}");
    }
}

fn new() -> Script {
    Script::default()
}

/// Puts to a, b and a, at revisions 2, 3 and 4.
fn three() -> Script {
    new().put("a", 2).put("b", 3).put("a", 4)
}

fn with(mut map: Json, more: Json) -> Json {
    map.as_object_mut()
        .unwrap()
        .extend(more.as_object().unwrap().clone());
    map
}

fn all() -> Json {
    json!({"key": "a", "end": "\0"})
}

fn key(key: &str) -> Json {
    json!({"key": key})
}

fn from(revision: i64) -> Json {
    json!({"revision": revision})
}

/// An entry, or the event of a put.
fn at(key: &str, revision: i64) -> Json {
    json!({"key": key, "value": revision * 10, "mod": revision})
}

fn gone(key: &str, revision: i64) -> Json {
    json!({"type": "delete", "key": key, "mod": revision})
}

fn events(events: &[Json]) -> Json {
    json!({"watch": 1, "events": events})
}

fn created(revision: i64) -> Json {
    json!({"watch": 1, "created": true, "revision": revision})
}

fn write(key: &str, value: i64) -> Json {
    json!({"key": key, "value": value})
}

#[test]
fn revisions_agree_with_real_time() {
    three().list(4, &[at("a", 4), at("b", 3)]).is_valid();
    three().list(3, &[at("a", 2), at("b", 3)]).has(&["stale read"]);
    three().list(4, &[at("a", 2), at("b", 3)]).has(&["lost write"]);
    three().list(4, &[at("a", 4)]).has(&["lost write"]);
    let lost = three().put("c", 4).list(4, &[at("a", 2), at("b", 3), at("c", 4)]);
    lost.has(&["lost write", "revision went back", "shared revision"]);
    three().ok("grant", json!({"lease": 1}), from(2)).is_valid();
}

#[test]
fn a_gap_needs_a_write_of_unknown_outcome_that_began_in_time() {
    three().put("c", 6).has(&["revision gap"]);
    three().put("c", 6).in_namespace().is_valid();
    three().info("put", write("a", 1)).put("c", 6).is_valid();
    three()
        .info("put", write("a", 1))
        .put("c", 7)
        .has(&["revision gap"]);
    three()
        .put("c", 6)
        .info("put", write("a", 1))
        .has(&["revision gap"]);
    three().put("c", i64::MAX / 10).has(&["revision gap"]);
    assert!(three().put("c", 6).by("watch").anomalies.is_empty());
}

#[test]
fn a_write_of_unknown_outcome_explains_only_what_it_can() {
    let unsure = || three().info("delete", key("a"));
    unsure().list(5, &[at("b", 3)]).is_valid();
    unsure().list(4, &[at("b", 3)]).has(&["lost write"]);
    unsure().list(5, &[at("a", 4)]).has(&["lost write"]);
    unsure()
        .list(5, &[at("b", 3)])
        .list(5, &[at("a", 4), at("b", 3)])
        .has(&["wrong read"]);
    let both = json!({"then": [{"put": write("c", 50)}, {"put": write("d", 50)}]});
    let unsure = || three().info("txn", both.clone());
    unsure()
        .list(5, &[at("a", 4), at("b", 3), at("c", 5), at("d", 5)])
        .is_valid();
    unsure()
        .list(5, &[at("a", 4), at("b", 3), at("c", 5)])
        .has(&["wrong read"]);
}

#[test]
fn values_may_repeat_but_each_write_has_one_revision() {
    let seven = |revision| json!({"key": "a", "value": 7, "mod": revision});
    let once = || new().put("b", 2).info("put", write("a", 7));
    let seen_twice = |it: Script| {
        it.list(3, &[seven(3), at("b", 2)])
            .list(4, &[seven(4), at("b", 2)])
    };
    seen_twice(once().info("put", write("a", 7))).is_valid();
    seen_twice(once()).has(&["write applied twice"]);
    let failed = || {
        new()
            .put("b", 2)
            .op("fail", "put", write("a", 7), json!("compacted"))
    };
    failed()
        .list(3, &[seven(3), at("b", 2)])
        .has(&["failed write visible"]);
    new()
        .put("b", 2)
        .list(3, &[seven(3), at("b", 2)])
        .has(&["value from nowhere"]);
}

#[test]
fn what_follows_from_a_refused_write_that_took_effect_is_left_out() {
    let steps = json!({"then": [{"put": write("c", 50)}, {"delete": key("a")}]});
    let refused = three().op("fail", "txn", steps, json!("compacted"));
    refused
        .list(5, &[at("b", 3), at("c", 5)])
        .has(&["failed write visible"]);
}

#[test]
fn a_store_may_hold_anything_at_its_start() {
    let old = || new().put("b", 101);
    old().list(101, &[at("a", 7), at("b", 101)]).is_valid();
    old().delete(all(), 9, 102).is_valid();
    old()
        .list(101, &[at("b", 101)])
        .delete(all(), 9, 102)
        .has(&["wrong delete"]);
    let story = three()
        .delete(json!({"key": "0", "end": "z"}), 3, 5)
        .has(&["wrong delete"]);
    assert!(
        story.contains("held at most 2.") && !story.contains("includes"),
        "{story}"
    );
    old()
        .ok(
            "range",
            with(all(), from(50)),
            json!({"revision": 101, "entries": [at("b", 20)]}),
        )
        .is_valid();
}

#[test]
fn a_transaction_has_one_revision_and_sees_its_own_steps() {
    let txn = |condition: i64, first: Json, second: Json| {
        let steps =
            json!([{"range": key("a")}, {"put": write("a", 50)}, {"delete": key("b")}, {"range": all()}]);
        let results = json!([{"entries": [first]}, {}, {"deleted": 1}, {"entries": [second]}]);
        let input = json!({"if": [{"key": "a", "mod": condition}], "then": steps});
        three().ok(
            "txn",
            input,
            json!({"revision": 5, "succeeded": true, "results": results}),
        )
    };
    txn(4, at("a", 4), at("a", 5))
        .delete(key("b"), 0, 5)
        .put("c", 6)
        .is_valid();
    txn(2, at("a", 4), at("a", 5)).has(&["wrong branch"]);
    txn(4, at("a", 4), at("a", 4)).has(&["wrong read"]);
    let refused = |input| three().ok("txn", input, json!({"revision": 4, "succeeded": false}));
    refused(json!({"if": [{"key": "a", "version": 2}]})).has(&["wrong branch"]);
    refused(json!({"if": [{"key": "a"}], "then": [{"put": write("a", 1)}]})).is_valid();
}

#[test]
fn versions_limits_and_counts_follow_from_the_changes() {
    let first = |entry: Json, count: i64| {
        let result = json!({"revision": 4, "entries": [with(at("a", 4), entry)], "count": count});
        three().ok("range", with(all(), json!({"limit": 1})), result)
    };
    first(json!({"create": 2, "version": 2}), 2).is_valid();
    first(json!({"create": 4}), 2).has(&["wrong version"]);
    first(json!({"version": 3}), 2).has(&["wrong version"]);
    first(json!({}), 3).has(&["wrong read"]);
}

#[test]
fn wide_ranges_are_judged_like_narrow_ones() {
    let name = |revision| format!("k{revision:03}");
    let filled = || (2..400).fold(new(), |it, revision| it.put(&name(revision), revision));
    let entries: Vec<Json> = (2..400).map(|it| at(&name(it), it)).collect();
    filled()
        .list(399, &entries)
        .delete(all(), 398, 400)
        .list(400, &[])
        .is_valid();
    filled().list(399, &entries[1..]).has(&["lost write"]);
    filled().delete(all(), 397, 400).has(&["wrong delete"]);
}

#[test]
fn what_is_compacted_is_refused() {
    let read = |it: Script, revision, entry| {
        it.ok(
            "range",
            with(key("a"), from(revision)),
            json!({"entries": [entry]}),
        )
    };
    let refuse = |revision, why| three().op("fail", "range", with(key("a"), from(revision)), json!(why));
    read(three().compact(3), 3, at("a", 2)).is_valid();
    read(three().compact(3), 2, at("a", 2)).has(&["compacted read"]);
    read(three(), 3, at("a", 4)).has(&["revision from the future"]);
    refuse(3, "compacted").is_valid();
    read(refuse(3, "compacted"), 3, at("a", 2)).has(&["wrong refusal"]);
    refuse(5, "future revision").is_valid();
    refuse(4, "future revision").has(&["wrong refusal"]);
}

#[test]
fn a_lease_may_expire_and_its_revocation_deletes_its_keys() {
    let leased = || {
        let put = |it: Script, key, revision: i64| {
            it.ok(
                "put",
                with(write(key, revision * 10), json!({"lease": 7})),
                from(revision),
            )
        };
        put(
            put(new().ok("grant", json!({"lease": 7}), from(1)), "a", 2),
            "b",
            3,
        )
    };
    leased().list(4, &[]).is_valid();
    leased().list(3, &[]).has(&["lost write"]);
    leased().put("c", 6).has(&["revision gap"]);
    let revoked = || leased().ok("revoke", json!({"lease": 7}), from(4));
    revoked().list(4, &[at("a", 2)]).has(&["lost write"]);
    revoked()
        .watch(from(4))
        .poll(&[events(&[gone("a", 4), gone("b", 4)])])
        .is_valid();
    revoked()
        .watch(from(4))
        .poll(&[events(&[gone("a", 4)])])
        .has(&["split revision"]);
}

#[test]
fn a_watch_skips_repeats_and_reorders_nothing() {
    let got = |list: &[Json]| three().watch(from(2)).poll(&[events(list)]);
    let (a, b, c) = (at("a", 2), at("b", 3), at("a", 4));
    got(std::slice::from_ref(&a)).is_valid();
    got(&[a.clone(), c.clone()]).has(&["missing event"]);
    got(&[b.clone(), c.clone()]).has(&["missing first event"]);
    got(&[a.clone(), c.clone(), b.clone()]).has(&["unordered event"]);
    got(&[a.clone(), b.clone(), a.clone(), b.clone(), c.clone()]).has(&["duplicate event"]);
    got(&[a.clone(), gone("a", 3), b.clone()]).has(&["wrong event"]);
    got(&[a.clone(), b.clone(), with(c.clone(), json!({"prev": a}))]).is_valid();
    got(&[a.clone(), with(b, json!({"prev": a}))]).has(&["wrong previous value"]);
    three()
        .watch(from(9))
        .poll(&[created(1), events(&[c])])
        .has(&["event before start"]);
    three()
        .watch(json!({"filter": "put"}))
        .poll(&[events(&[a])])
        .has(&["unwanted event"]);
    assert_eq!(
        three().watch(from(2)).poll(&[created(4)]).by("revisions").verdict,
        Verdict::NotExercised
    );
}

#[test]
fn a_watch_from_now_on_is_owed_all_after_its_creation() {
    let got = |revision, list: &[Json]| three().watch(json!({})).poll(&[created(revision), events(list)]);
    got(3, &[at("a", 4)]).is_valid();
    got(3, &[at("b", 3), at("a", 4)]).is_valid();
    got(2, &[at("a", 4)]).has(&["missing event"]);
    got(3, &[at("a", 2), at("a", 4)]).has(&["missing event"]);
}

#[test]
fn a_watch_from_now_on_may_begin_below_what_its_stream_had_reported() {
    let second = |response| with(response, json!({"watch": 2}));
    let got = |revision| {
        let first = three()
            .watch(from(4))
            .poll(&[created(3), with(events(&[at("a", 4)]), from(4))]);
        let responses = [created(revision), events(&[at("a", 4)])];
        first.watch(json!({"watch": 2})).poll(&responses.map(second))
    };
    got(3).is_valid();
    got(4).has(&["event before start"]);
}

#[test]
fn values_may_come_back_as_text() {
    for (text, verdict) in [("20", Verdict::Valid), ("020", Verdict::Invalid)] {
        let script = new()
            .put("a", 2)
            .list(2, &[with(at("a", 2), json!({"value": text}))]);
        let options = Options::default();
        let it = crate::interpret::interpret(script.history(), None, None, &options).unwrap();
        assert_eq!(
            check(&it.history, it.model, &options, &|| false).unwrap().verdict,
            verdict
        );
    }
}

#[test]
fn progress_counts_for_the_watches_that_it_is_certainly_for() {
    let late = [created(4), from(4), events(&[at("a", 4)])];
    three().watch(from(4)).ask().poll(&late).has(&["early progress"]);
    three()
        .watch(from(4))
        .ask()
        .poll(&late[..2])
        .has(&["early progress"]);
    three().ask().watch(from(4)).poll(&late).is_valid();
    three()
        .ask()
        .poll(&[from(4)])
        .watch(from(4))
        .ask()
        .poll(&late)
        .has(&["early progress"]);
    let begun = || three().watch(from(3)).poll(&[created(4), events(&[at("b", 3)])]);
    begun()
        .ok("cancel", json!({"watch": 1}), Json::Null)
        .ask()
        .poll(&[from(4)])
        .is_valid();
    begun()
        .poll(&[json!({"closed": "gone"})])
        .poll(&[from(4)])
        .is_valid();
    begun().ask().poll(&[from(2)]).has(&["progress went back"]);
}

#[test]
fn a_compaction_keeps_its_own_revision_and_cancels_what_is_behind() {
    let compacted = || three().delete(all(), 2, 5).put("c", 6).compact(5);
    let got = |start, response| compacted().watch(from(start)).poll(&[response]);
    got(5, events(&[gone("a", 5), gone("b", 5), at("c", 6)])).is_valid();
    got(5, events(&[at("c", 6)])).has(&["missing delete at compaction"]);
    let story = got(3, events(&[at("c", 6)])).has(&["missing first event"]);
    assert!(story.contains("compacted at revision 5"), "{story}");
    let canceled = json!({"watch": 1, "canceled": true, "compacted": 5});
    got(4, canceled.clone()).has(&[]);
    got(5, canceled).has(&["unjustified cancellation"]);
}

#[test]
fn a_change_stream_need_not_tell_writers_their_revisions() {
    let put = |it: Script, value| it.ok("put", write("a", value), Json::Null);
    let got = |list: &[Json]| {
        [100, 200, 300]
            .into_iter()
            .fold(new().watch(json!({})), put)
            .poll(&[events(list)])
    };
    let whole = got(&[at("a", 10), at("a", 20), at("a", 30)]);
    assert_eq!(whole.by("watch").verdict, Verdict::Valid);
    assert_eq!(
        got(&[at("a", 20), at("a", 30)]).by("watch").verdict,
        Verdict::Valid
    );
    assert_eq!(
        got(&[at("a", 10), at("a", 30)]).by("watch").anomalies[0].name,
        "missing event"
    );
    let chosen = |it: Script| {
        crate::interpret::interpret(it.history(), None, None, &Options::default())
            .unwrap()
            .model
            .name
    };
    assert_eq!([chosen(whole), chosen(three())], ["watch", "revisions"]);
}

#[test]
fn a_long_poll_is_cut_down_to_the_violation() {
    let filled = (2..200).fold(new(), |it, revision| it.put("a", revision));
    let got: Vec<Json> = (2..200)
        .filter(|&it| it != 100)
        .map(|it| events(&[at("a", it)]))
        .collect();
    let script = filled.watch(from(2)).poll(&got);
    let story = script.has(&["missing event"]);
    assert!(story.len() < 1_000 && story.contains("1010"), "{story}");
    let history = script.history();
    let violation = super::watches(&history).unwrap().remove(0).violations.remove(0);
    let has_it = |marks: &[super::Mark<'_>]| marks.iter().any(|it| it.revision == 100);
    assert!(has_it(&violation.expected) && !has_it(&violation.delivered));
}

#[test]
fn bad_input_is_no_verdict() {
    let twice = json!({"then": [{"put": write("a", 1)}, {"delete": all()}]});
    for (script, message) in [
        (new().ok("put", json!({"key": 1}), from(2)), "a string as `key`"),
        (
            new().ok("txn", json!({"if": [write("a", 1)]}), from(2)),
            "either `mod` or `version`",
        ),
        (new().ok("txn", twice, from(2)), "one key twice"),
        (new().put("a", -5), "a revision from 0 to"),
        (
            new().ok("put", write("a", 1), from(i64::MAX)),
            "a revision from 0 to",
        ),
        (new().watch(from(2)).watch(from(3)), "the same id"),
        (new().poll(&[created(1)]), "has not requested"),
        (new().ok("read", Json::Null, Json::Null), "expected put, delete"),
    ] {
        let error = super::watches(&script.history()).unwrap_err().to_string();
        assert!(error.contains(message), "{error}");
    }
}
