//! The Gregorian calendar, extended to all years. Days count from 1970-01-01.

pub const SECOND_MS: i64 = 1000;
pub const MINUTE_MS: i64 = 60 * SECOND_MS;
pub const HOUR_MS: i64 = 60 * MINUTE_MS;
pub const DAY_MS: i64 = 24 * HOUR_MS;
pub const DAY_SECONDS: i64 = DAY_MS / SECOND_MS;

/// The calendar repeats after 400 years, which have this many days.
const ERA_DAYS: i64 = 146_097;
/// From 0000-03-01 to 1970-01-01. In a year that begins in March, the leap day comes last.
const EPOCH_DAYS: i64 = 719_468;

pub fn days_from_civil(year: i64, month: u32, day: u32) -> i64 {
    let year = year - i64::from(month <= 2);
    let of_era = year.rem_euclid(400);
    let of_year = (153 * ((i64::from(month) + 9) % 12) + 2) / 5 + i64::from(day) - 1;
    year.div_euclid(400) * ERA_DAYS + of_era * 365 + of_era / 4 - of_era / 100 + of_year - EPOCH_DAYS
}

/// Returns the year, the month and the day.
#[inline]
pub fn civil_from_days(days: i64) -> (i64, u32, u32) {
    let days = days.saturating_add(EPOCH_DAYS);
    let of_era = days.rem_euclid(ERA_DAYS) as u32;
    let year = (of_era - of_era / 1460 + of_era / 36_524 - of_era / 146_096) / 365;
    let of_year = of_era - (365 * year + year / 4 - year / 100);
    let from_march = (5 * of_year + 2) / 153;
    let month = (from_march + 2) % 12 + 1;
    let year = i64::from(year) + days.div_euclid(ERA_DAYS) * 400 + i64::from(month <= 2);
    (year, month, of_year - (153 * from_march + 2) / 5 + 1)
}

pub fn days_in_month(year: i64, month: u32) -> u32 {
    match month {
        2 => 28 + u32::from(year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)),
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}

/// Stops at the end of a shorter month.
pub fn add_months(days: i64, months: i32) -> i64 {
    let (year, month, day) = civil_from_days(days);
    let total = year * 12 + i64::from(month) - 1 + i64::from(months);
    let year = total.div_euclid(12);
    let month = total.rem_euclid(12) as u32 + 1;
    days_from_civil(year, month, day.min(days_in_month(year, month)))
}

pub fn since_monday(days: i64) -> i64 {
    (days + 3).rem_euclid(7)
}

pub fn since_sunday(days: i64) -> i64 {
    (days + 4).rem_euclid(7)
}

pub fn day_of_year(days: i64) -> i64 {
    days - days_from_civil(civil_from_days(days).0, 1, 1) + 1
}

/// Returns the year and the week of ISO 8601, where a week belongs to the year of its Thursday.
pub fn iso_week(days: i64) -> (i64, i64) {
    week_of(days - since_monday(days) + 3)
}

/// Returns the year and the week of the United States, where a week belongs to the year of its Saturday.
pub fn us_week(days: i64) -> (i64, i64) {
    week_of(days - since_sunday(days) + 6)
}

fn week_of(deciding_day: i64) -> (i64, i64) {
    (civil_from_days(deciding_day).0, (day_of_year(deciding_day) - 1) / 7 + 1)
}
