//! Turns changes into requests to a function or a look-up, and the responses back into changes.
//!
//! A row's last column has the arguments, or null for no call. The request's context is the change without that column, after a
//! byte for each of `before` and `after` that says whether it has a call.

use std::rc::Rc;

use base64_simd::STANDARD;
use millrace::{Error, Result};
use sql_scalar::{Column, Value};
use sql_tables::RemoteCodec;

use crate::codec::{Record, encode_change, list};

/// A codec with reusable buffers.
pub struct Messages {
    codec: Rc<dyn RemoteCodec>,
    context: Vec<u8>,
    base64: String,
    results: Vec<Value>,
}

/// An encoded row without its last column, and the result of its call.
pub(crate) type Answered<'a> = (&'a [u8], Value);

impl Messages {
    pub fn new(codec: Rc<dyn RemoteCodec>) -> Self {
        Self { codec, context: Vec::new(), base64: String::new(), results: Vec::new() }
    }

    pub(crate) fn request(
        &mut self,
        is_lookup: bool,
        columns: &[Column],
        rows: [Option<usize>; 2],
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let (kept, arguments) = columns.split_at(columns.len() - 1);
        let calls = rows.map(|row| row.map(|row| arguments[0].value(row)).filter(|call| !call.is_null()));
        let after = calls[1].as_ref().map(list);
        let before = calls[0].as_ref().map(list).filter(|_| !is_lookup || after.is_none());
        self.context.clear();
        self.context.extend_from_slice(&[before.is_some().into(), after.is_some().into()]);
        encode_change(kept, rows, &mut self.context);
        self.base64.clear();
        STANDARD.encode_append(&self.context, &mut self.base64);
        match (before, after) {
            (Some(before), Some(after)) => self.codec.request(&self.base64, &[before, after], out),
            _ => self.codec.request(&self.base64, before.or(after).as_slice(), out),
        }
    }

    /// Returns the rows before and after the change.
    #[inline]
    pub(crate) fn response(&mut self, payload: &[u8]) -> Result<[Option<Answered<'_>>; 2]> {
        let wrong = || {
            Error::msg(
                "a user-defined function sent a malformed response: expected the request's context and one result for \
             each call",
            )
        };
        self.results.clear();
        self.context.clear();
        let base64 = self.codec.response(payload, &mut self.results)?;
        STANDARD.decode_append(&*base64, &mut self.context).map_err(|_| wrong())?;
        let [calls_before, calls_after, ref change @ ..] = self.context[..] else { return Err(wrong()) };
        if self.results.len() != usize::from(calls_before) + usize::from(calls_after) {
            return Err(wrong());
        }
        let record = Record::parse(&[], change)?;
        let mut result = |calls| self.results.pop_if(|_| calls > 0).unwrap_or_default();
        let after = record.after.map(|row| (row, result(calls_after)));
        Ok([record.before.map(|row| (row, result(calls_before))), after])
    }
}
