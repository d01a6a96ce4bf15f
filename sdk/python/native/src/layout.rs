//! Reads the descriptions of classes that `millrace/layouts.py` builds, and finds objects that occur twice in a value.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::mem::ManuallyDrop;
use std::rc::Rc;

use crate::object::{Kind, Object, Result, Stop};
use crate::syntax::write_string;

/// The number of cached forms. It is prime, because addresses are multiples of the alignment.
const FORMS_MAX: usize = 1_021;

/// How the instances of a class are converted.
pub enum Form {
    /// Only by the general codec.
    General,
    /// An immutable value such as a `datetime`, with the function that returns the parts of its tag.
    Leaf(Object),
    /// A `set`, a `Counter` or the like, with the functions that convert it to the parts of its tag and back.
    Collection {
        parts_of: Object,
        from_parts: Object,
    },
    /// A tuple or a named tuple.
    Sequence(Layout),
    Dataclass(Layout),
}

/// The named tuple `Layout` of `millrace/layouts.py`.
pub struct Layout {
    pub opening: Vec<u8>,
    pub closing: Vec<u8>,
    pub make: Object,
    pub fields: Vec<Field>,
    has_dict: bool,
    pub is_mutable: bool,
}

pub struct Field {
    pub name: Object,
    /// The name as JSON, with its colon.
    pub label: Vec<u8>,
}

struct Cached {
    describe: Object,
    class: Object,
    form: Rc<Form>,
}

thread_local! {
    /// The forms are never dropped, because the interpreter may end before the thread.
    static FORMS: ManuallyDrop<RefCell<[Option<Cached>; FORMS_MAX]>> =
        const { ManuallyDrop::new(RefCell::new([const { None }; FORMS_MAX])) };
}

/// Returns the form that a function of `millrace/layouts.py` gives for a class, or for the name of one.
pub fn form_of(class: &Object, describe: &Object) -> Result<Rc<Form>> {
    let slot = (class.address() ^ describe.address()) % FORMS_MAX;
    let cached = FORMS.with(|forms| match &forms.borrow()[slot] {
        Some(cached) if cached.class == *class && cached.describe == *describe => Some(Rc::clone(&cached.form)),
        _ => None,
    });
    if let Some(form) = cached {
        return Ok(form);
    }

    let form = Rc::new(Form::from_description(describe.call(class)?)?);
    let cached = Cached { describe: describe.clone(), class: class.clone(), form: Rc::clone(&form) };
    FORMS.with(|forms| forms.borrow_mut()[slot].replace(cached));
    Ok(form)
}

impl Form {
    fn from_description(description: Object) -> Result<Self> {
        match description.kind() {
            Kind::None => return Ok(Self::General),
            Kind::Tuple => {}
            _ => return Ok(Self::Leaf(description)),
        }

        let parts = description.items().collect::<Result<Vec<_>>>()?;
        if let [parts_of, from_parts] = &parts[..] {
            return Ok(Self::Collection { parts_of: parts_of.clone(), from_parts: from_parts.clone() });
        }

        let [opening, closing, make, names, has_dict, is_mutable] = &parts[..] else { return Err(Stop::Unusual) };
        let mut layout = Layout {
            opening: opening.bytes()?.to_vec(),
            closing: closing.bytes()?.to_vec(),
            make: make.clone(),
            fields: Vec::new(),
            has_dict: has_dict.is_true(),
            is_mutable: is_mutable.is_true(),
        };
        if names.kind() == Kind::None {
            return Ok(Self::Sequence(layout));
        }

        for name in names.items() {
            let (name, mut label) = (name?, Vec::new());
            write_string(name.utf8()?, &mut label);
            label.push(b':');
            layout.fields.push(Field { name, label });
        }
        Ok(Self::Dataclass(layout))
    }
}

impl Layout {
    /// Passes each field of a dataclass to a function, with its value.
    pub fn each_field(&self, instance: &Object, mut visit: impl FnMut(&Field, Object) -> Result<()>) -> Result<()> {
        if !self.has_dict {
            return self.fields.iter().try_for_each(|field| visit(field, instance.attribute(&field.name)?));
        }

        // Attributes that are not fields have their own place in the tag.
        let attributes = instance.attributes()?;
        if attributes.entry_count() != self.fields.len() {
            return Err(Stop::Unusual);
        }

        // `__init__` usually assigns the fields in order, which saves looking them up.
        for (field, (name, value)) in self.fields.iter().zip(attributes.entries()) {
            let value = if name == field.name { value } else { attributes.entry(&field.name)? };
            visit(field, value)?;
        }
        Ok(())
    }
}

/// The mutable objects inside a value. Only the general codec can keep two references to one of them.
#[derive(Default)]
pub struct Seen(BTreeSet<Object>);

impl Seen {
    pub fn note(&mut self, mutable: &Object, depth: usize) -> Result<()> {
        // A flat record needs no set. If the outermost object contains itself, the next round finds that.
        if depth > 0 && !self.0.insert(mutable.clone()) {
            return Err(Stop::Unusual);
        }
        Ok(())
    }
}
