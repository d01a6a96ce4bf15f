//! Reads `sasl.jaas.config`: `MODULE required NAME="VALUE" …;`.
//!
//! Errors repeat no part of the text. If a quote is misplaced, any part may be the password.

use crate::sasl_names::{CLIENT_ID, CLIENT_SECRET, ENDPOINT, EXTENSIONS, PASSWORD, SCOPE, USERNAME};

const FORM: &str = "write MODULE required NAME=\"VALUE\" …;";

/// A login module with its options.
pub struct Jaas {
    /// The value of `sasl.mechanism`, if the module has only one.
    pub mechanism: Option<&'static str>,
    /// The options, under the names of the properties that mean the same.
    pub properties: Vec<(&'static str, String)>,
}

pub fn parse(text: &str) -> Result<Jaas, String> {
    let (module, rest) = word(text);
    // Flink and others move Kafka's classes to packages of their own.
    let mechanism = match module.rsplit('.').next() {
        Some("PlainLoginModule") => Some("PLAIN"),
        Some("ScramLoginModule") => None,
        Some("OAuthBearerLoginModule") => Some("OAUTHBEARER"),
        _ => return Err("the module has to be PlainLoginModule, ScramLoginModule or OAuthBearerLoginModule".to_owned()),
    };
    let (flag, mut rest) = word(rest);
    if !["required", "requisite", "sufficient", "optional"].iter().any(|known| known.eq_ignore_ascii_case(flag)) {
        return Err(FORM.to_owned());
    }
    let mut properties = Vec::new();
    let mut extensions = Vec::new();
    while !matches!(rest.trim(), "" | ";") {
        let (name, after) = rest.split_once('=').ok_or(FORM)?;
        let (value, after) = value(after.trim_start()).ok_or(FORM)?;
        rest = after;
        match name.trim() {
            "username" => properties.push((USERNAME, value)),
            "password" => properties.push((PASSWORD, value)),
            "clientId" | "oauth.client.id" => properties.push((CLIENT_ID, value)),
            "clientSecret" | "oauth.client.secret" => properties.push((CLIENT_SECRET, value)),
            "scope" | "oauth.scope" => properties.push((SCOPE, value)),
            "oauth.token.endpoint.uri" => properties.push((ENDPOINT, value)),
            "oauth.logical.cluster" => extensions.push(format!("logicalCluster={value}")),
            "oauth.identity.pool.id" => extensions.push(format!("identityPoolId={value}")),
            // This is for Kerberos, and the other modules ignore it in Java too.
            "serviceName" => {}
            other => {
                let name = other.strip_prefix("extension_").ok_or(
                    "it has an option other than username, password, clientId, clientSecret, scope and extension_NAME",
                )?;
                extensions.push(format!("{name}={}", value.replace(',', "\\,")));
            }
        }
    }
    if !extensions.is_empty() {
        properties.push((EXTENSIONS, extensions.join(",")));
    }
    Ok(Jaas { mechanism, properties })
}

/// Splits off the first word.
fn word(text: &str) -> (&str, &str) {
    let text = text.trim_start();
    text.split_at(text.find(|char: char| char.is_whitespace() || char == ';').unwrap_or(text.len()))
}

/// Splits off a value, which may be in quotes.
fn value(text: &str) -> Option<(String, &str)> {
    // Flink's documentation of SQL has a backslash before each quote.
    let Some(quote) = ["\"", "'", "\\\""].into_iter().find(|quote| text.starts_with(quote)) else {
        let (value, rest) = word(text);
        return Some((value.to_owned(), rest));
    };
    let mut value = String::new();
    let mut chars = text[quote.len()..].chars();
    loop {
        if let Some(rest) = chars.as_str().strip_prefix(quote) {
            return Some((value, rest));
        }
        value.push(match chars.next()? {
            '\\' => chars.next()?,
            other => other,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_may_have_any_quotes() {
        for options in [r#"username="a b" password="p\"=;q";"#, "\n username='a b'\n password = 'p\"=;q' ; "] {
            let jaas = parse(&format!("x.ScramLoginModule required {options}")).unwrap();
            assert_eq!(jaas.properties, [(USERNAME, "a b".to_owned()), (PASSWORD, "p\"=;q".to_owned())]);
        }
        let jaas = parse(r#"PlainLoginModule Required username=a password=\"b\""#).unwrap();
        assert_eq!(jaas.properties, [(USERNAME, "a".to_owned()), (PASSWORD, "b".to_owned())]);
    }

    #[test]
    fn an_error_repeats_nothing() {
        for text in [
            "hunter2",
            "PlainLoginModule hunter2;",
            "PlainLoginModule required password=\"hunter2",
            "PlainLoginModule required password=\"a\"hunter2=b\";",
            "com.sun.security.auth.module.Krb5LoginModule required keyTab=hunter2;",
        ] {
            assert!(!parse(text).err().unwrap().contains("hunter2"), "{text}");
        }
    }
}
