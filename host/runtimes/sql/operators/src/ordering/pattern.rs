//! `MATCH_RECOGNIZE`. A match's row is the key, followed by the value of each reference.
//!
//! Every row begins a run. A run keeps no rows, only the accumulators of what `DEFINE` and `MEASURES` refer to. Matches are
//! Flink's: a greedy quantifier never gives a row back, and of the runs with one start, the first to end wins.

use millrace::{Clock, Error, Result};
use sql_scalar::{Change, Evaluator, Expr, Settings, Type, Value};

use super::by_time::InOrder;
use crate::aggregates::{Accumulator, Function, check_sums};
use crate::codec::{self, int, list};
use crate::keyed::{Context, SumOverflow};
use crate::state::{Cache, Scope, States, ValueState};
use crate::time::Time;

/// Maximum number of a key's runs.
const RUNS_MAX: usize = 10_000;

// A run is a list of values. Rows are known by sequence numbers.
const START: usize = 0;
const START_TIME: usize = 1;
/// The term that took the last row, and the number of its rows.
const TERM: usize = 2;
const COUNT: usize = 3;
/// The first row at which the next match may start.
const RESUME: usize = 4;
const ACCUMULATORS: usize = 5;

#[derive(Debug, Clone)]
pub struct Pattern {
    /// At least one term has a `min` above 0.
    pub terms: Vec<Term>,
    pub references: Vec<Reference>,
    pub skip: Skip,
    pub within_ms: Option<i64>,
}

#[derive(Debug, Clone)]
pub struct Term {
    pub min: i64,
    pub max: i64,
    pub is_greedy: bool,
    /// On the values of the references.
    pub condition: Expr,
}

/// An aggregate over the rows of one term, or of all.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reference {
    pub term: Option<usize>,
    pub function: Function,
    pub argument: Expr,
    pub ty: Type,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Skip {
    PastLastRow,
    ToNextRow,
    ToFirst(usize),
    ToLast(usize),
}

struct OpenReference {
    term: Option<usize>,
    argument: Evaluator,
    accumulator: Accumulator,
    offset: usize,
}

pub struct Matcher {
    pattern: Pattern,
    clock: Clock,
    conditions: Vec<Evaluator>,
    references: Vec<OpenReference>,
    width: usize,
    sum_overflow: SumOverflow,
    /// A key's runs, in the order of their starts.
    runs: ValueState,
}

fn reads(expr: &Expr, column: usize) -> bool {
    expr.as_column() == Some(column)
        || expr.as_call().is_some_and(|(_, parts)| parts.iter().any(|part| reads(part, column)))
}

impl Matcher {
    pub fn new(
        states: &mut States<'_, '_>,
        time: Time,
        pattern: &Pattern,
        settings: &Settings,
        sum_overflow: SumOverflow,
    ) -> Result<Self> {
        let mut width = ACCUMULATORS;
        let mut references = Vec::new();
        for Reference { term, function, argument, ty } in &pattern.references {
            let accumulator = Accumulator::new(*function, ty, false);
            let offset = width;
            width += accumulator.width();
            references.push(OpenReference {
                term: *term,
                argument: Evaluator::new(argument, settings)?,
                accumulator,
                offset,
            });
        }
        Ok(Self {
            pattern: pattern.clone(),
            clock: time.clock(),
            conditions: pattern
                .terms
                .iter()
                .map(|term| Evaluator::new(&term.condition, settings))
                .collect::<Result<_>>()?,
            references,
            width,
            sum_overflow,
            runs: ValueState::new(states, "runs"),
        })
    }

    /// Returns the values of the references, for a condition or for the result.
    fn values(&self, run: &[Value], condition: Option<&Expr>) -> Result<Vec<Value>> {
        let mut values = Vec::with_capacity(self.references.len());
        for (column, OpenReference { accumulator, offset, .. }) in self.references.iter().enumerate() {
            let state = &run[*offset..];
            let is_unused = || condition.is_some_and(|condition| !reads(condition, column));
            check_sums(accumulator.fits(state) || is_unused(), self.sum_overflow)?;
            values.push(accumulator.result(state));
        }
        Ok(values)
    }

    fn is_complete(&self, run: &[Value]) -> bool {
        let mut count = int(&run[COUNT]);
        self.pattern.terms[int(&run[TERM]) as usize..].iter().all(|term| std::mem::take(&mut count) >= term.min)
    }

    /// Returns the run in which a term takes a row as its `count`-th, if the row meets the term's condition.
    fn take(&self, run: &[Value], term: usize, count: i64, row: &[Value], sequence: i64) -> Result<Option<Value>> {
        let mut run = run.to_vec();
        // An argument may fail on a row that the condition rejects anyway.
        let mut failure = Ok(());
        for reference in self.references.iter().filter(|reference| reference.term.is_none_or(|own| own == term)) {
            match reference.argument.eval(row) {
                Ok(value) => reference.accumulator.add(&mut run[reference.offset..], &value, 1)?,
                Err(error) => failure = Err(error),
            }
        }
        if !self.conditions[term].is_true(&self.values(&run, Some(&self.pattern.terms[term].condition))?)? {
            return Ok(None);
        }
        failure?;
        run[TERM] = Value::Int(term as i64);
        run[COUNT] = Value::Int(count);
        match self.pattern.skip {
            Skip::PastLastRow => run[RESUME] = Value::Int(sequence + 1),
            Skip::ToNextRow => run[RESUME] = Value::Int(int(&run[START]) + 1),
            Skip::ToFirst(target) if target == term && count == 1 => run[RESUME] = Value::Int(sequence),
            Skip::ToLast(target) if target == term => run[RESUME] = Value::Int(sequence),
            _ => {}
        }
        Ok(Some(Value::List(run.into())))
    }

    /// Appends the ways in which a run goes on with a row, the preferred ones first.
    fn step(&self, run: &[Value], row: &[Value], sequence: i64, next: &mut Vec<Value>) -> Result<()> {
        let mut count = int(&run[COUNT]);
        let mut position = next.len();
        for (number, term) in self.pattern.terms.iter().enumerate().skip(int(&run[TERM]) as usize) {
            // As in Flink, a greedy range keeps its rows from the next term even when it is full. `?` does not.
            let is_possessive = term.is_greedy && term.max > term.min.max(1);
            if (count < term.max || is_possessive)
                && let Some(taken) = self.take(run, number, count + 1, row, sequence)?
            {
                if count < term.max {
                    next.insert(position, taken);
                    position += usize::from(term.is_greedy);
                }
                if is_possessive {
                    break;
                }
            }
            if std::mem::take(&mut count) < term.min {
                break;
            }
        }
        Ok(())
    }

    /// Emits the matches that no earlier run can displace.
    fn emit(&self, key: &[u8], runs: &mut Vec<Value>, context: &mut Context) -> Result<()> {
        while let Some(run) = runs.first().map(list).filter(|run| self.is_complete(run)) {
            let resume = int(&run[RESUME]);
            if resume <= int(&run[START]) {
                return Err(Error::msg(
                    "AFTER MATCH SKIP TO points to the match's first row, or to a variable that matched no row; use \
                     SKIP TO NEXT ROW",
                ));
            }
            context.output.push(Change::insert(&[codec::to_row(key)?, self.values(run, None)?].concat()))?;
            runs.retain(|run| int(&list(run)[START]) >= resume);
        }
        Ok(())
    }

    /// Returns whether a run is complete, or can take a row of this time.
    fn is_alive(&self, run: &[Value], time: i64) -> bool {
        self.is_complete(run) || self.pattern.within_ms.is_none_or(|within_ms| time < int(&run[START_TIME]) + within_ms)
    }
}

impl InOrder for Matcher {
    fn prefetch(&mut self, keys: &[&[u8]]) -> Result<()> {
        self.runs.prefetch(keys)
    }

    fn add(&mut self, key: &[u8], time: i64, row: &[u8], context: &mut Context) -> Result<()> {
        let row = codec::to_row(row)?;
        let slot = self.runs.slot(Scope::of(key), &[])?;
        let sequence = context.next_sequence();
        let mut fresh = vec![Value::Int(sequence), Value::Int(time)];
        fresh.resize(self.width, Value::Null);
        let mut runs = std::mem::take(self.runs.get_mut(slot));
        runs.retain(|run| self.is_alive(list(run), time));
        runs.push(Value::List(fresh.into()));
        let mut next = Vec::new();
        for rivals in runs.chunk_by(|a, b| list(a)[START] == list(b)[START]) {
            let mut ways = Vec::new();
            if self.is_complete(list(&rivals[0])) {
                ways.push(rivals[0].clone());
            } else {
                rivals.iter().try_for_each(|run| self.step(list(run), &row, sequence, &mut ways))?;
            }
            match ways.iter().find(|run| self.is_complete(list(run))) {
                Some(winner) => next.push(winner.clone()),
                None => next.append(&mut ways),
            }
        }
        self.emit(key, &mut next, context)?;
        if next.len() > RUNS_MAX {
            return Err(Error::msg(format_args!(
                "a MATCH_RECOGNIZE partition has over {RUNS_MAX} partial matches; add WITHIN, or DEFINE a condition \
                 for the first variable"
            )));
        }
        if let Some(within_ms) = self.pattern.within_ms
            && next.last().is_some_and(|run| int(&list(run)[START]) == sequence)
        {
            context.set_timer(self.clock, key, time + within_ms);
        }
        *self.runs.get_mut(slot) = next;
        Ok(())
    }

    fn advance(&mut self, key: &[u8], time: i64, context: &mut Context) -> Result<()> {
        let slot = self.runs.slot(Scope::of(key), &[])?;
        let mut runs = std::mem::take(self.runs.get_mut(slot));
        runs.retain(|run| self.is_alive(list(run), time));
        self.emit(key, &mut runs, context)?;
        *self.runs.get_mut(slot) = runs;
        Ok(())
    }

    fn caches(&mut self) -> Vec<&mut dyn Cache> {
        vec![&mut self.runs]
    }
}
