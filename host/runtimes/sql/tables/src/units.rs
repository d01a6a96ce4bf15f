//! Durations and sizes in Flink's notation.

use millrace_formats::json::shown;

fn with_unit(text: &str, factor: fn(&str) -> Option<u64>) -> Option<u64> {
    let text = text.trim_ascii();
    let (digits, unit) = text.split_at(text.bytes().take_while(u8::is_ascii_digit).count());
    let amount = digits.parse::<u64>().ok()?.checked_mul(factor(&unit.trim_ascii().to_ascii_lowercase())?)?;
    i64::try_from(amount).is_ok().then_some(amount)
}

/// Parses a duration such as `10 s`, `1min` or `500`.
pub fn duration_ms(text: &str) -> Result<u64, String> {
    let factor = |unit: &str| match unit {
        "" | "ms" | "milli" | "millis" | "millisecond" | "milliseconds" => Some(1),
        "s" | "sec" | "secs" | "second" | "seconds" => Some(1000),
        "m" | "min" | "minute" | "minutes" => Some(60_000),
        "h" | "hour" | "hours" => Some(3_600_000),
        "d" | "day" | "days" => Some(86_400_000),
        _ => None,
    };
    with_unit(text, factor)
        .ok_or_else(|| format!("{} is not a duration; write a whole number with ms, s, min, h or d", shown(text)))
}

pub fn size_bytes(text: &str) -> Option<u64> {
    with_unit(text, |unit| match unit {
        "" | "b" | "bytes" => Some(1),
        "k" | "kb" | "kib" => Some(1 << 10),
        "m" | "mb" | "mib" => Some(1 << 20),
        "g" | "gb" | "gib" => Some(1 << 30),
        _ => None,
    })
}
