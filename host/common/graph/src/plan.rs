//! The order in which a plan lists vertices.

use crate::job_graph::JobGraph;

impl JobGraph {
    /// Returns the positions of the vertices in the order of Flink's plans: depth first from the sources, each vertex
    /// after all its downstream vertices.
    pub fn sinks_first(&self) -> Vec<usize> {
        let mut targets = vec![Vec::new(); self.vertices.len()];
        for edge in self.edges.iter().rev() {
            targets[edge.source_vertex].push(edge.target_vertex);
        }
        let mut order = Vec::with_capacity(self.vertices.len());
        let mut entered = vec![false; self.vertices.len()];
        for start in 0..self.vertices.len() {
            // (vertex, whether all its downstream vertices are listed)
            let mut stack = vec![(start, false)];
            while let Some((vertex, listed)) = stack.pop() {
                if listed {
                    order.push(vertex);
                } else if !std::mem::replace(&mut entered[vertex], true) {
                    stack.push((vertex, true));
                    stack.extend(targets[vertex].iter().map(|&target| (target, false)));
                }
            }
        }
        order
    }
}
