//! SQL's aggregate functions, as expressions over the few that the operators have.

use sql_operators::aggregates::{Function, VarianceLimits};
use sql_scalar::{Expr, Type, call, cast, string_literal};
use sql_syntax::ast::{self, ExprKind};
use sql_syntax::{Position, Result};

use super::binder::{Aggregate, Binder};
use super::scope::Scope;
use crate::exprs::{self, AGGREGATE, all, case, int, intern, null, placeholder, row, test, truth};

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

/// Makes the placeholder of an aggregate from its value and filter.
pub(super) type Placeholder<'a, 'b> = &'a mut dyn FnMut(&mut Binder<'b>, Aggregate, Vec<Expr>, Type) -> Expr;

fn sum_type(ty: &Type) -> Type {
    if let Type::Decimal(_, scale) = ty { Type::Decimal(38, *scale) } else { ty.clone() }
}

fn mean_type(ty: &Type) -> Type {
    if let Type::Decimal(_, scale) = ty { Type::Decimal(38, 6.max(*scale)) } else { ty.clone() }
}

fn compose(
    name: &str,
    arguments: &[Expr],
    of: &mut dyn FnMut(Function, &Expr, Type) -> Expr,
) -> std::result::Result<Expr, String> {
    let count = Type::BigInt;
    Ok(match (name, arguments) {
        ("COUNT" | "APPROX_COUNT_DISTINCT", [value]) => of(Function::Count, value, count),
        ("COUNT", [_, _, ..]) => {
            let values = row(arguments.to_vec());
            let none = null(&values.ty);
            let has_all = all(arguments.iter().map(|value| test("IS NOT NULL", &[value])).collect());
            of(Function::Count, &case(has_all, values, none), count)
        }
        ("MIN", [value]) => of(Function::Min, value, value.ty.clone()),
        ("MAX", [value]) => of(Function::Max, value, value.ty.clone()),
        ("FIRST_VALUE", [value]) => of(Function::First, value, value.ty.clone()),
        ("LAST_VALUE", [value]) => of(Function::Last, value, value.ty.clone()),
        ("ARRAY_AGG", [value]) => of(Function::Array, value, Type::Array(value.ty.clone().into())),
        ("COLLECT", [value]) => of(Function::Multiset, value, Type::Multiset(value.ty.clone().into())),
        ("LISTAGG", [value] | [value, _]) if value.ty.is_string() => {
            let separator = arguments.get(1).cloned().unwrap_or_else(|| string_literal(","));
            call("ARRAY_JOIN", vec![of(Function::Array, value, Type::Array(Type::STRING.into())), separator])?
        }
        ("LISTAGG", _) => return Err("LISTAGG takes a string and a separator; CAST the value to STRING".to_owned()),
        ("JSON_ARRAYAGG" | "JSON_OBJECTAGG", [part]) => {
            if exprs::arguments(part).len() != if name == "JSON_ARRAYAGG" { 2 } else { 3 } {
                return Err(format!(
                    "{name} takes one value per row; combine several values with JSON_ARRAY or JSON_OBJECT"
                ));
            }
            call("JSON OF PARTS", vec![of(Function::Array, part, Type::Array(Type::STRING.into()))])?
        }
        ("PERCENTILE", [value, fractions, frequency @ ..])
            if value.ty.is_numeric() && frequency.len() <= 1 && frequency.iter().all(|count| count.ty.is_integer()) =>
        {
            let counted =
                row(vec![cast(value.clone(), &Type::Double)?, frequency.first().cloned().unwrap_or_else(|| int(1))]);
            call(
                "PERCENTILE OF",
                vec![of(Function::Distribution, &counted, Type::Array(counted.ty.clone().into())), fractions.clone()],
            )?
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
        ("SUM", [value]) => of(Function::Sum, value, sum_type(&value.ty)),
        ("AVG", [value]) if value.ty.is_integer() => of(Function::Mean, value, value.ty.clone()),
        ("AVG", [value]) => {
            let wide = match &value.ty {
                Type::Float => Type::Double,

                ty => sum_type(ty),
            };
            let mean = call("/", vec![of(Function::Sum, value, wide), of(Function::Count, value, count)])?;
            cast(mean, &mean_type(&value.ty))?
        }
        (_, [value]) => {
            let double = cast(value.clone(), &Type::Double)?;
            let freedom = call("-", vec![of(Function::Count, &double, count), int((!name.ends_with("_POP")).into())])?;
            let variance = call(
                "/",
                vec![
                    of(Function::Deviation(VarianceLimits::default()), &double, Type::Double),
                    call("NULLIF", vec![freedom, int(0)])?,
                ],
            )?;
            cast(
                if name.starts_with("STDDEV") { call("SQRT", vec![variance])? } else { variance },
                &mean_type(&value.ty),
            )?
        }
        _ => return Err(format!("{name} takes one argument, but got {}", arguments.len())),
    })
}

impl<'b> Binder<'b> {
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
            arguments => {
                arguments.iter().map(|argument| self.restricted(scope, argument, allowed)).collect::<Result<_>>()?
            }
        };
        let mut conditions = Vec::new();
        conditions.extend(call.filter.as_ref().map(|filter| self.condition(scope, filter, allowed)).transpose()?);
        // The arrays of a pattern have no filter.
        let is_listed_in_pattern = name == "LISTAGG" && self.pattern_time.is_some();
        if call.ignores_nulls || matches!(name, "LISTAGG" | "PERCENTILE") && !is_listed_in_pattern {
            conditions.extend(arguments.first().map(|value| test("IS NOT NULL", &[value])));
        }
        let frequency = arguments.get(2).filter(|count| name == "PERCENTILE" && count.ty.is_integer());
        conditions.extend(frequency.map(|count| test(">", &[count, &int(0)])));
        let filter = all(conditions);
        let is_distinct = call.is_distinct && !matches!(name, "MIN" | "MAX") || name == "APPROX_COUNT_DISTINCT";
        let of = &mut |function, value: &Expr, ty| {
            make(self, Aggregate { function, is_distinct }, vec![value.clone(), filter.clone()], ty)
        };
        let result = at.locate(compose(name, &arguments, of))?;
        if !is_listed_in_pattern {
            return Ok(result);
        }
        let none = null(&result.ty);
        Ok(case(test(">", &[&of(Function::Count, &arguments[0], Type::BigInt), &int(0)]), result, none))
    }

    /// A user's function hides an aggregate that release 0.3 did not have.
    pub(super) fn is_aggregate(&self, name: &str) -> bool {
        NAMES.contains(&name) && !(name == "PERCENTILE" && self.catalog.function(name).is_some())
    }

    /// Makes the placeholder of an aggregate without `OVER`.
    pub(super) fn grouped(&mut self, aggregate: Aggregate, arguments: Vec<Expr>, ty: Type) -> Expr {
        placeholder(AGGREGATE, intern(&mut self.aggregates, aggregate), arguments, ty)
    }
}
