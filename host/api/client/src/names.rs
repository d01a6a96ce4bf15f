//! Puts names and paths into URLs.
//!
//! Invariant: no name changes which route a request reaches.

use crate::ClientError;

/// Percent-encodes all but the characters that have no meaning anywhere in a URL.
pub(crate) fn encoded(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len());
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            encoded.push(char::from(byte));
        } else {
            encoded.push_str(&format!("%{byte:02X}"));
        }
    }
    encoded
}

/// Returns the route of a named object, such as `/secrets/NAME`.
pub(crate) fn route(collection: &str, name: &str) -> Result<String, ClientError> {
    // URLs drop these segments, also if they are encoded.
    if matches!(name, "" | "." | "..") {
        return Err(ClientError::BadName { name: name.to_owned(), reason: "a name cannot be empty, `.` or `..`" });
    }
    Ok(format!("/{collection}/{}", encoded(name)))
}

/// Returns a path in the tenant's folder as listings spell it: without leading, final or repeated slashes. The folder
/// itself has the empty path.
pub fn file_path(path: &str) -> Result<String, ClientError> {
    let parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
    if parts.iter().any(|part| matches!(*part, "." | "..")) {
        let reason = "a path on the cluster cannot contain `.` or `..` segments";
        return Err(ClientError::BadName { name: path.to_owned(), reason });
    }
    Ok(parts.join("/"))
}

/// Returns the route of a file or folder.
pub(crate) fn file_route(path: &str) -> Result<String, ClientError> {
    let path = file_path(path)?;
    Ok(path.split_terminator('/').fold("/files".to_owned(), |route, part| format!("{route}/{}", encoded(part))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_within_their_route() -> Result<(), ClientError> {
        assert_eq!(route("secrets", "../a?b#c")?, "/secrets/..%2Fa%3Fb%23c");
        assert_eq!(file_route("/a b//%2e%2e/ü\\/")?, "/files/a%20b/%252e%252e/%C3%BC%5C");
        assert_eq!(file_route("/")?, "/files");
        assert!(["", ".", ".."].iter().all(|name| route("secrets", name).is_err()));
        assert!([".", "a/..", "../tokens", "a/./b"].iter().all(|path| file_route(path).is_err()));
        Ok(())
    }
}
