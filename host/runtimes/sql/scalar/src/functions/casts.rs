//! The calls that casts become. Their target is the call's own type.

use crate::access::wrap;
use crate::column::Tag;
use crate::convert::{convert, keeps_values};
use crate::decimal;
use crate::function::{Function, STRING, Typing, compiled, strict};
use crate::kernels::{INTS, float_word, on_all_rows, on_selected_rows};
use crate::node::Node;
use crate::site::{Outcome, Site};
use crate::types::Type;
use crate::value::Value;

const NEEDS_TYPE: Typing = |_| Err("the type is missing; write (value AS type)".into());

pub const FUNCTIONS: &[Function] = &[
    compiled("CAST, TRY_CAST", "ANY...", NEEDS_TYPE, cast),
    // For comparisons. What does not fit becomes larger than every decimal, where a cast would make it null.
    strict("SATURATING CAST", "ANY...", NEEDS_TYPE, |a| {
        let factor = decimal::power(a.context.result.scale().saturating_sub(a.ty(0).scale()));
        Ok(Value::decimal(a[0].wide().saturating_mul(factor)))
    }),
    compiled("TYPEOF", "ANY", STRING, |site| Ok(Node::Constant(Value::of_str(&site.ty(0).to_string())))),
];

fn cast(mut site: Site) -> Outcome<Node> {
    let input = site.take(0);
    let from = site.ty(0).clone();
    let context = site.context;
    if keeps_values(&from, &context.result) {
        return Ok(input);
    }
    let to = context.result.clone();
    let scale = from.exact().map(|(_, scale)| scale);
    let (factor, bound) = scaling(&from, &to).unwrap_or((0, 0));
    let node = Node::unary(input, move |value| match value {
        Value::Int(number) if number.unsigned_abs() < bound => Ok(Value::Int(number * factor)),
        value => match convert(value, &from, &context.result, &context.settings) {
            Err(reason) if &*context.name == "CAST" => Err(context.failure(&[value], &reason)),
            outcome => Ok(outcome.unwrap_or_default()),
        },
    });
    Ok(node.with_kernel(move |inputs, chunk| match (scale?, &to) {
        (0, _) if to.is_integer() => {
            let spare_bits = to.spare_bits();
            on_all_rows(inputs, chunk, INTS, |number, _| wrap(number, spare_bits))
        }
        (scale @ ..=18, Type::Double) => {
            // Both operands are exact, so the division rounds correctly.
            let divisor = 10i64.pow(scale.into()) as f64;
            on_selected_rows(inputs, chunk, [Tag::Int, Tag::Int, Tag::Float], |number, _| {
                (number.unsigned_abs() < 1 << 53).then(|| float_word(number as f64 / divisor))
            })
        }
        _ => {
            on_selected_rows(inputs, chunk, INTS, |number, _| (number.unsigned_abs() < bound).then(|| number * factor))
        }
    }))
}

/// For a cast to a decimal that loses no digits: the factor, and the bound below which the product fits.
fn scaling(from: &Type, to: &Type) -> Option<(i64, u64)> {
    let Type::Decimal(precision, scale) = to else { return None };
    let factor = 10i64.checked_pow(scale.checked_sub(from.exact()?.1)?.into())?;
    Some((factor, (10i64.saturating_pow((*precision).into()) / factor) as u64))
}
