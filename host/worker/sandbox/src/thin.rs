//! Thin components, which have files but no code.
//!
//! The leader binds one to a runtime by inserting a section with that runtime's digest. The component's own digest then
//! identifies both its code and its files, as it does for any other component.

use millrace_types::Digest;

use crate::files::code_length;

const COMPONENT_HEADER: &[u8] = b"\0asm\x0d\0\x01\0";

/// The start of a custom section of 51 bytes, with a name of 18 bytes. The runtime's digest completes it.
const RUNTIME_SECTION: &[u8] = b"\0\x33\x12millrace-runtime-1";

/// Returns whether a component is thin, whether or not it is bound to a runtime.
pub fn is_thin(component: &[u8]) -> bool {
    let (code, files) = component.split_at(code_length(component));
    (code == COMPONENT_HEADER && !files.is_empty()) || bound_runtime(component).is_some()
}

/// Returns the digest of the runtime that a thin component is bound to.
pub fn bound_runtime(component: &[u8]) -> Option<Digest> {
    let (code, files) = component.split_at(code_length(component));
    if files.is_empty() {
        return None;
    }

    let digest = code.strip_prefix(COMPONENT_HEADER)?.strip_prefix(RUNTIME_SECTION)?;
    Some(Digest::from_bytes(digest.try_into().ok()?))
}

/// Returns a thin component that has the files of `component` and is bound to `runtime`.
pub fn bind_runtime(component: &[u8], runtime: Digest) -> Vec<u8> {
    replace_code(component, &[COMPONENT_HEADER, RUNTIME_SECTION, runtime.as_bytes().as_slice()].concat())
}

/// Returns a component with the files of `component` and the code of `code`, whose own files are dropped.
pub fn replace_code(component: &[u8], code: &[u8]) -> Vec<u8> {
    [&code[..code_length(code)], &component[code_length(component)..]].concat()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::files::add_files;

    #[test]
    fn binding_changes_only_the_runtime() {
        let [first, second] = [1, 2].map(|byte| Digest::from_bytes([byte; 32]));
        let mut unbound = COMPONENT_HEADER.to_vec();
        add_files(&mut unbound, &BTreeMap::from([("app.py".to_owned(), b"pass".to_vec())])).unwrap();
        let bound = bind_runtime(&unbound, first);

        assert!(is_thin(&unbound) && is_thin(&bound) && !is_thin(COMPONENT_HEADER));
        assert_eq!(bound_runtime(&unbound), None);
        assert_eq!(bound_runtime(&bound), Some(first));
        assert_eq!(bind_runtime(&bound, second), bind_runtime(&unbound, second));
        assert_eq!(replace_code(&bound, &unbound), unbound);
    }
}
