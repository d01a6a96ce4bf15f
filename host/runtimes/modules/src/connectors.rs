//! The module of `host/runtimes/connectors`: linking the library is enough to export its functions.

use millrace_included_connectors as _;
