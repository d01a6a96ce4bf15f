//! Suggests corrections for misspelled names of options, parameters and fields.

/// Minimum similarity of two names, from 0 to 1. clap uses the same threshold for flags.
const SIMILARITY_MIN: f64 = 0.7;

/// Maximum length of an unknown name that is compared, in bytes. Time and memory grow with the product of the lengths.
const UNKNOWN_BYTES_MAX: usize = 256;

/// Returns the known name that is most similar to an unknown one, if any is similar enough. Recognizes typing errors,
/// and dotted names that lack a prefix.
pub fn suggestion<'a>(unknown: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    if unknown.len() > UNKNOWN_BYTES_MAX {
        return None;
    }
    let unknown = unknown.to_ascii_lowercase();
    let similarity = |known: &str| {
        let known = known.to_ascii_lowercase();
        let is_its_end = known.strip_suffix(&unknown).is_some_and(|before| before.ends_with('.'));
        if is_its_end { 1.0 } else { strsim::normalized_damerau_levenshtein(&unknown, &known) }
    };
    let known = known
        .into_iter()
        .map(|known| (similarity(known), known))
        .filter(|(similarity, _)| *similarity >= SIMILARITY_MIN);
    known.max_by(|(one, _), (other, _)| one.total_cmp(other)).map(|(_, known)| known)
}

/// Returns the part of an error that suggests a known name, if one is close.
pub(crate) fn did_you_mean<'a>(text: &str, known: impl Iterator<Item = &'a str>) -> String {
    suggestion(text, known).map_or_else(String::new, |meant| format!("; did you mean \"{meant}\"?"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slips_and_left_out_parts_are_understood_and_nothing_is_made_up() {
        let known = ["rest.port", "rest.address", "pipeline.name", "taskmanager.numberOfTaskSlots"];
        for (unknown, meant) in [
            ("rest.prot", Some("rest.port")),
            ("pipeline.nmae", Some("pipeline.name")),
            ("numberOfTaskSlots", Some("taskmanager.numberOfTaskSlots")),
            ("taskmanager.numberoftaskslots", Some("taskmanager.numberOfTaskSlots")),
            ("no.such.option", None),
            ("", None),
        ] {
            assert_eq!(suggestion(unknown, known), meant, "{unknown}");
        }
    }
}
