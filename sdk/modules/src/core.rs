//! The module of `sdk/core`: linking the library is enough to export its functions.

use millrace_core as _;
