//! Declares the states that a function reads and writes by requests.

use std::rc::Rc;

use millrace::host::Host;
use millrace::runtime::StateKind as Scope;
use millrace::{Result, StateTtlConfig, States};
use millrace_services::states::Handle;

use crate::layer::Function;
use crate::plan::{State, StateKind};

/// The declared states of a function in one instance.
pub(crate) struct Declared {
    /// `,"states":[handle, …]` for the function's input, or nothing.
    pub field: String,
    host: Option<Rc<dyn Host>>,
}

impl Declared {
    pub fn open(wanted: &[State], states: &mut States) -> Result<Self> {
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
        let field =
            if host.is_some() { format!(",\"states\":{}", serde_json::to_string(&handles)?) } else { String::new() };
        Ok(Self { field, host })
    }

    /// Calls a function, which may send requests about these states.
    pub fn call(&self, function: &Function, input: &str) -> Result<String> {
        self.host.iter().for_each(|host| function.layer.use_host(host));
        function.call(input)
    }
}
