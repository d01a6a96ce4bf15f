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
    /// Has room for the longest text of each field, and a block.
    run: Vec<u8>,
}

impl Rendered {
    pub fn new(fields: usize) -> Self {
        Self { text: Vec::new(), fields, spans: Vec::new(), run: vec![0; BLOCK_BYTES] }
    }

    /// Ends the texts of one field.
    pub fn end_field(&mut self, longest_bytes: usize) {
        self.text.extend_from_slice(&[0; BLOCK_BYTES]);
        self.run.resize(self.run.len() + longest_bytes, 0);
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
    pub fn put(&mut self, row: usize, first: usize, out: &mut Vec<u8>) -> usize {
        // Slices and counters stay in registers. The length of a vector would be stored and loaded for each field.
        let (text, run, mut next, mut end) = (&self.text[..], &mut self.run[..], first, 0);
        for span in self.spans[row * self.fields..][first..self.fields].iter().take_while(|span| **span != 0) {
            let (start, length) = ((span >> 32) as usize, *span as u32 as usize);
            run[end..][..BLOCK_BYTES].copy_from_slice(&text[start..][..BLOCK_BYTES]);
            if length > BLOCK_BYTES {
                run[end..][..length].copy_from_slice(&text[start..][..length]);
            }
            (next, end) = (next + 1, end + length);
        }
        if end > 0 {
            out.extend_from_slice(&run[..end]);
        }
        next
    }
}
