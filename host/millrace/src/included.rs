//! The components that `build.rs` compiles from `host/runtimes/modules` and `host/runtimes/sql`.

use std::sync::LazyLock;

use bytes::Bytes;
use millrace_storage::digest_of;
use millrace_types::Digest;
use wit_component::{ComponentEncoder, StringEncoding, embed_component_metadata};
use wit_parser::Resolve;

/// A component with its digest, or the reason why this binary lacks it.
pub(crate) type Component = Result<(Digest, Bytes), String>;

/// The modules are empty in the demo's binary.
const MODULE: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/connectors.wasm"));
const POSTGRES_MODULE: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/postgres.wasm"));
const PROGRAMS_MODULE: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/programs.wasm"));
const SQL_MODULE: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/sql.wasm"));

const CONTRACT_WIT: &str = include_str!("../../../sdk/wit/millrace.wit");
const DIAGNOSTICS_WIT: &str = include_str!("../../../sdk/wit/diagnostics/diagnostics.wit");
const POSTGRES_WIT: &str = include_str!("../../runtimes/postgres-query/wit/query.wit");
const PROCESS_WIT: &str = include_str!("../../../sdk/wit/program/process.wit");

/// What the program adapter imports and exports besides the interfaces of the Rust SDK.
const PROGRAMS_WIT: &str = "package millrace:programs;
world programs {
  import millrace:program/process@0.1.0;
  export millrace:diagnostics/stored-state@0.1.0;
}";

/// What the SQL runtime imports besides the interfaces of the Rust SDK.
const SQL_WIT: &str = "package millrace:sql; world sql { import millrace:app/files@0.4.0; }";

/// For contributors: the path of a compiled module of `host/runtimes/sql`, which is used instead of the embedded one.
const SQL_RUNTIME: &str = "MILLRACE_SQL_RUNTIME";

/// Returns the connectors that run as guest code and their digest, or why there are none.
pub(crate) fn connectors() -> Component {
    static COMPONENT: LazyLock<Component> = LazyLock::new(|| {
        if MODULE.is_empty() {
            return Err(lacks("the connectors webhook, mqtt and nats"));
        }
        component(MODULE)
    });
    COMPONENT.clone()
}

/// Returns the component that answers PostgreSQL's dialect and its digest, or why there is none.
pub(crate) fn postgres() -> Component {
    static COMPONENT: LazyLock<Component> = LazyLock::new(|| {
        if POSTGRES_MODULE.is_empty() {
            return Err(lacks("the PostgreSQL port"));
        }
        with_world(POSTGRES_MODULE.to_vec(), POSTGRES_WIT)
    });
    COMPONENT.clone()
}

/// Returns the component that makes operators of WASI programs and its digest, or why there is none.
pub(crate) fn program_adapter() -> Component {
    static COMPONENT: LazyLock<Component> = LazyLock::new(|| {
        if PROGRAMS_MODULE.is_empty() {
            return Err(lacks("support for WASI programs"));
        }
        with_world(PROGRAMS_MODULE.to_vec(), PROGRAMS_WIT)
    });
    COMPONENT.clone()
}

pub(crate) fn lacks(what: &str) -> String {
    format!("this binary was built for the demo, without {what}: run `just install` to get a complete binary")
}

/// Returns the SQL runtime and its digest, or why there is none.
pub(crate) fn sql() -> Component {
    static COMPONENT: LazyLock<Component> = LazyLock::new(|| {
        if let Some(path) = std::env::var_os(SQL_RUNTIME) {
            let unreadable = |error| format!("{SQL_RUNTIME}: cannot read {}: {error}", path.display());
            return with_world(std::fs::read(&path).map_err(unreadable)?, SQL_WIT);
        }
        if SQL_MODULE.is_empty() {
            return Err(lacks("SQL"));
        }
        with_world(SQL_MODULE.to_vec(), SQL_WIT)
    });
    COMPONENT.clone()
}

/// Returns the component of a module that also has the imports and exports of a further world.
fn with_world(mut module: Vec<u8>, world: &str) -> Component {
    let mut describe = || {
        let mut resolve = Resolve::default();
        for package in [CONTRACT_WIT, DIAGNOSTICS_WIT, PROCESS_WIT] {
            resolve.push_str("package.wit", package)?;
        }
        let package = resolve.push_str("world.wit", world)?;
        embed_component_metadata(&mut module, &resolve, resolve.select_world(&[package], None)?, StringEncoding::UTF8)
    };
    describe().map_err(|error| format!("{error:#}"))?;
    component(&module)
}

fn component(module: &[u8]) -> Component {
    let component = ComponentEncoder::default().module(module).and_then(|mut encoder| encoder.encode());
    component.map(|bytes| (digest_of(&bytes), bytes.into())).map_err(|error| format!("{error:#}"))
}

#[cfg(test)]
mod tests {
    /// Each cluster compiles the runtime, and each bundle of a SQL project contains it.
    #[test]
    fn the_sql_runtime_is_at_most_6_mb() -> Result<(), String> {
        let (_, runtime) = super::sql()?;
        assert!(runtime.len() <= 6_000_000, "it has {} bytes", runtime.len());
        Ok(())
    }
}
