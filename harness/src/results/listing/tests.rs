use super::*;
use crate::sample_cases::case;

#[test]
fn a_printed_suppression_matches_whatever_the_system_has_said() {
    for said in [
        "no such key: \u{202e}",
        "\u{1b}[31m\u{7f}\u{85}\u{2028}\0",
        "two\nnote = \"\"\n::error::lines",
        "###[error] ##vso[task]",
        "''' \"\"\" \\u{1b} \t ä🦀 ``` <b>",
    ] {
        let mut case = case("lost write", "kill");
        (case.signature.message, case.signature.functions) = (said.into(), vec![said.into()]);
        let listing = Listing {
            cases: vec![case.clone()],
            directory: Path::new("hunt"),
            suppressions: "kv.known.toml".into(),
        };
        let printed = crate::text::console::plain(&listing.suppressions());
        let known = crate::sample_cases::read(&printed[printed.find("\n#").unwrap()..]).unwrap();
        assert!(known[0].message == said && known[0].matches(&case), "{printed}");
    }
}

#[test]
fn what_the_system_has_said_stays_text() {
    let said = "<script>\u{1b}[2J";
    let case = Case {
        story: said.into(),
        steps: vec![said.into()],
        ..case(said, said)
    };
    let listing = Listing {
        cases: vec![case],
        directory: Path::new("hunt"),
        suppressions: "kv.known.toml".into(),
    };
    assert!(listing.text().contains("<script>") && !listing.text().contains('\u{1b}'));
    assert!(listing.html().0.contains("&lt;script&gt;") && !listing.html().0.contains("<script>"));
}

#[test]
fn news_come_first_with_a_rate_and_a_link_to_the_finding() {
    let ongoing = Case {
        count: 2,
        ..case("stale read", "kill")
    };
    let mut back = Case {
        absent_for: 1,
        ..ongoing.clone()
    };
    back.signature.check = "replicas".into();
    let mut new = Case {
        repeated: Some((1, 3)),
        story: "The news.".into(),
        ..case("lost write", "kill")
    };
    new.add_names(&["a&b".into()]);
    let listing = Listing {
        cases: vec![ongoing, back, new],
        directory: Path::new("hunt"),
        suppressions: "known.toml".into(),
    };
    assert_eq!(
        Vec::from_iter(listing.groups().map(|it| it.1.status())),
        ["new", "back again", "ongoing"]
    );
    let (text, page) = (listing.brief_text(), listing.html().0);
    assert!(
        text.contains("The news.") && text.contains("in 1 of 3 runs"),
        "{text}"
    );
    for part in [
        "#anomaly=lost+write&amp;anomaly=a%26b",
        "#check=replicas",
        "in 1 of 3 runs",
        "not measured",
    ] {
        assert!(page.contains(part), "{part}: {page}");
    }
}

#[test]
fn a_finding_names_its_workload_as_the_user_does() {
    let found = Case {
        workload: "list-append".into(),
        ..case("lost write", "kill")
    };
    assert!(
        headline(&found).contains("in workload list: "),
        "{}",
        headline(&found)
    );
}
