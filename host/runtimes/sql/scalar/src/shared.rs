//! Calls that the expressions of one step have in common. Each keeps its last result for a chunk, which serves any later call for
//! some of the same rows. So no row is evaluated that would not have been.

use std::cell::RefCell;
use std::rc::Rc;

use millrace::Result;

use crate::ambient::COUNTED;
use crate::chunk::Chunk;
use crate::column::Column;
use crate::expr::Expr;
use crate::functions::{builds_json, is_volatile};
use crate::node::{Code, Node};
use crate::value::Value;

/// The number of different calls that are searched for repetitions.
const CALLS_MAX: usize = 256;

/// Some rows, and their results.
type Kept = Rc<RefCell<Option<(Vec<usize>, Column)>>>;

#[derive(Default)]
pub struct SharedCalls(Vec<(Expr, Kept)>);

fn is_repeatable(expr: &Expr) -> bool {
    expr.as_call()
        .is_none_or(|(name, arguments)| !is_volatile(name) && name != COUNTED && arguments.iter().all(is_repeatable))
}

impl SharedCalls {
    pub fn of<'a>(exprs: impl IntoIterator<Item = &'a Expr>) -> Self {
        let mut unvisited = Vec::from_iter(exprs);
        let mut seen = Vec::new();
        let mut shared = Self::default();
        while let Some(expr) = unvisited.pop().filter(|_| seen.len() < CALLS_MAX) {
            let Some((name, arguments)) = expr.as_call() else { continue };
            // A field costs nothing, and the others have to stay visible to their callers.
            if matches!(name, "FIELD" | "AND") || builds_json(name) {
                unvisited.extend(arguments);
            } else if !seen.contains(&expr) {
                seen.push(expr);
                unvisited.extend(arguments);
            } else if shared.0.iter().all(|(known, _)| known != expr) && is_repeatable(expr) {
                shared.0.push((expr.clone(), Kept::default()));
            }
        }
        shared
    }

    /// Has to be called after each chunk.
    pub fn forget(&self) {
        self.0.iter().for_each(|(_, kept)| drop(kept.take()));
    }

    pub(crate) fn share(&self, expr: &Expr, node: Node) -> Node {
        match self.0.iter().find(|(known, _)| known == expr) {
            Some((_, kept)) if matches!(node, Node::Call(_)) => Node::call(Shared(node, Rc::clone(kept))),
            _ => node,
        }
    }
}

struct Shared(Node, Kept);

impl Code for Shared {
    fn eval(&self, row: &[Value]) -> Result<Value> {
        self.0.eval(row)
    }

    fn eval_chunk(&self, chunk: Chunk<'_>) -> Result<Column> {
        if let Some((rows, results)) = &*self.1.borrow() {
            let mut rows = rows.iter();
            if chunk.rows.iter().all(|wanted| rows.any(|row| row == wanted)) {
                return Ok(results.clone());
            }
        }
        let results = self.0.eval_chunk(chunk)?;
        self.1.replace(Some((chunk.rows.to_vec(), results.clone())));
        Ok(results)
    }
}
