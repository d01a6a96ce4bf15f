//! Limits what the library would allocate on a page's word alone. An allocation that fails ends the process.

use std::io::Read;

use bytes::{Buf, Bytes};
use millrace_formats::varint::take_unsigned as number;
use parquet::basic::{Compression, Encoding, Type as Physical};
use parquet::column::page::Page;
use parquet::data_type::ByteArray;
use parquet::errors::{ParquetError, Result};
use parquet::schema::types::ColumnDescriptor;

/// Maximum length of a page before and after decompression, in bytes. Writers aim at 1 MiB.
pub const PAGE_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// Maximum number of rows that are decoded at once.
pub const BATCH_ROWS_MAX: u64 = 4096;

/// Maximum number of values in a page of lengths. The library decodes them all at once, to four bytes each.
const LENGTHS_MAX: u32 = 16_000_000;

const BROTLI_BUFFER_BYTES: usize = 4096;

pub fn damaged() -> ParquetError {
    ParquetError::General(format!("a page is damaged, or has more than {PAGE_BYTES_MAX} bytes"))
}

/// Returns whether the library would decompress to the end of the data, whatever size a page states.
pub fn is_unbounded(compression: Compression) -> bool {
    matches!(compression, Compression::GZIP(_) | Compression::BROTLI(_) | Compression::LZ4)
}

/// Decompresses a page of such a codec.
pub fn decompress(page: &mut Page, compression: Compression) -> Result<()> {
    let (buffer, plain) = match page {
        Page::DataPageV2 { is_compressed: false, .. } => return Ok(()),
        Page::DataPageV2 { buf, def_levels_byte_len, rep_levels_byte_len, .. } => {
            (buf, *def_levels_byte_len as usize + *rep_levels_byte_len as usize)
        }
        Page::DataPage { buf, .. } | Page::DictionaryPage { buf, .. } => (buf, 0),
    };
    let (levels, values) = buffer.split_at_checked(plain).ok_or_else(damaged)?;
    let decoder: Box<dyn Read> = match compression {
        _ if values.is_empty() => Box::new(values),
        Compression::GZIP(_) => Box::new(flate2::read::MultiGzDecoder::new(values)),
        Compression::LZ4 => super::lz4::decoder(values, PAGE_BYTES_MAX as usize).ok_or_else(damaged)?,
        _ => Box::new(brotli::Decompressor::new(values, BROTLI_BUFFER_BYTES)),
    };
    let mut whole = levels.to_vec();
    if decoder.take(PAGE_BYTES_MAX + 1).read_to_end(&mut whole)? as u64 > PAGE_BYTES_MAX {
        return Err(damaged());
    }
    *buffer = Bytes::from(whole);
    Ok(())
}

/// Checks the counts by which the library sizes its buffers. Returns how many bytes the values need besides the page.
pub fn check_counts(page: &Page, column: &ColumnDescriptor) -> Result<u64> {
    let lists = match page.encoding() {
        _ if page.is_dictionary_page() => {
            let handles =
                if holds_bytes(column) { u64::from(page.num_values()) * size_of::<ByteArray>() as u64 } else { 0 };
            return if page.num_values() as usize > page.buffer().len() + 2 { Err(damaged()) } else { Ok(handles) };
        }
        Encoding::DELTA_LENGTH_BYTE_ARRAY => 1,
        // The lengths of the prefixes, then those of the suffixes.
        Encoding::DELTA_BYTE_ARRAY => 2,
        _ => return Ok(0),
    };
    let mut rest = values_of(page, column).ok_or_else(damaged)?;
    let count_max = u64::from(page.num_values().min(LENGTHS_MAX));
    if rest.is_empty() {
        return Ok(0);
    }
    let prefixes = if lists == 2 { sum_of_deltas(&mut rest, count_max) } else { Some((0, 0)) };
    let (sum, longest) = prefixes.filter(|_| sum_of_deltas(&mut rest, count_max).is_some()).ok_or_else(damaged)?;
    // The library builds the values of one batch at a time, and in a list, a row may have all of them.
    Ok(if column.max_rep_level() > 0 { sum } else { sum.min(longest * BATCH_ROWS_MAX) })
}

/// Returns whether a column's values refer to their page, and so keep it in memory.
pub fn holds_bytes(column: &ColumnDescriptor) -> bool {
    matches!(column.physical_type(), Physical::BYTE_ARRAY | Physical::FIXED_LEN_BYTE_ARRAY)
}

/// Returns what follows the levels of a page.
fn values_of<'a>(page: &'a Page, column: &ColumnDescriptor) -> Option<&'a [u8]> {
    let mut rest = &page.buffer()[..];
    match page {
        Page::DataPageV2 { def_levels_byte_len, rep_levels_byte_len, .. } => {
            rest.get(*def_levels_byte_len as usize + *rep_levels_byte_len as usize..)
        }
        Page::DataPage { rep_level_encoding, def_level_encoding, .. } => {
            for (max, encoding) in
                [(column.max_rep_level(), rep_level_encoding), (column.max_def_level(), def_level_encoding)]
            {
                if max > 0 {
                    let length = rest.try_get_u32_le().ok().filter(|_| *encoding == Encoding::RLE)?;
                    rest = rest.get(length as usize..)?;
                }
            }
            Some(rest)
        }
        Page::DictionaryPage { .. } => None,
    }
}

/// Takes a list of lengths in `DELTA_BINARY_PACKED`, and returns their sum and the greatest. `None` if it is damaged.
fn sum_of_deltas(rest: &mut &[u8], count_max: u64) -> Option<(u64, u64)> {
    // Lengths have 32 bits, and their arithmetic wraps around.
    let signed = |zigzag: u64| (zigzag >> 1 ^ (zigzag & 1).wrapping_neg()) as u32;
    let (block, miniblocks, count, mut length) = (number(rest)?, number(rest)?, number(rest)?, signed(number(rest)?));
    let per_miniblock = block.checked_div(miniblocks).filter(|numbers| *numbers > 0 && count <= count_max)?;
    let (mut left, mut sum, mut longest) = (count.saturating_sub(1), u64::from(length), length);
    while left > 0 {
        let least = signed(number(rest)?);
        for bits in rest.split_off(..usize::try_from(miniblocks).ok()?)?.iter().map(|bits| u64::from(*bits)) {
            if left == 0 {
                break;
            }
            for at in (0..per_miniblock.min(left)).map(|index| index * bits) {
                let bytes = rest.iter().skip((at / 8) as usize).take(5);
                let packed = bytes.rfold(0, |word, byte| word << 8 | u64::from(*byte)) >> (at % 8);
                length = length.wrapping_add(least).wrapping_add((packed & ((1 << bits.min(32)) - 1)) as u32);
                (sum, longest) = (sum + u64::from(length), longest.max(length));
            }
            // Some writers do not pad the last miniblock.
            *rest = rest.get(usize::try_from(per_miniblock.checked_mul(bits)? / 8).ok()?..).unwrap_or_default();
            left = left.saturating_sub(per_miniblock);
        }
    }
    Some((sum, longest.into()))
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use parquet::basic::GzipLevel;
    use parquet::schema::types::{ColumnPath, Type};

    use super::*;

    fn page(encoding: Encoding, bytes: Vec<u8>) -> Page {
        let (def_level_encoding, rep_level_encoding) = (Encoding::RLE, Encoding::RLE);
        Page::DataPage {
            buf: bytes.into(),
            num_values: 1,
            encoding,
            def_level_encoding,
            rep_level_encoding,
            statistics: None,
        }
    }

    #[test]
    fn a_page_may_not_claim_more_lengths_than_it_has_values() -> Result<()> {
        let text = Type::primitive_type_builder("a", Physical::BYTE_ARRAY).build()?;
        let column = ColumnDescriptor::new(text.into(), 0, 0, ColumnPath::from("a"));
        let (one, huge) = (b"\x80\x01\x04\x01\x00", b"\x80\x01\x04\x80\x80\x80\x80\x80\x80\x10\x00");
        let is_refused = |encoding, lists: &[&[u8]]| check_counts(&page(encoding, lists.concat()), &column).is_err();
        assert!(
            is_refused(Encoding::DELTA_LENGTH_BYTE_ARRAY, &[huge])
                && is_refused(Encoding::DELTA_BYTE_ARRAY, &[one, huge])
        );
        assert!(!is_refused(Encoding::DELTA_BYTE_ARRAY, &[one, one]));
        Ok(())
    }

    #[test]
    fn the_prefixes_that_values_repeat_are_counted() -> Result<()> {
        use parquet::data_type::ByteArrayType;
        use parquet::file::properties::WriterProperties;
        use parquet::file::reader::{FileReader, SerializedFileReader};
        use parquet::file::writer::SerializedFileWriter;

        let lengths: Vec<usize> = (0..1_000).map(|number| number * 7_919 % 1_001).collect();
        let values: Vec<ByteArray> = lengths.iter().map(|length| vec![b'x'; *length].into()).collect();
        let schema = parquet::schema::parser::parse_message_type("message m { required binary a; }")?;
        let properties =
            WriterProperties::builder().set_dictionary_enabled(false).set_encoding(Encoding::DELTA_BYTE_ARRAY);
        let mut file = SerializedFileWriter::new(Vec::new(), schema.into(), properties.build().into())?;
        let mut group = file.next_row_group()?;
        let mut column = group.next_column()?.ok_or_else(damaged)?;
        column.typed::<ByteArrayType>().write_batch(&values, None, None)?;
        column.close()?;
        group.close()?;
        let file = SerializedFileReader::new(Bytes::from(file.into_inner()?))?;
        let page = file.get_row_group(0)?.get_column_page_reader(0)?.get_next_page()?.ok_or_else(damaged)?;
        let prefixes: usize = lengths.windows(2).map(|pair| pair[0].min(pair[1])).sum();
        assert_eq!(check_counts(&page, &file.metadata().file_metadata().schema_descr().column(0))?, prefixes as u64);
        Ok(())
    }

    #[test]
    fn decompression_stops_at_the_limit() -> Result<()> {
        let mut member = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        member.write_all(&vec![0; 1 << 20])?;
        let (member, gzip) = (member.finish()?, Compression::GZIP(GzipLevel::default()));
        decompress(&mut page(Encoding::PLAIN, member.repeat(2)), gzip)?;
        assert!(decompress(&mut page(Encoding::PLAIN, member.repeat(257)), gzip).is_err());
        Ok(())
    }
}
