//! A compiled expression. Columns, their fields and constants are borrowed; only calls build values.
//!
//! Filters and projections evaluate a chunk at a time, which saves a dynamic call for each term and row. Joins and patterns
//! need an answer before they go on, and evaluate single rows. Both ways share the bodies of functions.

use millrace::Result;

use crate::access::item;
use crate::chunk::Chunk;
use crate::column::Column;
use crate::kernels::Kernel;
use crate::value::Value;

pub const NULL: &Value = &Value::Null;

pub enum Node {
    Column(usize),
    /// A column of rows, and a field of it.
    Field(usize, usize),
    Constant(Value),
    Call(Box<dyn Code>),
}

pub trait Code {
    fn eval(&self, row: &[Value]) -> Result<Value>;
    fn eval_chunk(&self, chunk: Chunk<'_>) -> Result<Column>;

    /// Returns the operands of an `AND`.
    fn conjuncts(&self) -> Option<&[Node]> {
        None
    }

    /// Returns the place of a kernel, in a call that evaluates all its arguments.
    fn kernel(&mut self) -> Option<&mut Option<Kernel>> {
        None
    }
}

impl Node {
    pub fn call(code: impl Code + 'static) -> Self {
        Self::Call(Box::new(code))
    }

    /// The body is inlined. Each use is more code, so this is for operators only.
    pub fn unary(input: Self, body: impl Fn(&Value) -> Result<Value> + 'static) -> Self {
        Self::call(Unary(input, body, None))
    }

    /// Like [`Self::unary`].
    pub fn binary(left: Self, right: Self, body: impl Fn(&Value, &Value) -> Result<Value> + 'static) -> Self {
        Self::call(Binary(left, right, body, None))
    }

    /// Adds a short cut for chunks.
    pub fn with_kernel(mut self, kernel: impl Fn(&[Column], Chunk<'_>) -> Option<Column> + 'static) -> Self {
        if let Self::Call(code) = &mut self
            && let Some(place) = code.kernel()
        {
            *place = Some(Box::new(kernel));
        }
        self
    }

    pub fn constant(&self) -> Option<&Value> {
        if let Self::Constant(value) = self { Some(value) } else { None }
    }

    /// Borrows the result. One that has to be computed is kept in `slot`.
    #[inline(always)]
    pub fn get<'a>(&'a self, row: &'a [Value], slot: &'a mut Option<Value>) -> Result<&'a Value> {
        Ok(match self {
            Self::Column(column) => item(row, *column),
            Self::Field(column, field) => item(item(row, *column).items(), *field),
            Self::Constant(value) => value,
            Self::Call(code) => slot.insert(code.eval(row)?),
        })
    }

    #[inline]
    pub fn eval(&self, row: &[Value]) -> Result<Value> {
        if let Self::Call(code) = self { code.eval(row) } else { self.get(row, &mut None).cloned() }
    }

    #[inline]
    pub fn truth(&self, row: &[Value]) -> Result<Option<bool>> {
        let value = self.eval(row)?;
        let truth = value.truth();
        value.discard();
        Ok(truth)
    }

    pub fn eval_chunk(&self, chunk: Chunk<'_>) -> Result<Column> {
        match self {
            Self::Column(column) => Ok(chunk.columns[*column].clone()),
            Self::Field(column, field) => field_of(&chunk.columns[*column], *field, chunk),
            Self::Constant(value) => Ok(Column::constant(value, chunk.end())),
            Self::Call(_) if chunk.rows.is_empty() => Ok(Column::constant(NULL, 0)),
            Self::Call(code) => code.eval_chunk(chunk),
        }
    }

    /// Returns the rows for which a condition is true. Null then counts as false, so an `AND` needs no column.
    pub fn select(&self, chunk: Chunk<'_>) -> Result<Vec<usize>> {
        if let Self::Call(code) = self
            && let Some([first, others @ ..]) = code.conjuncts()
        {
            return others
                .iter()
                .try_fold(first.select(chunk)?, |rows, next| next.select(Chunk { rows: &rows, ..chunk }));
        }
        Ok(chunk.select(&self.eval_chunk(chunk)?, true))
    }
}

fn field_of(rows: &Column, field: usize, chunk: Chunk<'_>) -> Result<Column> {
    let general = || chunk.compute(|row| Ok(item(rows.value(row).items(), field).clone()));
    rows.field(field).cloned().map_or_else(general, Ok)
}

/// Returns a kernel's result, if there is one.
#[inline]
pub fn short_cut(kernel: &Option<Kernel>, inputs: &[Column], chunk: Chunk<'_>) -> Option<Column> {
    kernel.as_ref()?(inputs, chunk)
}

struct Unary<F>(Node, F, Option<Kernel>);

impl<F: Fn(&Value) -> Result<Value>> Code for Unary<F> {
    fn eval(&self, row: &[Value]) -> Result<Value> {
        self.1(self.0.get(row, &mut None)?)
    }

    fn eval_chunk(&self, chunk: Chunk<'_>) -> Result<Column> {
        let inputs = [self.0.eval_chunk(chunk)?];
        short_cut(&self.2, &inputs, chunk).map_or_else(|| chunk.compute(|row| self.1(&inputs[0].value(row))), Ok)
    }

    fn kernel(&mut self) -> Option<&mut Option<Kernel>> {
        Some(&mut self.2)
    }
}

struct Binary<F>(Node, Node, F, Option<Kernel>);

impl<F: Fn(&Value, &Value) -> Result<Value>> Code for Binary<F> {
    fn eval(&self, row: &[Value]) -> Result<Value> {
        self.2(self.0.get(row, &mut None)?, self.1.get(row, &mut None)?)
    }

    fn eval_chunk(&self, chunk: Chunk<'_>) -> Result<Column> {
        let inputs = [self.0.eval_chunk(chunk)?, self.1.eval_chunk(chunk)?];
        let general = || chunk.compute(|row| self.2(&inputs[0].value(row), &inputs[1].value(row)));
        short_cut(&self.3, &inputs, chunk).map_or_else(general, Ok)
    }

    fn kernel(&mut self) -> Option<&mut Option<Kernel>> {
        Some(&mut self.3)
    }
}
