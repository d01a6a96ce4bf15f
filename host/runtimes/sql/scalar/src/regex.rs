//! Matches a regular expression as Java's `Matcher` does, in linear time.

use std::ops::Range;

use memchr::memmem::Finder;
use regex_automata::util::primitives::NonMaxUsize;
use regex_automata::util::syntax;
use regex_automata::{Anchored, Input, meta};
use regex_syntax::hir::{Hir, HirKind};

use crate::java_regex::{Translation, translate};
use crate::limits::{check_count, check_pattern, excerpt};

const PROGRAM_BYTES_MAX: usize = 2 << 20;
const CACHE_BYTES_MAX: usize = 512 << 10;
const NESTING_MAX: u32 = 64;
/// A search keeps the positions of all groups for each state of the program.
const GROUPS_MAX: usize = 100;

/// How far before a landmark a match may begin. Each byte is one more attempt.
const LEAD_BYTES_MAX: usize = 4;

/// Text that every match has within `lead` bytes of its start.
struct Landmark {
    finder: Finder<'static>,
    lead: usize,
}

impl Landmark {
    fn of(tree: &Hir) -> Option<Self> {
        let HirKind::Concat(parts) = tree.kind() else { return None };
        let mut lead = 0;
        for part in parts {
            if let HirKind::Literal(text) = part.kind() {
                return Some(Self { finder: Finder::new(&text.0).into_owned(), lead });
            }
            lead += part.properties().maximum_len().filter(|length| *length <= LEAD_BYTES_MAX - lead)?;
        }
        None
    }
}

pub struct Regex {
    landmark: Option<Landmark>,
    engine: meta::Regex,
    cache: Box<meta::Cache>,
    translation: Translation,
    /// Where each group of the last match begins and ends.
    slots: Vec<Option<NonMaxUsize>>,
}

impl Regex {
    pub fn new(pattern: &str) -> Result<Self, String> {
        check_pattern(pattern)?;
        let refusal = |reason: &str| format!("cannot use the regular expression '{}': {reason}", excerpt(pattern));
        let translation = translate(pattern).map_err(|reason| refusal(&reason))?;
        let groups = translation.groups.len() + translation.final_breaks.len();
        if groups > 1 + GROUPS_MAX {
            return Err(refusal(&format!(
                "it has more than {GROUPS_MAX} groups and $ signs; use non-capturing groups, (?:...), where possible"
            )));
        }
        let config = meta::Config::new().nfa_size_limit(Some(PROGRAM_BYTES_MAX)).hybrid_cache_capacity(CACHE_BYTES_MAX);
        let tree = syntax::parse_with(&translation.pattern, &syntax::Config::new().nest_limit(NESTING_MAX)).map_err(
            |error| {
                // The lines before the last one show the translation, which the user has not written.
                let message = error.to_string();
                refusal(message.rsplit_once("error: ").map_or(&message, |(_, reason)| reason))
            },
        )?;
        let engine =
            meta::Builder::new().configure(config).build_from_hir(&tree).map_err(|_| refusal("it is too large"))?;
        Ok(Self {
            landmark: Landmark::of(&tree),
            cache: engine.create_cache().into(),
            engine,
            translation,
            slots: vec![None; 2 * groups],
        })
    }

    pub fn has_group(&self, group: i64) -> bool {
        (0..self.translation.groups.len() as i64).contains(&group)
    }

    pub fn is_match(&mut self, text: &str) -> bool {
        self.engine.search_half_with(&mut self.cache, &Input::new(text).earliest(true)).is_some()
    }

    /// Finds the next match at or after `from`, and moves `from` behind it.
    pub fn find(&mut self, text: &str, from: &mut usize) -> Option<Range<usize>> {
        self.search(text, *from)?;
        let found = self.group(0)?;
        *from = found.end;
        if found.is_empty() {
            *from += text.get(found.end..)?.chars().next().map_or(1, char::len_utf8);
        }
        Some(found)
    }

    /// A free search reads a match three times: for its end, its start and its groups. From a known start, once is enough.
    fn search(&mut self, text: &str, from: usize) -> Option<()> {
        let rest = text.get(from..)?;
        let mut attempt = |start: usize, anchored| {
            self.slots.fill(None);
            let input = Input::new(text).range(start..).anchored(anchored);
            self.engine.search_slots_with(&mut self.cache, &input, &mut self.slots).map(|_| ())
        };
        let Some(landmark) = &self.landmark else { return attempt(from, Anchored::No) };
        let at = landmark.finder.find(rest.as_bytes())?;
        let mut starts = from + at.saturating_sub(landmark.lead)..=from + at;
        starts.find_map(|start| attempt(start, Anchored::Yes)).or_else(|| attempt(from + at, Anchored::No))
    }

    /// Returns a group of the last match.
    pub fn group(&self, group: i64) -> Option<Range<usize>> {
        let at = 2 * self.translation.groups.get(usize::try_from(group).ok()?)?;
        let final_break = self.translation.final_breaks.iter().find_map(|group| self.slots[2 * group]);
        let end = final_break.map_or(usize::MAX, NonMaxUsize::get);
        Some(self.slots[at]?.get().min(end)..self.slots[at + 1]?.get().min(end))
    }

    /// Splits as Java's `String.split`, into at most `limit` parts. Without a limit, empty parts at the end are dropped.
    pub fn split<'a>(&mut self, text: &'a str, limit: Option<usize>) -> Result<Vec<&'a str>, String> {
        let mut parts = Vec::new();
        let mut start = 0;
        let mut from = 0;
        while limit != Some(parts.len() + 1)
            && let Some(found) = self.find(text, &mut from)
        {
            if found.end > 0 {
                parts.push(&text[start..found.start]);
                check_count(parts.len())?;
                start = found.end;
            }
        }
        parts.push(&text[start..]);
        while limit.is_none() && parts.last() == Some(&"") {
            parts.pop();
        }
        Ok(parts)
    }
}
