//! The kind of a Wasm binary, from its first eight bytes.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Preamble {
    Component,
    CoreModule,
    /// An unknown version or layer, or a truncated header.
    Other,
}

/// A component without sections. With files added it is a thin component, for which the cluster supplies the code.
pub const EMPTY_COMPONENT: &[u8] = b"\0asm\x0d\0\x01\0";

const MAGIC: &[u8; 4] = b"\0asm";

/// The layer of components; core modules have layer 0.
const COMPONENT_LAYER: u16 = 1;

impl Preamble {
    /// Returns the kind of a binary; `None`: it is not Wasm.
    pub(super) fn of(bytes: &[u8]) -> Option<Self> {
        let rest = bytes.strip_prefix(MAGIC)?;
        let Some(&[v0, v1, l0, l1]) = rest.first_chunk::<4>() else { return Some(Self::Other) };
        Some(match (u16::from_le_bytes([v0, v1]), u16::from_le_bytes([l0, l1])) {
            (_, COMPONENT_LAYER) => Self::Component,
            (1, 0) => Self::CoreModule,
            _ => Self::Other,
        })
    }
}
