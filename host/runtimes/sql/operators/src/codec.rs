//! The bytes of rows and changes, in keys, in state and between nodes. Equal rows have equal bytes.

use millrace::batch::{BatchReader, BatchWriter};
use millrace::{Error, Result, raw};
use millrace_inspect::sql_tags::{
    BYTES, FALSE, FLOAT, INT_32, INT_64, LIST, LONG, MILLIS, NANOS, NULL, STR, TRUE, WIDE,
};
use sql_scalar::{Builder, Change, Column, Span, Tag, Value};

const INSERT: u8 = 0;
const DELETE: u8 = 1;
const UPDATE: u8 = 2;
/// An aggregate of several inserts.
pub(crate) const PARTIAL: u8 = 3;

/// See [`NarrowInts`].
const NARROW_COLUMNS_MAX: usize = 4;

#[cold]
pub(crate) fn damaged() -> Error {
    Error::msg("a row in the job's state or checkpoint is damaged; restore the job from an earlier savepoint")
}

#[inline]
fn put<const N: usize>(out: &mut Vec<u8>, tag: u8, bytes: [u8; N]) {
    let mut tagged = [tag; 17];
    tagged[1..=N].copy_from_slice(&bytes);
    out.extend_from_slice(&tagged[..=N]);
}

#[inline]
fn put_length(out: &mut Vec<u8>, tag: u8, length: usize) {
    out.extend_from_slice(&[tag, length.min(LONG.into()) as u8]);
    if length >= LONG.into() {
        out.extend_from_slice(&(length as u32).to_le_bytes());
    }
}

pub(crate) fn encode(row: &[Value], out: &mut Vec<u8>) {
    row.iter().for_each(|value| put_value(value, out));
}

pub(crate) fn encode_row(columns: &[Column], row: usize, out: &mut Vec<u8>) {
    columns.iter().for_each(|column| encode_cell(column, row, out));
}

#[inline(always)]
pub(crate) fn encode_cell(column: &Column, row: usize, out: &mut Vec<u8>) {
    let word = column.words()[row];
    match column.tags()[row] {
        Tag::Int => put_int(word, out),
        Tag::Millis => put(out, MILLIS, word.to_le_bytes()),
        Tag::Text => {
            let text = column.text(word);
            put_length(out, STR, text.len());
            text.append_to(out);
        }
        Tag::Bool => out.push(FALSE + word as u8),
        _ => encode_other_cell(column, row, out),
    }
}

#[inline(never)]
fn encode_other_cell(column: &Column, row: usize, out: &mut Vec<u8>) {
    put_other(&column.value(row), out);
}

/// Returns the tag of an integer, and its size with that tag. Has no branch on the size, which may be random.
#[inline(always)]
fn int_layout(number: i64) -> (u8, usize) {
    let is_long = i64::from(number as i32) != number;
    (INT_32 + u8::from(is_long), 5 + 4 * usize::from(is_long))
}

#[inline(always)]
fn put_int(number: i64, out: &mut Vec<u8>) {
    let (tag, size) = int_layout(number);
    let end = out.len() + size;
    put(out, tag, number.to_le_bytes());
    out.truncate(end);
}

/// The common kinds need no jump table, which the processor would mispredict.
#[inline(always)]
fn put_value(value: &Value, out: &mut Vec<u8>) {
    match value {
        Value::Bool(truth) => out.push(FALSE + u8::from(*truth)),
        Value::Int(number) => put_int(*number, out),
        Value::Null => out.push(NULL),
        Value::Timestamp(millis, 0) => put(out, MILLIS, millis.to_le_bytes()),
        Value::Str(text) => {
            put_length(out, STR, text.len());
            Span::of(text.as_bytes()).append_to(out);
        }
        _ => put_other(value, out),
    }
}

#[inline(never)]
fn put_other(value: &Value, out: &mut Vec<u8>) {
    match value {
        Value::Null => out.push(NULL),
        Value::Wide(number) => put(out, WIDE, number.to_le_bytes()),
        Value::Float(number) => put(out, FLOAT, float_bits(*number).to_le_bytes()),
        Value::Timestamp(millis, nanos @ 1..) => {
            put(out, NANOS, millis.to_le_bytes());
            out.extend_from_slice(&nanos.to_le_bytes());
        }
        Value::Bytes(bytes) => {
            put_length(out, BYTES, bytes.len());
            out.extend_from_slice(bytes);
        }
        Value::List(values) => {
            put_length(out, LIST, values.len());
            encode(values, out);
        }
        Value::Bool(_) | Value::Int(_) | Value::Timestamp(_, 0) | Value::Str(_) => {
            encode(std::slice::from_ref(value), out)
        }
    }
}

/// Returns a number's bits, which are the same for every NaN.
pub(crate) fn float_bits(number: f64) -> u64 {
    const SIGN: u64 = 1 << 63;
    const NAN: u64 = 0x7ff8 << 48;
    if number.to_bits() & !SIGN > f64::INFINITY.to_bits() { NAN } else { number.to_bits() }
}

#[inline]
pub(crate) fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (front, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(*front)
}

#[inline]
fn take_length(bytes: &mut &[u8]) -> Option<usize> {
    match take(bytes)? {
        [LONG] => Some(u32::from_le_bytes(take(bytes)?) as usize),
        [length] => Some(length.into()),
    }
}

#[inline]
fn take_counted<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = take_length(bytes)?;
    bytes.split_off(..length)
}

/// Reads a value. If it is not needed, `out` may stay as it is.
#[inline(always)]
fn take_value(bytes: &mut &[u8], is_needed: bool, out: &mut Value) -> Option<()> {
    match take(bytes)? {
        [INT_32] => out.set(Value::Int(i32::from_le_bytes(take(bytes)?).into())),
        [MILLIS] => out.set(Value::Timestamp(i64::from_le_bytes(take(bytes)?), 0)),
        [INT_64] => out.set(Value::Int(i64::from_le_bytes(take(bytes)?))),
        [STR] => {
            let utf8 = take_counted(bytes)?;
            if is_needed {
                out.set_text(sql_scalar::utf8(utf8)?.into());
            }
        }
        [tag] if tag.wrapping_sub(FALSE) <= TRUE - FALSE => out.set(Value::Bool(tag == TRUE)),
        [tag] => *bytes = take_other(tag, bytes, out)?,
    }
    Some(())
}

/// Returns the bytes that follow the value.
#[inline(never)]
fn take_other<'a>(tag: u8, mut rest: &'a [u8], out: &mut Value) -> Option<&'a [u8]> {
    let bytes = &mut rest;
    out.set(match tag {
        NULL => Value::Null,
        WIDE => Value::decimal(i128::from_le_bytes(take(bytes)?)),
        FLOAT => Value::Float(f64::from_le_bytes(take(bytes)?)),
        NANOS => Value::Timestamp(i64::from_le_bytes(take(bytes)?), u32::from_le_bytes(take(bytes)?)),
        BYTES => Value::Bytes(take_counted(bytes)?.into()),
        LIST => take_list(bytes)?,
        _ => return None,
    });
    Some(rest)
}

#[inline(never)]
fn take_list(bytes: &mut &[u8]) -> Option<Value> {
    let mut values = vec![Value::Null; take_length(bytes).filter(|length| *length <= bytes.len())?];
    values.iter_mut().try_for_each(|value| take_value(bytes, true, value))?;
    Some(Value::List(values.into()))
}

/// Takes the bytes of a value.
#[inline(always)]
pub(crate) fn take_encoded<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let whole = *bytes;
    match take(bytes)? {
        [INT_32] => _ = take::<4>(bytes)?,
        [INT_64 | MILLIS] => _ = take::<8>(bytes)?,
        [STR] => _ = take_counted(bytes)?,
        [NULL | FALSE | TRUE] => {}
        [tag] => *bytes = take_other(tag, bytes, &mut Value::Null)?,
    }
    Some(&whole[..whole.len() - bytes.len()])
}

/// Reads a value into a column.
#[inline(always)]
pub(crate) fn take_cell(bytes: &mut &[u8], column: &mut Builder, row: usize) -> Option<()> {
    match take(bytes)? {
        [INT_32] => column.set_int(row, i32::from_le_bytes(take(bytes)?).into()),
        [STR] => {
            let length = take_length(bytes)?;
            let text = Span::new(bytes, length);
            *bytes = bytes.get(length..)?;
            column.set_text(row, text);
        }
        [MILLIS] => column.set_word(row, Tag::Millis, i64::from_le_bytes(take(bytes)?)),
        [INT_64] => column.set_int(row, i64::from_le_bytes(take(bytes)?)),
        [tag] => *bytes = take_other_cell(tag, bytes, column, row)?,
    }
    Some(())
}

#[inline(never)]
fn take_other_cell<'a>(tag: u8, rest: &'a [u8], column: &mut Builder, row: usize) -> Option<&'a [u8]> {
    let mut value = Value::Bool(tag == TRUE);
    let rest = if matches!(tag, FALSE | TRUE) { rest } else { take_other(tag, rest, &mut value)? };
    column.set(row, &value);
    value.discard();
    Some(rest)
}

/// Appends the values of a row to others, of which `used` count, and returns the new count.
#[inline]
pub(crate) fn decode_after(mut bytes: &[u8], values: &mut Vec<Value>, mut used: usize) -> Result<usize> {
    while !bytes.is_empty() {
        if used == values.len() {
            values.push(Value::Null);
        }
        take_value(&mut bytes, true, &mut values[used]).ok_or_else(damaged)?;
        used += 1;
    }
    Ok(used)
}

/// Reads a row into a buffer.
pub(crate) fn decode<'a>(bytes: &[u8], row: &'a mut Vec<Value>) -> Result<&'a [Value]> {
    let width = decode_after(bytes, row, 0)?;
    row.truncate(width);
    Ok(row)
}

/// Reads only some columns of rows, which saves allocating the other strings.
pub(crate) struct PartialDecoder(Vec<bool>);

impl PartialDecoder {
    pub fn new(columns: impl IntoIterator<Item = usize>) -> Self {
        let mut needed = Vec::new();
        for column in columns {
            needed.resize(needed.len().max(column + 1), false);
            needed[column] = true;
        }
        Self(needed)
    }

    /// Returns the number of columns up to the last one that is read.
    pub fn width(&self) -> usize {
        self.0.len()
    }

    pub fn read(&self, bytes: &[u8], row: &mut [Value]) -> Result<()> {
        self.read_from(0, bytes, row)
    }

    /// Like [`Self::read`], for bytes that begin at the column `first`.
    #[inline(always)]
    pub fn read_from(&self, first: usize, mut bytes: &[u8], row: &mut [Value]) -> Result<()> {
        let (Some(needed), Some(values)) = (self.0.get(first..), row.get_mut(first..)) else { return Ok(()) };
        for (is_needed, value) in needed.iter().zip(values) {
            take_value(&mut bytes, *is_needed, value).ok_or_else(damaged)?;
        }
        Ok(())
    }
}

pub(crate) fn to_row(bytes: &[u8]) -> Result<Vec<Value>> {
    let mut row = Vec::new();
    decode(bytes, &mut row)?;
    Ok(row)
}

#[inline]
pub(crate) fn encode_change(columns: &[Column], [before, after]: [Option<usize>; 2], out: &mut Vec<u8>) {
    if let (Some(before), Some(_)) = (before, after) {
        put(out, UPDATE, [0; 4]);
        let start = out.len();
        encode_row(columns, before, out);
        let length = (out.len() - start) as u32;
        out[start - 4..start].copy_from_slice(&length.to_le_bytes());
    } else {
        out.push(if after.is_some() { INSERT } else { DELETE });
    }
    encode_row(columns, after.or(before).unwrap_or_default(), out);
}

/// Writes rows as inserts with keys, until the batch has `bytes_max` bytes. Returns the remaining rows.
#[inline(never)]
pub(crate) fn encode_keyed_inserts<'a>(
    key: &[Column],
    columns: &[Column],
    mut rows: &'a [usize],
    batch: &mut BatchWriter,
    bytes_max: usize,
) -> &'a [usize] {
    if let Some(payload) = narrow_ints(columns)
        && let Some(key) = narrow_ints(key)
    {
        return encode_narrow_inserts(key, payload, rows, batch, bytes_max);
    }

    while let Some(&row) = rows.split_off_first() {
        batch.key(|out| {
            for column in key {
                encode_cell(column, row, out);
            }
        });

        let payload = batch.payload();
        payload.push(INSERT);
        for column in columns {
            encode_cell(column, row, payload);
        }
        batch.end_row();

        if batch.size_bytes() >= bytes_max {
            break;
        }
    }
    rows
}

/// A few columns of integers without nulls, followed by empty slices. Their fixed number lets the compiler unroll loops over
/// them, and omit the bounds checks of the output.
type NarrowInts<'a> = [&'a [i64]; NARROW_COLUMNS_MAX];

fn narrow_ints(columns: &[Column]) -> Option<NarrowInts<'_>> {
    let mut narrow = NarrowInts::default();
    for (ints, column) in narrow.get_mut(..columns.len())?.iter_mut().zip(columns) {
        *ints = column.as_ints()?;
    }
    Some(narrow)
}

/// Like [`encode_keyed_inserts`], but grows the batch once for each row, instead of once for each value.
#[inline(never)]
fn encode_narrow_inserts<'a>(
    key: NarrowInts<'_>,
    payload: NarrowInts<'_>,
    mut rows: &'a [usize],
    batch: &mut BatchWriter,
    bytes_max: usize,
) -> &'a [usize] {
    const KEY_START: usize = size_of::<u32>();
    const ROW_BYTES_MAX: usize = KEY_START + 1 + 2 * NARROW_COLUMNS_MAX * (1 + size_of::<i64>());

    // The compiler would turn known zeros into `memory.fill`, which is a call of the host.
    let blank_row = std::hint::black_box(&[0; ROW_BYTES_MAX]);
    while let Some(&row) = rows.split_off_first() {
        let bytes = batch.payload();
        let start = bytes.len();
        raw::append(bytes, blank_row);

        let out = &mut bytes[start..][..ROW_BYTES_MAX];
        let key_end = write_narrow_row(&key, row, out, KEY_START);
        out[..KEY_START].copy_from_slice(&((key_end - KEY_START) as u32).to_le_bytes());
        out[key_end] = INSERT;
        let end = write_narrow_row(&payload, row, out, key_end + 1);

        bytes.truncate(start + end);
        batch.end_row();
        if batch.size_bytes() >= bytes_max {
            break;
        }
    }
    rows
}

/// Writes a row at an offset, and returns its end.
#[inline(always)]
fn write_narrow_row(columns: &NarrowInts<'_>, row: usize, out: &mut [u8], mut offset: usize) -> usize {
    for column in columns {
        let Some(&number) = column.get(row) else { break };
        let (tag, size) = int_layout(number);
        out[offset] = tag;
        out[offset + 1..][..size_of::<i64>()].copy_from_slice(&number.to_le_bytes());
        offset += size;
    }
    offset
}

/// A change whose rows are still encoded, with its key.
#[derive(Clone, Copy)]
pub struct Record<'a> {
    pub key: &'a [u8],
    pub before: Option<&'a [u8]>,
    pub after: Option<&'a [u8]>,
    /// Whether `after` is an aggregate of several rows.
    pub is_partial: bool,
}

impl<'a> Record<'a> {
    #[inline]
    pub(crate) fn new(key: &'a [u8], before: Option<&'a [u8]>, after: Option<&'a [u8]>) -> Self {
        Self { key, before, after, is_partial: false }
    }

    /// Inserts bypass [`Self::parse`], whose result is copied through memory.
    #[inline(never)]
    pub(crate) fn parse_all(batch: &BatchReader<'a>) -> Result<Vec<Self>> {
        let mut records = Vec::with_capacity(batch.len());
        for row in batch.rows() {
            match row.payload {
                [INSERT, inserted @ ..] => records.push(Self::new(row.key, None, Some(inserted))),
                payload => records.push(Self::parse(row.key, payload)?),
            }
        }
        Ok(records)
    }

    #[inline]
    pub(crate) fn parse(key: &'a [u8], mut payload: &'a [u8]) -> Result<Self> {
        match take(&mut payload) {
            None => Ok(Self::new(key, None, None)),
            Some([INSERT]) => Ok(Self::new(key, None, Some(payload))),
            Some([PARTIAL]) => Ok(Self { is_partial: true, ..Self::new(key, None, Some(payload)) }),
            Some([DELETE]) => Ok(Self::new(key, Some(payload), None)),
            Some([UPDATE]) => {
                let length = take(&mut payload).map(u32::from_le_bytes).ok_or_else(damaged)?;
                let (before, after) = payload.split_at_checked(length as usize).ok_or_else(damaged)?;
                Ok(Self::new(key, Some(before), Some(after)))
            }
            _ => Err(damaged()),
        }
    }

    /// Returns the row of an insert, for operators that the planner gives nothing else.
    #[inline(always)]
    pub(crate) fn inserted(&self) -> Result<&'a [u8]> {
        let row = self.after.filter(|_| self.before.is_none());
        row.ok_or_else(|| Error::msg("a bug in the SQL planner, please report it: this operator takes only inserts"))
    }

    /// Returns the deleted row with -1, and then the inserted row with 1.
    #[inline(always)]
    pub(crate) fn weighted(&self) -> impl Iterator<Item = (&'a [u8], i64)> + use<'a> {
        let Self { mut before, mut after, .. } = *self;
        std::iter::from_fn(move || before.take().map(|row| (row, -1)).or_else(|| Some((after.take()?, 1))))
    }
}

/// Reusable room for the rows of a change.
#[derive(Default)]
pub(crate) struct ChangeBuffer {
    pub before: Vec<Value>,
    pub after: Vec<Value>,
}

impl ChangeBuffer {
    /// Copies the rows of a change out of a chunk.
    pub fn gather(&mut self, columns: &[Column], [before, after]: [Option<usize>; 2]) -> Change<'_> {
        for (row, values) in [(before, &mut self.before), (after, &mut self.after)] {
            if let Some(row) = row {
                values.resize_with(columns.len(), Value::default);
                values.iter_mut().zip(columns).for_each(|(value, column)| value.set(column.value(row)));
            }
        }
        self.change(before.is_some(), after.is_some())
    }

    #[inline]
    pub fn change(&self, has_before: bool, has_after: bool) -> Change<'_> {
        Change { before: has_before.then_some(&self.before), after: has_after.then_some(&self.after) }
    }
}

/// Returns a counter of an operator's state, which begins as null.
#[inline]
pub(crate) fn int(value: &Value) -> i64 {
    if let Value::Int(number) = value { *number } else { 0 }
}

pub(crate) fn float(value: &Value) -> f64 {
    if let Value::Float(number) = value { *number } else { 0.0 }
}

pub(crate) fn bytes(value: &Value) -> &[u8] {
    if let Value::Bytes(bytes) = value { bytes } else { &[] }
}

pub(crate) fn list(value: &Value) -> &[Value] {
    if let Value::List(values) = value { values } else { &[] }
}

/// Reads a row of a known width.
pub(crate) fn overwrite(mut bytes: &[u8], row: &mut [Value]) -> Result<()> {
    for value in row {
        take_value(&mut bytes, true, value).ok_or_else(damaged)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keyed_inserts_have_the_same_bytes_as_single_changes() {
        let ints = Column::of(&[0, -1, 7, i32::MAX.into(), 1 << 31, i64::MIN].map(Value::Int));
        let nulls = Column::of(&vec![Value::Null; 6]);
        let rows = [0, 1, 3, 4, 5];

        for width in 0..=NARROW_COLUMNS_MAX {
            for last in [&ints, &nulls] {
                let mut columns = vec![ints.clone(); width];
                columns.push(last.clone());

                for key in [&columns[..width], &columns[..]] {
                    let mut expected = BatchWriter::new(false, true);
                    for row in rows {
                        expected.key(|out| encode_row(key, row, out));
                        encode_change(&columns, [None, Some(row)], expected.payload());
                        expected.end_row();
                    }

                    let mut batch = BatchWriter::new(false, true);
                    let rest = encode_keyed_inserts(key, &columns, &rows, &mut batch, 0);
                    assert_eq!(rest, &rows[1..]);
                    assert!(encode_keyed_inserts(key, &columns, rest, &mut batch, usize::MAX).is_empty());
                    assert_eq!(batch.finish(), expected.finish());
                }
            }
        }
    }
}
