//! Reads the `WITH` clause.
//!
//! Invariant: an option that nobody has asked for is refused. So a connector asks for all its options, for reading and for
//! writing, whatever the statement does with the table.

use std::cell::RefCell;
use std::str::FromStr;

use millrace_formats::json::shown;
use sql_scalar::suggestion;

use crate::table::{Table, TableError};
use crate::units;

/// Options and their names before Flink 1.11, which Nexmark still uses.
const OLD_NAMES: [(&str, &str); 4] = [
    ("connector", "connector.type"),
    ("path", "connector.path"),
    ("format", "format.type"),
    ("csv.field-delimiter", "format.field-delimiter"),
];

pub struct Options<'a> {
    pub table: &'a Table,
    asked: RefCell<Vec<String>>,
}

impl<'a> Options<'a> {
    pub fn new(table: &'a Table) -> Self {
        Self { table, asked: RefCell::new(vec!["connector".to_owned()]) }
    }

    pub fn text(&self, key: &str) -> Option<&'a str> {
        self.asked.borrow_mut().push(key.to_owned());
        let given = self.table.options.iter().find(|(name, _)| name == key).map(|(_, value)| value.as_str());
        given.or_else(|| self.text(OLD_NAMES.iter().find(|(name, _)| *name == key)?.1))
    }

    pub fn required(&self, key: &str) -> Result<&'a str, TableError> {
        self.text(key).ok_or_else(|| self.missing(key))
    }

    pub fn missing(&self, key: &str) -> TableError {
        let message = format!("the table `{}` needs the option '{key}'", self.table.name);
        match suggestion(key, self.unasked()) {
            Some(similar) => TableError::at(similar, format!("{message}; is '{similar}' misspelled?")),
            None => TableError { subject: None, message },
        }
    }

    pub fn invalid(&self, key: &str, expected: &str) -> TableError {
        TableError::at(
            key,
            format!("the option '{key}' is {}, but has to be {expected}", shown(self.text(key).unwrap_or(""))),
        )
    }

    pub fn parsed<T>(
        &self,
        key: &str,
        expected: &str,
        parse: impl FnOnce(&'a str) -> Option<T>,
    ) -> Result<Option<T>, TableError> {
        self.text(key).map(|text| parse(text).ok_or_else(|| self.invalid(key, expected))).transpose()
    }

    pub fn number<T: FromStr>(&self, key: &str) -> Result<Option<T>, TableError> {
        self.parsed(key, "a number in the option's valid range", |text| text.trim().parse().ok())
    }

    pub fn flag(&self, key: &str) -> Result<Option<bool>, TableError> {
        Ok(self.choice(key, &["true", "false"])?.map(|word| word == "true"))
    }

    pub fn is_on(&self, key: &str) -> Result<bool, TableError> {
        Ok(self.flag(key)? == Some(true))
    }

    pub fn duration_ms(&self, key: &str) -> Result<Option<u64>, TableError> {
        self.parsed(key, "a duration such as '10 s'", |text| units::duration_ms(text).ok())
    }

    /// Returns one of `words`, which may be given in any letter case.
    pub fn choice(&self, key: &str, words: &[&'static str]) -> Result<Option<&'static str>, TableError> {
        let Some(given) = self.text(key) else { return Ok(None) };
        words.iter().find(|word| word.eq_ignore_ascii_case(given)).map(|word| Some(*word)).ok_or_else(|| {
            let lead = if words.len() > 1 { "one of " } else { "" };
            self.invalid(key, &format!("{lead}'{}'{}", words.join("', '"), did_you_mean(given, words)))
        })
    }

    /// Returns the items of a list, which Flink separates by semicolons.
    pub fn list(&self, key: &str) -> Option<Vec<&'a str>> {
        self.text(key).map(|text| text.split(';').map(str::trim).filter(|item| !item.is_empty()).collect())
    }

    /// Returns the options with a prefix, without that prefix.
    pub fn below(&self, prefix: &str) -> Vec<(&'a str, &'a str)> {
        self.table.options.iter().filter_map(|(key, _)| Some((key.strip_prefix(prefix)?, self.text(key)?))).collect()
    }

    /// Accepts options that have no effect here. `docs/sql/tables.md` lists them.
    pub fn ignore(&self, keys: &[&str]) {
        self.asked.borrow_mut().extend(keys.iter().map(|key| (*key).to_owned()));
    }

    pub fn refuse(&self, key: &str, reason: &str) -> Result<(), TableError> {
        self.text(key).map_or(Ok(()), |_| Err(TableError::at(key, format!("the option '{key}' {reason}"))))
    }

    fn unasked(&self) -> Vec<&'a str> {
        let asked = self.asked.borrow();
        self.table.options.iter().filter(|(key, _)| !asked.contains(key)).map(|(key, _)| key.as_str()).collect()
    }

    pub fn finish(&self) -> Result<(), TableError> {
        let Some(&key) = self.unasked().first() else { return Ok(()) };
        let connector = self.text("connector").unwrap_or_default();
        let asked = self.asked.borrow();
        let suffix = format!(".{key}");
        let with_prefix = asked.iter().map(String::as_str).find(|known| known.ends_with(&suffix));
        let hint = match with_prefix.or_else(|| suggestion(key, asked.iter().map(String::as_str))) {
            Some(known) => format!("did you mean '{known}'?"),
            None => "docs/sql/tables.md lists the options".to_owned(),
        };
        Err(TableError::at(key, format!("this '{connector}' table has no option {}; {hint}", shown(key))))
    }
}

/// Returns the end of an error about an unknown name.
pub fn did_you_mean(given: &str, known: &[&str]) -> String {
    suggestion(given, known.iter().copied()).map_or_else(String::new, |name| format!("; did you mean '{name}'?"))
}
