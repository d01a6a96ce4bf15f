//! The ways in which formats differ when they spell a value.

use crate::notation::Notation;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Times {
    /// `2026-01-31 08:00:00`
    Sql,
    /// `2026-01-31T08:00:00`
    Iso,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decimals {
    /// `1E+2` and `1.5`, as Java prints them without trailing zeros.
    Scientific,
    /// `100.00`
    Plain,
    /// `"100.00"`
    Quoted,
}

#[derive(Clone, Copy)]
pub struct Dialect {
    pub times: Times,
    pub decimals: Decimals,
    /// Whether integers that a double cannot hold are written as strings.
    pub quotes_big_integers: bool,
    /// Whether, as in Flink's text formats, 1.9 is the integer 1, and too large a decimal is null; and whether `yes` is true.
    pub coerces: bool,
    /// Whether a value that its type could hold only by rounding does not fit.
    pub is_exact: bool,
    /// Whether a value that does not fit its type is null. A reader clears this at an error that must not be ignored.
    pub ignores_errors: bool,
    pub requires_fields: bool,
    /// Whether an undeclared field is counted. The user of an inferred table has not chosen to leave it out.
    pub counts_new_fields: bool,
    pub omits_nulls: bool,
    /// Whether Debezium's placeholder for a value that was not sent is an error. A reader clears this at that error.
    pub refuses_placeholders: bool,
    /// Whether the host sends `{"@error":…}` for a value that does not fit its declared type.
    pub has_errors: bool,
    /// Whether a `CHAR(n)` loses the spaces with which a database has padded it.
    pub trims_char: bool,
    /// Without one, only the standard spellings are read.
    pub notation: Option<&'static Notation>,
}

impl Dialect {
    /// The host's typed rows (`docs/connect/typed-rows.md`).
    pub const TYPED: Self = Self {
        times: Times::Iso,
        decimals: Decimals::Quoted,
        quotes_big_integers: false,
        coerces: false,
        is_exact: false,
        ignores_errors: false,
        requires_fields: false,
        counts_new_fields: false,
        omits_nulls: false,
        refuses_placeholders: false,
        has_errors: false,
        trims_char: false,
        notation: None,
    };
    pub const FLINK: Self = Self { times: Times::Sql, decimals: Decimals::Scientific, coerces: true, ..Self::TYPED };
    /// Every row has all columns, so a missing one is misspelled.
    pub const POSTGRES: Self = Self { requires_fields: true, has_errors: true, ..Self::TYPED };

    /// Returns the dialect of a column, or of a field within the current one.
    #[inline]
    pub fn of_field(self, index: usize, name: &str) -> Self {
        Self { notation: self.notation.map(|notation| notation.of_field(index, name)), ..self }
    }

    /// Returns the path of the current column, for warnings. It is empty if the format has no notation.
    pub fn column(self) -> &'static str {
        self.notation.map_or("", |notation| notation.values.names.column.as_str())
    }
}
