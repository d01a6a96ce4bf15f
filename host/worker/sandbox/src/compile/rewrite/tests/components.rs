//! Whole components: which ones are refused, and that no module in the others escapes the rewriter.

use wasm_encoder::{Component, ComponentSectionId, CustomSection, RawSection, Section};
use wasmparser::{KnownCustom, Name, Parser, Payload};
use wasmtime::component::Linker;

use super::{ENGINE, store};
use crate::compile::rewrite::functions::PIECE_BYTES;
use crate::compile::rewrite::{module, rewrite};

const PIECES: i32 = 16;

/// Returns a module that fills its second memory when it starts. It has no name section.
fn filling_module() -> Vec<u8> {
    let fill = format!("(memory.fill 1 (i32.const 0) (i32.const 1) (i32.const {}))", PIECES * PIECE_BYTES);
    wat::parse_str(format!("(module (memory 0) (memory {PIECES}) (func {fill}) (start 0))")).unwrap()
}

/// Returns a component that instantiates a module or a component.
fn instantiating(binary: &[u8]) -> Vec<u8> {
    let (id, instances) = if Parser::is_core_wasm(binary) {
        (ComponentSectionId::CoreModule, ComponentSectionId::CoreInstance)
    } else {
        (ComponentSectionId::Component, ComponentSectionId::Instance)
    };
    let mut component = Component::new();
    component.section(&RawSection { id: id as u8, data: binary });
    // One instance, of index 0 and without arguments.
    component.section(&RawSection { id: instances as u8, data: &[1, 0, 0, 0] });
    component.finish()
}

/// Returns whether the fill of [`filling_module`] runs in pieces, once the component around it is rewritten.
fn fills_in_pieces(component: &[u8]) -> bool {
    let component = wasmtime::component::Component::new(&ENGINE, rewrite(component).unwrap()).unwrap();
    let mut store = store(u32::MAX);
    Linker::new(&ENGINE).instantiate(&mut store, &component).unwrap();
    store.data().passed >= PIECES.cast_unsigned()
}

#[test]
fn a_module_in_nested_components_is_rewritten() {
    assert!(fills_in_pieces(&instantiating(&instantiating(&instantiating(&filling_module())))));
}

#[test]
fn a_module_with_a_malformed_name_section_is_rewritten() {
    let malformed: [&[u8]; 5] = [
        &[1],
        &[1, 0],
        &[1, 100, 0],
        &[1, 5, 0xff, 0xff, 0xff, 0xff, 0x0f],
        &[1, 6, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff],
    ];
    for data in malformed {
        let mut module = filling_module();
        CustomSection { name: "name".into(), data: data.into() }.append_to(&mut module);
        assert!(fills_in_pieces(&instantiating(&module)), "{data:?}");
    }
}

#[test]
fn a_component_that_cannot_be_rewritten_is_refused() {
    let fill = "(memory.fill (i32.const 0) (i32.const 0) (i32.const 0))";
    for (module, reason) in [
        ("(memory i64 1)".to_owned(), "memory64"),
        ("(table i64 1 funcref)".to_owned(), "memory64"),
        ("(memory 1 1 shared)".to_owned(), "threads"),
        ("(memory 1 (pagesize 1))".to_owned(), "page size"),
        ("(func try catch_all end)".to_owned(), "legacy"),
        // The rewriter would add this function and this local.
        (format!("(memory 1) (func {fill} (call 1 (i32.const 0) (i32.const 0) (i32.const 0)))"), "unknown function"),
        (format!("(memory 1) (func {fill} (drop (local.get 0)))"), "unknown local"),
    ] {
        let component = instantiating(&wat::parse_str(format!("(module {module})")).unwrap());
        let error = rewrite(&component).unwrap_err().to_string();
        assert!(error.contains(reason), "{module}: {error}");
    }
    let component = instantiating(&filling_module());
    assert!(rewrite(&component[..component.len() - 1]).is_err());
    assert!(rewrite(b"no component").is_err());
}

#[test]
fn functions_keep_their_names_and_added_ones_get_one() {
    let module = r#"(module (import "" "" (func $imported)) (memory 1) (func $own (param i32)
        (memory.fill (local.get 0) (local.get 0) (local.get 0)) (memory.copy (local.get 0) (local.get 0) (local.get 0))))"#;
    let rewritten = module::rewrite(&wat::parse_str(module).unwrap()).unwrap();
    let mut names = Vec::new();
    for payload in Parser::new(0).parse_all(&rewritten) {
        if let Payload::CustomSection(section) = payload.unwrap()
            && let KnownCustom::Name(mut subsections) = section.as_known()
            && let Some(Ok(Name::Function(functions))) = subsections.next()
        {
            names.extend(functions.into_iter().map(Result::unwrap).map(|naming| (naming.index, naming.name)));
        }
    }
    assert_eq!(names, [(0, "imported"), (1, "own"), (2, "memory.fill"), (3, "memory.copy")]);
}

#[test]
fn a_module_with_an_empty_code_section_stays_valid() {
    // A memory of one page, and a code section without functions.
    super::compile_both(b"\0asm\x01\0\0\0\x05\x03\x01\0\x01\x0a\x01\0");
}
