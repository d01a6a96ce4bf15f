//! Writes calls and reads answers, as `docs/reference/program-protocol.md` specifies them.

use std::fmt::{Display, Formatter, Write};
use std::marker::PhantomData;

use millrace::{Error, Result};
use serde::de::{Error as _, IgnoredAny, MapAccess, SeqAccess, Unexpected, Visitor};
use serde::{Deserialize, Deserializer};

use super::process::{Process, quoted};
use super::records::RecordForm;
use crate::json::Raw;

/// The largest integer that every JSON parser reads exactly. It bounds times, and stands for the final watermark.
pub(super) const TIME_MAX: i64 = (1 << 53) - 1;

/// The input of one run of a program.
#[derive(Default)]
pub(super) struct Calls {
    text: String,
    count: usize,
}

impl Calls {
    /// Begins a call with the fields that every call has. [`Self::end`] must follow.
    pub fn begin<'a>(&mut self, key: &str, state: &str, records: impl IntoIterator<Item = &'a str>) {
        self.text.extend(["{\"key\":", key, ",\"state\":", state, ",\"records\":["]);
        for (index, record) in records.into_iter().enumerate() {
            if index > 0 {
                self.text.push(',');
            }
            self.text.push_str(record);
        }
        self.text.push(']');
    }

    pub fn field(&mut self, name: &str, value: impl Display) {
        // Writing to a string does not fail.
        let _ = write!(self.text, ",\"{name}\":{value}");
    }

    pub fn end(&mut self) {
        self.text.push_str("}\n");
        self.count += 1;
    }

    pub fn len(&self) -> usize {
        self.count
    }

    pub fn size_bytes(&self) -> usize {
        self.text.len()
    }

    /// Runs the program, and returns one line for each call.
    pub fn send(&self, process: &Process) -> Result<String> {
        process.ask(&self.text, self.count)
    }
}

/// What a step allows in its output.
pub(super) struct Rules {
    pub form: RecordForm,
    pub writes_lines: bool,
    pub has_timers: bool,
}

/// A checked answer.
pub(super) struct Answer<'a> {
    /// `None` leaves the state unchanged.
    pub state: Option<&'a str>,
    /// The records as they leave the step, each with its timestamp if the program gave one.
    pub records: Vec<(Vec<u8>, Option<i64>)>,
    pub timers: Vec<i64>,
    pub cancel: Vec<i64>,
}

/// Reads all answers of a run, so that none is applied if one is malformed.
pub(super) fn read_answers<'a>(output: &'a str, rules: &Rules) -> Result<Vec<Answer<'a>>> {
    let read = |line| {
        read_answer(line, rules)
            .map_err(|error| Error::msg(format_args!("{error}\nThe answer is {}", quoted(line.as_bytes()))))
    };
    output.lines().map(read).collect()
}

fn read_answer<'a>(line: &'a str, rules: &Rules) -> Result<Answer<'a>> {
    // serde would also read a list as a struct.
    if !line.trim_start().starts_with('{') {
        return Err(malformed("expected a JSON object such as {\"state\": 1, \"emit\": [\"text\"]}"));
    }
    let written: Written<'_> = serde_json::from_str(line).map_err(malformed)?;

    if !rules.has_timers && written.timers.len() + written.cancel.len() > 0 {
        return Err(Error::msg(
            "the program uses timers, which need --key, --time or --processing-time, and no --window",
        ));
    }
    if !written.times.is_empty() && written.times.len() != written.emit.len() {
        return Err(malformed("`times` must be as long as `emit`"));
    }

    let times = whole_times(&written.times)?;
    let mut records = Vec::with_capacity(written.emit.len());
    for (index, item) in written.emit.iter().enumerate() {
        let record = rules.form.parse_item(item.get())?;
        if rules.writes_lines {
            rules.form.check_is_one_line(&record)?;
        }
        records.push((record, times.get(index).copied()));
    }

    let state = written.state.map(|state| state.get());
    Ok(Answer { state, records, timers: whole_times(&written.timers)?, cancel: whole_times(&written.cancel)? })
}

fn malformed(reason: impl Display) -> Error {
    Error::msg(format_args!("the program's answer is malformed\nReason: {reason}"))
}

/// Some languages have only floats, and write a time as `1.7e12`.
fn whole_times(numbers: &[f64]) -> Result<Vec<i64>> {
    let whole = |number: &f64| {
        if number.fract() != 0.0 || number.abs() > TIME_MAX as f64 {
            return Err(malformed(format_args!("a time must be a whole number of milliseconds up to {TIME_MAX}")));
        }
        Ok(*number as i64)
    };
    numbers.iter().map(whole).collect()
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Written<'a> {
    #[serde(borrow, deserialize_with = "present")]
    state: Option<Raw<'a>>,
    #[serde(borrow, deserialize_with = "list")]
    emit: Vec<Raw<'a>>,
    #[serde(deserialize_with = "list")]
    times: Vec<f64>,
    #[serde(deserialize_with = "list")]
    timers: Vec<f64>,
    #[serde(deserialize_with = "list")]
    cancel: Vec<f64>,
}

/// Keeps `null` apart from an absent field.
fn present<'a, D: Deserializer<'a>>(field: D) -> Result<Option<Raw<'a>>, D::Error> {
    Raw::deserialize(field).map(Some)
}

/// Reads a list, and takes `null` and `{}` for an empty one.
fn list<'a, D: Deserializer<'a>, T: Deserialize<'a>>(field: D) -> Result<Vec<T>, D::Error> {
    field.deserialize_any(List(PhantomData))
}

struct List<T>(PhantomData<T>);

impl<'a, T: Deserialize<'a>> Visitor<'a> for List<T> {
    type Value = Vec<T>;

    fn expecting(&self, formatter: &mut Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("a list")
    }

    fn visit_seq<S: SeqAccess<'a>>(self, mut items: S) -> Result<Vec<T>, S::Error> {
        std::iter::from_fn(|| items.next_element().transpose()).collect()
    }

    fn visit_unit<E>(self) -> Result<Vec<T>, E> {
        Ok(Vec::new())
    }

    fn visit_map<M: MapAccess<'a>>(self, mut fields: M) -> Result<Vec<T>, M::Error> {
        match fields.next_key::<IgnoredAny>()? {
            None => Ok(Vec::new()),
            Some(_) => Err(M::Error::invalid_type(Unexpected::Other("object"), &self)),
        }
    }
}

/// Returns the value of the field `times`.
pub(super) fn times_field(times: impl IntoIterator<Item = Option<i64>>) -> Result<String> {
    let times: Option<Vec<i64>> = times.into_iter().collect();
    Ok(serde_json::to_string(&times.ok_or_else(no_timestamp)?)?)
}

pub(super) fn no_timestamp() -> Error {
    Error::msg("the record has no timestamp of its own: name a field with --time instead of @record")
}
