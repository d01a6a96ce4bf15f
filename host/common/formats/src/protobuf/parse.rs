//! Parses `.proto` files into descriptors.
//!
//! Only the options that change the encoding are kept. Others need neither their definitions nor their imports, which
//! schemas of Kafka Connect lack. What would make `prost-reflect` panic or recurse without end is refused first.

use std::collections::{BTreeSet, HashMap, HashSet};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, EnumOptions, FieldDescriptorProto, FieldOptions, FileDescriptorProto,
    MessageOptions, UninterpretedOption,
};
use prost_reflect::{DescriptorPool, MessageDescriptor};

use super::built_in;
use crate::json::shortened;
use crate::limits::{check_depth, qualified};

/// Maximum nesting depth of declarations. `protox-parse` has the same limit as `protoc`, which is just below it.
pub const NESTING_MAX: usize = 32;

/// Maximum length of a library's error, which may quote a token of any length.
const REASON_CHARS_MAX: usize = 500;

/// A message, and its index among its siblings on each level. Values name their message by these.
#[derive(Debug, Clone)]
pub struct Declared {
    pub message: MessageDescriptor,
    pub indexes: Vec<usize>,
}

/// Returns the messages of the last file, ordered by their indexes.
pub fn parse<'a>(files: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<Vec<Declared>, String> {
    let mut parser = Parser { pool: DescriptorPool::global(), generated: HashSet::new(), public: HashMap::new() };
    let mut last = None;
    for (name, text) in files {
        let added = parser.add(name, text);
        added.map_err(|error| format!("the file \"{}\": {error:.REASON_CHARS_MAX$}", shortened(name)))?;
        last = Some(name);
    }
    let last = last.and_then(|name| parser.pool.get_file_by_name(name)).ok_or("it has no file")?;
    // A file that only passes another one on stands for that one.
    let public = parser.public.get(last.name()).into_iter().flatten();
    let mut passed =
        public.filter_map(|name| parser.pool.get_file_by_name(name)).filter(|file| file.messages().len() > 0);
    let file = match (last.messages().len(), passed.next(), passed.next()) {
        (0, Some(only), None) => only,
        _ => last.clone(),
    };
    let mut declared = Vec::new();
    parser.list(&mut file.messages(), &[], &mut declared);
    Ok(declared)
}

struct Parser {
    pool: DescriptorPool,
    /// The entry types that the parser generated for `map<…>`. Unlike those that a file spells out, they have no index.
    generated: HashSet<String>,
    /// The files that each file passes on by `import public`, also through others.
    public: HashMap<String, BTreeSet<String>>,
}

impl Parser {
    fn add(&mut self, name: &str, text: &str) -> Result<(), String> {
        if self.pool.get_file_by_name(name).is_some() {
            return Ok(());
        }
        // Confluent's Python client registers a serialized descriptor, and some registries return it unchanged.
        let serialized = STANDARD.decode(text).ok().and_then(|bytes| FileDescriptorProto::decode(&bytes[..]).ok());
        let is_text = serialized.is_none();
        let mut file = serialized.map_or_else(|| parse_text(name, text), Ok)?;
        check_syntax(&file)?;

        for import in &file.dependency {
            // A file that is missing here cannot come later, so imports never form a circle.
            if self.pool.get_file_by_name(import).is_none() {
                let missing = || format!("it imports \"{}\", which is not among its references", shortened(import));
                self.add(import, &built_in::file(import).ok_or_else(missing)?)?;
            }
        }
        // `prost-reflect` misses files behind two public imports, and can take exponential time to follow them.
        let public = file.public_dependency.iter().filter_map(|at| file.dependency.get(usize::try_from(*at).ok()?));
        self.public.insert(name.to_owned(), self.with_public(public.collect()));
        file.dependency = self.with_public(file.dependency.iter().collect()).into_iter().collect();
        file.public_dependency.clear();
        file.weak_dependency.clear();
        let package = qualified("", file.package())?;
        for message in &mut file.message_type {
            self.simplify(message, &package, is_text, 1)?;
        }
        simplify_members(&package, file.extension.iter_mut(), &mut file.enum_type)?;
        let name = Some(name.to_owned());
        let file = FileDescriptorProto { name, options: None, service: Vec::new(), source_code_info: None, ..file };
        self.pool.add_file_descriptor_proto(file).map_err(|error| error.to_string())
    }

    fn with_public(&self, imports: BTreeSet<&String>) -> BTreeSet<String> {
        let passed: Vec<_> = imports.iter().filter_map(|import| self.public.get(*import)).flatten().collect();
        imports.into_iter().chain(passed).cloned().collect()
    }

    fn simplify(
        &mut self,
        message: &mut DescriptorProto,
        scope: &str,
        is_text: bool,
        depth: usize,
    ) -> Result<(), String> {
        check_depth(depth, NESTING_MAX)?;
        let name = qualified(scope, message.name())?;
        let options = message.options.take().unwrap_or_default();
        if is_text && options.map_entry() {
            self.generated.insert(name.clone());
        }
        if options.map_entry.or(flag(&options.uninterpreted_option, "map_entry")) == Some(true) {
            check_map_entry(message).map_err(|reason| format!("the map entry {name} {reason}"))?;
            message.options = Some(MessageOptions { map_entry: Some(true), ..MessageOptions::default() });
        }
        message.extension_range.iter_mut().for_each(|range| range.options = None);
        message.oneof_decl.iter_mut().for_each(|oneof| oneof.options = None);
        simplify_members(&name, message.field.iter_mut().chain(&mut message.extension), &mut message.enum_type)?;
        message.nested_type.iter_mut().try_for_each(|nested| self.simplify(nested, &name, is_text, depth + 1))
    }

    fn list(&self, level: &mut dyn Iterator<Item = MessageDescriptor>, above: &[usize], out: &mut Vec<Declared>) {
        for (index, message) in level.filter(|message| !self.generated.contains(message.full_name())).enumerate() {
            let indexes = [above, &[index]].concat();
            out.push(Declared { message: message.clone(), indexes: indexes.clone() });
            self.list(&mut message.child_messages(), &indexes, out);
        }
    }
}

fn parse_text(name: &str, text: &str) -> Result<FileDescriptorProto, String> {
    protox_parse::parse(name, text).map_err(|error| match error.span() {
        Some(span) => {
            let line = 1 + text.bytes().take(span.start).filter(|byte| *byte == b'\n').count();
            format!("line {line}: {error}")
        }
        None => error.to_string(),
    })
}

/// `prost-reflect` panics on any other syntax, such as `editions` in a serialized descriptor.
fn check_syntax(file: &FileDescriptorProto) -> Result<(), String> {
    match file.syntax.as_deref() {
        None | Some("proto2" | "proto3") => Ok(()),
        Some(other) => Err(format!("its syntax \"{}\" is not supported: use proto2 or proto3", shortened(other))),
    }
}

fn simplify_members<'a>(
    scope: &str,
    fields: impl Iterator<Item = &'a mut FieldDescriptorProto>,
    enums: &mut [EnumDescriptorProto],
) -> Result<(), String> {
    for field in fields {
        let options = field.options.take().unwrap_or_default();
        let packed = options.packed.or(flag(&options.uninterpreted_option, "packed"));
        field.options = packed.map(|_| FieldOptions { packed, ..FieldOptions::default() });
        // A field with a default of its own has presence: if it is not set, the JSON lacks it.
        field.default_value = None;
    }
    for declared in enums {
        qualified(scope, declared.name())?;
        declared.options = Some(EnumOptions { allow_alias: Some(true), ..EnumOptions::default() });
        declared.value.iter_mut().for_each(|value| value.options = None);
    }
    Ok(())
}

/// Returns a boolean option as the text of a file states it.
fn flag(options: &[UninterpretedOption], name: &str) -> Option<bool> {
    let is_it = |option: &&UninterpretedOption| matches!(&option.name[..], [part] if !part.is_extension && part.name_part == name);
    options.iter().find(is_it).map(|option| option.identifier_value() == "true")
}

fn check_map_entry(entry: &DescriptorProto) -> Result<(), &'static str> {
    let field = |number| entry.field.iter().find(|field| field.number() == number && field.label() != Label::Repeated);
    let (Some(key), Some(_)) = (field(1), field(2)) else { return Err("needs a key with number 1 and a value with 2") };
    let is_key =
        !matches!(key.r#type(), Type::Double | Type::Float | Type::Bytes | Type::Message | Type::Group | Type::Enum);
    if is_key && key.type_name().is_empty() {
        Ok(())
    } else {
        Err("needs an integer, a boolean or a string as its key")
    }
}
