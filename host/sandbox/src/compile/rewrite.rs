//! Rewrites the functions of a component before it is compiled: [`copies`] makes memory copies cheap and interruptible,
//! and [`control`] makes loops and branches cheaper. The compiler validates the result, so the sandbox does not depend
//! on this code.
//!
//! Invariants:
//! - Guests see no difference, except that copying zero bytes from or to an address outside of memory does not trap.
//! - A binary that cannot be parsed stays unchanged: the compiler refuses it with a reason.

mod body;
mod control;
mod copies;
mod functions;
mod instructions;

use wasm_encoder::{CodeSection, Encode, Section, SectionId};
use wasmparser::{
    BinaryReader, BinaryReaderError, CodeSectionReader, CompositeInnerType, FunctionSectionReader, ImportSectionReader,
    MemorySectionReader, MemoryType, TypeRef, TypeSectionReader,
};

use copies::Added;

type Parsed<T> = Result<T, BinaryReaderError>;

/// Size of a binary's magic number and version.
const HEADER_BYTES: usize = 8;
/// Sections of a component that contain binaries.
const CORE_MODULE_SECTION: u8 = 1;
const COMPONENT_SECTION: u8 = 4;
/// Id of the function names subsection in a module's name section.
const FUNCTION_NAMES: u8 = 1;
/// Maximum code size of a module whose loops are unrolled. Larger modules already take long to compile.
const UNROLLED_CODE_BYTES_MAX: usize = 2 * 1024 * 1024;

pub(super) fn rewrite(component: Vec<u8>) -> Vec<u8> {
    in_component(&component).unwrap_or(component)
}

fn in_component(component: &[u8]) -> Parsed<Vec<u8>> {
    let (header, sections) = sections(component)?;
    let mut rewritten = header.to_vec();
    for (id, content) in sections {
        match id {
            CORE_MODULE_SECTION => push(&mut rewritten, id, &in_module(content)?),
            COMPONENT_SECTION => push(&mut rewritten, id, &in_component(content)?),
            _ => push(&mut rewritten, id, content),
        }
    }
    Ok(rewritten)
}

/// A section of a binary: its number and its content.
type RawSection<'a> = (u8, &'a [u8]);

/// Splits a binary into its header and its sections.
fn sections(binary: &[u8]) -> Parsed<(&[u8], Vec<RawSection<'_>>)> {
    let mut reader = BinaryReader::new(binary, 0);
    let header = reader.read_bytes(HEADER_BYTES)?;
    let mut sections = Vec::new();
    while !reader.eof() {
        let id = reader.read_u8()?;
        let length = reader.read_var_u32()?;
        sections.push((id, reader.read_bytes(length as usize)?));
    }
    Ok((header, sections))
}

fn push(binary: &mut Vec<u8>, id: u8, content: &[u8]) {
    binary.push(id);
    content.encode(binary);
}

/// Counts of a module's types and functions, and its first memory, before anything is added.
#[derive(Debug, Default)]
struct Counts {
    /// Number of parameters of each type.
    types: Vec<usize>,
    /// Number of parameters of each function with a body.
    parameters: Vec<usize>,
    functions: u32,
    memory: Option<MemoryType>,
}

impl Counts {
    fn of(sections: &[RawSection<'_>]) -> Parsed<Self> {
        let mut counts = Self::default();
        for (id, content) in sections {
            let reader = BinaryReader::new(content, 0);
            if *id == SectionId::Type as u8 {
                for group in TypeSectionReader::new(reader)? {
                    counts.types.extend(group?.types().map(|ty| match &ty.composite_type.inner {
                        CompositeInnerType::Func(function) => function.params().len(),
                        _ => 0,
                    }));
                }
            } else if *id == SectionId::Import as u8 {
                for import in ImportSectionReader::new(reader)?.into_imports() {
                    match import?.ty {
                        TypeRef::Func(_) | TypeRef::FuncExact(_) => counts.functions += 1,
                        TypeRef::Memory(memory) => counts.memory = counts.memory.or(Some(memory)),
                        TypeRef::Table(_) | TypeRef::Global(_) | TypeRef::Tag(_) => {}
                    }
                }
            } else if *id == SectionId::Function as u8 {
                for ty in FunctionSectionReader::new(reader)? {
                    counts.parameters.push(counts.types.get(ty? as usize).copied().unwrap_or(0));
                    counts.functions += 1;
                }
            } else if *id == SectionId::Memory as u8 && counts.memory.is_none() {
                counts.memory = MemorySectionReader::new(reader)?.into_iter().next().transpose()?;
            }
        }
        Ok(counts)
    }
}

fn in_module(module: &[u8]) -> Parsed<Vec<u8>> {
    let (header, sections) = sections(module)?;
    let Counts { types, parameters, functions, memory } = Counts::of(&sections)?;
    let has = |section: SectionId| sections.iter().any(|(id, _)| *id == section as u8);
    let has_code = has(SectionId::Type) && has(SectionId::Function) && has(SectionId::Code);
    if !has_code || memory.is_none_or(|memory| memory.memory64 || memory.shared) {
        return Ok(module.to_vec());
    }
    let added = Added { copy: functions, fill: functions + 1 };
    let mut rewritten = header.to_vec();
    for (id, content) in sections {
        if id == SectionId::Type as u8 {
            push(&mut rewritten, id, &with_more(content, &[functions::TYPE])?);
        } else if id == SectionId::Function as u8 {
            let ty = encoded(types.len() as u32);
            push(&mut rewritten, id, &with_more(content, &[&ty, &ty])?);
        } else if id == SectionId::Code as u8 {
            let bodies =
                CodeSectionReader::new(BinaryReader::new(content, 0))?.into_iter().collect::<Parsed<Vec<_>>>()?;
            let defined = (functions - parameters.len() as u32..).zip(&parameters).zip(&bodies);
            let empty = defined.filter(|((_, parameters), body)| **parameters == 0 && body::is_empty(body));
            let options = control::Options {
                unrolls: content.len() <= UNROLLED_CODE_BYTES_MAX,
                empty_functions: empty.map(|((index, _), _)| index).collect(),
            };
            let mut code = CodeSection::new();
            for (at, function) in bodies.iter().enumerate() {
                code.raw(&body::rewrite(function, parameters.get(at).copied().unwrap_or(0), added, &options)?);
            }
            code.function(&functions::copy()).function(&functions::fill());
            code.append_to(&mut rewritten);
        } else if id == SectionId::Custom as u8 {
            push(&mut rewritten, id, &with_names(content, added)?);
        } else {
            push(&mut rewritten, id, content);
        }
    }
    Ok(rewritten)
}

fn encoded(number: u32) -> Vec<u8> {
    let mut bytes = Vec::new();
    number.encode(&mut bytes);
    bytes
}

/// Appends items to an encoded list, which starts with its item count.
fn with_more(list: &[u8], items: &[&[u8]]) -> Parsed<Vec<u8>> {
    let mut reader = BinaryReader::new(list, 0);
    let count = reader.read_var_u32()?;
    let mut longer = encoded(count + u32::try_from(items.len()).unwrap_or(u32::MAX));
    longer.extend_from_slice(reader.read_bytes(reader.bytes_remaining())?);
    items.iter().for_each(|item| longer.extend_from_slice(item));
    Ok(longer)
}

/// Returns a custom section. If it lists function names, appends the names of the added functions for profiles.
fn with_names(section: &[u8], added: Added) -> Parsed<Vec<u8>> {
    let mut reader = BinaryReader::new(section, 0);
    if reader.read_string()? != "name" {
        return Ok(section.to_vec());
    }
    let mut named = Vec::new();
    "name".encode(&mut named);
    while !reader.eof() {
        let id = reader.read_u8()?;
        let length = reader.read_var_u32()?;
        let content = reader.read_bytes(length as usize)?;
        if id == FUNCTION_NAMES {
            let names = [(added.copy, "memory.copy"), (added.fill, "memory.fill")].map(|(function, name)| {
                let mut entry = encoded(function);
                name.encode(&mut entry);
                entry
            });
            push(&mut named, id, &with_more(content, &names.each_ref().map(Vec::as_slice))?);
        } else {
            push(&mut named, id, content);
        }
    }
    Ok(named)
}

#[cfg(test)]
mod tests;
