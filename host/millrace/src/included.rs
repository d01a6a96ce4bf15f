//! The component with the connectors that run as guest code, which `build.rs` compiles from `sdk/connectors`.

use std::sync::LazyLock;

use bytes::Bytes;
use millrace_storage::digest_of;
use millrace_types::Digest;
use wit_component::ComponentEncoder;

/// Empty if it was not built.
const MODULE: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/connectors.wasm"));

/// Returns the component and its digest, or why there is none.
pub(crate) fn connectors() -> Result<(Digest, Bytes), String> {
    static COMPONENT: LazyLock<Result<(Digest, Bytes), String>> = LazyLock::new(|| {
        if MODULE.is_empty() {
            return Err("this binary was built without the connectors webhook, mqtt and nats: build Millrace where \
                        `rustup target add wasm32-unknown-unknown` has been run, and without MILLRACE_WITHOUT_CORE"
                .to_owned());
        }
        let component = ComponentEncoder::default().module(MODULE).and_then(|mut encoder| encoder.encode());
        component.map(|bytes| (digest_of(&bytes), bytes.into())).map_err(|error| format!("{error:#}"))
    });
    COMPONENT.clone()
}
