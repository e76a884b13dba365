//! The explanations of violations of locks and semaphores.

use super::story;

#[test]
fn locks() {
    let twice = "10 1 invoke acquire; 20 1 ok acquire; 400 2 invoke acquire; 410 2 ok acquire; 500 1 invoke release; 510 1 ok release";
    let told = story("mutex", "lock held twice", twice);
    assert_eq!(
        told,
        "At 0.020 s client 1 (via n1) acquired the lock. At 0.410 s client 2 (via n2) acquired the lock. But by then \
         it had been acquired twice and never released, so it was held twice at once."
    );
    let told = story("owned-mutex", "lock held twice", twice);
    assert_eq!(
        told,
        "At 0.020 s client 1 (via n1) acquired the lock. At 0.410 s client 2 (via n2) acquired the lock. But what \
         client 1 acquired can't have been released by then, so it was held twice at once."
    );
    for model in ["mutex", "owned-mutex", "semaphore"] {
        story(
            model,
            "release without holder",
            "10 1 invoke release; 20 1 ok release",
        );
    }
    let told = story("semaphore", "semaphore over-subscribed", twice);
    assert!(
        told.contains("2 permits had been acquired and at most 0 released, and it has only 1"),
        "{told}"
    );
    let wrong = "10 1 invoke acquire; 20 1 ok acquire 5; 30 1 invoke release 6; 40 1 ok release 6";
    let told = story("fenced-lock", "release without holder", wrong);
    assert!(
        told.contains(
            "with token 6. But by then, for that holder, it had been released once and never acquired"
        ),
        "{told}"
    );
    let again = "10 1 invoke acquire; 20 1 ok acquire; 30 1 invoke release; 40 1 ok release; 50 1 invoke release; 60 1 ok release";
    let told = story("owned-mutex", "release without holder", again);
    assert!(
        told.contains("it had been released twice and acquired at most once"),
        "{told}"
    );
    story(
        "fenced-lock",
        "fencing token went backwards",
        "10 1 invoke acquire; 20 1 ok acquire 0",
    );
    let tokens = |second: u64| {
        format!(
            "10 1 invoke acquire; 20 1 ok acquire 5; 30 1 invoke release; 40 1 ok release; 50 2 invoke acquire; 60 2 ok acquire {second}"
        )
    };
    let told = story("fenced-lock", "fencing token went backwards", &tokens(4));
    assert!(
        told.contains("with token 5. 30 ms after that another operation began, and at 0.060 s client 2"),
        "{told}"
    );
    story("fenced-lock", "fencing token given twice", &tokens(5));
    let held = "10 1 invoke acquire; 20 1 ok acquire 1; 400 2 invoke acquire; 410 2 ok acquire 2";
    story("fenced-lock", "lock held twice", held);
}
