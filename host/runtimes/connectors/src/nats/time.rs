//! The times in JetStream's answers.

/// Returns the nanoseconds since 1970 of a time such as `2026-01-31T08:00:00.5Z`. `None` for an earlier one.
pub fn parse_ns(text: &str) -> Option<u64> {
    let text = text.strip_suffix('Z')?;
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let parts: Vec<u64> =
        whole.split(['-', 'T', ':']).map(|part| part.parse::<u16>().ok().map(u64::from)).collect::<Option<_>>()?;
    let [year @ 1970..=9999, month @ 1..=12, day, hour, minute, second] = parts[..] else { return None };
    // Counted from March, a leap day is the last day of its year.
    let (year, month) = if month > 2 { (year, month - 3) } else { (year - 1, month + 9) };
    let days = (365 * year + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 + day).checked_sub(719_469)?;
    let seconds = ((days * 24 + hour) * 60 + minute) * 60 + second;
    seconds.checked_mul(1_000_000_000)?.checked_add(format!("{fraction:0<9}").parse().ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_those_of_gnu_date() {
        for (text, ns) in [
            ("1970-01-01T00:00:00Z", Some(0)),
            ("2024-02-29T23:59:59.5Z", Some(1_709_251_199_500_000_000)),
            ("2026-12-27T11:40:33.164630622Z", Some(1_798_371_633_164_630_622)),
            ("0001-01-01T00:00:00Z", None),
        ] {
            assert_eq!(parse_ns(text), ns, "{text}");
        }
    }
}
