//! The calls that evaluate their arguments from the left, and only for the rows that they still matter to. So a condition can
//! guard an argument that would fail.

use millrace::Result;

use crate::builder::Builder;
use crate::chunk::Chunk;
use crate::column::{Column, Tag};
use crate::node::{Code, Node};
use crate::value::Value;

/// `AND`, which `false` decides, or `OR`.
pub struct Connective {
    pub operands: Vec<Node>,
    pub decisive: bool,
}

impl Code for Connective {
    fn conjuncts(&self) -> Option<&[Node]> {
        (!self.decisive).then_some(&self.operands)
    }

    fn eval(&self, row: &[Value]) -> Result<Value> {
        let mut answer = Some(!self.decisive);
        for operand in &self.operands {
            match operand.truth(row)? {
                Some(truth) if truth == self.decisive => return Ok(Value::Bool(truth)),
                Some(_) => {}
                None => answer = None,
            }
        }
        Ok(Value::of_truth(answer))
    }

    fn eval_chunk(&self, chunk: Chunk<'_>) -> Result<Column> {
        let mut tags = vec![Tag::Bool; chunk.end()];
        let decisive = i64::from(self.decisive);
        let mut has_null = vec![false; chunk.end()];
        let mut undecided = chunk.rows.to_vec();
        for operand in &self.operands {
            let rest = Chunk { rows: &undecided, ..chunk };
            let truths = operand.eval_chunk(rest)?;
            let given = truths.tags();
            let words = truths.words();
            undecided = rest.filter(|row| {
                has_null[row] |= given[row] == Tag::Null;
                (given[row] == Tag::Null) | (words[row] != decisive)
            });
        }
        let mut words = vec![decisive; chunk.end()];
        for row in undecided {
            tags[row] = if has_null[row] { Tag::Null } else { Tag::Bool };
            words[row] = 1 - decisive;
        }
        Ok(Column::of_words(tags, words))
    }
}

/// Conditions and their results in turn, and perhaps a result for all other rows.
pub struct Case(pub Vec<Node>);

impl Code for Case {
    fn eval(&self, row: &[Value]) -> Result<Value> {
        let (branches, otherwise) = self.0.as_chunks();
        for [condition, result] in branches {
            if condition.truth(row)? == Some(true) {
                return result.eval(row);
            }
        }
        otherwise.first().map_or(Ok(Value::Null), |result| result.eval(row))
    }

    fn eval_chunk(&self, chunk: Chunk<'_>) -> Result<Column> {
        let (branches, otherwise) = self.0.as_chunks();
        let mut answers = Builder::new(chunk.end());
        let mut undecided = chunk.rows.to_vec();
        for [condition, result] in branches {
            let rest = Chunk { rows: &undecided, ..chunk };
            let truths = condition.eval_chunk(rest)?;
            let chosen = rest.select(&truths, true);
            answers.copy(&result.eval_chunk(Chunk { rows: &chosen, ..chunk })?, &chosen);
            undecided = rest.select(&truths, false);
        }
        if let [result] = otherwise {
            answers.copy(&result.eval_chunk(Chunk { rows: &undecided, ..chunk })?, &undecided);
        }
        answers.finish(chunk.end())
    }
}

pub struct Coalesce(pub Vec<Node>);

impl Code for Coalesce {
    fn eval(&self, row: &[Value]) -> Result<Value> {
        let mut values = self.0.iter().map(|node| node.eval(row));
        values.find(|value| !matches!(value, Ok(Value::Null))).unwrap_or(Ok(Value::Null))
    }

    fn eval_chunk(&self, chunk: Chunk<'_>) -> Result<Column> {
        let mut answers = Builder::new(chunk.end());
        let mut undecided = chunk.rows.to_vec();
        for node in &self.0 {
            let values = node.eval_chunk(Chunk { rows: &undecided, ..chunk })?;
            answers.copy(&values, &undecided);
            undecided.retain(|row| values.is_null(*row));
        }
        answers.finish(chunk.end())
    }
}

/// `IN` with a list that is not constant.
pub struct AnyEqual {
    pub sought: Node,
    pub listed: Vec<Node>,
    pub are_equal: fn(&Value, &Value) -> bool,
}

impl AnyEqual {
    /// Returns whether the search goes on.
    fn compare(&self, sought: &Value, listed: &Value, answer: &mut Value) -> bool {
        if listed.is_null() {
            *answer = Value::Null;
        } else if (self.are_equal)(sought, listed) {
            *answer = Value::Bool(true);
        }
        !answer.is_true()
    }
}

impl Code for AnyEqual {
    fn eval(&self, row: &[Value]) -> Result<Value> {
        let sought = self.sought.eval(row)?;
        if sought.is_null() {
            return Ok(Value::Null);
        }
        let mut answer = Value::Bool(false);
        for listed in &self.listed {
            if !self.compare(&sought, &listed.eval(row)?, &mut answer) {
                break;
            }
        }
        Ok(answer)
    }

    fn eval_chunk(&self, chunk: Chunk<'_>) -> Result<Column> {
        let sought = self.sought.eval_chunk(chunk)?;
        let mut answers = vec![Value::Null; chunk.end()];
        let mut undecided = chunk.filter(|row| !sought.is_null(row));
        undecided.iter().for_each(|row| answers[*row].set(Value::Bool(false)));
        for listed in &self.listed {
            let listed = listed.eval_chunk(Chunk { rows: &undecided, ..chunk })?;
            undecided.retain(|&row| self.compare(&sought.value(row), &listed.value(row), &mut answers[row]));
        }
        Ok(Column::of(&answers))
    }
}
