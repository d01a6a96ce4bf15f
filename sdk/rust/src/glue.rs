//! The component's side of the ABI: exports call the instance, and imports call the host.
//!
//! A component has one program and, once it is opened, one instance. The host calls one function at a time, so both are
//! in a cell that is borrowed during a call.

#[cfg(feature = "allocator")]
mod allocator;
mod connectors;
pub(crate) mod convert;
mod diagnostics;
mod exports;
mod imports;

#[cfg(not(feature = "generate-bindings"))]
#[allow(unsafe_code, missing_docs, clippy::all, reason = "generated code of the component ABI")]
#[rustfmt::skip]
pub mod bindings;

/// The code that `scripts/bindings` writes to `glue/bindings.rs`.
#[cfg(feature = "generate-bindings")]
#[allow(unsafe_code, missing_docs, clippy::all, reason = "generated code of the component ABI")]
pub mod bindings {
    wit_bindgen::generate!({
        path: ["../wit", "../wit/connector", "../wit/diagnostics"],
        inline: "package millrace:sdk;
            world application {
                include millrace:app/application@0.4.0;
                include millrace:connector/connectors@0.1.0;
                export millrace:diagnostics/caches@0.1.0;
                export millrace:diagnostics/description@0.1.0;
                export millrace:diagnostics/failures@0.1.0;
            }",
        world: "millrace:sdk/application",
        generate_all,
        pub_export_macro: true,
        export_macro_name: "export",
    });
}

pub use bindings::export;
pub use exports::{Builder, Exports};
