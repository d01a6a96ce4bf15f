//! Turns the output of a compiler into a component that a cluster can run.
//!
//! A core module needs a description of its WIT world. If its SDK has embedded none, the world is inferred from the
//! module's exports. A component with the world `language` of `sdk/core/wit` is composed with the core (`sdk/core`).

use anyhow::{Context, Result, ensure};
use wasi_preview1_component_adapter_provider::{
    WASI_SNAPSHOT_PREVIEW1_ADAPTER_NAME, WASI_SNAPSHOT_PREVIEW1_REACTOR_ADAPTER,
};
use wasm_compose::composer::ComponentComposer;
use wasm_compose::config::Config;
use wasmparser::{Parser, Payload};
use wit_component::{ComponentEncoder, DecodedWasm, StringEncoding, embed_component_metadata};
use wit_parser::Resolve;

/// The compiled module of `sdk/core`; empty if it was not built, for example because no toolchain was found.
const CORE: &[u8] = include_bytes!(env!("MILLRACE_CORE"));
const CORE_WORLD: &str = "package millrace:core;
world core {
  import millrace:app/files@0.4.0;
  import millrace:functions/functions@0.1.0;
}";
const FUNCTIONS_WIT: &str = include_str!("../../../../../sdk/core/wit/functions.wit");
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

/// Returns the core's bytes. A component that was composed with a different core is out of date.
pub(super) const fn core() -> &'static [u8] {
    CORE
}

/// Turns compiled code into a component that a cluster can run.
pub(super) fn finish(compiled: Vec<u8>) -> Result<Vec<u8>> {
    join(componentize(compiled)?)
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
        "the core module cannot be turned into a component: build it with a Millrace SDK, or for the contract of \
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

/// Composes a component with the core if it exports user functions. Returns any other component unchanged.
fn join(component: Vec<u8>) -> Result<Vec<u8>> {
    if !has_functions(&component)? {
        return Ok(component);
    }
    ensure!(
        !CORE.is_empty(),
        "this binary was built without the core for other languages: build Millrace where `rustup target add \
         wasm32-unknown-unknown` has been run, and without MILLRACE_WITHOUT_CORE"
    );
    let folder = tempfile::tempdir()?;
    let core = folder.path().join("core.wasm");
    let functions = folder.path().join("functions.wasm");
    std::fs::write(&core, core_component()?)?;
    std::fs::write(&functions, component)?;
    let config = Config { dir: folder.path().to_owned(), definitions: vec![functions], ..Config::default() };
    ComponentComposer::new(&core, &config)
        .compose()
        .context("the component is incompatible with the core: build it with this Millrace's SDK")
}

fn has_functions(component: &[u8]) -> Result<bool> {
    let DecodedWasm::Component(resolve, world) = wit_component::decode(component)? else { return Ok(false) };
    let mut exports = resolve.worlds[world].exports.keys();
    Ok(exports.any(|key| resolve.name_world_key(key).starts_with(FUNCTIONS)))
}

fn core_component() -> Result<Vec<u8>> {
    let mut module = CORE.to_vec();
    embed(&mut module, &[CONTRACT_WIT, FUNCTIONS_WIT, CORE_WORLD], "core")?;
    ComponentEncoder::default().validate(true).module(&module)?.encode()
}
