use partita_stored_run::Run;

use super::layout::Layout;
use partita_stored_run::diagram::{Arrow, Mark, MarkKind, State, StateKind};

use super::*;

fn diagram() -> Diagram {
    let arrow = |from, to, sent_us, arrived_us, label: &str| Arrow {
        from,
        to,
        sent_us,
        arrived_us,
        word: label.split(' ').next().unwrap_or_default().to_owned(),
        label: label.to_owned(),
    };
    Diagram {
        format: 1,
        title: "a <test>".to_owned(),
        lanes: vec!["n1".to_owned(), "n2".to_owned()],
        arrows: vec![
            arrow(0, 1, 1_000, Some(1_900), "Append { entries: 1 }"),
            arrow(1, 0, 2_000, None, "Appended"),
            arrow(1, 0, 9_000_000, None, "after the window"),
        ],
        marks: vec![Mark {
            lane: Some(1),
            time_us: 1_950,
            kind: MarkKind::Disk,
            text: "synced 1".to_owned(),
        }],
        states: vec![
            State {
                lane: 0,
                from_us: 10,
                kind: StateKind::Leads,
            },
            State {
                lane: 1,
                from_us: 1_500,
                kind: StateKind::Follows,
            },
        ],
        from_us: 1_000,
        to_us: 500_000,
    }
}

#[test]
fn a_picture_has_what_lies_in_its_window() {
    let svg = super::svg(&diagram());
    assert!(svg.starts_with("<svg ") && svg.trim_end().ends_with("</svg>"));
    for part in [
        "a &lt;test&gt;",
        ">n1<",
        "Append { entries: 1 }",
        "synced 1",
        "class=\"leads\"",
        "×",
    ] {
        assert!(svg.contains(part), "{part} is missing: {svg}");
    }
    assert!(!svg.contains("after the window"), "{svg}");
    assert_eq!(svg.matches("marker-end").count(), 1, "one arrow arrives");
}

#[test]
fn of_real_nodes_only_one_that_did_not_answer_is_drawn_as_down() {
    let diagram = Diagram {
        lanes: ["n1", "n2", "c4"].map(str::to_owned).into(),
        states: Vec::new(),
        ..diagram()
    };
    let lanes = |said: &[(u64, &str, bool)]| {
        let says = |&(us, node, up): &(u64, &str, bool)| partita_stored_run::Metric {
            time: us * 1_000,
            node: node.into(),
            up,
            ..Default::default()
        };
        let run = Run {
            metrics: said.iter().map(says).collect(),
            ..Run::default()
        };
        let svg = crate::view::sequence_diagram::figure(&diagram, &crate::Report::of(&run));
        ["follows", "down"].map(|class| svg.matches(&format!("<line class=\"{class}\"")).count())
    };
    assert_eq!(lanes(&[]), [3, 0]);
    assert_eq!(
        lanes(&[(1_200, "n1", true), (1_200, "n2", true), (600_000, "n2", false)]),
        [3, 0]
    );
    assert_eq!(
        lanes(&[(1_200, "n1", true), (1_200, "n2", true), (3_000, "n2", false)]),
        [3, 1]
    );
}

#[test]
fn time_runs_down_and_a_silence_is_short() {
    let diagram = diagram();
    let layout = Layout::of(&diagram);
    let places: Vec<_> = layout.places.iter().collect();
    let times: Vec<_> = places.iter().map(|&(&time, _)| time).collect();
    assert_eq!(times, [1_000, 1_500, 1_900, 1_950, 2_000, 500_000]);
    for pair in places.windows(2) {
        let step = pair[1].1 - pair[0].1;
        assert!((12.0..=36.0).contains(&step), "{pair:?}");
    }
}

#[test]
fn no_label_lies_on_another() {
    let mut dense = Diagram {
        lanes: (1..=5).map(|number| format!("n{number}")).collect(),
        to_us: 1_000,
        ..Diagram::default()
    };
    for time in 0..60 {
        let from = time as usize % 5;
        for to in (0..5).filter(|&to| to != from) {
            dense.arrows.push(Arrow {
                from,
                to,
                sent_us: time / 3,
                arrived_us: Some(time / 3 + 2),
                word: format!("AVeryLongWord{to}"),
                label: format!("says {to}"),
            });
        }
        for kind in [MarkKind::Disk, MarkKind::Applied, MarkKind::Fault] {
            dense.marks.push(Mark {
                lane: Some(from),
                time_us: time / 3,
                kind,
                text: "a mark with a very long text of many words".to_owned(),
            });
        }
    }
    let layout = Layout::of(&dense);
    assert!(layout.labels.len() > 300, "{}", layout.labels.len());
    let boxes: Vec<_> = layout
        .labels
        .iter()
        .map(|label| (label.left(), label.right(), label.y))
        .collect();
    for (number, one) in boxes.iter().enumerate() {
        for other in &boxes[..number] {
            let apart = one.0 >= other.1 || other.0 >= one.1 || (one.2 - other.2).abs() >= 9.0;
            assert!(apart, "{one:?} and {other:?}");
        }
    }
}

#[test]
fn a_broadcast_has_one_label() {
    let arrow = |to| Arrow {
        from: 0,
        to,
        sent_us: 5,
        arrived_us: None,
        word: "Append".to_owned(),
        label: "Append 1".to_owned(),
    };
    let diagram = Diagram {
        lanes: ["n1", "n2", "n3"].map(str::to_owned).to_vec(),
        arrows: vec![arrow(1), arrow(2)],
        to_us: 10,
        ..Diagram::default()
    };
    let svg = super::svg(&diagram);
    assert!(svg.contains(">1-2 Append<"), "{svg}");
    assert!(svg.contains("n1 to n2, n3"), "{svg}");
}

#[test]
fn arrows_are_called_by_their_ids_and_a_range_has_no_gap() {
    let arrow = |(to, id)| Arrow {
        from: 0,
        to,
        sent_us: 5,
        arrived_us: None,
        word: "append".to_owned(),
        label: format!("m{id} {{}}"),
    };
    let diagram = Diagram {
        lanes: ["n1", "n2", "n3", "n4"].map(str::to_owned).into(),
        arrows: [(1, 456), (2, 457), (3, 459)].map(arrow).into(),
        to_us: 10,
        ..Diagram::default()
    };
    let svg = super::svg(&diagram);
    for part in [
        ">m456-m457 append<",
        ">m459 append<",
        "m456-m457  0.005 ms  n1 to n2, n3  {}<",
    ] {
        assert!(svg.contains(part), "{part} is missing: {svg}");
    }
}

#[test]
fn eight_lanes_and_the_whole_lines_of_their_logs_fit_on_a_page() {
    let line = "a line of many words ".repeat(12) + "and its end";
    let mark = |lane| Mark {
        lane: Some(lane),
        time_us: lane as u64,
        kind: MarkKind::Disk,
        text: line.clone(),
    };
    let diagram = Diagram {
        lanes: (0..8)
            .map(|number| format!("client {number} (c{number})"))
            .collect(),
        marks: (0..8).map(mark).collect(),
        to_us: 10,
        ..Diagram::default()
    };
    let layout = Layout::of(&diagram);
    assert!(layout.width <= 1_220.0, "{}", layout.width);
    let is_inside = |label: &layout::Label| label.left() > layout::TIMES_END && label.right() < layout.width;
    assert!(layout.labels.iter().all(is_inside), "{:?}", layout.labels);
    let shown = Vec::from_iter(layout.labels.iter().map(|label| label.text.as_str()));
    assert_eq!(shown.join(" "), [line.as_str(); 8].join(" "));
}

#[test]
fn nothing_is_a_picture_too() {
    assert!(super::svg(&Diagram::default()).ends_with("</svg>\n"));
}
