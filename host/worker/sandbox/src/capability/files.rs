//! `millrace:app/files`: the files that are attached to the component.

use wasmtime::component::{HasSelf, Linker};

use super::Capability;
use crate::bindings::files::millrace::app::files;
use crate::store::StoreData;

pub(super) struct Files;

impl Capability for Files {
    fn link(&self, linker: &mut Linker<StoreData>) -> wasmtime::Result<()> {
        files::add_to_linker::<_, HasSelf<StoreData>>(linker, |data| data)
    }
}

impl files::Host for StoreData {
    fn all(&mut self) -> wasmtime::Result<Vec<files::File>> {
        let files = self.tree.attached.iter().flat_map(|files| files.iter());
        Ok(files.map(|(name, content)| files::File { name: name.clone(), content: content.to_vec() }).collect())
    }
}
