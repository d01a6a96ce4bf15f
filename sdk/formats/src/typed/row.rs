//! The values of one row. A [`Row`] is reused, so that reading a row allocates nothing.

/// A part of a row's bytes, or of its cells.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Span {
    pub(super) start: usize,
    pub(super) end: usize,
}

/// A value. Its type says what it means.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Cell {
    Null,
    Boolean(bool),
    /// An integer, or the days of a date since 1970.
    Integer(i64),
    Float(f32),
    Double(f64),
    /// The digits of a decimal.
    Decimal(i128),
    /// Seconds and nanoseconds: of a timestamp since 1970, of a time since midnight.
    Instant(i64, u32),
    /// Text, bytes or a UUID, in [`Row::bytes`].
    Bytes(Span),
    /// In [`Row::cells`]: the items of an array, the fields of a row, or the keys and values of a map in turns.
    Nested(Span),
}

#[derive(Debug, Default)]
pub struct Row {
    pub(super) cells: Vec<Cell>,
    pub(super) bytes: Vec<u8>,
    /// The items of the arrays and maps that are being read.
    pub(super) open: Vec<Cell>,
    pub(super) fields: Span,
}

impl Row {
    /// Returns the values in the order of the schema.
    #[inline]
    pub fn fields(&self) -> &[Cell] {
        self.cells(self.fields)
    }

    #[inline]
    pub fn cells(&self, span: Span) -> &[Cell] {
        &self.cells[span.start..span.end]
    }

    #[inline]
    pub fn bytes(&self, span: Span) -> &[u8] {
        &self.bytes[span.start..span.end]
    }

    pub fn clear(&mut self) {
        self.cells.clear();
        self.bytes.clear();
        self.open.clear();
        self.fields = Span::default();
    }

    #[inline]
    pub(super) fn store(&mut self, bytes: &[u8]) -> Cell {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(bytes);
        Cell::Bytes(Span { start, end: self.bytes.len() })
    }
}

impl Cell {
    /// Returns an instant in fractions of a second with this many digits, which must be at least those of its type.
    /// Returns `None` if 64 bits cannot hold it.
    #[inline]
    pub fn fractions(seconds: i64, nanos: u32, digits: u8) -> Option<i64> {
        let fraction = nanos / 10_u32.pow(9 - u32::from(digits));
        i64::try_from(i128::from(seconds) * i128::from(10_u32.pow(digits.into())) + i128::from(fraction)).ok()
    }
}
