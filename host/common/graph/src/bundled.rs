//! Connectors whose code is in the job's bundle. To the graph, they are the host's connector `guest`.

use crate::job_graph::JobVertex;
use crate::stream_graph::NativeConnector;

/// The connector that runs a source or a sink of a component.
pub const GUEST_CONNECTOR: &str = "guest";

impl NativeConnector {
    /// Returns whether a component of the bundle has the connector's code.
    pub fn is_in_bundle(&self) -> bool {
        self.connector == GUEST_CONNECTOR
    }
}

impl JobVertex {
    /// Returns whether the vertex's tasks may need a component. Only a connector's options say which one it is in.
    pub fn may_use(&self, component: &str) -> bool {
        let mut connectors = self.nodes.iter().filter_map(|(_, node)| node.kind.native_connector());
        self.segments.iter().any(|segment| segment.component.as_deref() == Some(component))
            || connectors.any(NativeConnector::is_in_bundle)
    }
}
