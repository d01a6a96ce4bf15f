//! Chooses the branch of a union for a JSON value: the one that the value names, or else the one that fits it best.
//!
//! The reader asks the same question, and names the branch wherever the answer would be wrong.

use super::types::{Type, Union};
use super::write::{LISTED_MAX, Origin, Writer, list, unwrapped};
use crate::form::{TYPE_KEY, find_named};
use crate::json::{Json, shortened};
use crate::varint;

/// How well a type suits a value, the best first. Among equals the order of the union decides.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    Natural,
    Possible,
    Unusual,
    Rounded,
}

impl Writer<'_> {
    pub fn union(&mut self, union: &Union, value: &Json<'_>, origin: Origin, depth: usize) -> Result<(), String> {
        let (at, value) = match self.named_branch(union, value)? {
            Some(at) if matches!(self.types.get(union.branches[at]), Type::Map(_)) => (at, unwrapped(value)?),
            Some(at) => (at, value),
            None => (self.fitting_branch(union, value, origin, depth)?, value),
        };
        if self.is_trying && self.tried.contains_key(&addresses(union, value)) {
            return Ok(());
        }
        varint::put(self.out, at as i64);
        self.value(union.branches[at], value, origin, depth + 1)
    }

    fn named_branch(&mut self, union: &Union, value: &Json<'_>) -> Result<Option<usize>, String> {
        let Some(name) = value.text_at(TYPE_KEY) else { return Ok(None) };
        self.steps.take(union.branches.len())?;
        let has_map = union.branches.iter().any(|branch| matches!(self.types.get(*branch), Type::Map(_)));
        let names: Vec<_> = union.branches.iter().map(|branch| self.types.name(*branch)).collect();
        match find_named(&names, name, |name| name) {
            // For a map it is a key like any other.
            _ if has_map && !union.has_choice => Ok(None),
            None if has_map => Ok(None),
            None => Err(format!("its type \"{}\" is not one of {}", shortened(name), self.listed(union))),
            found => Ok(found),
        }
    }

    /// Returns the branch for a value that does not name one.
    pub fn fitting_branch(
        &mut self,
        union: &Union,
        value: &Json<'_>,
        origin: Origin,
        depth: usize,
    ) -> Result<usize, String> {
        self.steps.take(union.branches.len())?;
        let mut possible =
            (0..union.branches.len()).filter(|at| is_possible(self.types.get(union.branches[*at]), value));
        let possible: Vec<_> = match (possible.next(), possible.next()) {
            (None, _) => return Err(self.none_fits(union, value)),
            (Some(only), None) => return Ok(only),
            (Some(first), Some(second)) => [first, second].into_iter().chain(possible).collect(),
        };
        if value.entries().is_none() && value.items().is_none() {
            return self.try_branches(union, &possible, value, origin, depth);
        }
        let key = addresses(union, value);
        if let Some(outcome) = self.tried.get(&key) {
            return outcome.clone();
        }
        let outcome = self.try_branches(union, &possible, value, origin, depth);
        self.tried.insert(key, outcome.clone());
        outcome
    }

    fn try_branches(
        &mut self,
        union: &Union,
        possible: &[usize],
        value: &Json<'_>,
        origin: Origin,
        depth: usize,
    ) -> Result<usize, String> {
        let types = self.types;
        let is_record = |at: usize| matches!(types.get(union.branches[at]), Type::Record(_));
        self.steps.take(possible.len() * value.entries().map_or(1, <[_]>::len))?;
        let mut ranked: Vec<_> = possible.iter().map(|at| (fit(types.get(union.branches[*at]), value), *at)).collect();
        // A default has the first type that can hold it.
        if origin == Origin::Record {
            ranked.sort_unstable();
        }
        let (mut found, mut first_error) = (None::<(Fit, usize)>, None);
        for (fit, at) in ranked {
            // Only another record that fits as well makes the choice a guess.
            if found.is_some_and(|(best, other)| {
                origin == Origin::Default || fit != best || !is_record(other) || !is_record(at)
            }) {
                continue;
            }
            let (start, was_trying) = (self.out.len(), std::mem::replace(&mut self.is_trying, true));
            let outcome = self.value(union.branches[at], value, origin, depth + 1);
            self.out.truncate(start);
            self.is_trying = was_trying;
            self.steps.take(1)?;
            match (outcome, found) {
                (Ok(()), None) => found = Some((fit, at)),
                (Ok(()), Some((_, other))) => return Err(self.both_fit(union, other, at)),
                (Err(error), _) => first_error = first_error.or(Some((at, error))),
            }
        }
        match (found, first_error) {
            (Some((_, at)), _) => Ok(at),
            (None, Some((at, error))) if is_record(at) => {
                Err(format!("as {}: {error}", types.name(union.branches[at])))
            }
            (None, _) => Err(self.none_fits(union, value)),
        }
    }

    fn none_fits(&self, union: &Union, value: &Json<'_>) -> String {
        format!("{value} matches none of the types in its union: {}", self.listed(union))
    }

    fn both_fit(&self, union: &Union, first: usize, second: usize) -> String {
        let [first, second] = [first, second].map(|at| self.types.name(union.branches[at]));
        format!("it fits both {first} and {second}: name its type with a field such as \"{TYPE_KEY}\": \"{first}\"")
    }

    fn listed(&self, union: &Union) -> String {
        let names = union.branches.iter().take(LISTED_MAX).map(|branch| self.types.name(*branch).to_owned());
        list(names, union.branches.len())
    }
}

fn addresses(union: &Union, value: &Json<'_>) -> (usize, usize) {
    (std::ptr::from_ref(union).addr(), std::ptr::from_ref(value).addr())
}

/// Returns whether a type has values of this kind of JSON.
fn is_possible(candidate: &Type, value: &Json<'_>) -> bool {
    match (candidate, value) {
        (Type::Null, Json::Null)
        | (Type::Boolean, Json::Bool(_))
        | (Type::Int | Type::Long, Json::Number(_))
        | (Type::Float | Type::Double | Type::Decimal(_), Json::Number(_) | Json::String(_))
        | (Type::String | Type::Enum(_) | Type::Bytes | Type::Fixed(_), Json::String(_))
        | (Type::Array(_), Json::List(_))
        | (Type::Map(_) | Type::Record(_), Json::Object(_)) => true,
        (Type::Record(record), Json::Number(_) | Json::String(_)) => record.is_decimal,
        _ => false,
    }
}

fn fit(candidate: &Type, value: &Json<'_>) -> Fit {
    match (candidate, value) {
        (Type::Float, Json::Number(text)) if !survives_as_float(text) => Fit::Rounded,
        (Type::Float | Type::Double, Json::Number(_))
        | (Type::Bytes | Type::Fixed(_) | Type::Decimal(_), Json::String(_))
        | (Type::Map(_), _) => Fit::Possible,
        (Type::Record(record), Json::Object(entries)) => {
            let has_all = record.keys().take(entries.len() + 1).count() == entries.len()
                && entries.iter().all(|(key, _)| {
                    let field = record.by_name.get(&**key).map(|at| &record.fields[*at]);
                    field.is_some_and(|field| field.name == *key || field.new_name.as_deref() == Some(&**key))
                });
            if has_all { Fit::Natural } else { Fit::Possible }
        }
        (Type::Float | Type::Double | Type::Decimal(_) | Type::Record(_), _) => Fit::Unusual,
        _ => Fit::Natural,
    }
}

/// Returns whether a number is read as the same number after it was written as a float.
fn survives_as_float(text: &str) -> bool {
    let again = text.parse::<f32>().ok().and_then(|float| serde_json::to_string(&float).ok());
    again.is_some_and(|again| again.parse::<f64>() == text.parse::<f64>())
}
