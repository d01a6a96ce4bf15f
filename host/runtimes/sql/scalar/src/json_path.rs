//! Paths into JSON documents: members, indices, slices, wildcards and descendants.

use std::ops::Range;

use crate::json::Json;
use crate::json_scan::{Selector, scan};
use crate::limits::{check_count, check_pattern, excerpt};
use crate::span::Span;

enum Step {
    Member(String),
    Indices(Vec<i32>),
    Slice(i32, i32),
    Children,
    /// The value itself, and all that it contains.
    Descendants,
}

pub struct JsonPath {
    pub is_lax: bool,
    /// Whether the path ends with `.length()`.
    pub is_length: bool,
    steps: Vec<Step>,
    /// The same steps, if a scan can take them all.
    selectors: Option<Vec<Selector>>,
}

pub enum Found<'a> {
    One(&'a Json<'a>),
    /// The matches of a path that can have several. They count as an array.
    Many(Vec<&'a Json<'a>>),
    Nothing,
}

impl JsonPath {
    pub fn new(text: &str) -> Result<Self, String> {
        check_pattern(text)?;
        let (is_lax, path) = match text.trim().split_once(char::is_whitespace) {
            Some((mode, path)) if mode.eq_ignore_ascii_case("lax") => (true, path.trim()),
            Some((mode, path)) if mode.eq_ignore_ascii_case("strict") => (false, path.trim()),
            _ => (false, text.trim()),
        };
        let (path, is_length) = path.strip_suffix(".length()").map_or((path, false), |path| (path, true));
        let steps = path.strip_prefix('$').map_or_else(|| steps(&format!(".{path}")), steps);
        let steps = steps.filter(|steps| !is_length || steps.iter().all(Step::is_definite)).ok_or_else(|| {
            let known = ".name, ['name'], [0], [0,1], [0:2], [*], ..name, and the .length() of one value";
            format!("cannot use the JSON path '{}'; the supported steps after $ are {known}", excerpt(text))
        })?;
        let selectors = steps.iter().map(Step::selector).collect();
        Ok(Self { is_lax, is_length, steps, selectors })
    }

    /// Returns where the path's value is in a text, if it has one. `None` means that [`Self::find`] has to tell.
    #[inline]
    pub fn scan(&self, text: Span<'_>) -> Option<Option<Range<usize>>> {
        scan(self.selectors.as_ref()?, text)
    }

    pub fn find<'a>(&self, document: &'a Json<'a>) -> Result<Found<'a>, String> {
        let mut matches = vec![document];
        let mut next = Vec::new();
        let mut is_definite = true;
        for step in &self.steps {
            for value in matches.drain(..) {
                if step.apply(value, &mut next).is_none() && is_definite && !self.is_lax {
                    return Ok(Found::Nothing);
                }
                check_count(next.len())?;
            }
            is_definite &= step.is_definite();
            std::mem::swap(&mut matches, &mut next);
        }
        Ok(match matches[..] {
            _ if !is_definite => Found::Many(matches),
            [] | [Json::Null] => Found::Nothing,
            [value, ..] => Found::One(value),
        })
    }
}

impl Step {
    fn is_definite(&self) -> bool {
        matches!(self, Self::Member(_)) || matches!(self, Self::Indices(indices) if indices.len() == 1)
    }

    fn selector(&self) -> Option<Selector> {
        match self {
            Self::Member(name) => Some(Selector::Member(name.clone())),
            // A negative index counts from the end.
            Self::Indices(indices) if indices.len() == 1 => usize::try_from(indices[0]).ok().map(Selector::Element),
            _ => None,
        }
    }

    /// Returns nothing if the value does not have the shape that the step expects.
    fn apply<'a>(&self, value: &'a Json<'a>, out: &mut Vec<&'a Json<'a>>) -> Option<()> {
        let place = |index: i32, length: usize| i64::from(index) + if index < 0 { length as i64 } else { 0 };
        match (self, value) {
            (Self::Member(name), Json::Object(members)) => out.push(&members.iter().rfind(|(key, _)| key == name)?.1),
            (Self::Indices(indices), Json::List(items)) => {
                out.extend(
                    indices.iter().filter_map(|index| items.get(usize::try_from(place(*index, items.len())).ok()?)),
                );
            }
            (Self::Slice(from, to), Json::List(items)) => {
                let [from, to] =
                    [from, to].map(|index| place(*index, items.len()).clamp(0, items.len() as i64) as usize);
                out.extend(items.get(from..to).unwrap_or_default());
            }
            (Self::Children, Json::List(items)) => out.extend(items),
            (Self::Children, Json::Object(members)) => out.extend(members.iter().map(|(_, value)| value)),
            (Self::Children, _) => {}
            (Self::Descendants, _) => {
                out.push(value);
                let mut children = Vec::new();
                Self::Children.apply(value, &mut children)?;
                children.into_iter().try_for_each(|child| self.apply(child, out))?;
            }
            _ => return None,
        }
        Some(())
    }
}

fn steps(mut rest: &str) -> Option<Vec<Step>> {
    let mut steps = Vec::new();
    while !rest.is_empty() {
        if rest.starts_with("..") {
            steps.push(Step::Descendants);
            rest = &rest[1..];
        }
        let (step, after) = match rest.strip_prefix('.').unwrap_or(rest).strip_prefix('[') {
            Some(inside) => bracketed(inside.trim_start())?,
            None => named(rest.strip_prefix('.')?)?,
        };
        steps.push(step);
        rest = after;
    }
    Some(steps)
}

fn named(text: &str) -> Option<(Step, &str)> {
    match text.split_at(text.find(['.', '[']).unwrap_or(text.len())) {
        ("*", rest) => Some((Step::Children, rest)),
        (name, _) if name.is_empty() || name.contains([' ', '(']) => None,
        (name, rest) => Some((Step::Member(name.into()), rest)),
    }
}

fn bracketed(text: &str) -> Option<(Step, &str)> {
    if let Some(quote @ ('\'' | '"')) = text.chars().next() {
        let (name, rest) = text[1..].split_once(quote).filter(|(name, _)| !name.contains('\\'))?;
        return Some((Step::Member(name.into()), rest.trim_start().strip_prefix(']')?));
    }
    let (inside, rest) = text.split_once(']')?;
    let bound = |text: &str, default| if text.trim().is_empty() { Some(default) } else { text.trim().parse().ok() };
    let step = match inside.split_once(':') {
        Some((from, to)) => Step::Slice(bound(from, 0)?, bound(to, i32::MAX)?),
        None if inside.trim() == "*" => Step::Children,
        None => Step::Indices(inside.split(',').map(|index| index.trim().parse().ok()).collect::<Option<_>>()?),
    };
    Some((step, rest))
}
