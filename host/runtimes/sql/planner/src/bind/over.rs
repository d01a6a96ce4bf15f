//! Functions with `OVER`.

use sql_operators::aggregates::Function;
use sql_operators::ordering::Frame;
use sql_scalar::{Expr, Type};
use sql_syntax::{Position, Result, ast};

use super::aggregates::Placeholder;
use super::binder::{Aggregate, Binder, OVER_ONLY, Over};
use super::expressions::assign;
use super::scope::Scope;
use super::variances::limit_variances;
use super::windows::{distance, interval_ms};
use crate::error::unknown;
use crate::exprs::{
    AGGREGATE, GROUP_WINDOW, GROUPING, OVER, SUBQUERY, as_placeholder, case, int, intern, placeholder, rewrite, row,
    test, truth, walk,
};
use crate::plan::{Op, Order, Rank, Rel, make, time_order};

/// The placeholders that are resolved before those of `OVER`.
pub(super) const EARLIER: [&str; 4] = [AGGREGATE, GROUPING, GROUP_WINDOW, SUBQUERY];

const ALL_ROWS: Frame = Frame { is_rows: true, preceding: None };

/// Returns a function of a row's place in its partition. `of` gives a part for a frame, a function and its argument.
fn placement(name: &str, order: &[Order], buckets: i64, of: &mut dyn FnMut(Frame, Function, Expr) -> Expr) -> Expr {
    let number = |name, a: &Expr, b: &Expr| Expr::call(name, vec![a.clone(), b.clone()], a.ty.clone());
    let ratio = |a: Expr, b: Expr| {
        let [a, b] = [a, b].map(|count| Expr::call("CAST", vec![count], Type::Double));
        number("/", &a, &b)
    };
    let keys = if order.is_empty() { truth(true) } else { row(order.iter().map(|key| key.expr.clone()).collect()) };
    if let "RANK" | "DENSE_RANK" = name {
        return of(ALL_ROWS, if name == "RANK" { Function::Rank } else { Function::DenseRank }, keys);
    }
    let one = int(1);
    let size = of(ALL_ROWS, Function::PartitionSize, truth(true));
    match name {
        "CUME_DIST" => ratio(of(Frame { is_rows: false, preceding: None }, Function::Count, truth(true)), size),
        "PERCENT_RANK" => ratio(
            number("-", &of(ALL_ROWS, Function::Rank, keys), &one),
            number("GREATEST", &number("-", &size, &one), &one),
        ),
        _ => {
            // The first buckets have one row more than the others.
            let earlier = number("-", &of(ALL_ROWS, Function::Count, truth(true)), &one);
            let [small, larger] = ["/", "%"].map(|name| number(name, &size, &int(buckets)));
            let large = number("+", &small, &one);
            let is_in_larger = test("<", &[&earlier, &number("*", &larger, &large)]);
            // While changes are on their way, a row's place can be beyond the partition's size.
            let small = number("GREATEST", &small, &one);
            let bucket =
                case(is_in_larger, number("/", &earlier, &large), number("/", &number("-", &earlier, &larger), &small));
            number("+", &bucket, &one)
        }
    }
}

impl<'b> Binder<'b> {
    pub(super) fn over(&mut self, scope: &Scope, at: Position, call: &ast::Call, window: &ast::Window) -> Result<Expr> {
        let window = self.inherited(window)?;
        let name = call.name.as_str();
        let order = self.order(scope, &window.order, &EARLIER)?;
        let mut keys: Vec<Expr> = order.iter().map(|key| key.expr.clone()).collect();
        for key in &window.partition {
            keys.push(self.restricted(scope, key, &EARLIER)?);
        }
        let is_aggregate = self.is_aggregate(name);
        let mut frame = Frame { is_rows: !is_aggregate, preceding: None };
        if let Some(given) = window.frame.filter(|_| is_aggregate) {
            frame.is_rows = given.is_rows;
            if let Some(preceding) = &given.preceding {
                let bound = self.expr(scope, preceding)?;
                frame.preceding = Some(if given.is_rows {
                    distance(preceding.at, &bound)? as i64
                } else {
                    interval_ms(preceding.at, &bound, 0)?
                });
            }
        }
        let directions: Vec<_> = order.iter().map(|key| [key.is_descending, key.nulls_first]).collect();
        let windowed = |binder: &mut Self, frame, aggregate, arguments: Vec<Expr>, ty| {
            let number = intern(&mut binder.overs, Over { aggregate, frame, directions: directions.clone() });
            placeholder(OVER, number, [arguments, keys.clone()].concat(), ty)
        };
        let make =
            &mut |binder: &mut Self, aggregate, arguments, ty| windowed(binder, frame, Some(aggregate), arguments, ty);
        match name {
            _ if is_aggregate => self.aggregate(scope, at, call, &EARLIER, make),
            _ if call.is_distinct || call.filter.is_some() => {
                at.fail(format!("{name} does not support DISTINCT or FILTER; remove the clause"))
            }
            "ROW_NUMBER" if call.arguments.is_empty() => {
                Ok(windowed(self, frame, None, vec![truth(true); 2], Type::BigInt))
            }
            "LAG" | "LEAD" if (1..=3).contains(&call.arguments.len()) => self.neighbour(scope, at, call, make),
            "RANK" | "DENSE_RANK" | "PERCENT_RANK" | "CUME_DIST" | "NTILE"
                if call.arguments.len() == usize::from(name == "NTILE") =>
            {
                let buckets =
                    call.arguments.first().map_or(Ok(1), |count| distance(count.at, &self.expr(scope, count)?))?;
                if buckets == 0 {
                    return at.fail("NTILE needs at least one bucket");
                }
                Ok(placement(name, &order, buckets as i64, &mut |frame, function, value| {
                    windowed(
                        self,
                        frame,
                        Some(Aggregate { function, is_distinct: false }),
                        vec![value, truth(true)],
                        Type::BigInt,
                    )
                }))
            }
            _ if OVER_ONLY.contains(&name) => {
                at.fail(format!("{name} cannot take {} arguments; see docs/sql/aggregation.md", call.arguments.len()))
            }
            _ => {
                at.fail(format!("{name} cannot be used with OVER; use an aggregate or one of {}", OVER_ONLY.join(", ")))
            }
        }
    }

    fn inherited(&self, window: &ast::Window) -> Result<ast::Window> {
        let mut window = window.clone();
        let mut known = &self.named_windows[..];
        while let Some(name) = window.base.take() {
            let Some(position) = known.iter().position(|(known, _)| known.text == name.text) else {
                return name.at.fail(unknown("window", &name.text, known.iter().map(|(known, _)| known.text.as_str())));
            };
            let base = known[position].1.clone();
            known = &known[..position];
            window = ast::Window {
                base: base.base,
                partition: [base.partition, window.partition].concat(),
                order: [base.order, window.order].concat(),
                frame: window.frame.or(base.frame),
            };
        }
        Ok(window)
    }

    /// Binds `LAG` or `LEAD`.
    fn neighbour(&mut self, scope: &Scope, at: Position, call: &ast::Call, make: Placeholder<'_, 'b>) -> Result<Expr> {
        let arguments = call
            .arguments
            .iter()
            .map(|argument| self.restricted(scope, argument, &EARLIER))
            .collect::<Result<Vec<_>>>()?;
        let offset = arguments.get(1).map_or(Ok(1), |offset| distance(at, offset))?;
        let mut of = |function, value: &Expr, ty| {
            make(self, Aggregate { function, is_distinct: false }, vec![value.clone(), truth(true)], ty)
        };
        let function = if call.name == "LAG" { Function::Lag(offset) } else { Function::Lead(offset) };
        let value = of(function, &arguments[0], arguments[0].ty.clone());
        let Some(default) = arguments.get(2) else { return Ok(value) };
        let default = assign(at, default.clone(), &value.ty, &format!("the default of {}", call.name))?;
        let exists = match function {
            Function::Lead(_) => of(function, &truth(true), Type::Boolean),
            _ => test(">", &[&of(Function::Count, &truth(true), Type::BigInt), &int(offset as i64)]),
        };
        Ok(case(exists, value, default))
    }

    /// Adds an operation for each window, and replaces the placeholders with its columns.
    pub(super) fn expand_overs(&self, at: Position, rel: &mut Rel, exprs: &[Expr]) -> Result<Vec<Expr>> {
        let mut windows = Vec::new();
        let mut functions = Vec::new();
        for expr in exprs {
            walk(expr, &mut |part| {
                let Some((number, arguments)) = as_placeholder(part, OVER) else { return };
                let Over { aggregate, frame, directions } = &self.overs[number];
                // Each stage needs more of a partition, and makes changes of rows that the one before could take in order.
                let stage = match aggregate.map(|aggregate| aggregate.function) {
                    Some(Function::Lead(_)) => 1,
                    Some(Function::PartitionSize) => 2,
                    Some(_) => 0,
                    None => 3,
                };
                let window = intern(&mut windows, (stage, aggregate.map(|_| *frame), directions, &arguments[2..]));
                let mut call = aggregate.map(|aggregate| aggregate.call(part, arguments));
                if let Some(call) = &mut call {
                    limit_variances(&mut call.function, &call.argument, part, exprs);
                }
                intern(&mut functions, (window, part, call));
            });
        }
        // Row numbers come last, where a condition can reach them.
        let mut windows: Vec<_> = windows.into_iter().enumerate().collect();
        windows.sort_by_key(|(_, (stage, ..))| *stage);
        let first = rel.width();
        let mut appended = Vec::new();
        for (number, (_, frame, directions, keys)) in windows {
            let key = |(expr, &[is_descending, nulls_first]): (&Expr, &[bool; 2])| Order {
                expr: expr.clone(),
                is_descending,
                nulls_first,
            };
            let order: Vec<Order> = keys.iter().zip(directions).map(key).collect();
            let partition = keys[directions.len()..].to_vec();
            let own = functions.iter().filter(|(window, ..)| *window == number);
            appended.extend(own.clone().map(|(_, part, _)| *part));
            let op = match frame {
                Some(frame) => {
                    let mut calls: Vec<_> = own.filter_map(|(.., call)| call.clone()).collect();
                    // The next window finds a retracted row by its bytes, and may have stored it with release 0.4's array.
                    if appended.len() < functions.len() && time_order(rel, &order).is_none() {
                        let distributions = calls.iter_mut().filter(|call| call.function == Function::Distribution);
                        distributions.for_each(|call| call.function = Function::Array);
                    }
                    Op::Over { partition, order, frame, calls }
                }
                None => Op::Rank(Rank { partition, order, first: 1, last: None }),
            };
            *rel = make(at, op, vec![rel.clone()])?;
        }
        let column = &mut |part: &Expr| Some(rel.column(first + appended.iter().position(|known| *known == part)?));
        Ok(exprs.iter().map(|expr| rewrite(expr, column)).collect())
    }
}
