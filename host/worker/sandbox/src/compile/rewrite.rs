//! Rewrites the functions of a component before it is compiled: [`copies`] makes bulk memory instructions interruptible
//! and cheap, and [`control`] makes loops and branches cheaper. The compiler validates the result, so the isolation of
//! guests does not depend on this code. Their fair share of the processors does.
//!
//! Invariants:
//! - Every module of the component is rewritten, or the component is refused. Custom sections have no say in this.
//! - A rewritten module has the same results, the same traps and the same memory, also after a trap. It may need one
//!   more frame on its stack.
//!
//! Instructions on tables and on garbage-collected arrays stay as they are. The engine checks the epoch before each, and
//! limits the size of tables and of the heap.

mod body;
mod control;
mod copies;
mod functions;
mod instructions;
mod jumps;
mod module;
mod sections;

use wasm_encoder::ComponentSectionId;

use self::sections::{Parsed, push, sections};
use crate::error::ComponentError;
use crate::validate::{invalid, validate};

/// Returns the rewritten component.
pub(super) fn rewrite(component: &[u8]) -> Result<Vec<u8>, ComponentError> {
    // The passes know only the allowed features, and what they add could make an invalid index valid. Validation also
    // limits the depth of the recursion below.
    validate(component)?;
    in_component(component).map_err(|error| invalid(component, &error))
}

fn in_component(component: &[u8]) -> Parsed<Vec<u8>> {
    let (header, sections) = sections(component)?;
    let mut rewritten = header.to_vec();
    for (id, content) in sections {
        if id == ComponentSectionId::CoreModule as u8 {
            push(&mut rewritten, id, &module::rewrite(content)?);
        } else if id == ComponentSectionId::Component as u8 {
            push(&mut rewritten, id, &in_component(content)?);
        } else {
            push(&mut rewritten, id, content);
        }
    }
    Ok(rewritten)
}

#[cfg(test)]
mod tests;
