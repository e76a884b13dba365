//! Recorded histories: the public corpora, and a few of our own.

use std::fs;
use std::path::{Path, PathBuf};

use partita_history::{History, format};

use crate::specification::{FailMeaning, Model, NilReads, Options};
use crate::verdict::Verdict;
use crate::{check_with_witness, verify};

/// Knossos calls these good. No operation in them succeeded, so we say that they test nothing.
const NOTHING_DONE: [&str; 4] = [
    "mongodb-v0-ack-rollback-.edn",
    "mongodb-v0-ack-rollback-9.edn",
    "mongodb-v0-ack-rollback-10.edn",
    "mongodb-v0-ack-rollback-11.edn",
];

fn read(path: &Path) -> History {
    let file = fs::read(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    format::read(&file[..], None, &format::Options::default())
        .unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn judge(path: &Path, model: &Model, options: &Options) -> Verdict {
    let history = read(path);
    let (analysis, witnesses) = check_with_witness(&history, model, options, &|| false).unwrap();
    // The checker of transactions need not give an order.
    if analysis.verdict == Verdict::Valid && (analysis.isolation.is_none() || !witnesses.is_empty()) {
        verify(&history, model, options, &witnesses)
            .unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    }
    analysis.verdict
}

#[test]
fn the_public_corpora_get_their_verdicts() {
    let Some(corpora) = partita_skip::corpora() else {
        return;
    };
    let mut judged = 0;
    let mut expect = |file: &Path, model: &str, options: &Options, is_valid: bool| {
        let expected = match is_valid {
            _ if NOTHING_DONE.iter().any(|name| file.ends_with(name)) => Verdict::NotExercised,
            true => Verdict::Valid,
            false => Verdict::Invalid,
        };
        let found = judge(file, Model::by_name(model).unwrap(), options);
        assert_eq!(found, expected, "{}", file.display());
        judged += 1;
    };

    // Porcupine states its verdicts in its tests. In its model, a compare-and-set that failed has seen another value.
    let porcupine = corpora.join("porcupine");
    let options = Options {
        fail: FailMeaning::Observed,
        ..Options::default()
    };
    let tests = fs::read_to_string(porcupine.join("porcupine_test.go")).unwrap();
    for call in tests.split("checkJepsen(t, ").skip(1) {
        let (number, rest) = call.split_once(", ").unwrap();
        let file = porcupine.join(format!("test_data/jepsen/etcd_{number:0>3}.log"));
        expect(&file, "cas-register", &options, rest.starts_with("true"));
    }
    for clients in ["01", "10", "50"] {
        for (name, is_valid) in [("ok", true), ("bad", false)] {
            let file = porcupine.join(format!("test_data/kv/c{clients}-{name}.txt"));
            expect(&file, "kv", &Options::default(), is_valid);
        }
    }

    // Knossos sorts its histories into folders. Its register begins at 0, and a read of nil fits every value.
    let options = Options {
        fail: FailMeaning::Dropped,
        initial: 0_i64.into(),
        nil_reads: NilReads::Any,
        ..Options::default()
    };
    for (folder, is_valid) in [("good", true), ("bad", false)] {
        let files = fs::read_dir(corpora.join("knossos/data/cas-register").join(folder)).unwrap();
        let files = files.map(|entry| entry.unwrap().path());
        for file in files.filter(|file| file.extension().is_some_and(|it| it == "edn")) {
            expect(&file, "cas-register", &options, is_valid);
        }
    }
    assert!(judged >= 225, "only {judged} histories");
}

#[test]
fn our_own_recorded_histories_get_their_verdicts() {
    let testdata = Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata");
    let with_histories = |model: &&Model| testdata.join(model.name).exists();
    let models: Vec<&Model> = crate::registry::ALL.iter().filter(with_histories).collect();
    assert!(models.len() >= 20, "only {} models", models.len());
    for model in models {
        for (folder, verdict) in [("valid", Verdict::Valid), ("invalid", Verdict::Invalid)] {
            let folder = testdata.join(model.name).join(folder);
            let mut files: Vec<PathBuf> = fs::read_dir(&folder)
                .unwrap_or_else(|error| panic!("{}: {error}", folder.display()))
                .map(|entry| entry.unwrap().path())
                .collect();
            files.sort();
            assert!(!files.is_empty(), "{} is empty", folder.display());
            for file in files {
                let found = judge(&file, model, &Options::default());
                assert_eq!(found, verdict, "{}", file.display());
            }
        }
    }
}
