//! Expresses SQL's aggregate functions through the few primitive aggregates that the operators implement.
//!
//! | Before | After |
//! | --- | --- |
//! | `AVG(price)` | `SUM(price) / COUNT(price)` |
//! | `LISTAGG(name)` | `ARRAY_JOIN(ARRAY_AGG(name) FILTER (WHERE name IS NOT NULL), ',')` |
//! | `COUNT(a, b)` | `COUNT(CASE WHEN a IS NOT NULL AND b IS NOT NULL THEN ROW(a, b) END)` |

use sql_operators::aggregates::{Function, VarianceLimits};
use sql_scalar::{Expr, Type, call, cast, string_literal};
use sql_syntax::ast::{self, ExprKind};
use sql_syntax::{Position, Result};

use super::binder::{Aggregate, Binder};
use super::scope::Scope;
use crate::exprs::{self, AGGREGATE, all, case, int, intern, null, placeholder, row, test, truth};

/// The built-in aggregate functions. [`decompose`] defines each of them.
pub(super) const NAMES: [&str; 20] = [
    "COUNT",
    "SUM",
    "AVG",
    "MIN",
    "MAX",
    "FIRST_VALUE",
    "LAST_VALUE",
    "LISTAGG",
    "ARRAY_AGG",
    "COLLECT",
    "VAR_POP",
    "VAR_SAMP",
    "VARIANCE",
    "STDDEV_POP",
    "STDDEV_SAMP",
    "STDDEV",
    "APPROX_COUNT_DISTINCT",
    "JSON_ARRAYAGG",
    "JSON_OBJECTAGG",
    "PERCENTILE",
];

/// Creates the `AGGREGATE` or `OVER` placeholder of a primitive aggregate, from its value, filter and result type.
pub(super) type Placeholder<'a, 'b> = &'a mut dyn FnMut(&mut Binder<'b>, Aggregate, Vec<Expr>, Type) -> Expr;

/// Returns the result of a primitive aggregate, given its function, argument and result type.
type Primitive<'a> = &'a mut dyn FnMut(Function, &Expr, Type) -> Expr;

/// An expression, or the message of a type error.
type Typed = std::result::Result<Expr, String>;

fn sum_type(ty: &Type) -> Type {
    if let Type::Decimal(_, scale) = ty { Type::Decimal(38, *scale) } else { ty.clone() }
}

fn mean_type(ty: &Type) -> Type {
    if let Type::Decimal(_, scale) = ty { Type::Decimal(38, 6.max(*scale)) } else { ty.clone() }
}

/// Checks the arguments of an aggregate function, and returns it as an expression over primitive aggregates.
fn decompose(name: &str, arguments: &[Expr], primitive: Primitive<'_>) -> Typed {
    Ok(match (name, arguments) {
        ("COUNT" | "APPROX_COUNT_DISTINCT", [value]) => primitive(Function::Count, value, Type::BigInt),
        ("COUNT", [_, _, ..]) => {
            let values = row(arguments.to_vec());
            let none = null(&values.ty);
            let has_all = all(arguments.iter().map(|value| test("IS NOT NULL", &[value])).collect());
            primitive(Function::Count, &case(has_all, values, none), Type::BigInt)
        }
        ("MIN", [value]) => primitive(Function::Min, value, value.ty.clone()),
        ("MAX", [value]) => primitive(Function::Max, value, value.ty.clone()),
        ("FIRST_VALUE", [value]) => primitive(Function::First, value, value.ty.clone()),
        ("LAST_VALUE", [value]) => primitive(Function::Last, value, value.ty.clone()),
        ("ARRAY_AGG", [value]) => primitive(Function::Array, value, Type::Array(value.ty.clone().into())),
        ("COLLECT", [value]) => primitive(Function::Multiset, value, Type::Multiset(value.ty.clone().into())),
        ("LISTAGG", [value] | [value, _]) if value.ty.is_string() => {
            let separator = arguments.get(1).cloned().unwrap_or_else(|| string_literal(","));
            call("ARRAY_JOIN", vec![primitive(Function::Array, value, Type::Array(Type::STRING.into())), separator])?
        }
        ("LISTAGG", _) => return Err("LISTAGG takes a string and a separator; CAST the value to STRING".to_owned()),
        ("JSON_ARRAYAGG" | "JSON_OBJECTAGG", [part]) => {
            // The parser has wrapped the arguments in a JSON constructor, which also takes the ON NULL behaviour.
            let expected_count = if name == "JSON_ARRAYAGG" { 2 } else { 3 };
            if exprs::arguments(part).len() != expected_count {
                return Err(format!(
                    "{name} takes one value per row; combine several values with JSON_ARRAY or JSON_OBJECT"
                ));
            }
            call("JSON OF PARTS", vec![primitive(Function::Array, part, Type::Array(Type::STRING.into()))])?
        }
        ("PERCENTILE", [value, fractions, frequency @ ..])
            if value.ty.is_numeric() && frequency.len() <= 1 && frequency.iter().all(|count| count.ty.is_integer()) =>
        {
            let frequency = frequency.first().cloned().unwrap_or_else(|| int(1));
            let sample = row(vec![cast(value.clone(), &Type::Double)?, frequency]);
            let distribution = primitive(Function::Distribution, &sample, Type::Array(sample.ty.clone().into()));
            call("PERCENTILE OF", vec![distribution, fractions.clone()])?
        }
        ("PERCENTILE", _) => {
            return Err(
                "invalid arguments; call it as PERCENTILE(number, fraction or array of fractions[, integer frequency])"
                    .to_owned(),
            );
        }
        (_, [value]) if !value.ty.is_numeric() => {
            return Err(format!("{name} takes a number, not {}; add a CAST", value.ty));
        }
        ("SUM", [value]) => primitive(Function::Sum, value, sum_type(&value.ty)),
        ("AVG", [value]) if value.ty.is_integer() => primitive(Function::Mean, value, value.ty.clone()),
        ("AVG", [value]) => {
            let wide_type = if value.ty == Type::Float { Type::Double } else { sum_type(&value.ty) };
            let sum = primitive(Function::Sum, value, wide_type);
            let count = primitive(Function::Count, value, Type::BigInt);
            cast(call("/", vec![sum, count])?, &mean_type(&value.ty))?
        }
        (_, [value]) => variance_or_stddev(name, value, primitive)?,
        _ => return Err(format!("{name} takes one argument, but got {}", arguments.len())),
    })
}

/// A variance is the sum of squared deviations, divided by `n` for a population or by `n - 1` for a sample.
fn variance_or_stddev(name: &str, value: &Expr, primitive: Primitive<'_>) -> Typed {
    let double = cast(value.clone(), &Type::Double)?;
    let count = primitive(Function::Count, &double, Type::BigInt);
    let squared_deviations = primitive(Function::Deviation(VarianceLimits::default()), &double, Type::Double);

    let correction = if name.ends_with("_POP") { 0 } else { 1 };
    let degrees_of_freedom = call("-", vec![count, int(correction)])?;
    let divisor = call("NULLIF", vec![degrees_of_freedom, int(0)])?;
    let variance = call("/", vec![squared_deviations, divisor])?;

    let result = if name.starts_with("STDDEV") { call("SQRT", vec![variance])? } else { variance };
    cast(result, &mean_type(&value.ty))
}

impl<'b> Binder<'b> {
    /// Binds a call of an aggregate function, whose arguments may contain the `allowed` placeholders.
    pub(super) fn aggregate(
        &mut self,
        scope: &Scope,
        at: Position,
        call: &ast::Call,
        allowed: &[&str],
        make: Placeholder<'_, 'b>,
    ) -> Result<Expr> {
        let name = call.name.as_str();
        let arguments = match &call.arguments[..] {
            [ast::Expr { kind: ExprKind::Star(path), .. }]
                if name == "COUNT" && path.is_empty() && !call.is_distinct =>
            {
                vec![truth(true)]
            }
            arguments => self.exprs_allowing(scope, arguments, allowed)?,
        };

        // MATCH_RECOGNIZE cannot filter the rows of an array, so there LISTAGG collects nulls too.
        let is_listagg_in_pattern = name == "LISTAGG" && self.pattern_time.is_some();
        let skips_nulls = call.ignores_nulls || (matches!(name, "LISTAGG" | "PERCENTILE") && !is_listagg_in_pattern);

        let mut conditions = Vec::new();
        if let Some(filter) = &call.filter {
            conditions.push(self.condition(scope, filter, allowed)?);
        }
        if skips_nulls && let Some(value) = arguments.first() {
            conditions.push(test("IS NOT NULL", &[value]));
        }
        if name == "PERCENTILE"
            && let Some(frequency) = arguments.get(2)
            && frequency.ty.is_integer()
        {
            conditions.push(test(">", &[frequency, &int(0)]));
        }
        let filter = all(conditions);

        let is_distinct = match name {
            "MIN" | "MAX" => false,
            "APPROX_COUNT_DISTINCT" => true,
            _ => call.is_distinct,
        };
        let primitive = &mut |function, value: &Expr, ty| {
            make(self, Aggregate { function, is_distinct }, vec![value.clone(), filter.clone()], ty)
        };
        let result = at.locate(decompose(name, &arguments, primitive))?;

        // If all collected values are null, the result must be null and not an empty string.
        if is_listagg_in_pattern {
            let count = primitive(Function::Count, &arguments[0], Type::BigInt);
            let none = null(&result.ty);
            return Ok(case(test(">", &[&count, &int(0)]), result, none));
        }
        Ok(result)
    }

    /// Returns whether a name means a built-in aggregate. Release 0.3 had no `PERCENTILE`, so a user-defined function
    /// of that name takes precedence.
    pub(super) fn is_aggregate(&self, name: &str) -> bool {
        NAMES.contains(&name) && !(name == "PERCENTILE" && self.catalog.function(name).is_some())
    }

    /// Makes the placeholder of an aggregate without `OVER`.
    pub(super) fn aggregate_placeholder(&mut self, aggregate: Aggregate, arguments: Vec<Expr>, ty: Type) -> Expr {
        placeholder(AGGREGATE, intern(&mut self.aggregates, aggregate), arguments, ty)
    }
}
