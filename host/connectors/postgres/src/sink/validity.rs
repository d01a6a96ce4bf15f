//! Recognizes the values that the server is certain to parse, so that it need not be asked before a checkpoint has them.

use millrace_formats::calendar::days_in_month;

use crate::oids;

/// Far below what the server takes.
const NUMBER_BYTES_MAX: usize = 1_000;

/// `text` is a result of `to_text`. False means that only the server can tell.
pub fn is_certainly_valid(type_oid: u32, text: &str, is_utf8: bool) -> bool {
    match type_oid {
        oids::BOOLEAN => matches!(text, "true" | "false"),
        oids::BYTEA => true,
        oids::SMALLINT => text.parse::<i16>().is_ok(),
        oids::INTEGER => text.parse::<i32>().is_ok(),
        oids::BIGINT => text.parse::<i64>().is_ok(),
        oids::TEXT | oids::CHARACTER | oids::VARCHAR => is_utf8 || text.is_ascii(),
        oids::REAL => text == "0" || text.parse().is_ok_and(f32::is_normal),
        oids::DOUBLE => text == "0" || text.parse().is_ok_and(f64::is_normal),
        oids::NUMERIC => {
            let unsigned = text.strip_prefix('-').unwrap_or(text);
            text.len() <= NUMBER_BYTES_MAX && unsigned.splitn(2, '.').all(is_number)
        }
        oids::UUID => {
            let is_dash = |at| matches!(at, 8 | 13 | 18 | 23);
            text.len() == 36
                && text
                    .bytes()
                    .enumerate()
                    .all(|(at, it)| if is_dash(at) { it == b'-' } else { it.is_ascii_hexdigit() })
        }
        oids::DATE => is_date(text),
        oids::TIMESTAMP | oids::TIMESTAMPTZ => {
            text.split_once('T').is_some_and(|(date, time)| is_date(date) && is_time(time))
        }
        _ => false,
    }
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns three numbers, of which the last two have two digits each.
fn fields(text: &str, separator: u8, first_digits: usize) -> Option<[u32; 3]> {
    let number = |from, digits| text.get(from..from + digits).filter(|digits| is_number(digits))?.parse().ok();
    let &[one, _, _, other, _, _] = text.as_bytes().get(first_digits..)? else { return None };
    let numbers = [number(0, first_digits)?, number(first_digits + 1, 2)?, number(first_digits + 4, 2)?];
    ([one, other] == [separator; 2]).then_some(numbers)
}

fn is_date(text: &str) -> bool {
    matches!(fields(text, b'-', 4), Some([year @ 1..=9999, month @ 1..=12, day @ 1..=31]) if day <= days_in_month(year.into(), month))
}

fn is_time(text: &str) -> bool {
    let text = text.strip_suffix('Z').unwrap_or(text);
    let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
    matches!(fields(whole, b':', 2), Some([0..24, 0..60, 0..60])) && fraction.len() <= 9 && is_number(fraction)
}
