//! Comparisons. After typing, the operands have one representation, so those of `=` can be keys of a join.

use std::cmp::Ordering;
use std::rc::Rc;

use crate::chunk::Chunk;
use crate::coercion::{coerce, common, take, unify};
use crate::column::{Column, Tag};
use crate::convert::keeps_values;
use crate::decimal::DIGITS_MAX;
use crate::expr::Expr;
use crate::function::{Function, compiled, strict, with_nulls};
use crate::kernels::{float, on_all_rows, on_selected_rows};
use crate::lazy::AnyEqual;
use crate::literals::number_literal;
use crate::node::Node;
use crate::settings::Settings;
use crate::site::{Args, Outcome, Site};
use crate::span::Span;
use crate::text::parse_text;
use crate::types::Type;
use crate::value::Value;

pub const FUNCTIONS: &[Function] = &[
    compiled("=, <>", "ANY, ANY", align, comparison),
    compiled("<, <=, >, >=", "ANY, ANY", align_casting_strings, comparison),
    with_nulls("IS NOT DISTINCT FROM", "ANY, ANY", align, |a| Ok(Value::Bool(are_equal(&a[0], &a[1])))),
    with_nulls("IS DISTINCT FROM", "ANY, ANY", align, |a| Ok(Value::Bool(!are_equal(&a[0], &a[1])))),
    compiled("IN", "ANY, ANY, ANY...", align_list, is_in),
    strict("GREATEST", "ANY, ANY...", unify, |a| Ok(a.values.iter().copied().max().cloned().unwrap_or_default())),
    strict("LEAST", "ANY, ANY...", unify, |a| Ok(a.values.iter().copied().min().cloned().unwrap_or_default())),
];

/// Gives the operands one representation, with as few casts as possible.
pub fn align(operands: &mut [Expr]) -> Outcome<Type> {
    read_strings(operands)?;
    let ty = operands.iter().try_fold(Type::Null, |all, next| {
        common(&all, &next.ty).ok_or_else(|| format!("cannot compare {all} with {}; CAST one of them", next.ty))
    })?;
    let scale = operands.iter().map(|operand| operand.ty.scale()).max().unwrap_or(0);
    let mut first_saturates = false;
    for (at, operand) in operands.iter_mut().enumerate() {
        match operand.ty.exact().filter(|_| !ty.is_float()) {
            Some((_, own)) if own == scale => {}
            Some((precision, own)) if precision - own + scale <= DIGITS_MAX => {
                coerce(operand, &Type::Decimal(precision - own + scale, scale))?;
            }
            Some(_) if first_saturates => {
                return Err(format!("the values need more than {DIGITS_MAX} digits; CAST them to one type"));
            }
            Some(_) => {
                first_saturates = at == 0;
                *operand = Expr::call("SATURATING CAST", vec![take(operand)], Type::Decimal(DIGITS_MAX, scale));
            }
            None if operand.ty != Type::Null && keeps_values(&operand.ty, &ty) => {}
            None => coerce(operand, &ty)?,
        }
    }
    Ok(Type::Boolean)
}

/// As in Flink, a string is cast to the kind of number that it is compared with. Flink refuses that for `=`.
fn align_casting_strings(operands: &mut [Expr]) -> Outcome<Type> {
    let mut numbers = operands.iter().map(|operand| &operand.ty).filter(|ty| ty.is_numeric());
    let first = numbers.next().cloned();
    let ty = match numbers.fold(first, |all, next| common(&all?, next)) {
        None => return align(operands),
        Some(Type::Decimal(_, scale)) => Type::Decimal(DIGITS_MAX, scale),
        Some(ty) if ty.is_integer() => Type::BigInt,
        Some(ty) => ty,
    };
    let mut strings = operands.iter_mut().filter(|operand| operand.ty.is_string() && operand.as_literal().is_none());
    strings.try_for_each(|operand| coerce(operand, &ty))?;
    align(operands)
}

/// As in Flink, a list of numbers takes the type of a `FLOAT` or a string that is sought, whereas `=` compares doubles.
fn align_list(operands: &mut [Expr]) -> Outcome<Type> {
    let is_number =
        |value: &Expr| value.as_literal().is_some() && (value.ty.exact().is_some() || value.ty == Type::Null);
    if let [sought, listed @ ..] = operands
        && listed.iter().all(is_number)
    {
        if sought.ty.is_string() && sought.as_literal().is_none() {
            listed.iter_mut().try_for_each(|value| coerce(value, &Type::STRING))?;
        } else if sought.ty == Type::Float && !listed.iter().all(is_exact_as_float) {
            listed.iter_mut().try_for_each(|value| coerce(value, &Type::Float))?;
        }
    }
    align(operands)
}

/// Such constants stay as they are, and with them the uids of the operators behind them.
fn is_exact_as_float(constant: &Expr) -> bool {
    let mut text = String::new();
    constant
        .as_literal()
        .inspect(|value| crate::write_text(value, &constant.ty, &crate::Settings::default(), &mut text));
    text.parse::<f32>().ok().map(f64::from) == text.parse().ok()
}

/// A string that is compared with a time or a boolean is read as one, and so is a constant beside a number.
fn read_strings(operands: &mut [Expr]) -> Outcome<()> {
    if operands.iter().any(|operand| operand.ty.is_numeric()) {
        for operand in operands.iter_mut() {
            if let Some(Value::Str(text)) = operand.as_literal() {
                *operand = number_literal(text)?;
            }
        }
    }
    let mut types = operands.iter().map(|operand| &operand.ty);
    let Some(ty) = types.find(|ty| ty.is_datetime() || **ty == Type::Boolean).cloned() else { return Ok(()) };
    for operand in operands.iter_mut().filter(|operand| operand.ty.is_string()) {
        if let Some(Value::Str(text)) = operand.as_literal() {
            parse_text(text, &ty, &Settings::default())?;
        }
        coerce(operand, &ty)?;
    }
    Ok(())
}

/// Unlike in the order of sorting, NaN equals nothing, and -0.0 equals 0.0.
#[inline]
pub fn are_equal(a: &Value, b: &Value) -> bool {
    match (a, b) {
        (Value::Int(a), Value::Int(b)) => a == b,
        (Value::Str(a), Value::Str(b)) => a == b,
        _ => order(a, b) == Some(Ordering::Equal),
    }
}

#[inline(never)]
fn order(a: &Value, b: &Value) -> Option<Ordering> {
    if let (Value::Float(a), Value::Float(b)) = (a, b) { a.partial_cmp(b) } else { Some(a.cmp(b)) }
}

/// Databases' `CHAR(n)` values are read without their padding, but still have to equal a constant that has it.
fn ignore_padding(site: &mut Site) {
    let mut operands = site.nodes.iter().zip(&site.context.types);
    let has_char = operands.any(|(node, ty)| node.constant().is_none() && matches!(ty, Type::Char(_)));
    let is_padded = |node: &Node| matches!(node.constant(), Some(Value::Str(text)) if text.ends_with(' '));
    if !has_char || !site.nodes.iter().any(is_padded) {
        return;
    }

    let trim = |value: &Value| match value {
        Value::Str(text) => Ok(Value::of_str(text.trim_end_matches(' '))),
        other => Ok(other.clone()),
    };
    site.nodes = std::mem::take(&mut site.nodes).into_iter().map(|node| Node::unary(node, trim)).collect();
}

fn comparison(mut site: Site) -> Outcome<Node> {
    ignore_padding(&mut site);
    let left = site.take(0);
    let right = site.take(1);
    let outcomes @ [if_less, if_equal, if_greater] = ['<', '=', '>'].map(|sign| site.context.name.contains(sign));
    let holds = move |order: Ordering| outcomes[(order as i8 + 1) as usize];
    let node = Node::binary(left, right, move |a, b| {
        Ok(Value::Bool(match (a, b) {
            (Value::Int(a), Value::Int(b)) | (Value::Timestamp(a, 0), Value::Timestamp(b, 0)) => holds(a.cmp(b)),
            (Value::Str(a), Value::Str(b)) if if_less == if_greater => (a == b) == if_equal,
            (Value::Null, _) | (_, Value::Null) => return Ok(Value::Null),
            (a, b) => order(a, b).map_or(if_less && if_greater, holds),
        }))
    });
    Ok(node.with_kernel(move |inputs, chunk| compare_columns(inputs, chunk, outcomes)))
}

fn compare_columns(inputs: &[Column], chunk: Chunk<'_>, [if_less, if_equal, if_greater]: [bool; 3]) -> Option<Column> {
    let kinds = [Tag::Int, Tag::Millis, Tag::Text, Tag::Float, Tag::Bool];
    let tag = kinds.into_iter().find(|tag| inputs.iter().all(|input| input.has_only(*tag)))?;
    let tags = [tag, tag, Tag::Bool];
    // An operator that holds for two outcomes is the opposite of the one for the third.
    let is_negated = u8::from(if_less) + u8::from(if_equal) + u8::from(if_greater) == 2;
    let truth = |holds: bool| i64::from(holds != is_negated);
    match tag {
        Tag::Text if if_less == if_greater => {
            on_selected_rows(inputs, chunk, tags, |a, b| Some(truth(inputs[0].text(a) == inputs[1].text(b))))
        }
        Tag::Text => None,
        Tag::Float if if_less == if_greater => on_all_rows(inputs, chunk, tags, |a, b| truth(float(a) == float(b))),
        Tag::Float => on_all_rows(inputs, chunk, tags, |a, b| {
            let [a, b] = [a, b].map(float);
            i64::from((if_less & (a < b)) | (if_equal & (a == b)) | (if_greater & (a > b)))
        }),
        _ if if_less == if_greater => on_all_rows(inputs, chunk, tags, |a, b| truth(a == b)),
        _ if if_less != is_negated => on_all_rows(inputs, chunk, tags, |a, b| truth(a < b)),
        _ => on_all_rows(inputs, chunk, tags, |a, b| truth(a > b)),
    }
}

/// Up to this many constants, a scan is faster than a search.
const SCANNED_MAX: usize = 8;

fn is_in(mut site: Site) -> Outcome<Node> {
    if let Type::Row(_) = site.ty(0) {
        return Ok(site.with_nulls(row_is_in));
    }
    ignore_padding(&mut site);
    let sought = site.take(0);
    let listed = site.nodes.split_off(1);
    let sortable =
        |node: &Node| node.constant().filter(|value| !matches!(value, Value::Null | Value::Float(_))).cloned();
    let Some(mut constants) = listed.iter().map(sortable).collect::<Option<Vec<_>>>() else {
        return Ok(Node::call(AnyEqual { sought, listed, are_equal }));
    };
    constants.sort();
    let constants: Rc<[Value]> = constants.into();
    let listed = Rc::clone(&constants);
    let node = Node::unary(sought, move |sought| {
        Ok(if sought.is_null() { Value::Null } else { Value::Bool(constants.binary_search(sought).is_ok()) })
    });
    Ok(node.with_kernel(move |inputs, chunk| {
        let few = Some(&listed).filter(|listed| listed.len() <= SCANNED_MAX)?;
        let among_texts = || {
            let texts: Vec<_> = few.iter().map(|text| [text.bytes(), &[0; 8]].concat()).collect();
            let texts: Vec<_> = texts.iter().map(|padded| Span::new(padded, padded.len() - 8)).collect();
            let tags = [Tag::Text, Tag::Text, Tag::Bool];
            on_selected_rows(inputs, chunk, tags, |word, _| Some(texts.contains(&inputs[0].text(word)).into()))
        };
        let is_listed =
            |number, _| Some(few.iter().fold(false, |any, known| any | (*known == Value::Int(number))).into());
        on_selected_rows(inputs, chunk, [Tag::Int, Tag::Int, Tag::Bool], is_listed).or_else(among_texts)
    }))
}

/// The answer is unknown if a row differs only where one side is null.
fn row_is_in(a: &Args<'_>) -> Outcome {
    let mut answer = Value::Bool(false);
    for listed in &a.values[1..] {
        let mut pairs = a[0].items().iter().zip(listed.items());
        if pairs.all(|(a, b)| a.is_null() || b.is_null() || are_equal(a, b)) {
            if [&a[0], listed].iter().all(|row| !row.is_null() && !row.items().contains(&Value::Null)) {
                return Ok(Value::Bool(true));
            }
            answer = Value::Null;
        }
    }
    Ok(answer)
}
