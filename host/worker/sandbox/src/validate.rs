//! Validates a component's bytes, within limits that protect the validating process.
//!
//! Invariant: the depth of components and types is checked first. wasmparser recurses into nested types and keeps a
//! state for each open component, both without a limit.

use wasmparser::{
    BinaryReader, BinaryReaderError, ComponentType, ComponentTypeDeclaration, Parser, Payload, Validator, WasmFeatures,
};

use crate::error::ComponentError;

/// Maximum depth of components and modules in components, and of types in types. Toolchains need fewer than five levels.
pub(crate) const DEPTH_MAX: usize = 100;

/// The first bytes of the two kinds of types that declare other types: component types and instance types.
const TYPES_WITH_DECLARATIONS: [u8; 2] = [0x41, 0x42];
/// The first byte of the declaration of a type.
const TYPE_DECLARATION: u8 = 0x01;

/// Returns the features that guests may use. The rewriter (`compile/rewrite.rs`) must handle each of them: 64-bit and
/// shared memories and other page sizes would bring it new bulk instructions.
pub(crate) fn features() -> WasmFeatures {
    WasmFeatures::WASM2
        | WasmFeatures::COMPONENT_MODEL
        | WasmFeatures::TAIL_CALL
        | WasmFeatures::EXTENDED_CONST
        | WasmFeatures::MULTI_MEMORY
        | WasmFeatures::RELAXED_SIMD
        | WasmFeatures::FUNCTION_REFERENCES
        | WasmFeatures::GC
        | WasmFeatures::EXCEPTIONS
}

/// Refuses a binary that is invalid, is nested too deeply, or uses a feature that guests may not use.
pub(crate) fn validate(bytes: &[u8]) -> Result<(), ComponentError> {
    if let Some(offset) = find_too_deep(bytes).map_err(|error| invalid(bytes, &error))? {
        let message = format!("components or types are nested more than {DEPTH_MAX} levels deep");
        return Err(ComponentError::Invalid { offset, message });
    }
    Validator::new_with_features(features()).validate_all(bytes).map_err(|error| invalid(bytes, &error))?;
    Ok(())
}

/// Converts an error of wasmparser about these bytes.
pub(crate) fn invalid(bytes: &[u8], error: &BinaryReaderError) -> ComponentError {
    let message = error.message();
    let offset = error.offset();
    // A section extends beyond the end, or a number is cut off there.
    if message.contains("unexpected end") {
        return ComponentError::Truncated { length: bytes.len(), offset };
    }
    ComponentError::Invalid { offset, message: message.to_owned() }
}

/// Returns the offset of the first component, module or type that is nested too deeply.
fn find_too_deep(bytes: &[u8]) -> Result<Option<usize>, BinaryReaderError> {
    let mut depth = 0usize;
    for payload in Parser::new(0).parse_all(bytes) {
        match payload? {
            Payload::Version { range, .. } if depth == DEPTH_MAX => return Ok(Some(range.start)),
            Payload::Version { .. } => depth += 1,
            Payload::End(_) => depth = depth.saturating_sub(1),
            Payload::ComponentTypeSection(types) => {
                let range = types.range();
                let mut reader = BinaryReader::new(&bytes[range.clone()], range.start);
                for _ in 0..reader.read_var_u32()? {
                    if let Some(offset) = skip_type(&mut reader, 0)? {
                        return Ok(Some(offset));
                    }
                }
            }
            _ => {}
        }
    }
    Ok(None)
}

/// Reads past a type that is inside `depth` others. Stops at a type that is nested too deeply, and returns its offset.
fn skip_type(reader: &mut BinaryReader<'_>, depth: usize) -> Result<Option<usize>, BinaryReaderError> {
    if !TYPES_WITH_DECLARATIONS.contains(&reader.clone().read_u8()?) {
        reader.read::<ComponentType<'_>>()?;
        return Ok(None);
    }
    if depth == DEPTH_MAX {
        return Ok(Some(reader.original_position()));
    }
    reader.read_u8()?;
    for _ in 0..reader.read_var_u32()? {
        if reader.clone().read_u8()? != TYPE_DECLARATION {
            reader.read::<ComponentTypeDeclaration<'_>>()?;
            continue;
        }
        reader.read_u8()?;
        if let Some(offset) = skip_type(reader, depth + 1)? {
            return Ok(Some(offset));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use wasm_encoder::{Component, ComponentSectionId, RawSection};

    use super::*;

    fn component_of(id: ComponentSectionId, data: &[u8]) -> Vec<u8> {
        let mut component = Component::new();
        component.section(&RawSection { id: id as u8, data });
        component.finish()
    }

    fn is_too_deep(component: &[u8]) -> bool {
        validate(component).is_err_and(|error| error.to_string().contains("more than 100 levels deep"))
    }

    #[test]
    fn types_may_be_nested_up_to_the_limit() {
        for kind in TYPES_WITH_DECLARATIONS {
            let nested = |depth: usize| {
                let types = [&[1][..], &[kind, 1, TYPE_DECLARATION].repeat(depth - 1), &[kind, 0]].concat();
                component_of(ComponentSectionId::Type, &types)
            };
            assert_eq!(validate(&nested(DEPTH_MAX)), Ok(()));
            assert!(is_too_deep(&nested(DEPTH_MAX + 1)));
            // This one would overflow wasmparser's stack.
            assert!(is_too_deep(&nested(1_000_000)));
        }
    }

    #[test]
    fn components_may_be_nested_up_to_the_limit() {
        let nested = |depth: usize| {
            (1..depth).fold(Component::new().finish(), |inner, _| component_of(ComponentSectionId::Component, &inner))
        };
        assert_eq!(validate(&nested(DEPTH_MAX)), Ok(()));
        assert!(is_too_deep(&nested(DEPTH_MAX + 1)));
    }
}
