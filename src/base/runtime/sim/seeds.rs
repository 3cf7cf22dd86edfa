//! Chooses the seeds that a simulation runs.

use std::ops::Range;

/// Returns the seeds that `CAIRN_SIM_SEED` chooses for a simulation: `7` is one seed, `7..20` are several, and `first`
/// is the first of `usual`. Without the variable, returns `usual`.
pub fn seeds(usual: Range<u64>) -> Range<u64> {
    match std::env::var("CAIRN_SIM_SEED") {
        Ok(choice) => chosen(&choice, &usual).expect("CAIRN_SIM_SEED is a number, a range such as 7..20, or `first`"),
        Err(_) => usual,
    }
}

fn chosen(choice: &str, usual: &Range<u64>) -> Option<Range<u64>> {
    let only = |seed: u64| Some(seed..seed.checked_add(1)?);
    match choice.split_once("..") {
        // Refuse an empty range, with which every simulation would pass without running.
        Some((from, to)) => Some(from.parse().ok()?..to.parse().ok()?).filter(|seeds| !seeds.is_empty()),
        None if choice == "first" => only(usual.start),
        None => only(choice.parse().ok()?),
    }
}

#[cfg(test)]
mod tests {
    use super::chosen;

    #[test]
    fn a_choice_names_at_least_one_seed() {
        let usual = 301..304;
        assert_eq!(chosen("first", &usual), Some(301..302));
        assert_eq!(chosen("7", &usual), Some(7..8));
        assert_eq!(chosen("7..20", &usual), Some(7..20));
        for wrong in ["", "all", "7..7", "20..7", "7.."] {
            assert_eq!(chosen(wrong, &usual), None, "{wrong}");
        }
    }
}
