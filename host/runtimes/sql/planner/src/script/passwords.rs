//! Keeps passwords out of the catalog, which every viewer can read and every backup has.

use sql_syntax::{Position, Result, string_literals};

const SECRET_WORDS: [&str; 9] =
    ["password", "secret", "token", "credential", "jaas", "authorization", "api-key", "apikey", "user-info"];
/// Options with those words that name something, and hold nothing.
const HARMLESS_ENDINGS: [&str; 5] = ["url", "uri", "secrets", "source", "class"];
const REFERENCE: &str = "${secret:";

/// Returns whether a value has a password within a URL.
fn has_password(value: &str) -> bool {
    let is_literal = |rest: &str| !rest.is_empty() && !rest.trim_start_matches(['"', '\'']).starts_with(REFERENCE);
    let login = value.split_once("://").and_then(|(_, rest)| rest.split('/').next()?.rsplit_once('@'));
    let in_login = login.and_then(|(login, _)| login.split_once(':')).filter(|(user, _)| !user.ends_with("${secret"));
    let lower = value.to_ascii_lowercase();
    let mut parameters =
        ["password=", "token=", "secret=", "key="].into_iter().flat_map(|name| lower.split(name).skip(1));
    in_login.is_some_and(|(_, password)| is_literal(password)) || (value.contains("://") && parameters.any(is_literal))
}

/// Checks each `'key' = 'value'` of a statement, also in hints.
pub(super) fn check(at: Position, statement: &str) -> Result<()> {
    let literals: Vec<_> = string_literals(statement).collect();
    for ((_, key), (offset, value)) in literals.iter().zip(literals.iter().skip(1)) {
        let is_option =
            statement[..*offset].trim_end().strip_suffix('=').is_some_and(|it| it.trim_end().ends_with('\''));
        let lower = key.to_ascii_lowercase();
        let is_secret = SECRET_WORDS.iter().any(|word| lower.contains(word))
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
