//! The definition of a built-in function, and the check of its arguments.

use crate::coercion::coerce;
use crate::expr::Expr;
use crate::node::Node;
use crate::site::{Args, Outcome, Site};
use crate::types::Type;
use crate::value::Value;

/// Derives the result's type, and may cast arguments. They already match a signature.
pub type Typing = fn(&mut [Expr]) -> Outcome<Type>;

pub struct Function {
    /// Separated by commas.
    names: &'static str,
    /// Lists of the kinds in `accepts`, separated by ` | `. `?` marks an optional argument, `...` any number of them.
    signatures: &'static str,
    pub typing: Typing,
    body: Body,
}

enum Body {
    Strict(fn(&Args<'_>) -> Outcome),
    WithNulls(fn(&Args<'_>) -> Outcome),
    Compiled(fn(Site) -> Outcome<Node>),
}

/// Defines a function whose result is null if an argument is.
pub const fn strict(
    names: &'static str,
    signatures: &'static str,
    typing: Typing,
    body: fn(&Args<'_>) -> Outcome,
) -> Function {
    Function { names, signatures, typing, body: Body::Strict(body) }
}

pub const fn with_nulls(
    names: &'static str,
    signatures: &'static str,
    typing: Typing,
    body: fn(&Args<'_>) -> Outcome,
) -> Function {
    Function { names, signatures, typing, body: Body::WithNulls(body) }
}

/// Defines a function that is lazy, or that picks its code by its types and constants.
pub const fn compiled(
    names: &'static str,
    signatures: &'static str,
    typing: Typing,
    build: fn(Site) -> Outcome<Node>,
) -> Function {
    Function { names, signatures, typing, body: Body::Compiled(build) }
}

impl Function {
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        self.names.split(',').map(str::trim_ascii)
    }

    pub fn takes_keywords(&self) -> bool {
        self.signatures.contains("KEYWORD")
    }

    pub fn build(&self, site: Site) -> Outcome<Node> {
        match self.body {
            Body::Strict(body) => Ok(site.strict(body)),
            Body::WithNulls(body) => Ok(site.with_nulls(body)),
            Body::Compiled(build) => build(site),
        }
    }

    /// Finds the first signature that fits, and gives bare nulls its types.
    pub fn check(&self, name: &str, arguments: &mut [Expr]) -> Outcome<()> {
        let Some(kinds) = self.signatures.split(" | ").find_map(|signature| kinds_of(signature, arguments)) else {
            let given: Vec<_> = arguments.iter().map(|argument| argument.ty.to_string()).collect();
            let wanted = self.signatures.replace(" | ", ") or (");
            return Err(format!("{name} cannot be applied to ({}); it takes ({wanted})", given.join(", ")));
        };
        for (argument, kind) in arguments.iter_mut().zip(kinds) {
            match (kind, &argument.ty) {
                ("DOUBLE", _) => coerce(argument, &Type::Double)?,
                ("STRING", Type::Null) => coerce(argument, &Type::STRING)?,
                ("BOOLEAN", Type::Null) => coerce(argument, &Type::Boolean)?,
                ("INTEGER", Type::Null) => coerce(argument, &Type::Int)?,
                ("TIMESTAMP" | "DATETIME", Type::Null) => coerce(argument, &Type::Timestamp(3))?,
                _ => {}
            }
        }
        Ok(())
    }
}

fn kinds_of(signature: &'static str, arguments: &[Expr]) -> Option<Vec<&'static str>> {
    let mut parameters = signature.split_terminator(", ").peekable();
    let mut kinds = Vec::new();
    for argument in arguments {
        let kind = parameters.peek()?.trim_end_matches(['?', '.']);
        parameters.next_if(|parameter| !parameter.ends_with('.'));
        kinds.push(accepts(kind, argument).then_some(kind)?);
    }
    parameters.all(|parameter| parameter.ends_with(['?', '.'])).then_some(kinds)
}

fn accepts(kind: &str, argument: &Expr) -> bool {
    let ty = &argument.ty;
    match kind {
        "KEYWORD" => matches!(argument.as_literal(), Some(Value::Str(_))),
        "ARRAY" => matches!(ty, Type::Array(_)),
        "MAP" => matches!(ty, Type::Map(..)),
        "MULTISET" => matches!(ty, Type::Multiset(_)),
        "ROW" => matches!(ty, Type::Row(_)),
        _ if *ty == Type::Null => true,
        "STRING" => ty.is_string(),
        "BYTES" => ty.is_binary(),
        "BOOLEAN" => *ty == Type::Boolean,
        "INTEGER" => ty.is_integer(),
        "NUMBER" | "DOUBLE" => ty.is_numeric(),
        "DATE" => *ty == Type::Date,
        "TIMESTAMP" => ty.is_timestamp(),
        "DATETIME" => ty.is_datetime(),
        "INTERVAL" => ty.is_interval(),
        _ => kind == "ANY",
    }
}

pub const BOOLEAN: Typing = |_| Ok(Type::Boolean);
pub const INT: Typing = |_| Ok(Type::Int);
pub const BIGINT: Typing = |_| Ok(Type::BigInt);
pub const DOUBLE: Typing = |_| Ok(Type::Double);
pub const STRING: Typing = |_| Ok(Type::STRING);
pub const STRINGS: Typing = |_| Ok(Type::Array(Type::STRING.into()));
pub const BYTES: Typing = |_| Ok(Type::BYTES);
pub const FIRST: Typing = |arguments| Ok(arguments[0].ty.clone());
/// The type of a part of the first argument.
pub const PART: Typing = |arguments| Ok(Type::Varchar(arguments[0].ty.length()));

pub fn string(text: &str) -> Outcome {
    Ok(Value::of_str(text))
}

pub fn string_or_null(text: Option<&str>) -> Outcome {
    Ok(text.map_or(Value::Null, Value::of_str))
}

pub fn keyword(argument: &Expr) -> &str {
    argument.as_literal().map_or("", Value::str)
}
