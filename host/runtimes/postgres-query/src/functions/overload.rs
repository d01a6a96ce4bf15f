//! Overload resolution, following the chapter "Type Conversion" of PostgreSQL's manual.

use crate::context::Context;
use crate::error::{Result, fail, sqlstate};
use crate::values::types::{Category, Type};
use crate::values::value::Value;

/// The implementation of a function. The arguments already have the parameter types, and the executor checks that the
/// result is within the range of its type.
pub type Body = fn(&[Value], &Context<'_>) -> Result<Value>;

/// One signature of a function or an operator.
pub struct Overload {
    pub parameters: Vec<Type>,
    /// The number of trailing parameters that may be omitted.
    pub optional: usize,
    pub result: Type,
    /// `None` for an [`unsupported_overload`].
    pub body: Option<Body>,
    /// If false, the function is strict: a NULL argument gives NULL without a call.
    pub takes_nulls: bool,
    /// Whether it is a set-returning function, whose body returns its rows as an array.
    pub returns_set: bool,
}

/// Declares an overload that only PostgreSQL implements, so that a call fails instead of resolving to another one.
pub fn unsupported_overload(parameters: &[Type]) -> Overload {
    Overload {
        parameters: parameters.to_vec(),
        optional: 0,
        result: Type::Void,
        body: None,
        takes_nulls: false,
        returns_set: false,
    }
}

/// Declares a strict scalar function.
pub fn overload(parameters: &[Type], result: Type, body: Body) -> Overload {
    Overload { result, body: Some(body), ..unsupported_overload(parameters) }
}

impl Overload {
    pub fn optional(self, optional: usize) -> Self {
        Self { optional, ..self }
    }

    pub fn taking_nulls(self) -> Self {
        Self { takes_nulls: true, ..self }
    }

    pub fn set_returning(self) -> Self {
        Self { returns_set: true, ..self }
    }

    /// Counts the arguments for which `fits(argument type, parameter type)` holds.
    fn count(&self, arguments: &[Type], fits: impl Fn(Type, Type) -> bool) -> usize {
        arguments.iter().zip(&self.parameters).filter(|(given, wanted)| fits(**given, **wanted)).count()
    }
}

fn keep_best<T: Ord>(candidates: &mut Vec<Overload>, score: impl Fn(&Overload) -> T) {
    let best = candidates.iter().map(&score).max();
    candidates.retain(|candidate| Some(score(candidate)) == best);
}

fn is_operator(name: &str) -> bool {
    !name.contains(char::is_alphabetic)
}

/// Reports that no implemented overload accepts these argument types.
pub fn undefined_function<T>(name: &str, arguments: &[Type]) -> Result<T> {
    let types: Vec<_> = arguments.iter().map(Type::to_string).collect();
    match (is_operator(name), types.as_slice()) {
        (true, [left, right]) => fail(
            sqlstate::UNDEFINED_FUNCTION,
            format!("Millrace has no operator {left} {name} {right}; a cast may help"),
        ),
        _ => fail(
            sqlstate::UNDEFINED_FUNCTION,
            format!(
                "Millrace has no function {name}({}); a cast may help, for example from numeric to float8",
                types.join(", ")
            ),
        ),
    }
}

/// Picks the overload for a call, by narrowing down the candidates step by step.
pub fn resolve(name: &str, mut candidates: Vec<Overload>, arguments: &[Type]) -> Result<Overload> {
    // Keep the overloads that accept the arguments through implicit casts.
    candidates.retain(|candidate| {
        candidate.count(arguments, Type::coerces_to) == arguments.len()
            && candidate.parameters.len() <= arguments.len() + candidate.optional
    });

    // A binary operator assumes that an untyped operand has the type of the other one.
    if is_operator(name)
        && let [Type::Unknown, known] | [known, Type::Unknown] = arguments
    {
        keep_best(&mut candidates, |candidate| candidate.parameters == [*known; 2]);
    }

    // Prefer the most exact matches, and then the most casts to a category's preferred type.
    keep_best(&mut candidates, |candidate| candidate.count(arguments, |given, wanted| given == wanted));
    keep_best(&mut candidates, |candidate| {
        candidate.count(arguments, |given, wanted| {
            given == wanted || (wanted.is_preferred() && wanted.category() == given.category())
        })
    });

    // An untyped argument prefers strings. Otherwise all candidates must agree on its category.
    for index in (0..arguments.len()).filter(|index| arguments[*index] == Type::Unknown) {
        keep_best(&mut candidates, |candidate| candidate.parameters[index].category() == Category::String);
        if candidates
            .iter()
            .any(|candidate| candidate.parameters[index].category() != candidates[0].parameters[index].category())
        {
            break;
        }
        keep_best(&mut candidates, |candidate| candidate.parameters[index].is_preferred());
    }

    match candidates.pop() {
        None => undefined_function(name, arguments),
        Some(only) if candidates.is_empty() => Ok(only),
        Some(_) => fail(
            sqlstate::AMBIGUOUS_FUNCTION,
            format!("several overloads of {name} match these argument types; add a cast"),
        ),
    }
}
