//! Fields whose JSON is written before their rows are: each `,"NAME":VALUE` of a dictionary once, and for a batch the
//! one that each row has.

/// A text up to this length is copied as a whole block, which needs no call.
const BLOCK_BYTES: usize = 48;

/// A part of [`Rendered::text`]: its start in the upper half, and its length in the lower. The library decodes these
/// in place of a column's values. 0 stands for a field that is not rendered.
pub type Span = i64;

pub fn span(start: usize, end: usize) -> Span {
    (start << 32 | (end - start)) as Span
}

pub struct Rendered {
    pub text: Vec<u8>,
    fields: usize,
    /// For each row of the batch, one for each field.
    spans: Vec<Span>,
}

impl Rendered {
    pub fn new(fields: usize) -> Self {
        Self { text: Vec::new(), fields, spans: Vec::new() }
    }

    /// Ends the texts of a field, so that a block can be copied from the last one, too.
    pub fn end_field(&mut self) {
        self.text.extend_from_slice(&[0; BLOCK_BYTES]);
    }

    pub fn begin_batch(&mut self, rows: usize) {
        self.spans.clear();
        self.spans.resize(rows * self.fields, 0);
    }

    /// Sets a field of the batch's first rows.
    pub fn set(&mut self, field: usize, spans: &[Span]) {
        self.spans.chunks_exact_mut(self.fields).zip(spans).for_each(|(row, span)| row[field] = *span);
    }

    /// Appends the fields of a row from `first` on, as far as they are rendered. Returns the first one that is not.
    #[inline]
    pub fn put(&self, row: usize, first: usize, out: &mut Vec<u8>) -> usize {
        let (spans, length_of) =
            (&self.spans[row * self.fields..][first..self.fields], |span: &Span| *span as u32 as usize);
        let lengths = spans.iter().map(length_of).take_while(|length| *length > 0);
        let (count, bytes) = lengths.fold((0, 0), |(count, bytes), length| (count + 1, bytes + length));
        if count == 0 {
            return first;
        }
        let mut end = out.len();
        out.resize(end + bytes + BLOCK_BYTES, 0);
        // A slice and a position stay in registers. The length of a vector would be stored and loaded for each field.
        let (text, room) = (&self.text[..], &mut out[..]);
        for span in &spans[..count] {
            let (start, length) = ((span >> 32) as usize, length_of(span));
            room[end..][..BLOCK_BYTES].copy_from_slice(&text[start..][..BLOCK_BYTES]);
            if length > BLOCK_BYTES {
                room[end..][..length].copy_from_slice(&text[start..][..length]);
            }
            end += length;
        }
        out.truncate(end);
        first + count
    }
}
