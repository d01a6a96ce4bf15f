//! Bindings generated from `sdk/wit`. The `application` world also covers components without a builder, which lack only
//! the `program` export.
#![allow(clippy::pedantic, reason = "generated")]

wasmtime::component::bindgen!({
    path: "../../../sdk/wit",
    world: "application",
    imports: {
        "millrace:app/host.emit": async | trappable,
        "millrace:app/host.get": async | trappable,
        "millrace:app/host.scan": async | trappable,
        "millrace:app/host.put": async | trappable,
        "millrace:app/host.set-timers": async | trappable,
        default: trappable,
    },
    exports: { default: async },
});

/// An extra interface that interpreters import. It belongs to no world of the contract.
pub mod files {
    wasmtime::component::bindgen!({
        path: "../../../sdk/wit",
        inline: "package millrace:host; world files { import millrace:app/files@0.4.0; }",
        world: "millrace:host/files",
        imports: { default: trappable },
    });
}

/// The contract of connectors.
pub mod connectors {
    wasmtime::component::bindgen!({
        path: "../../../sdk/wit/connector",
        world: "connectors",
        imports: { default: async | trappable },
        exports: { default: async },
        with: { "millrace:connector/outside.connection": crate::connector_host::Connection },
    });
}

/// The optional exports. A component may have any of them, so each is looked up alone.
pub mod diagnostics {
    wasmtime::component::bindgen!({
        path: "../../../sdk/wit/diagnostics",
        world: "diagnostics",
        exports: { default: async },
    });
}

/// The import of the program adapter.
pub mod programs {
    wasmtime::component::bindgen!({
        path: "../../../sdk/wit/program",
        world: "adapter",
        imports: { default: async | trappable },
    });
}

/// The interface of the PostgreSQL query engine.
pub mod postgres {
    wasmtime::component::bindgen!({
        path: "../../runtimes/postgres-query/wit",
        world: "query",
        imports: { default: async | trappable },
        exports: { default: async },
    });
}
