//! Slot sharing: within a group, subtask i of every vertex runs in the same slot. A group therefore needs as many slots
//! as its highest parallelism.

use std::collections::BTreeMap;

use sha2::{Digest as _, Sha256};

use crate::job_graph::JobGraph;

/// The slot of each subtask. Slots count from 0. The slots of a group are contiguous, and the groups are in the order
/// in which the vertices name them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SlotSharing {
    /// First slot of each vertex's group.
    first_slots: Vec<u32>,
    /// Subtasks in each slot, as (position of the vertex, subtask).
    members: Vec<Vec<(usize, u32)>>,
}

impl SlotSharing {
    /// Assigns the subtasks of a job to slots.
    pub fn of(graph: &JobGraph) -> Self {
        let mut groups: Vec<&str> = Vec::new();
        let mut widths: BTreeMap<&str, u32> = BTreeMap::new();
        for vertex in &graph.vertices {
            let group = vertex.slot_sharing_group.as_str();
            let width = widths.entry(group).or_insert_with(|| {
                groups.push(group);
                0
            });
            *width = (*width).max(vertex.parallelism);
        }
        let mut first_slot = BTreeMap::new();
        let mut slots = 0;
        for group in groups {
            first_slot.insert(group, slots);
            slots += widths[group];
        }
        let first_slots: Vec<u32> =
            graph.vertices.iter().map(|vertex| first_slot[vertex.slot_sharing_group.as_str()]).collect();
        let mut members = vec![Vec::new(); slots as usize];
        for (position, vertex) in graph.vertices.iter().enumerate() {
            for subtask in 0..vertex.parallelism {
                members[(first_slots[position] + subtask) as usize].push((position, subtask));
            }
        }
        Self { first_slots, members }
    }

    /// Returns how many slots the job needs.
    pub fn required_slots(&self) -> u32 {
        self.members.len() as u32
    }

    /// Returns the slot of a subtask. Panics if the graph has no such vertex.
    pub fn slot_of(&self, vertex: usize, subtask: u32) -> u32 {
        self.first_slots[vertex] + subtask
    }

    /// Returns the subtasks that run in a slot, as (position of the vertex, subtask), by vertex.
    pub fn members(&self, slot: u32) -> &[(usize, u32)] {
        self.members.get(slot as usize).map_or(&[], Vec::as_slice)
    }
}

/// Returns how many slots a job needs.
pub fn required_slots(graph: &JobGraph) -> u32 {
    SlotSharing::of(graph).required_slots()
}

/// Returns the id by which REST names a slot sharing group: 32 hexadecimal digits, derived from the group's name.
pub fn slot_sharing_group_id(name: &str) -> String {
    let hash: [u8; 32] =
        Sha256::new().chain_update(b"millrace slot sharing group 1").chain_update(name).finalize().into();
    hex::encode(&hash[..16])
}
