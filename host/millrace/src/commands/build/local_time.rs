//! Makes the Python interpreter call the `localtime_r` of `sdk/python/native`, because the C library's ignores `TZ`.
//!
//! componentize-py binds a symbol to the first library that defines it, and always links the C library before ours. So
//! the binding is changed in its output. There, each library gets its imports as aliases of other instances' exports.
//! Our library is instantiated after the interpreter, so the new alias names its trampoline in the linker's main module.

use anyhow::{Context, Result, ensure};
use wasm_encoder::{Alias, ComponentSectionId, Encode, ExportKind};
use wasmparser::{BinaryReader, ComponentAlias, ExternalKind};

const ORIGINAL: &str = "localtime_r";
const REPLACEMENT: &str = "millrace_localtime_r";

/// The length of a component's magic number and version.
const HEADER_BYTES: usize = 8;

const UNEXPECTED: &str =
    "componentize-py has linked the runtime in an unexpected way: run `pip install componentize-py==0.25.1`";

/// Takes the output of componentize-py, and returns it with all calls of `localtime_r` redirected.
pub(super) fn redirect(component: &[u8]) -> Result<Vec<u8>> {
    let mut reader = BinaryReader::new(component, 0);
    let mut redirected = reader.read_bytes(HEADER_BYTES)?.to_vec();
    let mut aliases = Aliases::default();

    while !reader.eof() {
        let id = reader.read_u8()?;
        let section_bytes = reader.read_var_u32()?;
        let section = reader.read_bytes(section_bytes.try_into()?)?;

        redirected.push(id);
        if id == u8::from(ComponentSectionId::Alias) {
            aliases.rewrite(section)?.encode(&mut redirected);
        } else {
            section.encode(&mut redirected);
        }
    }

    ensure!(aliases.has_redirected, UNEXPECTED);
    Ok(redirected)
}

#[derive(Default)]
struct Aliases {
    /// The instance of the linker's main module, which is the one that exports the memory.
    main_instance: Option<u32>,
    has_redirected: bool,
}

impl Aliases {
    /// Returns the new content of an alias section. All indexes stay valid, since no alias is added or removed.
    fn rewrite(&mut self, section: &[u8]) -> Result<Vec<u8>> {
        let mut reader = BinaryReader::new(section, 0);
        let mut rewritten = Vec::new();
        reader.read_var_u32()?.encode(&mut rewritten);

        while !reader.eof() {
            let start = reader.current_position();
            match reader.read()? {
                ComponentAlias::CoreInstanceExport { name: ORIGINAL, .. } => {
                    let instance = self.main_instance.context(UNEXPECTED)?;
                    Alias::CoreInstanceExport { instance, kind: ExportKind::Func, name: REPLACEMENT }
                        .encode(&mut rewritten);
                    self.has_redirected = true;
                    continue;
                }
                ComponentAlias::CoreInstanceExport { kind: ExternalKind::Memory, instance_index, .. } => {
                    self.main_instance.get_or_insert(instance_index);
                }
                _ => {}
            }
            rewritten.extend_from_slice(&section[start..reader.current_position()]);
        }
        Ok(rewritten)
    }
}
