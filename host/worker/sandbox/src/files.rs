//! Files attached to a component, in a custom section at its end that is not compiled.
//!
//! Many applications use the same interpreter component and differ only in their files. The interpreter takes long to
//! compile, so it is compiled only once.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use crate::error::ComponentError;

/// Name of the section, including its layout version. Each file is stored as name length, name, content length and
/// content. Lengths are 32 bits, little-endian.
const SECTION: &str = "millrace-files-1";
/// Size of a component's header, which precedes its sections.
const HEADER_BYTES: usize = 8;
/// The id of custom sections.
const CUSTOM: u8 = 0;
/// Maximum size of all files of a component, in bytes. Uploads have a lower limit, which the operator sets.
pub const FILES_BYTES_MAX: usize = 1024 * 1024 * 1024;
/// Maximum number of files of a component.
const FILES_MAX: usize = 100_000;
/// Maximum length of a file's name with its folders, in bytes. The host copies it for each file that a guest opens.
const NAME_BYTES_MAX: usize = 1024;

/// Files by name.
pub(crate) type Files = Arc<BTreeMap<String, Bytes>>;

/// Adds files to a component that has none yet.
///
/// # Errors
/// If the files are too large.
pub fn add_files(component: &mut Vec<u8>, files: &BTreeMap<String, Vec<u8>>) -> Result<(), ComponentError> {
    let texts = || files.iter().flat_map(|(name, content)| [name.as_bytes(), content]);
    let bytes: usize = texts().map(|text| size_of::<u32>() + text.len()).sum();
    check_total_size(bytes)?;

    let mut section_name = Vec::new();
    put_length(&mut section_name, SECTION.len());
    section_name.extend_from_slice(SECTION.as_bytes());

    component.push(CUSTOM);
    put_length(component, section_name.len() + bytes);
    component.append(&mut section_name);
    component.reserve_exact(bytes);
    for text in texts() {
        component.extend_from_slice(&(text.len() as u32).to_le_bytes());
        component.extend_from_slice(text);
    }
    Ok(())
}

fn check_total_size(bytes: usize) -> Result<(), ComponentError> {
    if bytes > FILES_BYTES_MAX {
        return Err(ComponentError::FilesTooLarge { bytes, limit: FILES_BYTES_MAX });
    }
    Ok(())
}

/// Splits a component into its code and its files, if any, without copying them.
///
/// # Errors
/// If the section of files is damaged or exceeds a limit.
pub fn split_files(component: &Bytes) -> Result<(Bytes, BTreeMap<String, Bytes>), ComponentError> {
    let files = read_files(component)?.into_iter();
    let files = files.map(|(name, content)| (name.to_owned(), component.slice_ref(content))).collect();
    Ok((component.slice(..code_length(component)), files))
}

/// Like [`split_files`], but copies the files, because a cached slice would keep the whole upload in memory. Returns `None`
/// if the component has no section of files.
pub(crate) fn part(component: &Bytes) -> Result<Option<(Bytes, Files)>, ComponentError> {
    let (code, mut files) = split_files(component)?;
    for content in files.values_mut() {
        *content = Bytes::copy_from_slice(content);
    }
    Ok((code.len() < component.len()).then(|| (code, Arc::new(files))))
}

/// Returns the size of a component without its files.
pub(crate) fn code_length(component: &[u8]) -> usize {
    section_of_files(component).map_or(component.len(), |(start, _)| start)
}

/// Returns the contents of a component's files by name.
pub(crate) fn read_files(component: &[u8]) -> Result<BTreeMap<&str, &[u8]>, ComponentError> {
    let mut files = BTreeMap::new();
    let Some((start, mut rest)) = section_of_files(component) else { return Ok(files) };
    let refuse = |message: &str| ComponentError::Invalid { offset: start, message: message.to_owned() };
    let invalid = || refuse("its section of files is damaged");

    // The code is compiled as a component of its own, which would be split again and again.
    if section_of_files(&component[..start]).is_some() {
        return Err(refuse("it has more than one section of files"));
    }
    check_total_size(rest.len())?;

    while !rest.is_empty() {
        let name = take_text(&mut rest).ok_or_else(invalid)?;
        let content = take_text(&mut rest).ok_or_else(invalid)?;
        if name.len() > NAME_BYTES_MAX {
            return Err(refuse(&format!("the name of one of its files has more than {NAME_BYTES_MAX} bytes")));
        }

        files.insert(std::str::from_utf8(name).map_err(|_| invalid())?, content);
        if files.len() > FILES_MAX {
            return Err(refuse(&format!("it has more than {FILES_MAX} files")));
        }
    }
    Ok(files)
}

/// Takes a file's name or content, which its length precedes.
fn take_text<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = u32::from_le_bytes(*rest.split_off(..size_of::<u32>())?.first_chunk()?);
    rest.split_off(..length as usize)
}

/// Returns the offset and the content of a component's last section, if that is its section of files.
fn section_of_files(component: &[u8]) -> Option<(usize, &[u8])> {
    let (start, section) = last_section(component)?;
    let (name_length, length_bytes) = read_length(&component[section..])?;
    let (name, content) = component[section + length_bytes..].split_at_checked(name_length)?;
    (name == SECTION.as_bytes()).then_some((start, content))
}

/// Returns the offsets of a component's last section and of its content. `None` unless it is a custom section.
fn last_section(component: &[u8]) -> Option<(usize, usize)> {
    let mut at = HEADER_BYTES;
    loop {
        let id = *component.get(at)?;
        let (length, bytes) = read_length(component.get(at + 1..)?)?;
        let content = at + 1 + bytes;
        let end = content.checked_add(length)?;
        if end >= component.len() {
            return (end == component.len() && id == CUSTOM).then_some((at, content));
        }
        at = end;
    }
}

/// Reads a number in LEB128. Returns it with its encoded length.
fn read_length(bytes: &[u8]) -> Option<(usize, usize)> {
    let mut length = 0u64;
    for (at, byte) in bytes.iter().take(5).enumerate() {
        length |= u64::from(byte & 0x7f) << (7 * at);
        if byte & 0x80 == 0 {
            return Some((usize::try_from(length).ok()?, at + 1));
        }
    }
    None
}

fn put_length(out: &mut Vec<u8>, mut length: usize) {
    while length >= 0x80 {
        out.push(length as u8 | 0x80);
        length >>= 7;
    }
    out.push(length as u8);
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    /// A component with two custom sections.
    const CODE: &[u8] = b"\0asm\x0d\0\x01\0\0\x02\x01a\0\x03\x01bc";

    fn with(files: &[(&str, &str)]) -> Bytes {
        let mut component = CODE.to_vec();
        let files = files.iter().map(|(name, content)| ((*name).to_owned(), content.as_bytes().to_vec()));
        add_files(&mut component, &files.collect()).unwrap();
        component.into()
    }

    #[test]
    fn files_part_from_the_code_that_they_were_added_to() {
        let long = "x".repeat(300);
        for files in [[("app.py", "print(1)"), ("ünï", "")].as_slice(), &[("long", &long)], &[]] {
            let component = with(files);
            let (code, found) = part(&component).unwrap().unwrap();
            assert_eq!(code, CODE);
            let found: Vec<_> = found.iter().map(|(name, content)| (name.as_str(), content.as_ref())).collect();
            assert_eq!(found, files.iter().map(|(name, text)| (*name, text.as_bytes())).collect::<Vec<_>>());
        }
    }

    #[test]
    fn the_files_do_not_keep_their_component_in_memory() {
        let component = with(&[("app.py", "print(1)")]);
        let (code, _files) = part(&component).unwrap().unwrap();
        drop(code);
        assert!(component.is_unique());
    }

    #[test]
    fn other_components_have_none() {
        for component in
            [CODE, &CODE[..8], b"", b"\0asm\x0d\0\x01\0\x01\x02ab", b"\0asm\x0d\0\x01\0\0\xff\xff\xff\xff\xff\x01"]
        {
            assert!(part(&Bytes::copy_from_slice(component)).unwrap().is_none(), "{component:?}");
        }
    }

    #[test]
    fn damaged_and_oversized_files_are_refused() {
        let whole = with(&[("a", "bcd")]);
        // The section ends with the content's length (4 bytes) and the content (3 bytes).
        let mut damaged = whole.to_vec();
        let length = damaged.len() - 7;
        damaged[length] = 200;
        assert!(matches!(part(&damaged.into()), Err(ComponentError::Invalid { .. })));
        assert!(part(&with(&[(&"n".repeat(NAME_BYTES_MAX), "")])).is_ok());
        assert!(part(&with(&[(&"n".repeat(NAME_BYTES_MAX + 1), "")])).is_err());
        let mut twice = whole.to_vec();
        add_files(&mut twice, &BTreeMap::new()).unwrap();
        assert!(part(&twice.into()).unwrap_err().to_string().contains("more than one section"));
        let mut many = CODE.to_vec();
        add_files(&mut many, &(0..=FILES_MAX).map(|name| (name.to_string(), Vec::new())).collect()).unwrap();
        assert!(part(&many.into()).unwrap_err().to_string().contains("more than 100000 files"));
        let files = BTreeMap::from([("a".to_owned(), vec![0; FILES_BYTES_MAX])]);
        assert!(matches!(add_files(&mut CODE.to_vec(), &files), Err(ComponentError::FilesTooLarge { .. })));
    }
}
