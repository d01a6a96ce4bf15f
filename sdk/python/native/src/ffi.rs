//! The parts of Python's stable C interface that the codec uses. Tests can load it into any version from 3.11.

use std::ffi::{c_char, c_int};

pub const METH_FASTCALL: c_int = 0x80;

#[repr(C)]
pub struct PyObject {
    /// The low half of the count on a 64-bit machine, which has to be little-endian.
    pub references: u32,
    pub class: *mut PyObject,
}

#[repr(C)]
pub struct PyMethodDef {
    pub name: *const c_char,
    pub function: Option<unsafe extern "C" fn(*mut PyObject, *const *mut PyObject, isize) -> *mut PyObject>,
    pub flags: c_int,
    pub doc: *const c_char,
}

#[repr(C)]
pub struct PyModuleDef {
    /// A reference count, and four fields that the interpreter fills in.
    pub base: [usize; 5],
    pub name: *const c_char,
    pub doc: *const c_char,
    pub state_bytes: isize,
    pub methods: *const PyMethodDef,
    /// Optional slots and garbage collection callbacks.
    pub hooks: [usize; 4],
}

type Raw = *mut PyObject;

unsafe extern "C" {
    pub static mut PyBool_Type: PyObject;
    pub static mut PyBytes_Type: PyObject;
    pub static mut PyDict_Type: PyObject;
    pub static mut PyFloat_Type: PyObject;
    pub static mut PyList_Type: PyObject;
    pub static mut PyLong_Type: PyObject;
    pub static mut PyTuple_Type: PyObject;
    pub static mut PyUnicode_Type: PyObject;
    pub static mut _Py_FalseStruct: PyObject;
    pub static mut _Py_NoneStruct: PyObject;
    pub static mut _Py_TrueStruct: PyObject;

    pub fn Py_DecRef(object: Raw);
    pub fn PyBytes_AsStringAndSize(bytes: Raw, start: &mut *const u8, length: &mut isize) -> c_int;
    pub fn PyBytes_FromStringAndSize(start: *const u8, length: isize) -> Raw;
    pub fn PyDict_Copy(dict: Raw) -> Raw;
    pub fn PyDict_GetItemWithError(dict: Raw, key: Raw) -> Raw;
    pub fn PyDict_New() -> Raw;
    pub fn PyDict_Next(dict: Raw, position: &mut isize, key: &mut Raw, value: &mut Raw) -> c_int;
    pub fn PyDict_SetItem(dict: Raw, key: Raw, value: Raw) -> c_int;
    pub fn PyDict_Size(dict: Raw) -> isize;
    pub safe fn PyErr_BadArgument() -> c_int;
    pub safe fn PyErr_Clear();
    pub fn PyFloat_AsDouble(number: Raw) -> f64;
    pub fn PyFloat_FromDouble(number: f64) -> Raw;
    pub fn PyList_GetItem(list: Raw, index: isize) -> Raw;
    pub fn PyList_New(length: isize) -> Raw;
    pub fn PyList_SetItem(list: Raw, index: isize, item: Raw) -> c_int;
    pub fn PyList_Size(list: Raw) -> isize;
    pub fn PyLong_AsLongLongAndOverflow(number: Raw, overflow: &mut c_int) -> i64;
    pub fn PyLong_FromLongLong(number: i64) -> Raw;
    pub fn PyModule_Create2(definition: *mut PyModuleDef, version: c_int) -> Raw;
    pub fn PyNumber_Long(object: Raw) -> Raw;
    pub fn PyObject_CallFunctionObjArgs(function: Raw, ...) -> Raw;
    pub fn PyObject_GenericGetDict(object: Raw, context: Raw) -> Raw;
    pub fn PyObject_GenericSetAttr(object: Raw, name: Raw, value: Raw) -> c_int;
    pub fn PyObject_GetAttr(object: Raw, name: Raw) -> Raw;
    pub fn PyObject_Repr(object: Raw) -> Raw;
    pub fn PyTuple_GetItem(tuple: Raw, index: isize) -> Raw;
    pub fn PyTuple_New(length: isize) -> Raw;
    pub fn PyTuple_SetItem(tuple: Raw, index: isize, item: Raw) -> c_int;
    pub fn PyTuple_Size(tuple: Raw) -> isize;
    pub fn PyType_GenericAlloc(class: Raw, items: isize) -> Raw;
    pub fn PyUnicode_AsUTF8AndSize(text: Raw, length: &mut isize) -> *const u8;
    pub fn PyUnicode_FromStringAndSize(start: *const u8, length: isize) -> Raw;
    pub fn PyUnicode_InternInPlace(text: &mut Raw);
}
