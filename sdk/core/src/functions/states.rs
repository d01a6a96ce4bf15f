//! Declares the states that a function reads and writes by requests.

use std::rc::Rc;

use millrace::bulk::{Care, care};
use millrace::host::Host;
use millrace::raw::cache_limit_bytes;
use millrace::runtime::StateKind as Scope;
use millrace::{Result, StateTtlConfig, States};
use millrace_services::states::Handle;

use super::decoded::next_number;
use crate::layer::Function;
use crate::plan::{Offer, State, StateKind};

/// Maximum memory of the maps and lists that a language caches for one operator. Reading them again is cheap, because
/// it is done for many keys at once.
const COLLECTION_BYTES_MAX: usize = 16 << 20;

/// Nor do they get more than this fraction of what the host allows for all caches.
const COLLECTION_SHARE_DIVISOR: usize = 8;

/// The declared states of a function in one instance.
pub(crate) struct Declared {
    /// `,"states":[handle, …]` for the function's input, or nothing.
    handles: String,
    /// The limit of the language's cache of maps and lists, if it has one.
    collection_bytes: Option<usize>,
    host: Option<Rc<dyn Host>>,
}

impl Declared {
    pub fn open(wanted: &[State], takes: &[Offer], states: &mut States) -> Result<Self> {
        let mut handles = Vec::new();
        let mut host = None;
        for State { name, kind, ttl_ms } in wanted {
            if let Some(ttl_ms) = ttl_ms {
                states.with_ttl(StateTtlConfig::new(*ttl_ms));
            }
            let (shape, scope) = match kind {
                StateKind::Value => ("json-value", Scope::Keyed),
                StateKind::Map => ("json-map", Scope::Keyed),
                StateKind::List => ("json-list", Scope::Keyed),
                StateKind::Broadcast => ("json-broadcast", Scope::Broadcast),
                StateKind::OperatorList => ("json-operator-list", Scope::List),
                StateKind::UnionList => ("json-union-list", Scope::Union),
            };
            let (id, of_state) = states.uncached(name, shape, scope)?;
            handles.push(Handle(id, *ttl_ms));
            host = Some(of_state);
        }
        if host.is_none() {
            return Ok(Self { handles: String::new(), collection_bytes: None, host });
        }

        let handles = format!(",\"states\":{}", serde_json::to_string(&handles)?);
        let bytes = match cache_limit_bytes() {
            0 => COLLECTION_BYTES_MAX,
            all_bytes => COLLECTION_BYTES_MAX.min(all_bytes / COLLECTION_SHARE_DIVISOR),
        };
        Ok(Self { handles, collection_bytes: takes.contains(&Offer::Collections).then_some(bytes), host })
    }

    pub const fn is_empty(&self) -> bool {
        self.host.is_none()
    }

    /// Returns a number for the cache of a function without keys.
    pub fn cache_number(&self) -> u64 {
        if self.collection_bytes.is_some() { next_number() } else { 0 }
    }

    /// Returns the fields that the function's input has for these states, each after a comma.
    pub fn fields(&self) -> String {
        match self.collection_bytes {
            // The host tells a bad record from bad state by the entries that a call reads, so a search reads no others.
            Some(bytes) if care() != Care::Searching => format!("{},\"collectionBytes\":{bytes}", self.handles),
            _ => self.handles.clone(),
        }
    }

    /// Calls a function, which may send requests about these states.
    pub fn call(&self, function: &Function, input: &str) -> Result<String> {
        self.host.iter().for_each(|host| function.layer.use_host(host));
        function.call(input)
    }
}
