//! The borrowed parts of a record, which the readers and the writer share.

/// A record as it is encoded.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Fields<'b> {
    pub(super) timestamp_delta: i64,
    pub(super) offset_delta: i64,
    pub(super) key: Option<&'b [u8]>,
    pub(super) value: Option<&'b [u8]>,
    pub(super) headers: &'b [u8],
}

/// The key and the value of a header.
pub(super) type Header<'b> = (&'b [u8], Option<&'b [u8]>);
