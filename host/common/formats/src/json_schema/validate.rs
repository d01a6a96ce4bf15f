//! Checks a value against the rules of a JSON Schema, in a limited number of steps.

use std::collections::{HashMap, HashSet};

use super::pattern::Pattern;
use super::rule::{Place, Rule, Rules, canonical};
use crate::decimal::Decimal;
use crate::json::{Entry, Json, shortened, within};
use crate::limits::{DEPTH_MAX, Steps, check_depth};

pub fn validate(rules: &Rules, value: &Json<'_>, steps: Steps) -> Result<(), String> {
    match (Validator { rules, steps }).value(0, value, 0) {
        Ok(()) => Ok(()),
        Err(Failure::Invalid(reason) | Failure::Limit(reason)) => Err(reason),
    }
}

/// A limit is no verdict: `not` must not turn it into a success.
enum Failure {
    Invalid(String),
    Limit(String),
}

impl Failure {
    fn map(self, change: impl FnOnce(&str) -> String) -> Self {
        if let Self::Invalid(reason) = &self { Self::Invalid(change(reason)) } else { self }
    }
}

type Outcome<T = ()> = Result<T, Failure>;

struct Validator<'a> {
    rules: &'a Rules,
    steps: Steps,
}

impl Validator<'_> {
    fn take(&mut self, count: usize) -> Outcome {
        self.steps.take(count).map_err(Failure::Limit)
    }

    /// The depth counts subschemas, since references can form a circle without going deeper into the value.
    fn value(&mut self, place: Place, value: &Json<'_>, depth: usize) -> Outcome {
        check_depth(depth, DEPTH_MAX).map_err(Failure::Limit)?;
        self.take(1)?;
        for (keyword, rule) in &self.rules[place] {
            if !self.holds(rule, value, depth + 1)? {
                return Err(Failure::Invalid(explained(keyword, rule, value)));
            }
        }
        Ok(())
    }

    fn is_valid(&mut self, place: Place, value: &Json<'_>, depth: usize) -> Outcome<bool> {
        match self.value(place, value, depth) {
            Ok(()) => Ok(true),
            Err(Failure::Invalid(_)) => Ok(false),
            Err(limit) => Err(limit),
        }
    }

    /// Returns whether a rule holds, or else why one of its subschemas does not.
    fn holds(&mut self, rule: &Rule, value: &Json<'_>, depth: usize) -> Outcome<bool> {
        match (rule, value) {
            (Rule::Items { first, rest }, Json::List(items)) => self.items(first, *rest, items, depth)?,
            (Rule::Properties { named, patterns, others }, Json::Object(entries)) => {
                self.properties(named, patterns, *others, entries, depth)?;
            }
            (Rule::All(all), _) => all.iter().try_for_each(|place| self.value(*place, value, depth))?,
            (Rule::If { condition, then, otherwise }, _) => {
                if let Some(place) = if self.is_valid(*condition, value, depth)? { then } else { otherwise } {
                    self.value(*place, value, depth)?;
                }
            }
            (Rule::Any(all), _) => return Ok(self.count(all.iter().map(|place| (*place, value)), 1, depth)? == 1),
            (Rule::One(all), _) => return Ok(self.count(all.iter().map(|place| (*place, value)), 2, depth)? == 1),
            (Rule::Not(place), _) => return Ok(!self.is_valid(*place, value, depth)?),
            (Rule::Contains { item, min, max }, Json::List(items)) => {
                let count = self.count(items.iter().map(|value| (*item, value)), usize::MAX, depth)?;
                return Ok((*min..=*max).contains(&count));
            }
            (Rule::Names(place), Json::Object(entries)) => {
                entries.iter().try_for_each(|(key, _)| self.value(*place, &Json::String(key.clone()), depth))?;
            }
            (Rule::With(name, rule), Json::Object(entries)) => {
                self.take(1 + entries.len() / 16)?;
                return Ok(value.get(name).is_none() || self.holds(rule, value, depth)?);
            }
            _ => return self.holds_alone(rule, value),
        }
        Ok(true)
    }

    /// Checks a rule without subschemas. A rule for another type holds.
    fn holds_alone(&mut self, rule: &Rule, value: &Json<'_>) -> Outcome<bool> {
        if let Json::String(text) | Json::Number(text) = value {
            self.take(text.len() / 16)?;
        }
        let number = |text: &str| Decimal::parse(text).map_err(Failure::Limit);
        Ok(match (rule, value) {
            (Rule::Never, _) => false,
            (Rule::Types(types), _) => {
                self.take(types.len() / 16)?;
                let has = |name: &str| types.iter().any(|other| other == name);
                has(type_of(value))
                    || matches!(value, Json::Number(text) if has("integer") && number(text)?.is_integer())
            }
            (Rule::Values(allowed), _) => allowed.contains(&self.canonical(value)?),
            (Rule::Bound { limit, side, is_exclusive }, Json::Number(text)) => {
                let found = number(text)?.compare(limit);
                found == *side || (found.is_eq() && !is_exclusive)
            }
            (Rule::MultipleOf(factor), Json::Number(text)) => {
                let number = number(text)?;
                self.take(number.precision() + factor.precision() + number.scale().abs_diff(factor.scale()) as usize)?;
                number.is_multiple_of(factor)
            }
            (Rule::Length { of, min, max }, _) if *of == type_of(value) => (*min..=*max).contains(&length(value)),
            (Rule::Pattern(pattern), Json::String(text)) => pattern.is_in(text),
            (Rule::Unique, Json::List(items)) => {
                let distinct = items.iter().map(|item| self.canonical(item)).collect::<Outcome<HashSet<_>>>()?;
                distinct.len() == items.len()
            }
            (Rule::Required(names), Json::Object(entries)) => {
                self.take(names.len() + entries.len())?;
                missing(names, value).is_none()
            }
            _ => true,
        })
    }

    fn canonical(&mut self, value: &Json<'_>) -> Outcome<Vec<u8>> {
        let text = canonical(value);
        self.take(1 + text.len() / 4).map(|()| text)
    }

    /// Counts the values that fit their subschemas, up to `enough`.
    fn count<'v, 'j: 'v>(
        &mut self,
        pairs: impl Iterator<Item = (Place, &'v Json<'j>)>,
        enough: usize,
        depth: usize,
    ) -> Outcome<usize> {
        let mut count = 0;
        for (place, value) in pairs {
            count += usize::from(self.is_valid(place, value, depth)?);
            if count == enough {
                break;
            }
        }
        Ok(count)
    }

    fn items(&mut self, first: &[Place], rest: Option<Place>, items: &[Json<'_>], depth: usize) -> Outcome {
        let places = first.iter().copied().chain(std::iter::from_fn(|| rest));
        for (at, (item, place)) in items.iter().zip(places).enumerate() {
            self.value(place, item, depth).map_err(|failure| failure.map(|reason| format!("item {at}: {reason}")))?;
        }
        Ok(())
    }

    fn properties(
        &mut self,
        named: &HashMap<String, Place>,
        patterns: &[(Pattern, Place)],
        others: Option<Place>,
        entries: &[Entry<'_>],
        depth: usize,
    ) -> Outcome {
        for (key, value) in entries {
            self.take((1 + patterns.len()) * (1 + key.len() / 16))?;
            let matching = patterns.iter().filter(|(pattern, _)| pattern.is_in(key)).map(|(_, place)| *place);
            let mut places = named.get(&**key).copied().into_iter().chain(matching).peekable();
            let others = others.filter(|_| places.peek().is_none());
            for place in places.chain(others) {
                self.value(place, value, depth).map_err(|failure| failure.map(|reason| within(key, reason)))?;
            }
        }
        Ok(())
    }
}

fn explained(keyword: &str, rule: &Rule, value: &Json<'_>) -> String {
    match rule {
        Rule::Never => "its schema does not allow it".to_owned(),
        Rule::Types(types) => format!("{value} is not of the type {}", shortened(&types.join(" or "))),
        Rule::Required(names) => format!("it lacks \"{}\"", shortened(missing(names, value).unwrap_or_default())),
        _ => format!("{value} violates \"{keyword}\""),
    }
}

fn missing<'a>(names: &'a [String], value: &Json<'_>) -> Option<&'a str> {
    let keys: HashSet<&str> = value.entries()?.iter().map(|(key, _)| &**key).collect();
    names.iter().map(String::as_str).find(|name| !keys.contains(name))
}

fn type_of(value: &Json<'_>) -> &'static str {
    match value {
        Json::Null => "null",
        Json::Bool(_) => "boolean",
        Json::Number(_) => "number",
        Json::String(_) => "string",
        Json::List(_) => "array",
        Json::Object(_) => "object",
    }
}

fn length(value: &Json<'_>) -> usize {
    match value {
        Json::String(text) => text.chars().count(),
        Json::List(items) => items.len(),
        Json::Object(entries) => entries.len(),
        Json::Null | Json::Bool(_) | Json::Number(_) => 0,
    }
}
