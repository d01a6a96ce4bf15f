//! Inspects a component's bytes: validation, imports and exports. Compiles and runs nothing.

use wasmparser::{BinaryReaderError, ComponentExternalKind, Encoding, Parser, Payload};

use crate::error::ComponentError;
use crate::files::code_length;
use crate::validate::{DEPTH_MAX, invalid, validate};

/// Names of the contract's interfaces, up to the version.
const PROGRAM: &str = "millrace:app/program@";
const OPERATOR: &str = "millrace:app/operator@";
const CONTRACT: &str = "millrace:app/";
const OUTSIDE: &str = "millrace:connector/outside@0.1.";
const PROCESS: &str = "millrace:program/process@0.1.0";
const POSTGRES_ENGINE: &str = "millrace:postgres/engine@0.1.0";
const POSTGRES_STORAGE: &str = "millrace:postgres/storage@0.1.0";
/// The packages of WASI 0.2.
const WASI_PACKAGES: [&str; 7] = ["cli", "clocks", "filesystem", "http", "io", "random", "sockets"];

/// Maximum number of a component's imports, and of its exports.
const NAMES_MAX: usize = 1_000;

/// Limits of a component.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InspectLimits {
    /// Maximum size of the code. Attached files do not count.
    pub component_bytes_max: u64,
}

impl Default for InspectLimits {
    fn default() -> Self {
        Self { component_bytes_max: 64 * 1024 * 1024 }
    }
}

/// The imports and exports of a component.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ComponentInfo {
    /// Whether it has a builder.
    pub exports_program: bool,
    /// Whether it has operators. Only the PostgreSQL query engine is accepted without any.
    pub exports_operator: bool,
    pub imports: Vec<String>,
    pub exports: Vec<String>,
}

/// Validates a component and checks what it imports and exports. Validation can take a hundred times the component's
/// size in memory, so a server leaves it to the compile child.
///
/// # Errors
/// If the component is refused, with the reason.
pub fn inspect_component(bytes: &[u8], limits: &InspectLimits) -> Result<ComponentInfo, ComponentError> {
    let info = describe_component(bytes, limits)?;
    validate(bytes)?;
    Ok(info)
}

/// Checks what a component imports and exports, with little memory and without recursion. Does not validate it.
pub(crate) fn describe_component(bytes: &[u8], limits: &InspectLimits) -> Result<ComponentInfo, ComponentError> {
    check_size(bytes, limits)?;
    check_header(bytes)?;
    let names = top_level_names(bytes)?;
    names.imports.iter().try_for_each(|name| check_import(name))?;
    names.exports.iter().try_for_each(|name| check_version(name))?;
    let exports = |prefix: &str| names.exports.iter().any(|name| name.starts_with(prefix));
    if !exports(OPERATOR) && !exports(POSTGRES_ENGINE) {
        return Err(ComponentError::NoOperator);
    }
    Ok(ComponentInfo {
        exports_program: exports(PROGRAM),
        exports_operator: exports(OPERATOR),
        imports: names.imports,
        exports: names.exports,
    })
}

pub(crate) fn check_size(bytes: &[u8], limits: &InspectLimits) -> Result<(), ComponentError> {
    let length = code_length(bytes) as u64;
    if length > limits.component_bytes_max {
        return Err(ComponentError::TooLarge { bytes: length, limit: limits.component_bytes_max });
    }
    Ok(())
}

pub(crate) fn check_header(bytes: &[u8]) -> Result<(), ComponentError> {
    const MAGIC: &[u8] = b"\0asm";
    let magic = &bytes[..bytes.len().min(MAGIC.len())];
    if !MAGIC.starts_with(magic) || magic.is_empty() {
        return Err(ComponentError::NotWasm);
    }
    if bytes.len() < 8 {
        return Err(ComponentError::Truncated { length: bytes.len(), offset: bytes.len() });
    }
    if Parser::is_core_wasm(bytes) {
        return Err(ComponentError::CoreModule);
    }
    Ok(())
}

pub(crate) struct Names {
    pub imports: Vec<String>,
    pub exports: Vec<String>,
}

/// Returns the imports and exports of the outermost component. Inner components and modules need no check, since they
/// reach the host only through the outermost component.
pub(crate) fn top_level_names(bytes: &[u8]) -> Result<Names, ComponentError> {
    let unreadable = |error: BinaryReaderError| invalid(bytes, &error);
    let beyond = |offset: usize, message: String| Err(ComponentError::Invalid { offset, message });
    let too_many = |offset| beyond(offset, format!("it has more than {NAMES_MAX} imports or exports"));
    let mut names = Names { imports: Vec::new(), exports: Vec::new() };
    let mut depth = 0usize;
    for payload in Parser::new(0).parse_all(bytes) {
        match payload.map_err(unreadable)? {
            Payload::Version { range, .. } if depth == DEPTH_MAX => {
                return beyond(range.start, format!("components are nested more than {DEPTH_MAX} levels deep"));
            }
            Payload::Version { encoding: Encoding::Module | Encoding::Component, .. } => depth += 1,
            Payload::End(_) => depth = depth.saturating_sub(1),
            Payload::ComponentImportSection(imports) if depth == 1 => {
                if names.imports.len() + imports.count() as usize > NAMES_MAX {
                    return too_many(imports.range().start);
                }
                for import in imports {
                    names.imports.push(import.map_err(unreadable)?.name.name.to_owned());
                }
            }
            Payload::ComponentExportSection(exports) if depth == 1 => {
                if names.exports.len() + exports.count() as usize > NAMES_MAX {
                    return too_many(exports.range().start);
                }
                for export in exports {
                    let export = export.map_err(unreadable)?;
                    if export.kind == ComponentExternalKind::Instance {
                        names.exports.push(export.name.name.to_owned());
                    }
                }
            }
            _ => {}
        }
    }
    Ok(names)
}

fn check_import(name: &str) -> Result<(), ComponentError> {
    check_version(name)?;
    let known = if name.starts_with(CONTRACT) {
        ["host@", "graph@", "files@"].iter().any(|interface| name[CONTRACT.len()..].starts_with(interface))
    } else {
        is_wasi_02(name) || name.starts_with(OUTSIDE) || name == PROCESS || name == POSTGRES_STORAGE
    };
    if known { Ok(()) } else { Err(ComponentError::ForeignImport { name: name.to_owned() }) }
}

fn is_wasi_02(name: &str) -> bool {
    let Some((package, rest)) = name.strip_prefix("wasi:").and_then(|name| name.split_once('/')) else { return false };
    let Some((_, version)) = rest.split_once('@') else { return false };
    WASI_PACKAGES.contains(&package) && version.starts_with("0.2.")
}

/// Refuses names of another version of the contract.
fn check_version(name: &str) -> Result<(), ComponentError> {
    let Some(interface) = name.strip_prefix(CONTRACT) else { return Ok(()) };
    let version = interface.split_once('@').map_or("", |(_, version)| version);
    if version.starts_with("0.4.") { Ok(()) } else { Err(ComponentError::UnknownVersion { name: name.to_owned() }) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn imports_are_known_by_package_and_version() {
        for good in ["millrace:app/host@0.4.0", "millrace:app/graph@0.4.7", "wasi:io/streams@0.2.6"] {
            assert_eq!(check_import(good), Ok(()), "{good}");
        }
        for bad in ["wasi:io/streams@0.3.0", "wasi:nn/tensor@0.2.0", "wasi:io", "acme:db/sql@1.0.0", "host", ""] {
            assert_eq!(check_import(bad), Err(ComponentError::ForeignImport { name: bad.to_owned() }), "{bad}");
        }
        let newer = "millrace:app/host@0.5.0".to_owned();
        assert_eq!(check_import(&newer), Err(ComponentError::UnknownVersion { name: newer.clone() }));
        assert!(matches!(check_import("millrace:app/secret@0.4.0"), Err(ComponentError::ForeignImport { .. })));
    }

    #[test]
    fn attached_files_do_not_count_as_code() {
        let mut component = b"\0asm\x0d\0\x01\0".to_vec();
        crate::files::add_files(&mut component, &[("model".to_owned(), vec![0; 100])].into()).unwrap();
        assert_eq!(check_size(&component, &InspectLimits { component_bytes_max: 8 }), Ok(()));
    }

    #[test]
    fn what_is_no_component_is_told_apart() {
        let inspect = |bytes: &[u8]| inspect_component(bytes, &InspectLimits::default());
        assert_eq!(inspect(b""), Err(ComponentError::NotWasm));
        assert_eq!(inspect(b"PK\x03\x04"), Err(ComponentError::NotWasm));
        assert_eq!(inspect(b"\0as"), Err(ComponentError::Truncated { length: 3, offset: 3 }));
        assert_eq!(inspect(b"\0asm\x01\0\0\0"), Err(ComponentError::CoreModule));
        assert_eq!(inspect(b"\0asm\x0d\0\x01\0"), Err(ComponentError::NoOperator));
        let limits = InspectLimits { component_bytes_max: 3 };
        assert_eq!(inspect_component(b"\0asm", &limits), Err(ComponentError::TooLarge { bytes: 4, limit: 3 }));
    }
}
