//! The form in which a program sees the records of its input or its output.

use millrace::{Error, Result};

use super::encoding::{Encoding, decode_base64};
use super::envelope;
use crate::formats::to_base64;
use crate::json::Json;

#[derive(Clone)]
pub(super) struct RecordForm {
    pub encoding: Encoding,
    /// The connector's option `fields`. Empty if a record is only a value.
    pub fields: Vec<String>,
}

impl RecordForm {
    /// Returns whether a record is a line as it is.
    pub fn is_plain(&self) -> bool {
        self.fields.is_empty() && self.encoding != Encoding::Base64
    }

    /// Returns an input record as it appears in a call.
    pub fn to_json(&self, record: &[u8]) -> Result<Json> {
        if self.fields.is_empty() {
            return self.encoding.to_json("record", record);
        }
        envelope::to_object(&self.fields, self.encoding, record)
    }

    /// Returns the line for an input record that is not plain.
    pub fn to_line(&self, record: &[u8]) -> Result<String> {
        if self.fields.is_empty() { Ok(to_base64(record)) } else { self.to_json(record) }
    }

    /// Returns the output record for an item of an answer.
    pub fn parse_item(&self, item: &str) -> Result<Vec<u8>> {
        if self.fields.is_empty() {
            return self.encoding.to_bytes(item);
        }
        envelope::to_row(&self.fields, self.encoding, item)
    }

    /// Returns the output record for a line that is not plain.
    pub fn parse_line(&self, line: &[u8]) -> Result<Vec<u8>> {
        let line = std::str::from_utf8(line).map_err(|_| {
            Error::msg("the program wrote a line that is not UTF-8\nWrite binary data in base64, with --binary.")
        })?;
        if self.fields.is_empty() { decode_base64(line) } else { self.parse_item(line) }
    }

    /// Fails if a sink of lines would split an output record.
    pub fn check_is_one_line(&self, record: &[u8]) -> Result<()> {
        if memchr::memchr(b'\n', record).is_none() {
            return Ok(());
        }

        let advice = if self.encoding == Encoding::Base64 {
            "Write binary records to a topic, or keep the output in base64 by using only --binary-in."
        } else {
            "Emit each line as its own item, or put the string in a JSON object."
        };
        Err(Error::msg(format_args!(
            "the program emitted a record with a line feed, which would become two records in the output\n{advice}"
        )))
    }
}
