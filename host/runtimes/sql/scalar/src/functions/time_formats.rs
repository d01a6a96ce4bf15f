//! Converts between times, text and epoch numbers.

use std::cell::RefCell;
use std::ops::RangeInclusive;

use millrace_formats::date_parser::{DateParser, Parsed};
use millrace_formats::date_pattern::Dialect::{DateTimeFormatter, SimpleDateFormat};
use millrace_formats::date_pattern::{DatePattern, Dialect, Moment};

use crate::builder::Builder;
use crate::calendar::{DAY_MS, SECOND_MS};
use crate::chunk::Chunk;
use crate::column::{Column, Tag};
use crate::convert::local_ms;
use crate::decimal;
use crate::expr::Expr;
use crate::function::{BIGINT, Function, STRING, compiled, keyword};
use crate::kernels::on_selected_rows;
use crate::node::Node;
use crate::numerals::float_to_decimal;
use crate::settings::Settings;
use crate::site::{Args, Outcome, Site};
use crate::time_text::{parse_date, parse_jdbc_timestamp, parse_timestamp};
use crate::types::Type;
use crate::value::Value;

const DEFAULT_PATTERN: &str = "yyyy-MM-dd HH:mm:ss";
/// The years 0000 to 9999.
const VALID_MS: RangeInclusive<i128> = -62_167_219_200_000..=253_402_300_799_999;

pub const FUNCTIONS: &[Function] = &[
    compiled("DATE_FORMAT", "TIMESTAMP, STRING | DATE, STRING | STRING, STRING", STRING, date_format),
    compiled("FROM_UNIXTIME", "NUMBER, STRING?", STRING, |site| {
        site.prepared(
            1..2,
            |a| Formatter::new(a.str_or(1, DEFAULT_PATTERN), SimpleDateFormat),
            |formatter, a| {
                let seconds = if let Value::Float(seconds) = a[0] {
                    seconds as i64
                } else {
                    (a[0].wide() / decimal::power(a.ty(0).scale())) as i64
                };
                Ok(seconds.checked_mul(SECOND_MS).map_or(Value::Null, |ms| formatter.instant(ms, 0, a.settings())))
            },
        )
    }),
    compiled("UNIX_TIMESTAMP", "STRING, STRING?", BIGINT, |site| {
        site.prepared(
            1..2,
            |a| DateParser::new(a.str_or(1, DEFAULT_PATTERN), SimpleDateFormat),
            |parser, a| {
                Ok(Value::Int(
                    parser.parse(a[0].str())?.map_or(i64::MIN, |time| lenient_epoch(&time, a.settings()) / SECOND_MS),
                ))
            },
        )
    }),
    compiled(
        "TO_DATE",
        "STRING, STRING?",
        |_| Ok(Type::Date),
        |site| {
            if site.nodes.len() == 1 {
                return Ok(site.strict(|a| Ok(parse_date(a[0].str()).map_or(Value::Null, Value::Int))));
            }
            let compile = |a: &Args<'_>| DateParser::new(a[1].str(), SimpleDateFormat);
            site.prepared(1..2, compile, |parser, a| {
                let time = parser.parse(a[0].str())?.map(|time| lenient_epoch(&time, &Settings::default()));
                Ok(time
                    .filter(|ms| VALID_MS.contains(&(*ms).into()))
                    .map_or(Value::Null, |ms| Value::Int(ms.div_euclid(DAY_MS))))
            })
        },
    ),
    compiled(
        "TO_TIMESTAMP",
        "STRING, STRING?",
        |_| Ok(Type::Timestamp(3)),
        |site| {
            site.prepared(1..2, parser, |parser, a| {
                Ok(read(parser.as_ref(), a)?
                    .map_or(Value::Null, |time| Value::of_time(time.local_ms, time.nanos, a.context.result.scale())))
            })
        },
    ),
    compiled(
        "TO_TIMESTAMP_LTZ",
        "NUMBER, INTEGER? | STRING, STRING?, STRING?",
        |a| Ok(Type::TimestampLtz(digits(a))),
        to_instant,
    ),
    compiled("CONVERT_TZ", "STRING, STRING, STRING", STRING, convert_zone),
];

/// A pattern with its last result. The rows of a stream are close in time, so most of them share it.
struct Formatter {
    pattern: DatePattern,
    resolution_ms: Option<i64>,
    last: Value,
    last_valid_ms: std::ops::Range<i64>,
    buffer: String,
}

impl Formatter {
    fn new(pattern: &str, dialect: Dialect) -> Outcome<Self> {
        let pattern = DatePattern::new(pattern, dialect)?;
        if pattern.letters().any(|letter| letter == 'z') {
            return Err(
                "this function supports the date pattern letter z only for parsing; use XXX to format the zone's \
                 offset"
                    .into(),
            );
        }
        Ok(Self {
            resolution_ms: pattern.resolution_ms(),
            pattern,
            last: Value::Null,
            last_valid_ms: 0..0,
            buffer: String::new(),
        })
    }

    fn format(&mut self, moment: &Moment<'_>) -> Value {
        if !self.last_valid_ms.contains(&moment.ms) {
            self.buffer.clear();
            self.pattern.write(moment, &mut self.buffer);
            self.last = Value::of_str(&self.buffer);
            if let Some(length) = self.resolution_ms {
                let past = moment.ms.rem_euclid(length);
                self.last_valid_ms = moment.ms.saturating_sub(past)..moment.ms.saturating_add(length - past);
            }
        }
        self.last.clone()
    }

    /// Formats timestamps, or with a zone instants. Rows with the same result share its text.
    fn column(&mut self, times: &Column, chunk: Chunk<'_>, zone: Option<&Settings>) -> Option<Column> {
        let mut texts = times.has_only(Tag::Millis).then(|| Builder::new(chunk.end()))?;
        let mut last = None;
        for &row in chunk.rows.iter().filter(|row| !times.is_null(**row)) {
            let ms = times.words()[row];
            match last.filter(|_| self.last_valid_ms.contains(&zone.map_or(ms, |zone| zone.to_local(ms)))) {
                Some(last) => texts.repeat(last, row),
                None => {
                    texts.set(row, &if let Some(zone) = zone { self.instant(ms, 0, zone) } else { self.local(ms, 0) });
                    last = Some(row);
                }
            }
        }
        texts.finish(chunk.end()).ok()
    }

    fn local(&mut self, ms: i64, nanos: u32) -> Value {
        self.format(&Moment { ms, nanos, offset_ms: 0, zone: "UTC" })
    }

    fn instant(&mut self, epoch_ms: i64, nanos: u32, zone: &Settings) -> Value {
        let ms = zone.to_local(epoch_ms);
        self.format(&Moment { ms, nanos, offset_ms: ms - epoch_ms, zone: zone.zone_name() })
    }
}

fn date_format(site: Site) -> Outcome<Node> {
    if site.ty(0).is_string() {
        let compile = |a: &Args<'_>| {
            Ok((DateParser::new(DEFAULT_PATTERN, SimpleDateFormat)?, Formatter::new(a[1].str(), SimpleDateFormat)?))
        };
        return site.prepared(1..2, compile, |(parser, formatter), a| {
            Ok(parser.parse(a[0].str())?.map_or(Value::Null, |time| formatter.local(time.local_ms, 0)))
        });
    }
    let pattern = site.constant(1).filter(|pattern| !pattern.is_null());
    let formatter = pattern.and_then(|pattern| Formatter::new(pattern.str(), DateTimeFormatter).ok()).map(RefCell::new);
    let zone = matches!(site.ty(0), Type::TimestampLtz(_)).then(|| site.context.settings.clone());
    let node = site.prepared(
        1..2,
        |a| Formatter::new(a[1].str(), DateTimeFormatter),
        |formatter, a| {
            Ok(match a.ty(0) {
                Type::TimestampLtz(_) => formatter.instant(a[0].int(), a[0].nanos(), a.settings()),
                ty => formatter.local(local_ms(&a[0], ty, a.settings()), a[0].nanos()),
            })
        },
    )?;
    Ok(node.with_kernel(move |inputs, chunk| {
        formatter.as_ref()?.borrow_mut().column(inputs.first()?, chunk, zone.as_ref())
    }))
}

/// Unlike a cast, `SimpleDateFormat` takes the later instant of a time that occurs twice.
fn lenient_epoch(time: &Parsed, zone: &Settings) -> i64 {
    match time.offset_ms {
        Some(offset_ms) => time.local_ms.saturating_sub(offset_ms),
        None => zone.to_epoch(time.local_ms).max(zone.last_epoch(time.local_ms)),
    }
}

fn parser(a: &Args<'_>) -> Outcome<Option<DateParser>> {
    a.get(1).map(|pattern| DateParser::new(pattern.str(), DateTimeFormatter)).transpose()
}

/// As in Flink, SQL's own spelling is read too if the pattern does not fit.
fn read(parser: Option<&DateParser>, a: &Args<'_>) -> Outcome<Option<Parsed>> {
    Ok(parser.map_or(Ok(None), |parser| parser.parse(a[0].str()))?.or_else(|| {
        let parse = if parser.is_some() { parse_jdbc_timestamp } else { parse_timestamp };
        parse(a[0].str()).map(|(local_ms, nanos)| Parsed { local_ms, nanos, offset_ms: None })
    }))
}

/// Returns the precision that a constant pattern or number of digits asks for.
fn digits(arguments: &[Expr]) -> u8 {
    let asked = arguments.get(1).map_or(0, |second| match second.as_literal() {
        Some(Value::Int(digits)) => *digits,
        _ => keyword(second).matches('S').count() as i64,
    });
    asked.clamp(3, 9) as u8
}

fn to_instant(site: Site) -> Outcome<Node> {
    if !site.ty(0).is_string() {
        let precision = |a: &Args<'_>| match a.int_or(1, 3) {
            digits @ 0..=9 => Ok(digits as i32),
            _ => Err("the precision must be from 0, for seconds, to 9, for nanoseconds".into()),
        };
        let factor = match site.nodes.get(1).map_or(Some(&Value::Int(3)), Node::constant) {
            Some(Value::Int(3)) if site.ty(0).is_integer() => Some(1),
            Some(Value::Int(0)) if site.ty(0).is_integer() => Some(SECOND_MS),
            _ => None,
        };
        let node = site.prepared(1..2, precision, |digits, a| Ok(from_epoch(a, *digits).unwrap_or_default()))?;
        return Ok(node.with_kernel(move |inputs, chunk| {
            let factor = factor?;
            let valid = *VALID_MS.start() as i64 / factor..=*VALID_MS.end() as i64 / factor;
            let in_ms = |number, _| valid.contains(&number).then(|| number * factor);
            on_selected_rows(inputs, chunk, [Tag::Int, Tag::Int, Tag::Millis], in_ms)
        }));
    }
    let compile = |a: &Args<'_>| Ok((parser(a)?, Settings::with_zone(a.str_or(2, "UTC"))?));
    site.prepared(1..3, compile, |(parser, zone), a| {
        Ok(read(parser.as_ref(), a)?.map_or(Value::Null, |time| {
            let ms = time
                .offset_ms
                .map_or_else(|| zone.to_epoch(time.local_ms), |offset| time.local_ms.saturating_sub(offset));
            Value::of_time(ms, time.nanos, a.context.result.scale())
        }))
    })
}

fn from_epoch(a: &Args<'_>, digits: i32) -> Option<Value> {
    let scale = digits + i32::from(a.ty(0).scale());
    let split = |nanos: i128| (nanos.div_euclid(1_000_000), nanos.rem_euclid(1_000_000) as u32);
    let (ms, nanos) = match a[0] {
        Value::Int(ms) if scale == 3 => (ms.into(), 0),
        Value::Int(seconds) if scale == 0 => (seconds.checked_mul(SECOND_MS)?.into(), 0),
        Value::Float(number) => split(float_to_decimal(number, 9 - scale)?),
        _ => split(decimal::shift(a[0].wide(), 9 - scale)?),
    };
    VALID_MS.contains(&ms).then(|| Value::of_time(ms as i64, nanos, a.context.result.scale()))
}

fn convert_zone(site: Site) -> Outcome<Node> {
    let compile = |a: &Args<'_>| {
        let zones = [Settings::with_zone(a[1].str())?, Settings::with_zone(a[2].str())?];
        Ok((
            zones,
            DateParser::new(DEFAULT_PATTERN, SimpleDateFormat)?,
            Formatter::new(DEFAULT_PATTERN, SimpleDateFormat)?,
        ))
    };
    site.prepared(1..3, compile, |([from, to], parser, formatter), a| {
        Ok(parser.parse(a[0].str())?.map_or(Value::Null, |time| formatter.instant(lenient_epoch(&time, from), 0, to)))
    })
}
