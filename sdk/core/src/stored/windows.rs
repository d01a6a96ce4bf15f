//! The windows of one key, as the three window operators of the Rust SDK store them.

use millrace::data::{Reader, encode_length, fingerprint};
use millrace::{Data, Result};

use crate::json::Json;

pub(super) struct Window<C> {
    /// The start and the end; for a pane, its start twice.
    pub bounds: Option<(i64, i64)>,
    pub contents: Option<C>,
    /// The state of a ready-made trigger: a count or a time.
    pub number: Option<i64>,
    /// The state of an application's own trigger.
    pub own: Vec<Json>,
    /// Whether each timer is of event time, and its time.
    pub timers: Vec<(bool, i64)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// One window that ends with the input.
    Single,
    /// The windows are made of panes. Those that end at this time or before have fired.
    Panes { fired_end: i64 },
    /// Each window has its trigger and timers.
    Entries { has_bounds: bool, has_number: bool, has_own: bool },
}

pub(super) struct Windows<C> {
    pub form: Form,
    pub all: Vec<Window<C>>,
}

impl<C: Data> Window<C> {
    const fn new(bounds: Option<(i64, i64)>, contents: Option<C>) -> Self {
        Self { bounds, contents, number: None, own: Vec::new(), timers: Vec::new() }
    }
}

fn read_if<T: Data + Default>(is_there: bool, input: &mut Reader<'_>) -> Result<T> {
    Ok(if is_there { T::decode(input)? } else { T::default() })
}

impl<C: Data> Windows<C> {
    /// Returns `None` unless the fingerprint is that of windows with such contents.
    pub fn read(of: &str, value: &[u8]) -> Result<Option<Self>> {
        let contents = fingerprint::<C>();
        let Some(of) = of.strip_prefix("value<string,").and_then(|of| of.strip_suffix('>')) else { return Ok(None) };
        if of == contents {
            return Ok(Some(Self { form: Form::Single, all: vec![Window::new(None, Some(C::from_bytes(value)?))] }));
        }
        if of == format!("panes<{contents}>") {
            let (fired_end, panes) = <(i64, Vec<(i64, Option<C>)>)>::from_bytes(value)?;
            let all = panes.into_iter().map(|(start, contents)| Window::new(Some((start, start)), contents));
            return Ok(Some(Self { form: Form::Panes { fired_end }, all: all.collect() }));
        }
        let parts = of.strip_prefix("list(window-entry<").and_then(|of| of.split_once(&format!("<>,{contents},")));
        let Some((window, trigger)) = parts else { return Ok(None) };
        let (has_bounds, has_number) = (window == "time-window", trigger.starts_with("option<i64>"));
        let (has_own, input) = (trigger.starts_with("list(string)"), &mut Reader::new(value));
        let mut all = Vec::new();
        for _ in 0..input.count(1)? {
            let bounds = has_bounds.then(|| Data::decode(input)).transpose()?;
            let window = Window::new(bounds, Data::decode(input)?);
            let (number, own) = (read_if(has_number, input)?, read_if(has_own, input)?);
            all.push(Window { number, own, timers: Data::decode(input)?, ..window });
        }
        Ok(Some(Self { form: Form::Entries { has_bounds, has_number, has_own }, all }))
    }

    /// Returns the stored value, which is empty if nothing is left.
    pub fn into_bytes(self) -> Vec<u8> {
        let mut out = Vec::new();
        match self.form {
            Form::Single => self.all.iter().flat_map(|window| &window.contents).for_each(|it| it.encode(&mut out)),
            Form::Panes { fired_end } => {
                let panes = self.all.into_iter().filter_map(|pane| Some((pane.bounds?.0, Some(pane.contents?))));
                let panes: Vec<_> = panes.collect();
                if !panes.is_empty() {
                    (fired_end, panes).encode(&mut out);
                }
            }
            Form::Entries { .. } if self.all.is_empty() => {}
            Form::Entries { has_number, has_own, .. } => {
                encode_length(self.all.len(), &mut out);
                for window in self.all {
                    window.bounds.iter().for_each(|bounds| bounds.encode(&mut out));
                    window.contents.encode(&mut out);
                    if has_number {
                        window.number.encode(&mut out);
                    } else if has_own {
                        window.own.encode(&mut out);
                    }
                    window.timers.encode(&mut out);
                }
            }
        }
        out
    }
}
