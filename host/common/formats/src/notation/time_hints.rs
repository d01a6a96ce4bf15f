//! Finds the setting that reads a date or a time.
//!
//! Invariant: advice never replaces a format that is set for the whole table, because another column may need it.

use super::ascii::to_ascii_forms;
use super::clocks;
use super::moments::{Problem, TimeNotation};
use super::options::{OptionNames, Scope};
use super::time_formats::Formats;
use crate::calendar::DAY_MS;
use crate::date_parser::DateParser;
use crate::time::put_date;
use crate::typed::Kind;

/// Common spellings of dates. The slash stands for any separator.
const DATE_PATTERNS: [&str; 13] = [
    "d/M/yyyy",
    "M/d/yyyy",
    "d/M/yy",
    "M/d/yy",
    "d/MMM/yy",
    "d/MMMM/yy",
    "yyyy/MM",
    "MM/yyyy",
    "MMM/yyyy",
    "MMMM/yyyy",
    "yyyy/MMM",
    "ddMMyyyy",
    "MMddyyyy",
];

/// Returns the common patterns that fit a date, each with the days since 1970 that it reads.
pub fn date_patterns(text: &str) -> Vec<(String, i64)> {
    let separator = separator_of(text).to_string();
    let read = |pattern: &str| {
        let pattern = pattern.replace('/', &separator);
        let parsed = DateParser::for_input(&pattern, true).ok()?.parse(text).ok()??;
        Some((pattern, parsed.local_ms / DAY_MS))
    };
    DATE_PATTERNS.into_iter().filter_map(read).collect()
}

fn separator_of(date: &str) -> char {
    date.chars().find(|sign| "./-".contains(*sign)).unwrap_or(' ')
}

pub fn hint(notation: &TimeNotation, text: &str, kind: &Kind, names: &OptionNames) -> String {
    match notation.read(text, kind) {
        Ok(_) => "its fraction of a second has too many digits: declare a higher precision".to_owned(),
        Err(Problem::NoZone) => {
            let setting = names.setting(Scope::Table, "time-zone", "UTC");
            format!("it has no time zone: set {setting} or another zone, or declare a TIMESTAMP")
        }
        Err(Problem::HasTime) => "it has a time of day: declare the column as TIMESTAMP".to_owned(),
        Err(Problem::DayOrMonth) => format!("the date is ambiguous: {}", format_hint(notation, text, kind, names)),
        Err(Problem::Unknown) => format_hint(notation, text, kind, names),
    }
}

fn format_hint(notation: &TimeNotation, text: &str, kind: &Kind, names: &OptionNames) -> String {
    let scope = if notation.is_custom() { Scope::Column } else { Scope::Table };
    let with_format = |scope: Scope, name: &str, known: &Formats, format: &str| {
        let mut formats: Vec<&str> = if notation.scope == Scope::Column { known.texts().collect() } else { Vec::new() };
        formats.push(format);
        names.setting(scope, name, &formats.join(";"))
    };

    let date = clocks::split(to_ascii_forms(text).trim()).filter(|_| !matches!(kind, Kind::Time(_)));
    let mut choices = Vec::new();
    for (pattern, days) in date.map(|(date, _)| date_patterns(&date)).unwrap_or_default() {
        let mut meaning = Vec::new();
        put_date(&mut meaning, days);
        let setting = with_format(scope, "date-format", &notation.dates, &pattern);
        choices.push(format!("{setting} if it means {}", String::from_utf8_lossy(&meaning)));
    }
    if !choices.is_empty() {
        let mut hint = format!("set {}", choices.join(", or "));
        if scope == Scope::Table && names.has_several_times {
            hint += &format!("; if the columns differ, use {}", names.option(Scope::Column, "date-format"));
        }
        return hint;
    }

    let (name, known, example) = match kind {
        Kind::Date => ("date-format", &notation.dates, "dd.MM.yy"),
        Kind::Time(_) => ("time-format", &notation.times, "HH.mm.ss"),
        _ => ("timestamp-format", &notation.timestamps, "dd.MM.yy HH:mm"),
    };
    if let Some(format) = likely_format(text, kind).filter(|format| known.texts().all(|text| text != *format)) {
        // Almost any number fits any unit, so a unit for the whole table would misread other columns without an error.
        let scope = if names.has_several_times { Scope::Column } else { scope };
        return format!(
            "a number is ambiguous: set {}, or another of 'spreadsheet', 'epoch-days', 'epoch-seconds', \
             'epoch-millis', 'epoch-micros', 'epoch-nanos' and patterns such as 'yyyyMM'",
            with_format(scope, name, known, format)
        );
    }
    format!(
        "if the value is right, set {} to its pattern, such as '{example}'; separate several patterns with ';'",
        names.option(scope, name)
    )
}

/// Returns the format in which a number is a time of day, or a time near the present.
fn likely_format(text: &str, kind: &Kind) -> Option<&'static str> {
    let number = text.parse::<f64>().ok()?.abs();
    let fits = |pattern: &str| {
        let parser = DateParser::for_input(pattern, false);
        parser.is_ok_and(|parser| matches!(parser.parse(text), Ok(Some(_))))
    };

    if matches!(kind, Kind::Time(_)) {
        let is_fraction_of_day = number < 1.0 && text.contains('.');
        return if is_fraction_of_day {
            Some("spreadsheet")
        } else {
            ["Hmm", "Hmmss", "H.mm", "H"].into_iter().find(|it| fits(it))
        };
    }
    Some(match number {
        1000.0..2200.0 if text.len() == 4 => "yyyy",
        18e4..22e4 if fits("yyyyMM") => "yyyyMM",
        18e10..22e10 if fits("yyyyMMddHHmm") => "yyyyMMddHHmm",
        1.0..25e3 => "epoch-days",
        ..1e5 => "spreadsheet",
        1e5..1e11 => "epoch-seconds",
        1e11..1e13 => "epoch-millis",
        1e13..1e14 => "yyyyMMddHHmmss",
        1e14..1e17 => "epoch-micros",
        _ => "epoch-nanos",
    })
}
