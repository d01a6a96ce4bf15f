//! Texts of which a part is secret, such as `Bearer ${secret:token}`.

use std::collections::BTreeMap;

use serde::de::{self, Deserialize, Deserializer};
use serde_json::Value;

use crate::ConnectorError;
use crate::secrets::{PLACEHOLDER, SecretName, Secrets};

/// The value of an option that may refer to secrets: a text with `${secret:NAME}` in it, or `{ secret = "NAME" }`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecretText(Vec<Part>);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Part {
    Text(String),
    Secret(SecretName),
}

impl SecretText {
    /// Parses a text. The error does not repeat it.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut parts = Vec::new();
        let mut rest = text;
        while let Some((before, after)) = rest.split_once(PLACEHOLDER) {
            let (name, after) = after.split_once('}').ok_or("the closing brace of ${secret:NAME} is missing")?;
            parts.extend([Part::Text(before.to_owned()), Part::Secret(SecretName::new(name)?)]);
            rest = after;
        }
        parts.push(Part::Text(rest.to_owned()));
        parts.retain(|part| !matches!(part, Part::Text(text) if text.is_empty()));
        Ok(Self(parts))
    }

    pub fn has_secret(&self) -> bool {
        self.0.iter().any(|part| matches!(part, Part::Secret(_)))
    }

    /// Returns whether the text is a secret, or `USER:` and a secret.
    pub fn hides_password(&self) -> bool {
        let shows_password = |part: &Part| match part {
            Part::Text(text) => text.split_once(':').is_some_and(|(_, password)| !password.is_empty()),
            Part::Secret(_) => false,
        };
        matches!(self.0.last(), Some(Part::Secret(_))) && !self.0.iter().any(shows_password)
    }

    /// Returns the names of its secrets.
    pub fn secrets(&self) -> impl Iterator<Item = &SecretName> {
        self.0.iter().filter_map(|part| if let Part::Secret(name) = part { Some(name) } else { None })
    }

    /// Returns the text without its secrets.
    pub fn public_part(&self) -> String {
        self.0.iter().map(|part| if let Part::Text(text) = part { text.as_str() } else { "" }).collect()
    }

    /// Returns the pieces of the text, with these values for its secrets. Other secrets are left out.
    pub fn pieces<'a>(&'a self, values: &'a BTreeMap<SecretName, String>) -> impl Iterator<Item = &'a str> {
        self.0.iter().filter_map(|part| match part {
            Part::Text(text) => Some(text.as_str()),
            Part::Secret(name) => values.get(name).map(String::as_str),
        })
    }

    /// Returns the text with the current values of its secrets.
    pub async fn read(&self, secrets: &Secrets) -> Result<String, ConnectorError> {
        let mut whole = String::new();
        for part in &self.0 {
            match part {
                Part::Text(text) => whole.push_str(text),
                Part::Secret(name) => whole.push_str(&secrets.get(name).await?),
            }
        }
        Ok(whole)
    }
}

impl From<SecretName> for SecretText {
    fn from(name: SecretName) -> Self {
        Self(vec![Part::Secret(name)])
    }
}

impl From<String> for SecretText {
    /// Takes a text literally.
    fn from(text: String) -> Self {
        Self(vec![Part::Text(text)])
    }
}

crate::describe_option!(SecretText, "text, in which `${secret:NAME}` stands for a secret");

impl<'de> Deserialize<'de> for SecretText {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = match Value::deserialize(deserializer)? {
            Value::String(text) => Self::parse(&text),
            table @ Value::Object(_) => SecretName::of_option(&table).map(Self::from),
            _ => Err("expected a quoted string or { secret = \"NAME\" }".to_owned()),
        };
        text.map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn secrets_are_filled_in_once() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("a"), "${secret:b}\n").unwrap();
        std::fs::write(folder.path().join("b"), "2").unwrap();
        let text = SecretText::parse("$x ${secret:a}:${secret:b}!").unwrap();
        assert_eq!(text.read(&Secrets::new(Some(folder.path().to_owned()))).await.unwrap(), "$x ${secret:b}:2!");
        for wrong in ["${secret:a", "${secret:}", "${secret:../a}"] {
            assert!(SecretText::parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_password_in_the_text_is_noticed() {
        let hides = |text| SecretText::parse(text).unwrap().hides_password();
        assert!(["${secret:a}", "ali:${secret:a}", "${secret:a}:${secret:b}"].into_iter().all(hides));
        assert!(!["ali:open", "${secret:a}:open", "ali:open${secret:a}", ""].into_iter().any(hides));
    }
}
