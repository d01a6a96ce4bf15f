//! The text of a failure: the cause first, then the record, the location, the stack and the remedy on their own lines.
//!
//! The dashboard splits this text again, in `web-ui/src/format/failure.ts`.

use std::fmt;

use crate::failure::{Failure, FailureKind};

const PYTHON_TRACEBACK: &str = "Traceback (most recent call last):\n";

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (message, location) = split_location(self);

        write!(f, "{}: ", self.kind.code())?;
        if let Some(exception) = python_exception(message) {
            writeln!(f, "{exception}")?;
        }
        f.write_str(message.trim_end())?;

        if let Some(location) = location {
            write!(f, "\nLocation: {location}")?;
        }
        for frame in &self.backtrace {
            write!(f, "\n\tat {frame}")?;
        }
        if let Some(remedy) = &self.remedy {
            write!(f, "{}{remedy}", Self::BEFORE_REMEDY)?;
        }
        Ok(())
    }
}

/// Separates the message of an operator's failure from its location.
///
/// The sandbox and the SDKs prefix a guest's error with the call, the operator and the row. Stored failures and released
/// bundles have these prefixes too, so they are moved here rather than where they are written.
fn split_location(failure: &Failure) -> (&str, Option<String>) {
    let mut message = failure.message.as_str();
    let Some(operator) = failure.operator.as_deref() else { return (message, None) };
    let mut location = vec![format!("operator \"{operator}\"")];

    if failure.kind != FailureKind::Connector
        && let Some((call, rest)) = split_prefix(message, "`", "`: ")
        && call.chars().all(|c| c.is_ascii_lowercase() || c == '-')
    {
        location.push(format!("call `{call}`"));
        message = rest;
    }

    // The host knows only the operator that it called. The SDK knows which operator of the chain failed.
    if let Some((chained, rest)) = split_prefix(message, "operator '", "': ") {
        if chained != operator {
            location[0] = format!("operator \"{chained}\" (chained to \"{operator}\")");
        }
        message = rest;
    }

    if let Some((row, rest)) = split_prefix(message, "record ", " of a batch: ")
        && row.parse::<u32>().is_ok()
    {
        location.push(format!("record {row} of a batch"));
        message = rest;
    }

    (message, Some(location.join(", ")))
}

/// If the first line begins with `open`, a value and `close`, returns that value and the remaining text.
fn split_prefix<'a>(text: &'a str, open: &str, close: &str) -> Option<(&'a str, &'a str)> {
    let (value, rest) = text.strip_prefix(open)?.split_once(close)?;
    if value.contains('\n') { None } else { Some((value, rest)) }
}

/// Returns the exception of a Python traceback, which Python prints after the indented frames.
fn python_exception(message: &str) -> Option<&str> {
    let last_traceback = message.strip_prefix(PYTHON_TRACEBACK)?.rsplit(PYTHON_TRACEBACK).next()?;
    last_traceback.lines().find(|line| !line.is_empty() && !line.starts_with(' '))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn guest_error(message: &str) -> Failure {
        Failure::new(FailureKind::GuestError, message).in_operator("parse")
    }

    #[test]
    fn the_cause_comes_first_and_each_detail_has_its_own_line() {
        let failure = guest_error("`process`: operator 'parse': record 3 of a batch: not a number\nThe record: x")
            .with_backtrace(vec!["app.wasm!parse".to_owned()])
            .with_remedy("fix the record");
        let expected = [
            "MR-GUEST-ERROR: not a number",
            "The record: x",
            "Location: operator \"parse\", call `process`, record 3 of a batch",
            "\tat app.wasm!parse",
            "What to do: fix the record",
        ];
        assert_eq!(failure.to_string(), expected.join("\n"));
    }

    #[test]
    fn the_location_names_the_chained_operator_that_failed() {
        let text = guest_error("operator 'sum': overflow").to_string();
        assert_eq!(text, "MR-GUEST-ERROR: overflow\nLocation: operator \"sum\" (chained to \"parse\")");
    }

    #[test]
    fn text_that_only_resembles_a_location_stays_in_the_message() {
        for message in ["`a + b`: overflow", "record 17 is bad", "operator 'x' failed\nThe record: {'a': 1}"] {
            let expected = format!("MR-GUEST-ERROR: {message}\nLocation: operator \"parse\"");
            assert_eq!(guest_error(message).to_string(), expected);
        }
    }

    #[test]
    fn a_failure_without_an_operator_has_no_location() {
        assert_eq!(Failure::new(FailureKind::NoResources, "no slots").to_string(), "MR-NO-RESOURCES: no slots");
    }

    #[test]
    fn a_python_failure_leads_with_its_exception() {
        let traceback = format!("{PYTHON_TRACEBACK}  File \"app.py\", line 3\nKeyError: 'id'\nThe record: 1");
        let text = guest_error(&format!("`process`: {traceback}")).to_string();
        assert!(text.starts_with(&format!("MR-GUEST-ERROR: KeyError: 'id'\n{traceback}\n")), "{text}");
    }
}
