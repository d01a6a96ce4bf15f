//! The calendar and the changes of the clocks.

use sql_scalar::Settings;
use sql_scalar::calendar::{DAY_MS, HOUR_MS, MINUTE_MS, civil_from_days, days_from_civil};

#[test]
fn the_calendar_agrees_with_jiff() {
    for days in (-1_000_000..2_900_000).step_by(97) {
        let date = jiff::tz::Offset::UTC.to_datetime(jiff::Timestamp::from_second(days * 86_400).unwrap());
        let civil = (date.year().into(), date.month() as u32, date.day() as u32);
        assert_eq!(civil_from_days(days), civil);
        assert_eq!(days_from_civil(civil.0, civil.1, civil.2), days);
    }
}

#[test]
fn the_last_instant_of_a_local_time_is_found_in_gaps_and_repeated_hours() {
    let changes = [
        ("Europe/Berlin", 2025, 3, 30),
        ("Europe/Berlin", 2025, 10, 26),
        ("America/Sao_Paulo", 2018, 11, 4),
        ("Australia/Lord_Howe", 2025, 4, 6),
        ("Pacific/Apia", 2011, 12, 30),
        ("GMT-03:30", 1960, 1, 1),
    ];
    for (name, year, month, day) in changes {
        let zone = Settings::with_zone(name).unwrap();
        let before_midnight = days_from_civil(year, month, day) * DAY_MS - 1;
        for local in (before_midnight..before_midnight + 5 * HOUR_MS).step_by(15 * MINUTE_MS as usize) {
            let mut instants = (-200..200).map(|quarters| local + quarters * 15 * MINUTE_MS);
            assert_eq!(
                Some(zone.last_epoch(local)),
                instants.rfind(|instant| zone.to_local(*instant) <= local),
                "{name}"
            );
        }
    }
}
