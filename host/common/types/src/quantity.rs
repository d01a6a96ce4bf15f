//! Parses and formats amounts of memory and durations by Flink's rules: `64 kb`, `1 gb`, `200 ms`, `5 min`.

/// Why a text is not a valid amount.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("\"{value}\" is not {what}: write a whole number and one of the units {units}")]
pub struct QuantityError {
    value: String,
    what: &'static str,
    units: &'static str,
}

/// The names of a unit in lower case, and its size in the smallest unit.
type Unit = (&'static [&'static str], u64);

const MEMORY: [Unit; 5] = [
    (&["", "b", "byte", "bytes"], 1),
    (&["k", "kb", "kib", "kibibytes"], 1 << 10),
    (&["m", "mb", "mib", "mebibytes"], 1 << 20),
    (&["g", "gb", "gib", "gibibytes"], 1 << 30),
    (&["t", "tb", "tib", "tebibytes"], 1 << 40),
];

/// In nanoseconds.
const TIME: [Unit; 7] = [
    (&["ns", "nano", "nanos", "nanosecond", "nanoseconds"], 1),
    (&["µs", "μs", "us", "micro", "micros", "microsecond", "microseconds"], 1_000),
    (&["ms", "milli", "millis", "millisecond", "milliseconds"], MILLISECOND),
    (&["s", "sec", "secs", "second", "seconds"], SECOND),
    (&["m", "min", "minute", "minutes"], 60 * SECOND),
    (&["h", "hour", "hours"], 3_600 * SECOND),
    (&["d", "day", "days"], 86_400 * SECOND),
];
const MILLISECOND: u64 = 1_000_000;
const SECOND: u64 = 1_000 * MILLISECOND;

fn split_number(text: &str) -> Option<(u64, String)> {
    let digits = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let number = text[..digits].parse().ok()?;
    Some((number, text[digits..].trim().to_lowercase()))
}

fn scale_of(unit: &str, units: &[Unit]) -> Option<u64> {
    units.iter().find(|(names, _)| names.contains(&unit)).map(|(_, scale)| *scale)
}

/// Parses an amount of memory. Units are powers of 1024; a bare number is bytes.
pub fn parse_bytes(text: &str) -> Result<u64, QuantityError> {
    let bytes = || {
        let (number, unit) = split_number(text.trim())?;
        number.checked_mul(scale_of(&unit, &MEMORY)?)
    };
    bytes().ok_or_else(|| QuantityError {
        value: text.chars().take(80).collect(),
        what: "an amount of memory",
        units: "b, kb, mb, gb, tb (or kib, mib, gib, tib)",
    })
}

/// Parses a duration into milliseconds; a bare number is milliseconds. Rounds up, since 0 often has another meaning.
pub fn parse_duration_ms(text: &str) -> Result<u64, QuantityError> {
    duration_ms(text, MILLISECOND)
}

/// Like [`parse_duration_ms`], but a bare number is seconds, as in options that are numbers in Flink.
pub fn parse_seconds_ms(text: &str) -> Result<u64, QuantityError> {
    duration_ms(text, SECOND)
}

fn duration_ms(text: &str, bare: u64) -> Result<u64, QuantityError> {
    let nanoseconds = || {
        let trimmed = text.trim();
        let Some((number, unit)) = split_number(trimmed) else { return iso_nanoseconds(trimmed) };
        let scale = if unit.is_empty() { bare } else { scale_of(&unit, &TIME)? };
        Some(u128::from(number) * u128::from(scale))
    };
    let ms = nanoseconds().and_then(|span| u64::try_from(span.div_ceil(u128::from(MILLISECOND))).ok());
    ms.ok_or_else(|| QuantityError {
        value: text.chars().take(80).collect(),
        what: "a duration",
        units: "ns, µs, ms, s, min, h, d",
    })
}

/// Parses a duration in ISO 8601, as Java prints it: `P1DT2H3M4.5S`.
fn iso_nanoseconds(text: &str) -> Option<u128> {
    const DATE: &[(char, u64)] = &[('D', 86_400 * SECOND)];
    const TIME: &[(char, u64)] = &[('H', 3_600 * SECOND), ('M', 60 * SECOND), ('S', SECOND)];
    let text = text.to_ascii_uppercase();
    let spans = text.strip_prefix('P')?;
    let (date, time) = spans.split_once('T').unwrap_or((spans, ""));
    let mut sum = 0;
    for (mut rest, units) in [(date, DATE), (time, TIME)] {
        for (letter, scale) in units {
            if let Some((number, after)) = rest.split_once(*letter) {
                sum += scaled(number, *scale)?;
                rest = after;
            }
        }
        if !rest.is_empty() {
            return None;
        }
    }
    // At least one unit is required.
    text.ends_with(['D', 'H', 'M', 'S']).then_some(sum)
}

/// Multiplies a number with at most nine decimal places by a scale.
fn scaled(number: &str, scale: u64) -> Option<u128> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
    let whole: u32 = whole.parse().ok()?;
    let billionths: u32 = format!("{fraction:0<9}").parse().ok().filter(|_| fraction.len() <= 9)?;
    Some(u128::from(whole) * u128::from(scale) + u128::from(billionths) * u128::from(scale) / 1_000_000_000)
}

/// Formats an amount of memory for users: `64 KiB`.
pub fn format_bytes(bytes: u64) -> String {
    const UNITS: [&str; 5] = ["bytes", "KiB", "MiB", "GiB", "TiB"];
    let mut value = bytes as f64;
    let mut unit = 0;
    while value >= 1024.0 && unit + 1 < UNITS.len() {
        value /= 1024.0;
        unit += 1;
    }
    if value.fract() == 0.0 { format!("{value:.0} {}", UNITS[unit]) } else { format!("{value:.1} {}", UNITS[unit]) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_are_read_as_flink_reads_them() {
        assert_eq!(parse_bytes("64 kb"), Ok(65_536));
        assert_eq!(parse_bytes("1g"), Ok(1 << 30));
        assert_eq!(parse_duration_ms("5 min"), Ok(300_000));
        assert_eq!(parse_duration_ms("17"), Ok(17));
        assert_eq!(parse_seconds_ms("17"), Ok(17_000));
        assert_eq!(parse_seconds_ms("17 ms"), Ok(17));
        for bad in ["", "x", "-1 s", "1 parsec", "1.5 s", "99999999999999999999", "99999999999999999 d", "PT-1S"] {
            assert!(parse_bytes(bad).is_err() && parse_duration_ms(bad).is_err(), "{bad}");
        }
        assert_eq!(format_bytes(65_536), "64 KiB");
        assert_eq!(format_bytes(1_500), "1.5 KiB");
    }

    /// The expected values are those of `TimeUtils.parseDuration` and `MemorySize.parseBytes` in Flink 2.3.
    #[test]
    fn every_unit_of_flink_is_known() {
        for (text, ms) in [
            ("1 ns", 1),
            ("2000000 nanos", 2),
            ("1500 µs", 2),
            ("3000 micros", 3),
            ("2 milliseconds", 2),
            ("2 secs", 2_000),
            (" 5  S ", 5_000),
            ("3 m", 180_000),
            ("2 hours", 7_200_000),
            ("1 day", 86_400_000),
            ("PT10S", 10_000),
            ("pt1m", 60_000),
            ("P1DT2H", 93_600_000),
            ("PT0.5S", 500),
            ("P1D", 86_400_000),
        ] {
            assert_eq!(parse_duration_ms(text), Ok(ms), "{text}");
        }
        // A month, and malformed texts.
        for bad in ["P1M", "P", "PT", "P1DT", "PTS", "PT1S2", "PT1S1H", "PT1.S.S"] {
            assert!(parse_duration_ms(bad).is_err(), "{bad}");
        }
        for (text, bytes) in [("1 tb", 1 << 40), ("1t", 1 << 40), ("2 kibibytes", 2_048), ("3B", 3), ("1 TB", 1 << 40)]
        {
            assert_eq!(parse_bytes(text), Ok(bytes), "{text}");
        }
    }
}
