//! Parses and checks the program options of a step (`docs/write/programs.md`).

use std::num::NonZeroUsize;

use millrace::{Args, Error, Result};

use super::encoding::Encoding;
use super::records::RecordForm;
use crate::plan::Windows;

const PROTOCOL_VERSION: u32 = 1;

/// The value of `--time` that keeps the timestamps which records already have.
const RECORD_TIME: &str = "@record";

/// 1,000 years. Adding such a duration to a timestamp cannot overflow.
const DURATION_MS_MAX: u64 = 1000 * 365 * 86_400_000;

pub(super) struct Options {
    pub mode: Mode,
    pub key: Option<String>,
    pub time: Time,
    pub input: RecordForm,
    pub output: RecordForm,
    pub is_resident: bool,
    pub ok_statuses: Vec<u8>,
    pub batch_size: usize,
    pub uid: Option<String>,
    /// The arguments after `--`.
    pub program_args: Vec<String>,
}

#[derive(Clone, Copy)]
pub(super) enum Mode {
    Lines,
    Calls,
    Keyed,
    Windows(Windows),
}

pub(super) enum Time {
    None,
    Processing,
    Event(EventTime),
}

#[derive(Clone)]
pub(super) struct EventTime {
    /// `None` if records keep their timestamps.
    pub field: Option<String>,
    /// The unit of a numeric field, in nanoseconds.
    pub unit_ns: u32,
    pub delay_ms: Option<u64>,
    pub idle_ms: Option<u64>,
}

impl Options {
    pub fn parse(words: &[String]) -> Result<Self> {
        let mut parts = words.splitn(2, |word| word == "--");
        let args = Args::new(parts.next().unwrap_or_default());
        let program_args = parts.next().unwrap_or_default().to_vec();

        if args.get_or("protocol", PROTOCOL_VERSION)? != PROTOCOL_VERSION {
            return Err(Error::msg(format_args!("this release supports only --protocol {PROTOCOL_VERSION}")));
        }

        let key: Option<String> = args.get("key")?;
        let time = parse_time(&args)?;
        let (input, output) = parse_forms(&args)?;
        let options = Self {
            mode: parse_mode(&args, key.is_some(), &time)?,
            key,
            time,
            input,
            output,
            is_resident: args.has("resident")?,
            ok_statuses: args.all("ok-exit")?.iter().map(|status| parse_status(status)).collect::<Result<_>>()?,
            batch_size: parse_batch_size(&args)?,
            uid: args.get("uid")?,
            program_args,
        };
        args.finish()
            .map_err(|error| Error::msg(format_args!("{error}. Put the program's own arguments after `--`")))?;

        options.check()?;
        Ok(options)
    }

    fn check(&self) -> Result<()> {
        let has_time = !matches!(self.time, Time::None);
        let is_string = self.input.fields.is_empty() && self.input.encoding != Encoding::Json;
        let is_text = is_string && self.input.encoding == Encoding::Text;

        let problem = match self.mode {
            Mode::Lines if has_time || is_text => {
                "--time, --processing-time and --text need --key, --window or --calls"
            }
            Mode::Windows(_) if !has_time => "--window needs a clock: add --time FIELD, or --processing-time",
            _ if is_string && self.key.as_ref().is_some_and(|key| key != ".") => {
                "the records have no fields: with --text or --binary, the key can only be the whole record, `--key .`"
            }
            _ if self.program_args.iter().any(|arg| arg.contains('\0')) => {
                "a program argument contains a NUL character"
            }
            _ => return Ok(()),
        };
        Err(Error::msg(problem))
    }

    /// Returns the uid of the operator that has the state. State that was grouped in another way must not be restored.
    pub fn state_uid(&self, step_uid: &str) -> String {
        if let Some(uid) = &self.uid {
            return uid.clone();
        }

        let key = self.key.as_ref().map(|key| format!("-by-{key}")).unwrap_or_default();
        let window = match self.mode {
            Mode::Windows(Windows::Tumbling { size_ms, .. }) => format!("-tumbling-{size_ms}ms"),
            Mode::Windows(Windows::Sliding { size_ms, slide_ms, .. }) => format!("-sliding-{size_ms}ms-{slide_ms}ms"),
            Mode::Windows(Windows::Session { gap_ms, .. }) => format!("-session-{gap_ms}ms"),
            _ => String::new(),
        };
        let clock = if matches!(self.time, Time::Processing) { "-processing-time" } else { "" };
        format!("{step_uid}{key}{window}{clock}")
    }
}

/// Returns the forms of the input and the output. The planner derives the lists of fields from the connectors' options.
fn parse_forms(args: &Args) -> Result<(RecordForm, RecordForm)> {
    let is_binary = args.has("binary")?;
    let input = match (args.has("binary-in")? || is_binary, args.has("text")?) {
        (true, true) => return Err(Error::msg("the input cannot be both binary and text: remove --text")),
        (true, false) => Encoding::Base64,
        (false, true) => Encoding::Text,
        (false, false) => Encoding::Json,
    };
    let output = if args.has("binary-out")? || is_binary { Encoding::Base64 } else { Encoding::Text };

    let form = |encoding, option| -> Result<RecordForm> {
        let list = args.get::<String>(option)?.unwrap_or_default();
        Ok(RecordForm { encoding, fields: list.split_terminator(',').map(str::to_owned).collect() })
    };
    Ok((form(input, "input-fields")?, form(output, "output-fields")?))
}

fn parse_mode(args: &Args, has_key: bool, time: &Time) -> Result<Mode> {
    let window: Option<String> = args.get("window")?;
    let has_calls = args.has("calls")?;
    if has_calls && (has_key || window.is_some()) {
        return Err(Error::msg("--calls is for records without keys and windows: remove it"));
    }

    Ok(match window {
        Some(window) => Mode::Windows(parse_window(&window, matches!(time, Time::Processing))?),
        None if has_key => Mode::Keyed,
        None if has_calls => Mode::Calls,
        None => Mode::Lines,
    })
}

fn parse_time(args: &Args) -> Result<Time> {
    let duration = |name| args.get::<String>(name)?.map(|text| parse_duration_ms(name, &text)).transpose();
    let delay_ms = duration("max-delay")?;
    let idle_ms = duration("idle-timeout")?;
    let unit: Option<String> = args.get("time-unit")?;
    let is_processing = args.has("processing-time")?;

    let Some(field) = args.get::<String>("time")? else {
        if delay_ms.is_some() || idle_ms.is_some() || unit.is_some() {
            return Err(Error::msg("--max-delay, --idle-timeout and --time-unit need --time FIELD"));
        }
        return Ok(if is_processing { Time::Processing } else { Time::None });
    };
    if is_processing {
        return Err(Error::msg("choose either --time or --processing-time"));
    }

    let unit_ns = match unit.as_deref() {
        Some("s") => 1_000_000_000,
        Some("ms") | None => 1_000_000,
        Some("us") => 1_000,
        Some("ns") => 1,
        Some(other) => return Err(Error::msg(format_args!("--time-unit is '{other}': use s, ms, us or ns"))),
    };
    let field = Some(field).filter(|field| field != RECORD_TIME);
    Ok(Time::Event(EventTime { field, unit_ns, delay_ms, idle_ms }))
}

fn parse_window(text: &str, processing_time: bool) -> Result<Windows> {
    let length = |text| match parse_duration_ms("window", text)? {
        0 => Err(Error::msg("--window needs durations of at least 1ms")),
        ms => Ok(ms),
    };

    match text.split(':').collect::<Vec<_>>()[..] {
        ["tumbling", size] => Ok(Windows::Tumbling { size_ms: length(size)?, offset_ms: 0, processing_time }),
        ["sliding", size, slide] if length(size)? < length(slide)? => Err(Error::msg(format_args!(
            "--window is '{text}', which leaves the records between two windows out: put the size first, as in \
             sliding:{slide}:{size}"
        ))),
        ["sliding", size, slide] => {
            Ok(Windows::Sliding { size_ms: length(size)?, slide_ms: length(slide)?, offset_ms: 0, processing_time })
        }
        ["session", gap] => Ok(Windows::Session { gap_ms: length(gap)?, gap: None, processing_time }),
        _ => Err(Error::msg(format_args!(
            "--window is '{text}': use tumbling:SIZE, sliding:SIZE:SLIDE or session:GAP, as in tumbling:1min"
        ))),
    }
}

fn parse_duration_ms(option: &str, text: &str) -> Result<u64> {
    let unit = text.trim_start_matches(|letter: char| letter.is_ascii_digit());
    let count = text[..text.len() - unit.len()].parse::<u64>().ok();

    let unit_ms = match unit.trim() {
        "ms" => Some(1),
        "s" | "sec" | "second" | "seconds" => Some(1_000),
        "m" | "min" | "minute" | "minutes" => Some(60_000),
        "h" | "hour" | "hours" => Some(3_600_000),
        "d" | "day" | "days" => Some(86_400_000),
        "" if count == Some(0) => Some(1),
        _ => None,
    };

    let ms = count.zip(unit_ms).and_then(|(count, unit_ms)| count.checked_mul(unit_ms));
    ms.filter(|ms| *ms <= DURATION_MS_MAX).ok_or_else(|| {
        Error::msg(format_args!(
            "--{option} has the duration '{text}': use a whole number and ms, s, min, h or d, up to 1,000 years"
        ))
    })
}

fn parse_status(text: &str) -> Result<u8> {
    text.parse().map_err(|_| Error::msg(format_args!("--ok-exit is '{text}': use a number from 1 to 255")))
}

fn parse_batch_size(args: &Args) -> Result<usize> {
    let Some(text) = args.get::<String>("batch-size")? else { return Ok(usize::MAX) };
    text.parse().map(NonZeroUsize::get).map_err(|_| Error::msg(format_args!("--batch-size is '{text}': use 1 or more")))
}
