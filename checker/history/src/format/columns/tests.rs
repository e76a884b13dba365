use super::*;

fn assigned(names: &[&str], told: &str) -> Vec<(&'static str, String)> {
    let told = told.parse().unwrap();
    let names: Vec<Name> = names.iter().map(|name| Name::in_header(name)).collect();
    let assignment = Assignment::new(&names, &told);
    let places = ALL.iter().zip(assignment.places);
    places
        .filter_map(|(entry, place)| {
            let (place, unit) = place?;
            let unit = unit.map_or(String::new(), |unit| format!(" in {}", unit.name()));
            Some((entry.name, format!("{}{unit}", names[place])))
        })
        .collect()
}

#[test]
fn names_are_known_in_any_case_and_with_any_separator() {
    for names in [
        [
            "ClientId",
            "Op",
            "Key",
            "start_time_ms",
            "End Time (ms)",
            "Status",
        ],
        [
            "client-id",
            "OPERATION",
            "key",
            "StartTimeMs",
            "ended_at_ms",
            "outcome",
        ],
        ["Worker", "method", "k", "called [ms]", "returned_ms", "ok"],
    ] {
        let columns: Vec<_> = assigned(&names, "")
            .into_iter()
            .map(|(column, _)| column)
            .collect();
        assert_eq!(
            columns,
            ["process", "f", "key", "start", "end", "status"],
            "{names:?}"
        );
    }
}

#[test]
fn configured_columns_override_known_names() {
    let names = ["who", "client", "verb", "t_a", "t_b", "value"];
    assert_eq!(
        assigned(&names, "process=client, start=t_a:us, end=T_B:us"),
        [
            ("process", "client".to_owned()),
            ("f", "verb".to_owned()),
            ("value", "value".to_owned()),
            ("start", "t_a in microseconds".to_owned()),
            ("end", "t_b in microseconds".to_owned()),
        ]
    );
    assert!(
        "client=who"
            .parse::<Columns>()
            .unwrap_err()
            .contains("process, f, key")
    );
    assert!("process".parse::<Columns>().unwrap_err().contains("OURS=THEIRS"));
}

#[test]
fn members_of_arguments_and_results_are_distinguished() {
    let names = [
        "ClientId",
        "Input.Op",
        "Input.Key",
        "Input.Value",
        "Call",
        "Output.Value",
        "Return",
    ];
    let expected = [
        ("process", "ClientId"),
        ("f", "Input.Op"),
        ("key", "Input.Key"),
        ("input", "Input.Value"),
        ("output", "Output.Value"),
        ("start", "Call"),
        ("end", "Return"),
    ];
    let found = assigned(&names, "");
    let found: Vec<_> = found
        .iter()
        .map(|(column, name)| (*column, name.as_str()))
        .collect();
    assert_eq!(found, expected);
}

#[test]
fn the_table_is_in_the_order_of_the_columns() {
    for (place, entry) in ALL.iter().enumerate() {
        assert_eq!(entry.column as usize, place);
    }
}
