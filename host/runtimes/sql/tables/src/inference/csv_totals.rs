//! Finds the rows of a CSV file that seem to sum up others. A query would count their amounts twice.

use millrace_formats::json::shown;
use millrace_formats::sample::SampledFile;

const LABELS: [&str; 7] = ["total", "totals", "subtotal", "grand total", "sum", "summe", "gesamt"];

/// Follows the rows of one file.
#[derive(Default)]
pub struct Totals {
    /// The first value of the first row that is labelled as a total.
    label: Option<String>,
    /// The sum of each column's plain numbers.
    sums: Vec<Sum>,
    /// Whether the latest row has no first value, and a number that is or could be the sum of those above it.
    ends_with_sum: bool,
    /// Whether any row has had no first value.
    has_unnamed_row: bool,
}

#[derive(Default, Clone)]
struct Sum {
    value: f64,
    terms: usize,
}

impl Sum {
    fn equals(&self, number: f64) -> bool {
        /// Allows for rounding to cents.
        const TOLERANCE: f64 = 0.005;
        self.terms > 1 && number != 0.0 && (self.value - number).abs() < TOLERANCE
    }
}

impl Totals {
    pub fn add(&mut self, row: &[String]) {
        let Some(first) = row.iter().find(|value| !value.is_empty()) else { return };
        self.check_label(first);
        self.has_unnamed_row |= row[0].is_empty();

        self.ends_with_sum = false;
        self.sums.resize(self.sums.len().max(row.len()), Sum::default());
        for (sum, value) in self.sums.iter_mut().zip(row) {
            let Ok(number) = value.parse::<f64>() else { continue };
            self.ends_with_sum |= row[0].is_empty() && sum.equals(number);
            sum.value += number;
            sum.terms += 1;
        }
    }

    /// Adds a row from the end of a file whose middle has not been read, so that the sums are unknown.
    pub fn add_after_gap(&mut self, row: &[String]) {
        let Some(first) = row.iter().find(|value| !value.is_empty()) else { return };
        self.check_label(first);

        let is_first_unnamed_row = row[0].is_empty() && !self.has_unnamed_row;
        self.ends_with_sum = is_first_unnamed_row && row.iter().any(|value| value.parse::<f64>().is_ok());
        self.has_unnamed_row |= row[0].is_empty();
    }

    fn check_label(&mut self, value: &str) {
        let is_label = LABELS.iter().any(|label| label.eq_ignore_ascii_case(value.trim_end_matches(':')));
        if is_label && self.label.is_none() {
            self.label = Some(value.to_owned());
        }
    }

    pub fn warning(&self, file: &SampledFile) -> Option<String> {
        let path = &file.path;
        let Some(label) = &self.label else {
            return self.ends_with_sum.then(|| {
                format!(
                    "the last line of \"{path}\" is read as a row, but could be a total; if so, leave it out with WHERE"
                )
            });
        };

        let mut warning = format!(
            "a line of \"{path}\" has the label {}, and is read as a row; if it sums up others, leave it out with WHERE",
            shown(label)
        );
        if let Some(prefix) = file.text.lines().chain(file.ending.lines()).find_map(|line| prefix_of(line, label)) {
            warning += &format!(", or set 'csv.skip-prefix' = '{prefix}'");
        }
        Some(warning)
    }
}

/// If a line's first value is `label`, returns the line up to the delimiter or quote after it. A shorter prefix would
/// also match a longer value, such as `Total Recall`.
fn prefix_of<'a>(line: &'a str, label: &str) -> Option<&'a str> {
    const SIGNS: [char; 4] = [',', ';', '|', '"'];

    let rest = line.trim_start_matches(SIGNS).strip_prefix(label)?.strip_prefix(SIGNS)?;
    Some(&line[..line.len() - rest.len()])
}
