//! Owned references to Python objects, so that the reader and the writer need not count references.
//!
//! Every `unsafe` block here relies on two invariants: an `Object` owns one reference, and this module runs only in
//! calls from the interpreter, which hold its lock. The C functions check the types of their arguments.

use std::ffi::c_int;
use std::mem::ManuallyDrop;
use std::ptr::{NonNull, null, null_mut};

use crate::ffi::{self, PyObject};

/// Why a conversion has stopped.
pub enum Stop {
    /// A Python exception is pending.
    Raised,
    /// The general codec has to handle the value.
    Unusual,
}

pub type Result<T> = std::result::Result<T, Stop>;

/// The exact type of an object. Subclasses are `Other`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Str,
    Int,
    Float,
    Bool,
    None,
    Dict,
    List,
    Tuple,
    Bytes,
    Other,
}

/// Objects are equal if they are identical, as with Python's `is`.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
#[repr(transparent)]
pub struct Object(NonNull<PyObject>);

/// An object with this count is never freed, and its count must not change.
const IMMORTAL_REFERENCES_MIN: u32 = 1 << 30;

// References are counted here, because each call to the interpreter crosses between two Wasm modules.
impl Clone for Object {
    #[inline]
    fn clone(&self) -> Self {
        let references = unsafe { &mut (*self.raw()).references };
        if *references < IMMORTAL_REFERENCES_MIN {
            *references += 1;
        }
        Self(self.0)
    }
}

impl Drop for Object {
    #[inline]
    fn drop(&mut self) {
        let references = unsafe { &mut (*self.raw()).references };
        if *references == 1 {
            unsafe { ffi::Py_DecRef(self.raw()) };
        } else if *references < IMMORTAL_REFERENCES_MIN {
            *references -= 1;
        }
    }
}

/// Takes over a new reference. Null means that an exception is pending.
unsafe fn owned(raw: *mut PyObject) -> Result<Object> {
    NonNull::new(raw).map(Object).ok_or(Stop::Raised)
}

/// Adds a reference to a borrowed object.
unsafe fn borrowed(raw: *mut PyObject) -> Result<Object> {
    let object = ManuallyDrop::new(unsafe { owned(raw) }?);
    Ok(Object::clone(&object))
}

fn checked(status: c_int) -> Result<()> {
    if status < 0 { Err(Stop::Raised) } else { Ok(()) }
}

/// Discards the pending exception. The general codec either handles the case or explains it.
fn unusual() -> Stop {
    ffi::PyErr_Clear();
    Stop::Unusual
}

impl Object {
    pub fn none() -> Result<Self> {
        unsafe { borrowed(&raw mut ffi::_Py_NoneStruct) }
    }

    pub fn from_bool(value: bool) -> Result<Self> {
        unsafe { borrowed(if value { &raw mut ffi::_Py_TrueStruct } else { &raw mut ffi::_Py_FalseStruct }) }
    }

    pub fn from_i64(number: i64) -> Result<Self> {
        unsafe { owned(ffi::PyLong_FromLongLong(number)) }
    }

    pub fn from_digits(digits: &[u8]) -> Result<Self> {
        let text = Self::from_utf8(digits)?;
        unsafe { owned(ffi::PyNumber_Long(text.raw())) }.map_err(|_| unusual())
    }

    pub fn from_f64(number: f64) -> Result<Self> {
        unsafe { owned(ffi::PyFloat_FromDouble(number)) }
    }

    pub fn from_utf8(text: &[u8]) -> Result<Self> {
        unsafe { owned(ffi::PyUnicode_FromStringAndSize(text.as_ptr(), text.len().cast_signed())) }
    }

    /// Returns the `str` that Python's own code uses for a name, so that lookups compare only addresses.
    pub fn interned(text: &[u8]) -> Result<Self> {
        let mut raw = Self::from_utf8(text)?.into_raw();
        unsafe {
            ffi::PyUnicode_InternInPlace(&mut raw);
            owned(raw)
        }
    }

    pub fn from_bytes(bytes: &[u8]) -> Result<Self> {
        unsafe { owned(ffi::PyBytes_FromStringAndSize(bytes.as_ptr(), bytes.len().cast_signed())) }
    }

    pub fn list(items: std::vec::Drain<'_, Self>) -> Result<Self> {
        let list = unsafe { owned(ffi::PyList_New(items.len().cast_signed())) }?;
        for (index, item) in (0..).zip(items) {
            checked(unsafe { ffi::PyList_SetItem(list.raw(), index, item.into_raw()) })?;
        }
        Ok(list)
    }

    pub fn tuple(items: std::vec::Drain<'_, Self>) -> Result<Self> {
        let tuple = unsafe { owned(ffi::PyTuple_New(items.len().cast_signed())) }?;
        for (index, item) in (0..).zip(items) {
            checked(unsafe { ffi::PyTuple_SetItem(tuple.raw(), index, item.into_raw()) })?;
        }
        Ok(tuple)
    }

    /// Returns a `dict` of alternating keys and values.
    pub fn dict(entries: &[Self]) -> Result<Self> {
        let dict = unsafe { owned(ffi::PyDict_New()) }?;
        for [key, value] in entries.as_chunks().0 {
            dict.insert(key, value)?;
        }
        Ok(dict)
    }

    /// Returns an instance with alternating names and values as its attributes. It does not run `__init__`.
    ///
    /// # Safety
    ///
    /// `class` must be a class whose `__new__` is that of `object`.
    pub unsafe fn instance(class: &Self, attributes: &[Self]) -> Result<Self> {
        let instance = unsafe { owned(ffi::PyType_GenericAlloc(class.raw(), 0)) }?;
        for [name, value] in attributes.as_chunks().0 {
            checked(unsafe { ffi::PyObject_GenericSetAttr(instance.raw(), name.raw(), value.raw()) })?;
        }
        Ok(instance)
    }

    fn raw(&self) -> *mut PyObject {
        self.0.as_ptr()
    }

    pub fn address(&self) -> usize {
        self.raw().addr()
    }

    pub fn into_raw(self) -> *mut PyObject {
        ManuallyDrop::new(self).raw()
    }

    pub fn class(&self) -> Result<Self> {
        unsafe { borrowed((*self.raw()).class) }
    }

    pub fn kind(&self) -> Kind {
        match unsafe { (*self.raw()).class } {
            class if class == &raw mut ffi::PyUnicode_Type => Kind::Str,
            class if class == &raw mut ffi::PyLong_Type => Kind::Int,
            class if class == &raw mut ffi::PyDict_Type => Kind::Dict,
            class if class == &raw mut ffi::PyList_Type => Kind::List,
            class if class == &raw mut ffi::PyBytes_Type => Kind::Bytes,
            class if class == &raw mut ffi::PyFloat_Type => Kind::Float,
            class if class == &raw mut ffi::PyBool_Type => Kind::Bool,
            class if class == &raw mut ffi::PyTuple_Type => Kind::Tuple,
            _ if self.raw() == &raw mut ffi::_Py_NoneStruct => Kind::None,
            _ => Kind::Other,
        }
    }

    pub fn is_true(&self) -> bool {
        self.raw() == &raw mut ffi::_Py_TrueStruct
    }

    /// Returns the value of an `int`, if it fits.
    pub fn to_i64(&self) -> Option<i64> {
        let mut overflow = 0;
        let number = unsafe { ffi::PyLong_AsLongLongAndOverflow(self.raw(), &mut overflow) };
        (overflow == 0).then_some(number)
    }

    /// Returns the value of a `float`.
    pub fn to_f64(&self) -> f64 {
        unsafe { ffi::PyFloat_AsDouble(self.raw()) }
    }

    /// Returns the content of a `str`. One with half a surrogate pair is unusual.
    pub fn utf8(&self) -> Result<&[u8]> {
        let mut length = 0;
        let start = unsafe { ffi::PyUnicode_AsUTF8AndSize(self.raw(), &mut length) };
        if start.is_null() {
            return Err(unusual());
        }
        Ok(unsafe { std::slice::from_raw_parts(start, length.cast_unsigned()) })
    }

    pub fn bytes(&self) -> Result<&[u8]> {
        let (mut start, mut length) = (null(), 0);
        checked(unsafe { ffi::PyBytes_AsStringAndSize(self.raw(), &mut start, &mut length) })?;
        Ok(unsafe { std::slice::from_raw_parts(start, length.cast_unsigned()) })
    }

    pub fn repr(&self) -> Result<Self> {
        unsafe { owned(ffi::PyObject_Repr(self.raw())) }.map_err(|_| unusual())
    }

    pub fn call(&self, argument: &Self) -> Result<Self> {
        unsafe { owned(ffi::PyObject_CallFunctionObjArgs(self.raw(), argument.raw(), null_mut::<PyObject>())) }
    }

    pub fn attribute(&self, name: &Self) -> Result<Self> {
        unsafe { owned(ffi::PyObject_GetAttr(self.raw(), name.raw())) }
    }

    /// Returns the `__dict__` of an instance.
    pub fn attributes(&self) -> Result<Self> {
        unsafe { owned(ffi::PyObject_GenericGetDict(self.raw(), null_mut())) }
    }

    /// Returns an item of a tuple.
    fn item(&self, index: isize) -> Result<Self> {
        unsafe { borrowed(ffi::PyTuple_GetItem(self.raw(), index)) }
    }

    /// Returns the items of a list or a tuple.
    pub fn items(&self) -> impl ExactSizeIterator<Item = Result<Self>> {
        let is_list = self.kind() == Kind::List;
        let length = unsafe { if is_list { ffi::PyList_Size(self.raw()) } else { ffi::PyTuple_Size(self.raw()) } };

        (0..length).map(move |index| {
            if is_list { unsafe { borrowed(ffi::PyList_GetItem(self.raw(), index)) } } else { self.item(index) }
        })
    }

    /// Returns a value of a `dict`. A missing key is unusual.
    pub fn entry(&self, key: &Self) -> Result<Self> {
        unsafe { borrowed(ffi::PyDict_GetItemWithError(self.raw(), key.raw())) }.map_err(|_| unusual())
    }

    pub fn insert(&self, key: &Self, value: &Self) -> Result<()> {
        checked(unsafe { ffi::PyDict_SetItem(self.raw(), key.raw(), value.raw()) })
    }

    /// Returns a `dict` with the same entries.
    pub fn shallow_copy(&self) -> Result<Self> {
        unsafe { owned(ffi::PyDict_Copy(self.raw())) }
    }

    pub fn entry_count(&self) -> usize {
        unsafe { ffi::PyDict_Size(self.raw()) }.cast_unsigned()
    }

    /// Returns the keys and values of a `dict`.
    pub fn entries(&self) -> impl Iterator<Item = (Self, Self)> {
        let mut position = 0;

        std::iter::from_fn(move || {
            let (mut key, mut value) = (null_mut(), null_mut());
            if unsafe { ffi::PyDict_Next(self.raw(), &mut position, &mut key, &mut value) } == 0 {
                return None;
            }
            unsafe { borrowed(key).ok().zip(borrowed(value).ok()) }
        })
    }
}
