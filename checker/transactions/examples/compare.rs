//! Judges many small random histories with the checker and with an exhaustive one, and counts.
//!
//! ```sh
//! cargo run --release -p partita-transactions --example compare -- HISTORIES [FIRST]
//! ```
#![expect(clippy::print_stdout, reason = "it tells how far it is")]

#[path = "../tests/differential/by_themselves.rs"]
mod by_themselves;
#[path = "../tests/differential/compare.rs"]
mod compare;
#[path = "../tests/differential/facts.rs"]
mod facts;
#[path = "../tests/differential/histories.rs"]
mod histories;
#[path = "../tests/differential/oracle.rs"]
mod oracle;
#[path = "../tests/differential/reasons.rs"]
mod reasons;
#[path = "../tests/differential/statements.rs"]
mod statements;

use partita_transactions::{Level, Objects};

/// After this many histories it prints its progress.
const ROUND: u64 = 250_000;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let mut number = |default: u64| arguments.next().map_or(Ok(default), |text| text.parse());
    let (histories, first) = (number(1_000_000)?, number(0)?);
    let mut tallies = [compare::Tally::default(); 2];
    for seed in first..first + histories {
        for (objects, tally) in [Objects::Lists, Objects::Registers].into_iter().zip(&mut tallies) {
            compare::compare(seed, objects, tally)?;
        }
        compare::verify_anomalies(seed, &mut tallies[0])?;
        if (seed + 1 - first).is_multiple_of(ROUND) || seed + 1 == first + histories {
            for (objects, tally) in ["lists", "registers"].iter().zip(&tallies) {
                println!(
                    "{objects}: {} histories agree at all levels, {} answers open, {} orders re-checked",
                    tally.histories, tally.open, tally.proofs
                );
            }
        }
    }
    for level in Level::ALL {
        let [lists, registers] = tallies.map(|tally| tally.held[level as usize]);
        println!("{level:<36} held by {lists} and {registers}");
    }
    println!(
        "All anomalies were verified, {} of them from a search.",
        tallies[0].refutations
    );
    Ok(())
}
