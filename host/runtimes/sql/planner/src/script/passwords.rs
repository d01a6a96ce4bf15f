//! Keeps passwords out of the catalog, which every viewer can read and every backup has.

use sql_syntax::{Position, Result, string_literals};

/// An option whose key contains one of these holds a credential.
const SECRET_WORDS: [&str; 9] =
    ["password", "secret", "token", "credential", "jaas", "authorization", "api-key", "apikey", "user-info"];
/// Exceptions: a key such as `token-url` only says where to find a credential.
const HARMLESS_ENDINGS: [&str; 5] = ["url", "uri", "secrets", "source", "class"];
const REFERENCE: &str = "${secret:";

/// Returns whether a value is a URL with a literal password, in its user information or in a parameter.
fn has_password(value: &str) -> bool {
    let Some((_, after_scheme)) = value.split_once("://") else { return false };
    let is_literal = |rest: &str| !rest.is_empty() && !rest.trim_start_matches(['"', '\'']).starts_with(REFERENCE);

    // The colon inside `${secret:NAME}` does not start a password.
    let authority = after_scheme.split('/').next().unwrap_or_default();
    if let Some((login, _)) = authority.rsplit_once('@')
        && let Some((user, password)) = login.split_once(':')
        && !user.ends_with("${secret")
        && is_literal(password)
    {
        return true;
    }

    let lower = value.to_ascii_lowercase();
    ["password=", "token=", "secret=", "key="].iter().any(|parameter| lower.split(parameter).skip(1).any(is_literal))
}

/// Checks each `'key' = 'value'` of a statement, also in hints.
pub(super) fn check(at: Position, statement: &str) -> Result<()> {
    let literals: Vec<_> = string_literals(statement).collect();
    for ((_, key), (offset, value)) in literals.iter().zip(literals.iter().skip(1)) {
        let before_equals = statement[..*offset].trim_end().strip_suffix('=');
        let is_option = before_equals.is_some_and(|text| text.trim_end().ends_with('\''));

        let lower = key.to_ascii_lowercase();
        // In the format options of a column, such a word belongs to the column's name.
        let is_about_column = ["csv.fields.", "json.fields."].iter().any(|part| lower.contains(part));
        let is_secret = !is_about_column
            && SECRET_WORDS.iter().any(|word| lower.contains(word))
            && !HARMLESS_ENDINGS.iter().any(|ending| lower.ends_with(ending));
        if is_option && (has_password(value) || (is_secret && !value.contains(REFERENCE))) {
            return at.fail(format!(
                "the catalog does not store passwords; set the option '{key}' to ${{secret:NAME}}, and store the \
                 value with `millrace secret set NAME`"
            ));
        }
    }
    Ok(())
}
