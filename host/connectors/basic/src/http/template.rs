//! URLs with placeholders: `{}` is the record, `{name}` a field of it.

use millrace_connector_net::http_client::escaped;

use super::record::Record;
use millrace_connector_api::Origin;

/// Maximum length of a URL, in bytes. Most servers reject longer URLs.
const URL_BYTES_MAX: usize = 8 * 1024;

#[derive(Debug, Clone, PartialEq, Eq)]
enum Part {
    Text(String),
    Record,
    Field(String),
}

/// A URL with placeholders.
#[derive(Debug, Clone)]
pub struct UrlTemplate {
    text: String,
    origin: Origin,
    parts: Vec<Part>,
}

impl UrlTemplate {
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.len() > URL_BYTES_MAX {
            return Err(format!("it has {} bytes, but the limit is {URL_BYTES_MAX}", text.len()));
        }
        let (origin, mut rest) = Origin::split(text)?;
        if rest.contains('#') {
            return Err("it must not have a fragment (#...)".to_owned());
        }
        let mut parts = Vec::new();
        while let Some(brace) = rest.find(['{', '}']) {
            let (before, placeholder) = rest.split_at(brace);
            parts.push(Part::Text(before.to_owned()));
            let name = placeholder.strip_prefix('{').and_then(|after| after.split_once('}'));
            let (name, after) = name.filter(|(name, _)| !name.contains('{')).ok_or("it has an unmatched brace")?;
            parts.push(if name.is_empty() { Part::Record } else { Part::Field(name.to_owned()) });
            rest = after;
        }
        parts.push(Part::Text(rest.to_owned()));
        let template = Self { text: text.to_owned(), origin, parts };
        match template.fill(|_| Ok("x".to_owned())) {
            Ok(url) if url.parse::<http::Uri>().is_ok() => Ok(template),
            _ => Err("it contains characters that are not allowed in a URL".to_owned()),
        }
    }

    /// Returns the origin of all requests, which does not depend on the records.
    pub fn origin(&self) -> &Origin {
        &self.origin
    }

    /// Returns the URL with its placeholders unfilled. Messages use this form, because the values may be confidential.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Returns the names of the fields in placeholders.
    pub fn fields(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| match part {
            Part::Field(name) => Some(name.as_str()),
            Part::Text(_) | Part::Record => None,
        })
    }

    fn fill<'a>(&'a self, value: impl Fn(&'a Part) -> Result<String, String>) -> Result<String, String> {
        let mut url = self.origin.to_string();
        let path = url.len();
        for part in &self.parts {
            match part {
                Part::Text(text) => url.push_str(text),
                Part::Record | Part::Field(_) => url.push_str(&escaped(&value(part)?)),
            }
        }
        if !url[path..].starts_with('/') {
            url.insert(path, '/');
        }
        if url.len() > URL_BYTES_MAX {
            return Err(format!("its URL has {} bytes, but the limit is {URL_BYTES_MAX}", url.len()));
        }
        Ok(url)
    }

    /// Returns the URL for a record.
    pub fn url(&self, record: &Record<'_>) -> Result<http::Uri, String> {
        let url = self.fill(|part| match part {
            Part::Field(name) => record.field(name),
            Part::Record | Part::Text(_) => record.text(),
        })?;
        url.parse().map_err(|_| "its URL is malformed".to_owned())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::super::record::RecordFormat;
    use super::*;

    fn filled(template: &str, format: RecordFormat, payload: &[u8]) -> Result<String, String> {
        let template = UrlTemplate::parse(template).unwrap();
        let record = Record::parse(format, payload, true)?;
        template.url(&record).map(|url| url.to_string())
    }

    #[test]
    fn what_is_filled_in_stays_a_value() {
        for (template, payload, url) in [
            ("http://a:1/x/{}", "a b/ä?&#@", "http://a:1/x/a%20b%2F%C3%A4%3F%26%23%40"),
            ("http://a:1/{}", "../x", "http://a:1/..%2Fx"),
            ("http://a?q={}", "1", "http://a/?q=1"),
            ("http://A", "1", "http://a/"),
        ] {
            assert_eq!(filled(template, RecordFormat::Raw, payload.as_bytes()).unwrap(), url);
        }
        let json = br#"{"id": 7, "name": "a&b", "deep": {}}"#;
        let url = filled("http://a/{id}?n={name}", RecordFormat::Json, json).unwrap();
        assert_eq!(url, "http://a/7?n=a%26b");
        for field in ["deep", "none"] {
            let refused = filled(&format!("http://a/{{{field}}}"), RecordFormat::Json, json).unwrap_err();
            assert!(refused.contains(field), "{refused}");
        }
        assert!(filled("http://a/{}", RecordFormat::Raw, &[b'x'; URL_BYTES_MAX]).unwrap_err().contains("bytes"));
        assert!(filled("http://a/{}", RecordFormat::Raw, b"\xff").unwrap_err().contains("UTF-8"));
    }

    #[test]
    fn a_template_that_can_never_be_a_url_is_refused() {
        for template in [
            "http://a/{",
            "http://a/}",
            "http://a/{a{b}",
            "http://a/x y",
            "http://a/#x",
            "/x",
            "http://{}",
            "http://a:1{}",
        ] {
            assert!(UrlTemplate::parse(template).is_err(), "{template}");
        }
    }
}
