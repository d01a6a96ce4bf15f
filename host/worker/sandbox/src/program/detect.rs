//! Tells WASI programs from guests that implement Millrace's own interfaces.

use wasmparser::{BinaryReaderError, ExternalKind, Parser, Payload};

use crate::inspect::top_level_names;

/// The export of a `wasi:cli` component, without its version.
pub(super) const RUN_INTERFACE: &str = "wasi:cli/run@";

pub(super) const MILLRACE_PREFIX: &str = "millrace:";

/// Returns whether these bytes are a core module or a `wasi:cli` component that uses no Millrace SDK. Does not validate them.
pub fn is_program(bytes: &[u8]) -> bool {
    if Parser::is_core_wasm(bytes) {
        // The compiler explains best what is wrong with a damaged module.
        return is_plain_module(bytes).unwrap_or(true);
    }

    let Ok(names) = top_level_names(bytes) else { return false };
    let exports = |prefix: &str| names.exports.iter().any(|name| name.starts_with(prefix));
    exports(RUN_INTERFACE) && !exports(MILLRACE_PREFIX)
}

fn is_plain_module(module: &[u8]) -> Result<bool, BinaryReaderError> {
    let mut is_callable = false;

    for payload in Parser::new(0).parse_all(module) {
        match payload? {
            Payload::ExportSection(exports) => {
                for export in exports {
                    let export = export?;
                    if export.name.contains(MILLRACE_PREFIX) {
                        return Ok(false);
                    }
                    is_callable |= export.kind == ExternalKind::Func;
                }
            }
            Payload::StartSection { .. } => is_callable = true,
            Payload::CodeSectionStart { .. } => break,
            _ => {}
        }
    }
    Ok(is_callable)
}
