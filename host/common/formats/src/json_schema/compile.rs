//! Turns a JSON Schema, from draft 4 to 2020-12, into rules. It works through a list, so references cannot make it
//! recurse. What it cannot check, it refuses; annotations such as `format` are ignored.

use std::cmp::Ordering;
use std::collections::HashMap;

use super::pattern::Pattern;
use super::rule::{Place, Rule, Rules, canonical};
use crate::decimal::Decimal;
use crate::json::{Json, shortened};
use crate::limits::Steps;

/// Maximum number of regular expressions in a schema.
const PATTERNS_MAX: usize = 250;

/// Keywords whose meaning depends on the path by which a value was checked.
const UNSUPPORTED: [&str; 4] = ["unevaluatedProperties", "unevaluatedItems", "$dynamicRef", "$recursiveRef"];

/// The keywords that limit lengths, and the types that they apply to.
const LENGTHS: [(&str, &str, &str); 3] = [
    ("minLength", "maxLength", "string"),
    ("minItems", "maxItems", "array"),
    ("minProperties", "maxProperties", "object"),
];

type Node = Json<'static>;
type Found = Vec<(&'static str, Rule)>;

/// Compiles the last of these named documents.
pub fn compile(documents: &[(String, Node)]) -> Result<Rules, String> {
    let (_, root) = documents.last().ok_or("it is empty")?;
    let (places, steps) = (HashMap::new(), Steps::for_bytes(100_000));
    let mut compiler = Compiler { documents, document: root, queue: Vec::new(), places, patterns: 0, steps };
    compiler.place(root);
    let mut rules = Rules::new();
    while let Some(&(document, schema)) = compiler.queue.get(rules.len()) {
        compiler.document = document;
        rules.push(compiler.rules(schema)?);
    }
    Ok(rules)
}

struct Compiler<'a> {
    documents: &'a [(String, Node)],
    /// The document of the subschema that is being compiled.
    document: &'a Node,
    /// The subschemas, each after its document, in the order of their places.
    queue: Vec<(&'a Node, &'a Node)>,
    /// The place of each subschema, by its address.
    places: HashMap<usize, Place>,
    patterns: usize,
    steps: Steps,
}

impl<'a> Compiler<'a> {
    fn place(&mut self, schema: &'a Node) -> Place {
        self.place_in(self.document, schema)
    }

    fn place_in(&mut self, document: &'a Node, schema: &'a Node) -> Place {
        *self.places.entry(std::ptr::from_ref(schema).addr()).or_insert_with(|| {
            self.queue.push((document, schema));
            self.queue.len() - 1
        })
    }

    fn place_at(&mut self, schema: &'a Node, keyword: &str) -> Option<Place> {
        schema.get(keyword).map(|inner| self.place(inner))
    }

    fn places_at(&mut self, schema: &'a Node, keyword: &str) -> Option<Vec<Place>> {
        Some(schema.get(keyword)?.items()?.iter().map(|inner| self.place(inner)).collect())
    }

    fn pattern(&mut self, source: &str) -> Result<Pattern, String> {
        self.patterns += 1;
        if self.patterns > PATTERNS_MAX {
            return Err(format!("it has more than {PATTERNS_MAX} patterns"));
        }
        Pattern::new(source)
    }

    fn rules(&mut self, schema: &'a Node) -> Result<Found, String> {
        let mut rules = Found::new();
        match schema {
            Json::Bool(true) => return Ok(rules),
            Json::Bool(false) => return Ok(vec![("false", Rule::Never)]),
            Json::Object(_) => {}
            other => return Err(format!("{other} is not a schema")),
        }
        if let Some(reference) = schema.text_at("$ref") {
            let (document, target) = self.resolve(reference)?;
            rules.push(("$ref", Rule::All(vec![self.place_in(document, target)])));
            // Up to draft 7, which Confluent assumes, a reference replaces the keywords beside it.
            if !self.document.text_at("$schema").is_some_and(|draft| draft.contains("/draft/20")) {
                return Ok(rules);
            }
        }
        let is_used = |keyword: &&str| schema.get(keyword).is_some_and(|value| *value != Json::Bool(true));
        if let Some(keyword) = UNSUPPORTED.into_iter().find(is_used) {
            return Err(format!("the keyword \"{keyword}\" is not supported"));
        }
        values(schema, &mut rules)?;
        if let Some(source) = schema.text_at("pattern") {
            rules.push(("pattern", Rule::Pattern(self.pattern(source)?)));
        }
        self.arrays(schema, &mut rules);
        self.objects(schema, &mut rules)?;
        rules.extend(self.places_at(schema, "allOf").map(|all| ("allOf", Rule::All(all))));
        rules.extend(self.places_at(schema, "anyOf").map(|all| ("anyOf", Rule::Any(all))));
        rules.extend(self.places_at(schema, "oneOf").map(|all| ("oneOf", Rule::One(all))));
        rules.extend(self.place_at(schema, "not").map(|inner| ("not", Rule::Not(inner))));
        if let Some(condition) = self.place_at(schema, "if") {
            let (then, otherwise) = (self.place_at(schema, "then"), self.place_at(schema, "else"));
            rules.push(("if", Rule::If { condition, then, otherwise }));
        }
        Ok(rules)
    }

    fn arrays(&mut self, schema: &'a Node, rules: &mut Found) {
        let (first, rest) = match self.places_at(schema, "items") {
            Some(first) => (first, self.place_at(schema, "additionalItems")),
            None => (self.places_at(schema, "prefixItems").unwrap_or_default(), self.place_at(schema, "items")),
        };
        if !first.is_empty() || rest.is_some() {
            rules.push(("items", Rule::Items { first, rest }));
        }
        if let Some(item) = self.place_at(schema, "contains") {
            let (min, max) = (count(schema, "minContains"), count(schema, "maxContains"));
            rules.push(("contains", Rule::Contains { item, min: min.unwrap_or(1), max: max.unwrap_or(usize::MAX) }));
        }
        if schema.get("uniqueItems") == Some(&Json::Bool(true)) {
            rules.push(("uniqueItems", Rule::Unique));
        }
    }

    fn objects(&mut self, schema: &'a Node, rules: &mut Found) -> Result<(), String> {
        let entries = |keyword: &str| schema.get(keyword).and_then(Json::entries).unwrap_or_default();
        rules.extend(schema.get("required").and_then(names).map(|names| ("required", Rule::Required(names))));
        let named: HashMap<_, _> =
            entries("properties").iter().map(|(name, inner)| (name.to_string(), self.place(inner))).collect();
        let mut patterns = Vec::new();
        for (source, inner) in entries("patternProperties") {
            patterns.push((self.pattern(source)?, self.place(inner)));
        }
        let others = self.place_at(schema, "additionalProperties");
        if !named.is_empty() || !patterns.is_empty() || others.is_some() {
            rules.push(("properties", Rule::Properties { named, patterns, others }));
        }
        rules.extend(self.place_at(schema, "propertyNames").map(|inner| ("propertyNames", Rule::Names(inner))));
        for keyword in ["dependencies", "dependentRequired", "dependentSchemas"] {
            for (name, inner) in entries(keyword) {
                let rule = names(inner).map_or_else(|| Rule::All(vec![self.place(inner)]), Rule::Required);
                rules.push((keyword, Rule::With(name.to_string(), Box::new(rule))));
            }
        }
        Ok(())
    }

    /// Finds a document by the name of its reference or by its `$id`, and a subschema in it by a JSON pointer.
    fn resolve(&mut self, reference: &str) -> Result<(&'a Node, &'a Node), String> {
        let missing = || {
            format!("the reference {:?} is neither a JSON Pointer nor a schema in the registry", shortened(reference))
        };
        let (address, pointer) = reference.split_once('#').unwrap_or((reference, ""));
        let has_address = |id: &str| {
            id.trim_end_matches('#').strip_suffix(address).is_some_and(|base| base.is_empty() || base.ends_with('/'))
        };
        let by_name = || self.documents.iter().find(|(name, _)| name == address);
        let by_id = || self.documents.iter().find(|(_, document)| document.text_at("$id").is_some_and(has_address));
        let document =
            if address.is_empty() { self.document } else { &by_name().or_else(by_id).ok_or_else(missing)?.1 };
        let pointer = unescaped(pointer).filter(|pointer| pointer.is_empty() || pointer.starts_with('/'));
        let mut found = document;
        for token in pointer.ok_or_else(missing)?.split('/').skip(1) {
            self.steps.take(found.entries().map_or(1, <[_]>::len) / 16)?;
            let item = || found.items()?.get(token.parse::<usize>().ok()?);
            found = found.get(&token.replace("~1", "/").replace("~0", "~")).or_else(item).ok_or_else(missing)?;
        }
        Ok((document, found))
    }
}

/// Adds the rules that need no subschema.
fn values(schema: &Node, rules: &mut Found) -> Result<(), String> {
    if let Some(types) = schema.get("type") {
        let types = names(types).or_else(|| Some(vec![types.text()?.to_owned()]));
        rules.push(("type", Rule::Types(types.ok_or("\"type\" is neither a name nor a list of names")?)));
    }
    let allowed = |values: &[Node]| Rule::Values(values.iter().map(canonical).collect());
    rules.extend(schema.get("enum").and_then(Json::items).map(|values| ("enum", allowed(values))));
    rules.extend(schema.get("const").map(|value| ("const", allowed(std::slice::from_ref(value)))));
    let number = |keyword: &str| match schema.get(keyword) {
        Some(Json::Number(text)) => Decimal::parse(text).map(Some),
        _ => Ok(None),
    };
    for (inclusive, exclusive, side) in
        [("minimum", "exclusiveMinimum", Ordering::Greater), ("maximum", "exclusiveMaximum", Ordering::Less)]
    {
        // In draft 4 the second keyword is a boolean that changes the first.
        let is_exclusive = schema.get(exclusive) == Some(&Json::Bool(true));
        rules.extend(number(inclusive)?.map(|limit| (inclusive, Rule::Bound { limit, side, is_exclusive })));
        rules.extend(number(exclusive)?.map(|limit| (exclusive, Rule::Bound { limit, side, is_exclusive: true })));
    }
    rules.extend(number("multipleOf")?.map(|factor| ("multipleOf", Rule::MultipleOf(factor))));
    for (least, most, of) in LENGTHS {
        rules.extend(count(schema, least).map(|min| (least, Rule::Length { of, min, max: usize::MAX })));
        rules.extend(count(schema, most).map(|max| (most, Rule::Length { of, min: 0, max })));
    }
    Ok(())
}

fn count(schema: &Node, keyword: &str) -> Option<usize> {
    let Json::Number(text) = schema.get(keyword)? else { return None };
    usize::try_from(Decimal::parse(text).ok()?.to_i128()?).ok()
}

fn names(list: &Node) -> Option<Vec<String>> {
    list.items()?.iter().map(|name| name.text().map(str::to_owned)).collect()
}

/// Decodes the escapes of a URL's fragment, such as `%20`.
fn unescaped(fragment: &str) -> Option<String> {
    let mut parts = fragment.split('%');
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (hex, rest) = part.split_at_checked(2)?;
        bytes.push(u8::from_str_radix(hex, 16).ok()?);
        bytes.extend_from_slice(rest.as_bytes());
    }
    String::from_utf8(bytes).ok()
}
