//! Copies a small value, with the same result as writing it and reading it back.

use crate::layout::{Form, Layout, Seen, form_of};
use crate::object::{Kind, Object, Result, Stop};
use crate::syntax::DEPTH_MAX;

/// A value with more parts is unusual. This is how the SDK learns that a state is too large to copy for each record.
const PARTS_MAX: usize = 128;

pub fn copy(value: &Object, layouts: &Object) -> Result<Object> {
    Copier { layouts, seen: Seen::default(), parts: 0 }.value(value.clone(), 0)
}

struct Copier<'a> {
    layouts: &'a Object,
    seen: Seen,
    parts: usize,
}

impl Copier<'_> {
    fn value(&mut self, value: Object, depth: usize) -> Result<Object> {
        self.parts += 1;
        if self.parts > PARTS_MAX || depth > DEPTH_MAX {
            return Err(Stop::Unusual);
        }

        match value.kind() {
            Kind::Float if !value.to_f64().is_finite() => Err(Stop::Unusual),
            Kind::Str | Kind::Int | Kind::Float | Kind::Bool | Kind::None => Ok(value),
            Kind::Dict => self.dict(&value, depth),
            Kind::List => {
                self.seen.note(&value, depth)?;
                self.items(&value, depth)
            }
            Kind::Tuple | Kind::Bytes | Kind::Other => match &*form_of(&value.class()?, self.layouts)? {
                Form::General => Err(Stop::Unusual),
                Form::Leaf(_) => Ok(value),
                Form::Collection { parts_of, from_parts } => {
                    self.seen.note(&value, depth)?;
                    from_parts.call(&self.items(&parts_of.call(&value)?, depth)?)
                }
                Form::Sequence(layout) => layout.make.call(&self.items(&value, depth)?),
                Form::Dataclass(layout) => self.dataclass(&value, layout, depth),
            },
        }
    }

    fn items(&mut self, sequence: &Object, depth: usize) -> Result<Object> {
        let mut items = sequence.items().map(|item| self.value(item?, depth + 1)).collect::<Result<Vec<_>>>()?;
        Object::list(items.drain(..))
    }

    fn dict(&mut self, dict: &Object, depth: usize) -> Result<Object> {
        self.seen.note(dict, depth)?;

        let copy = dict.shallow_copy()?;
        for (name, item) in dict.entries() {
            if name.kind() != Kind::Str {
                return Err(Stop::Unusual);
            }
            let copied = self.value(item.clone(), depth + 1)?;
            if copied != item {
                copy.insert(&name, &copied)?;
            }
        }
        Ok(copy)
    }

    fn dataclass(&mut self, instance: &Object, layout: &Layout, depth: usize) -> Result<Object> {
        if layout.is_mutable {
            self.seen.note(instance, depth)?;
        }

        let mut attributes = Vec::with_capacity(layout.fields.len() * 2);
        layout.each_field(instance, |field, value| {
            attributes.extend([field.name.clone(), self.value(value, depth + 1)?]);
            Ok(())
        })?;

        // SAFETY: only dataclasses without their own `__new__` have a layout.
        unsafe { Object::instance(&layout.make, &attributes) }
    }
}
