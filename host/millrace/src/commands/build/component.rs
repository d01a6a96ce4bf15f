//! Turns the output of a compiler into a component that a cluster can run.
//!
//! A core module needs a description of its WIT world. If its SDK has embedded none, the world is inferred from the
//! module's exports. A component with the world `language` of `sdk/core/wit` is composed with the bridge (`sdk/core`), and
//! with the services (`sdk/services`) if it imports them.

use anyhow::{Context, Result, ensure};
use wasi_preview1_component_adapter_provider::{
    WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME, WASI_SNAPSHOT_PREVIEW1_REACTOR_ADAPTER,
};
use wasm_compose::composer::ComponentComposer;
use wasm_compose::config::{Config, Dependency};
use wasmparser::{Parser, Payload};
use wit_component::{ComponentEncoder, DecodedWasm, StringEncoding, embed_component_metadata};
use wit_parser::Resolve;

/// The compiled modules of `sdk/core` and `sdk/services`; empty in the demo's binary.
const CORE: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/core.wasm"));
const SERVICES: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/services.wasm"));
const WORLDS: &str = "package millrace:core;
world core {
  import millrace:app/files@0.4.0;
  import millrace:functions/functions@0.1.0;
  export millrace:diagnostics/stored-state@0.1.0;
}
world core-of-runtime {
  include core;
  export millrace:diagnostics/loads-with-environment@0.1.0;
}
world services {
  export millrace:functions/services@0.1.0;
}";
const FUNCTIONS_WIT: &str = include_str!("../../../../../sdk/core/wit/functions.wit");
const DIAGNOSTICS_WIT: &str = include_str!("../../../../../sdk/wit/diagnostics/diagnostics.wit");
const CONTRACT_WIT: &str = include_str!("../../../../../sdk/wit/millrace.wit");

/// The interface that exports user functions, without its version.
const FUNCTIONS: &str = "millrace:functions/functions@";
/// Maps an export to its world, for modules that implement the contract themselves. The larger world comes first.
const CONTRACT: [(&str, &str); 2] = [("millrace:app/program@", "application"), ("millrace:app/operator@", "operators")];

/// The first bytes of a core module. In a component, version and layer differ.
const CORE_MODULE: [u8; 8] = [0, b'a', b's', b'm', 1, 0, 0, 0];
/// Prefix of the names of debugging sections.
const DEBUGGING: &str = ".debug";
/// Prefix of the names of sections that describe a world.
const DESCRIPTION: &str = "component-type";

/// Returns the modules that are composed with a language. A component that was composed with others is out of date.
pub(super) const fn shared_modules() -> [&'static [u8]; 2] {
    [CORE, SERVICES]
}

/// Turns compiled code into a component that a cluster can run.
pub(super) fn finish(compiled: Vec<u8>) -> Result<Vec<u8>> {
    join(componentize(compiled)?, "core")
}

/// Like [`finish`], for the Python or JavaScript runtime. These load an application with the job's environment.
pub(super) fn finish_runtime(compiled: Vec<u8>) -> Result<Vec<u8>> {
    join(componentize(compiled)?, "core-of-runtime")
}

/// Turns a core module into a component. Returns a component unchanged.
fn componentize(mut bytes: Vec<u8>) -> Result<Vec<u8>> {
    if !bytes.starts_with(&CORE_MODULE) {
        return Ok(bytes);
    }
    bytes = without_debugging(&bytes)?;
    describe(&mut bytes)?;
    let encoder = ComponentEncoder::default().validate(true).module(&bytes).and_then(|encoder| {
        encoder.adapter(WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME, WASI_SNAPSHOT_PREVIEW1_REACTOR_ADAPTER)
    });
    encoder.and_then(|mut encoder| encoder.encode()).context(
        "the core module cannot be turned into a component: build it with a Millrace SDK, or against the interface in \
         sdk/wit/millrace.wit",
    )
}

/// Removes the debugging sections of a module. Function names are kept, because backtraces of traps show them.
fn without_debugging(module: &[u8]) -> Result<Vec<u8>> {
    let mut end = CORE_MODULE.len();
    let mut kept = module[..end].to_vec();
    for payload in Parser::new(0).parse_all(module) {
        let payload = payload?;
        let Some((_, section)) = payload.as_section() else { continue };
        if !matches!(&payload, Payload::CustomSection(custom) if custom.name().starts_with(DEBUGGING)) {
            kept.extend_from_slice(&module[end..section.end]);
        }
        end = section.end;
    }
    Ok(kept)
}

/// Infers the module's world from its exports and embeds a description, unless the module has a description already.
fn describe(module: &mut Vec<u8>) -> Result<()> {
    let mut exports = Vec::new();
    for payload in Parser::new(0).parse_all(module) {
        match payload? {
            Payload::CustomSection(section) if section.name().starts_with(DESCRIPTION) => return Ok(()),
            Payload::ExportSection(section) => {
                for export in section {
                    exports.push(export?.name.to_owned());
                }
            }
            _ => {}
        }
    }
    let has = |interface: &str| exports.iter().any(|name| name.starts_with(interface));
    let (text, world) = if has(FUNCTIONS) {
        (FUNCTIONS_WIT, "language")
    } else if let Some((_, world)) = CONTRACT.into_iter().find(|(interface, _)| has(interface)) {
        (CONTRACT_WIT, world)
    } else {
        return Ok(());
    };
    embed(module, &[text], world)
}

/// Embeds a description of `world` in a module. The last of `packages` must define that world.
fn embed(module: &mut Vec<u8>, packages: &[&str], world: &str) -> Result<()> {
    let mut resolve = Resolve::default();
    let mut last = None;
    for text in packages {
        last = Some(resolve.push_str("package.wit", text)?);
    }
    let world = resolve.select_world(&last.into_iter().collect::<Vec<_>>(), Some(world))?;
    embed_component_metadata(module, &resolve, world, StringEncoding::UTF8)
}

/// Composes a component with the bridge if it exports user functions. Returns any other component unchanged.
///
/// `bridge_world` is one of [`WORLDS`], and decides what the result exports.
fn join(component: Vec<u8>, bridge_world: &str) -> Result<Vec<u8>> {
    let DecodedWasm::Component(resolve, world) = wit_component::decode(&component)? else { return Ok(component) };
    let world = &resolve.worlds[world];
    if !world.exports.keys().any(|key| resolve.name_world_key(key).starts_with(FUNCTIONS)) {
        return Ok(component);
    }
    ensure!(!CORE.is_empty() && !SERVICES.is_empty(), crate::included::lacks("support for languages other than Rust"));
    let folder = tempfile::tempdir()?;
    let core = folder.path().join("core.wasm");
    let functions = folder.path().join("functions.wasm");
    let services = folder.path().join("services.wasm");
    std::fs::write(&core, shared_component(CORE, bridge_world)?)?;
    std::fs::write(&functions, component)?;
    std::fs::write(&services, shared_component(SERVICES, "services")?)?;
    // The composer leaves out a dependency that nothing imports.
    let dependencies = [("functions", functions), ("services", services)]
        .map(|(interface, path)| (format!("millrace:functions/{interface}@0.1.0"), Dependency { path }));
    let config = Config { dir: folder.path().to_owned(), dependencies: dependencies.into(), ..Config::default() };
    ComponentComposer::new(&core, &config)
        .compose()
        .context("the component is incompatible with this version's SDK bridge: run `millrace update-sdk` and rebuild")
}

fn shared_component(module: &[u8], world: &str) -> Result<Vec<u8>> {
    let mut module = module.to_vec();
    embed(&mut module, &[CONTRACT_WIT, DIAGNOSTICS_WIT, FUNCTIONS_WIT, WORLDS], world)?;
    ComponentEncoder::default().validate(true).module(&module)?.encode()
}
