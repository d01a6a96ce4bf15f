//! Rewrites the code of a valid core module, and appends the functions that the new code calls. No existing index changes.

use wasm_encoder::{CodeSection, Section, SectionId};
use wasmparser::{
    BinaryReader, CodeSectionReader, CompositeInnerType, FunctionSectionReader, ImportSectionReader, TypeRef,
    TypeSectionReader,
};

use super::body;
use super::functions::{self, Added};
use super::sections::{Parsed, RawSection, encoded, push, read_sections, sections, with_more};

/// Id of the function names subsection in a module's name section.
const FUNCTION_NAMES: u8 = 1;
/// Maximum code size of a module whose loops are unrolled. Larger modules already take long to compile.
const UNROLLED_CODE_BYTES_MAX: usize = 2 * 1024 * 1024;

pub(super) fn rewrite(module: &[u8]) -> Parsed<Vec<u8>> {
    let (header, sections) = sections(module)?;
    let Some((_, code)) = sections.iter().find(|(id, _)| *id == SectionId::Code as u8) else {
        return Ok(module.to_vec());
    };
    let counts = Counts::of(&sections)?;
    let (code, added) = rewrite_code(code, &counts)?;
    let mut rewritten = header.to_vec();
    for (id, content) in sections {
        if id == SectionId::Type as u8 {
            push(&mut rewritten, id, &with_more(content, &[functions::TYPE.to_vec()])?);
        } else if id == SectionId::Function as u8 {
            let types: Vec<_> = added.iter().map(|_| encoded(&counts.types.len())).collect();
            push(&mut rewritten, id, &with_more(content, &types)?);
        } else if id == SectionId::Code as u8 {
            code.append_to(&mut rewritten);
        } else if id == SectionId::Custom as u8 {
            // A module with a malformed name section is valid. Its added functions just stay without names.
            push(&mut rewritten, id, with_names(content, &added).as_deref().unwrap_or(content));
        } else {
            push(&mut rewritten, id, content);
        }
    }
    Ok(rewritten)
}

fn rewrite_code(section: &[u8], counts: &Counts) -> Parsed<(CodeSection, Added)> {
    let bodies = CodeSectionReader::new(BinaryReader::new(section, 0))?.into_iter().collect::<Parsed<Vec<_>>>()?;
    let unrolls = section.len() <= UNROLLED_CODE_BYTES_MAX;
    let mut added = Added::new(counts.imported_functions + bodies.len() as u32);
    let mut code = CodeSection::new();
    for (function, parameters) in bodies.iter().zip(&counts.parameters) {
        code.raw(&body::rewrite(function, *parameters, &mut added, unrolls)?);
    }
    for (_, bulk) in added.iter() {
        code.function(&bulk.function());
    }
    Ok((code, added))
}

/// Counts of a module's types and functions, before anything is added.
#[derive(Debug, Default)]
struct Counts {
    /// Number of parameters of each type.
    types: Vec<usize>,
    /// Number of parameters of each function with a body.
    parameters: Vec<usize>,
    imported_functions: u32,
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
                    let is_function = matches!(import?.ty, TypeRef::Func(_) | TypeRef::FuncExact(_));
                    counts.imported_functions += u32::from(is_function);
                }
            } else if *id == SectionId::Function as u8 {
                for ty in FunctionSectionReader::new(reader)? {
                    counts.parameters.push(counts.types.get(ty? as usize).copied().unwrap_or(0));
                }
            }
        }
        Ok(counts)
    }
}

/// Returns a custom section. If it lists function names, appends the names of the added functions for profiles.
fn with_names(section: &[u8], added: &Added) -> Parsed<Vec<u8>> {
    let mut reader = BinaryReader::new(section, 0);
    if reader.read_string()? != "name" {
        return Ok(section.to_vec());
    }
    let names: Vec<_> = added.iter().map(|(index, bulk)| [encoded(&index), encoded(bulk.name())].concat()).collect();
    let mut named = encoded("name");
    for (id, content) in read_sections(reader)? {
        if id == FUNCTION_NAMES {
            push(&mut named, id, &with_more(content, &names)?);
        } else {
            push(&mut named, id, content);
        }
    }
    Ok(named)
}
