//! What other crates assume of the faults agrees with their facts.

use partita_generator::guided_faults::{ON_REQUEST, WITH_PARTITION};
use partita_generator::possible_fault::FaultRole;
use partita_nemesis::fault;
use partita_stored_run::fault_names::{CRASHES_UNTIL_HEALED, OTHER_CRASHES, PAUSES};

#[test]
fn lists_of_names_agree_with_the_facts_of_faults() {
    let facts = |name| fault::find(name).unwrap_or_else(|| panic!("no `{name}`")).facts();
    for name in ON_REQUEST.into_iter().chain(WITH_PARTITION) {
        assert!(facts(name).in_virtual_time, "guided runs can't have `{name}`");
    }
    for name in CRASHES_UNTIL_HEALED {
        assert!(facts(name).lasts, "`{name}` is healed at once");
    }
    for name in OTHER_CRASHES {
        assert_eq!(facts(name).crash_rank, 0, "`{name}` leaves nodes down");
    }
    for name in PAUSES {
        assert!(
            facts(name).isolates && facts(name).crash_rank == 0,
            "`{name}` is no pause"
        );
    }
    for &it in fault::ALL {
        let (name, facts, roles) = (it.name(), it.facts(), fault::roles(it));
        let is_crash = CRASHES_UNTIL_HEALED.contains(&name) || OTHER_CRASHES.contains(&name);
        if facts.crash_rank > 0 || roles.contains(&FaultRole::FileDamage) {
            assert!(is_crash, "reports don't know that `{name}` is a crash");
        }
        // A fault that takes a node away does so in exactly one of these ways.
        let ways = [
            is_crash,
            PAUSES.contains(&name),
            roles.contains(&FaultRole::Cut),
            roles.contains(&FaultRole::CleanRestart),
        ];
        if facts.isolates {
            assert_eq!(ways.iter().filter(|&&is| is).count(), 1, "`{name}`: {ways:?}");
        }
    }
}
