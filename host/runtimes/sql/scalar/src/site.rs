//! A call that is being compiled, and the ways to turn a function's body into a node.

use std::cell::RefCell;
use std::ops::{Index, Range};
use std::rc::Rc;

use millrace::Error;

use crate::chunk::Chunk;
use crate::column::Column;
use crate::kernels::Kernel;
use crate::node::{Code, NULL, Node, short_cut};
use crate::settings::Settings;
use crate::text::shown;
use crate::types::Type;
use crate::value::{Buffer, Value};

/// How many arguments an error shows.
const SHOWN_ARGUMENTS_MAX: usize = 4;
const UNIT_SIGNS: [char; 5] = ['$', '€', '£', '¥', '%'];

/// A result, or the reason why there is none. The caller adds the function and its arguments.
pub type Outcome<T = Value> = Result<T, String>;
type Body = Box<dyn Fn(&Args<'_>) -> Outcome>;

pub struct Context {
    pub name: Rc<str>,
    pub types: Vec<Type>,
    pub result: Type,
    pub settings: Settings,
}

impl Context {
    #[cold]
    pub fn failure(&self, values: &[&Value], reason: &str) -> Error {
        let typed = values.iter().zip(&self.types).take(SHOWN_ARGUMENTS_MAX);
        let shown: Vec<_> = typed.map(|(value, ty)| shown(value, ty, &self.settings)).collect();
        let more = if self.types.len() > shown.len() { ", ..." } else { "" };
        let name = &*self.name;
        Error::msg(match shown.as_slice() {
            [value] if name == "CAST" && self.result.is_numeric() && value.contains(UNIT_SIGNS) => format!(
                "CAST({value} AS {}) failed: {reason}; remove the unit with REPLACE, or list it in the table's \
                 'csv.number-units' or 'json.number-units' and give the column a numeric type",
                self.result
            ),
            [value] if name == "CAST" => {
                format!("CAST({value} AS {}) failed: {reason}; TRY_CAST gives NULL instead", self.result)
            }
            [a, b] if !name.starts_with(|c: char| c.is_ascii_alphabetic()) => {
                format!("{a} {name} {b} failed: {reason}")
            }
            _ => format!("{name}({}{more}) failed: {reason}", shown.join(", ")),
        })
    }
}

/// A call that evaluates all its arguments.
struct Eager {
    site: Site,
    is_strict: bool,
    body: Body,
    /// It gets the arguments that are not constant.
    kernel: Option<Kernel>,
}

impl Eager {
    #[inline(always)]
    fn run(&self, values: &[&Value]) -> millrace::Result<Value> {
        if self.is_strict && values.iter().any(|value| value.is_null()) {
            return Ok(Value::Null);
        }
        let context = &self.site.context;
        (self.body)(&Args { values, context }).map_err(|reason| context.failure(values, &reason))
    }
}

impl Code for Eager {
    fn eval(&self, row: &[Value]) -> millrace::Result<Value> {
        let mut values = Vec::with_capacity(self.site.nodes.len());
        for node in &self.site.nodes {
            values.push(node.eval(row)?);
        }
        self.run(&values.iter().collect::<Vec<_>>())
    }

    fn eval_chunk(&self, chunk: Chunk<'_>) -> millrace::Result<Column> {
        let nodes = &self.site.nodes;
        let varying: Vec<usize> = (0..nodes.len()).filter(|at| nodes[*at].constant().is_none()).collect();
        let columns = varying.iter().map(|at| nodes[*at].eval_chunk(chunk)).collect::<millrace::Result<Vec<_>>>()?;
        if let Some(results) = short_cut(&self.kernel, &columns, chunk) {
            return Ok(results);
        }
        let mut given = Buffer { values: Vec::with_capacity(columns.len() * chunk.rows.len()) };
        for &row in chunk.rows {
            columns.iter().for_each(|column| given.values.push(column.value(row)));
        }
        let mut given = given.values.iter();
        let mut values: Vec<_> = nodes.iter().map(|node| node.constant().unwrap_or(NULL)).collect();
        chunk.compute(|_| {
            varying.iter().zip(&mut given).for_each(|(at, value)| values[*at] = value);
            self.run(&values)
        })
    }

    fn kernel(&mut self) -> Option<&mut Option<Kernel>> {
        Some(&mut self.kernel)
    }
}

/// The values of a call's arguments. One that was left out reads as null.
pub struct Args<'a> {
    pub values: &'a [&'a Value],
    pub context: &'a Context,
}

impl Args<'_> {
    pub fn get(&self, at: usize) -> Option<&Value> {
        self.values.get(at).copied()
    }

    pub fn int_or(&self, at: usize, default: i64) -> i64 {
        self.get(at).map_or(default, Value::int)
    }

    pub fn str_or(&self, at: usize, default: &'static str) -> &str {
        self.get(at).map_or(default, Value::str)
    }

    pub fn ty(&self, at: usize) -> &Type {
        self.context.types.get(at).unwrap_or(&Type::Null)
    }

    pub fn settings(&self) -> &Settings {
        &self.context.settings
    }
}

impl Index<usize> for Args<'_> {
    type Output = Value;

    #[inline]
    fn index(&self, at: usize) -> &Value {
        self.get(at).unwrap_or(NULL)
    }
}

pub struct Site {
    pub context: Context,
    pub nodes: Vec<Node>,
}

impl Site {
    /// Removes an argument, and leaves a null in its place.
    pub fn take(&mut self, at: usize) -> Node {
        let null = || Node::Constant(Value::Null);
        self.nodes.get_mut(at).map_or_else(null, |node| std::mem::replace(node, null()))
    }

    pub fn constant(&self, at: usize) -> Option<&Value> {
        self.nodes.get(at)?.constant()
    }

    pub fn ty(&self, at: usize) -> &Type {
        self.context.types.get(at).unwrap_or(&Type::Null)
    }

    /// The result is null if an argument is.
    pub fn strict(self, body: impl Fn(&Args<'_>) -> Outcome + 'static) -> Node {
        Node::call(Eager { site: self, is_strict: true, body: Box::new(body), kernel: None })
    }

    /// The body also sees nulls.
    pub fn with_nulls(self, body: impl Fn(&Args<'_>) -> Outcome + 'static) -> Node {
        Node::call(Eager { site: self, is_strict: false, body: Box::new(body), kernel: None })
    }

    /// As `strict` for two arguments, with the body inlined. Each use is more code, so it is for operators only.
    pub fn binary(mut self, body: impl Fn(&Value, &Value) -> Result<Value, &'static str> + 'static) -> Node {
        let left = self.take(0);
        let right = self.take(1);
        let context = self.context;
        Node::binary(
            left,
            right,
            #[inline(always)]
            move |a, b| match (a, b) {
                (Value::Null, _) | (_, Value::Null) => Ok(Value::Null),
                (a, b) => body(a, b).map_err(|reason| context.failure(&[a, b], reason)),
            },
        )
    }

    /// As `strict`, for a function that compiles a pattern from the arguments `sources`.
    pub fn prepared<T: 'static>(
        self,
        sources: Range<usize>,
        compile: fn(&Args<'_>) -> Outcome<T>,
        body: fn(&mut T, &Args<'_>) -> Outcome,
    ) -> Outcome<Node> {
        let pattern = self.prepare(sources, compile)?;
        Ok(self.strict(move |args| pattern.run(args, body)))
    }

    /// Compiles a constant pattern at once, so that the planner reports its faults.
    pub fn prepare<T>(&self, sources: Range<usize>, compile: fn(&Args<'_>) -> Outcome<T>) -> Outcome<Prepared<T>> {
        let values: Vec<_> = self.nodes.iter().map(|node| node.constant().unwrap_or(NULL)).collect();
        if sources.clone().any(|at| values.get(at).is_some_and(|value| value.is_null())) {
            return Ok(Prepared { varying: sources, compile, recent: RefCell::default() });
        }
        let pattern = compile(&Args { values: &values, context: &self.context })?;
        Ok(Prepared { varying: 0..0, compile, recent: RefCell::new(vec![(Vec::new(), pattern)]) })
    }
}

/// How many compiled patterns a call keeps when they come from a column.
const PATTERNS_MAX: usize = 16;

pub struct Prepared<T> {
    varying: Range<usize>,
    compile: fn(&Args<'_>) -> Outcome<T>,
    recent: RefCell<Vec<(Vec<Value>, T)>>,
}

impl<T> Prepared<T> {
    pub fn run(&self, args: &Args<'_>, body: fn(&mut T, &Args<'_>) -> Outcome) -> Outcome {
        let mut recent = self.recent.borrow_mut();
        let sources = || self.varying.clone().map(|at| &args[at]);
        if let Some((_, pattern)) = recent.iter_mut().find(|(known, _)| known.iter().eq(sources())) {
            return body(pattern, args);
        }
        recent.truncate(PATTERNS_MAX - 1);
        recent.insert(0, (sources().cloned().collect(), (self.compile)(args)?));
        body(&mut recent[0].1, args)
    }
}
