//! The rules for the names, values and size of a job's environment variables.

use std::collections::BTreeMap;

use millrace_connector_api::secret_text::SecretText;

/// Limits on the number of variables, and on the total size of their names and values.
const VARIABLES_MAX: usize = 1_000;
const VARIABLES_BYTES_MAX: usize = 128 * 1024;

const NAME_BYTES_MAX: usize = 256;

/// Tells a WASI program how it is called.
const RESERVED_NAME: &str = "MILLRACE_PROTOCOL";

/// Checks variables. The error repeats no value, since it may be a password.
pub(crate) fn check(variables: &BTreeMap<String, String>) -> Result<(), String> {
    let count = variables.len();
    let bytes: usize = variables.iter().map(|(name, value)| name.len() + value.len()).sum();
    if count > VARIABLES_MAX || bytes > VARIABLES_BYTES_MAX {
        return Err(format!(
            "the job has {count} environment variables of {bytes} bytes, but the limit is {VARIABLES_MAX} variables \
             and {VARIABLES_BYTES_MAX} bytes in total: put long values into a file"
        ));
    }

    for (name, value) in variables {
        if let Err(why) = check_variable(name, value) {
            let shown: String = name.chars().take_while(|sign| *sign != '=').take(NAME_BYTES_MAX).collect();
            return Err(format!("the environment variable {shown:?} is invalid: {why}"));
        }
    }
    Ok(())
}

fn check_variable(name: &str, value: &str) -> Result<(), String> {
    let is_forbidden = |sign: char| sign == '=' || sign.is_whitespace() || sign.is_control();
    if name.is_empty() || name.len() > NAME_BYTES_MAX || name.contains(is_forbidden) {
        return Err(format!("a name must have 1 to {NAME_BYTES_MAX} bytes, without '=', spaces or control characters"));
    }
    if name == RESERVED_NAME {
        return Err("Millrace sets it, so choose another name".to_owned());
    }
    if value.contains('\0') {
        return Err("a value cannot contain a NUL byte, so use an encoding such as Base64".to_owned());
    }
    SecretText::parse(value).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checked(name: &str, value: &str) -> Result<(), String> {
        check(&BTreeMap::from([(name.to_owned(), value.to_owned())]))
    }

    #[test]
    fn a_value_may_be_any_text() {
        for value in ["", "a=b\n\"ä\"", "$HOME ${HOME}", "Bearer ${secret:token}"] {
            assert_eq!(checked("app.setting-1", value), Ok(()));
        }
    }

    #[test]
    fn an_invalid_variable_is_rejected_without_its_value() {
        let long = "x".repeat(VARIABLES_BYTES_MAX);
        for (name, value, expected) in [
            ("", "hunter2", "a name must"),
            ("A=hunter2", "", "a name must"),
            ("A\0", "hunter2", "a name must"),
            (&long[..=NAME_BYTES_MAX], "hunter2", "a name must"),
            (RESERVED_NAME, "2", "Millrace sets it"),
            ("A", "hunter2\0", "NUL"),
            ("A", "hunter2${secret:a", "closing brace"),
            ("A", long.as_str(), "the limit is"),
        ] {
            let error = checked(name, value).unwrap_err();
            assert!(error.contains(expected) && !error.contains("hunter2"), "{error}");
        }
    }
}
