//! Chooses among the overloads of a name, by the rules of the chapter "Type Conversion" in PostgreSQL's manual.

use crate::context::Context;
use crate::error::{Result, fail};
use crate::values::types::Type;
use crate::values::value::Value;

/// The caller checks that the result is in the range of its type.
pub type Body = fn(&[Value], &Context<'_>) -> Result<Value>;

pub struct Overload {
    pub parameters: Vec<Type>,
    /// This many of the last parameters may be left out.
    pub optional: usize,
    pub result: Type,
    /// Missing if PostgreSQL has it, and Millrace does not. Another overload must not take its place.
    pub body: Option<Body>,
    /// Otherwise the result is null if an argument is.
    pub takes_nulls: bool,
    /// The body then returns them as an array.
    pub returns_rows: bool,
}

pub fn lacking(parameters: &[Type]) -> Overload {
    Overload {
        parameters: parameters.to_vec(),
        optional: 0,
        result: Type::Void,
        body: None,
        takes_nulls: false,
        returns_rows: false,
    }
}

pub fn of(parameters: &[Type], result: Type, body: Body) -> Overload {
    Overload { result, body: Some(body), ..lacking(parameters) }
}

impl Overload {
    pub fn optional(self, optional: usize) -> Self {
        Self { optional, ..self }
    }

    pub fn taking_nulls(self) -> Self {
        Self { takes_nulls: true, ..self }
    }

    pub fn rows(self) -> Self {
        Self { returns_rows: true, ..self }
    }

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

pub fn missing<T>(name: &str, arguments: &[Type]) -> Result<T> {
    let types: Vec<_> = arguments.iter().map(Type::to_string).collect();
    match (is_operator(name), types.as_slice()) {
        (true, [left, right]) => {
            fail("42883", format!("Millrace has no operator {left} {name} {right}; a cast may help"))
        }
        _ => fail(
            "42883",
            format!(
                "Millrace has no function {name}({}); a cast may help, for example from numeric to float8",
                types.join(", ")
            ),
        ),
    }
}

pub fn choose(name: &str, mut candidates: Vec<Overload>, arguments: &[Type]) -> Result<Overload> {
    candidates.retain(|it| {
        it.count(arguments, Type::turns_into) == arguments.len() && it.parameters.len() <= arguments.len() + it.optional
    });
    if let (true, [Type::Unknown, known] | [known, Type::Unknown]) = (is_operator(name), arguments) {
        keep_best(&mut candidates, |it| it.parameters == [*known; 2]);
    }
    keep_best(&mut candidates, |it| it.count(arguments, |given, wanted| given == wanted));
    keep_best(&mut candidates, |it| {
        it.count(arguments, |given, wanted| {
            given == wanted || (wanted.is_preferred() && wanted.category() == given.category())
        })
    });
    for at in (0..arguments.len()).filter(|at| arguments[*at] == Type::Unknown) {
        keep_best(&mut candidates, |it| it.parameters[at].category() == 'S');
        if candidates.iter().any(|it| it.parameters[at].category() != candidates[0].parameters[at].category()) {
            break;
        }
        keep_best(&mut candidates, |it| it.parameters[at].is_preferred());
    }
    match candidates.pop() {
        None => missing(name, arguments),
        Some(only) if candidates.is_empty() => Ok(only),
        Some(_) => fail("42725", format!("several overloads of {name} match these argument types; add a cast")),
    }
}
