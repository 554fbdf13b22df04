//! Reads and writes each type of field. The generated code calls this, and inlines little, so that it compiles quickly.
#![allow(missing_docs, reason = "only the generated code uses these items")]

use codec::wire::{Reader, write_uvarint};
use codec::{DecodeErrorKind, EncodeErrorKind, ErrorCode};

pub type Read<T = ()> = Result<T, DecodeErrorKind>;
pub type Wrote = Result<(), EncodeErrorKind>;

/// How a field is encoded in one version.
#[derive(Clone, Copy)]
pub struct Form {
    pub version: i16,
    is_flexible: bool,
    is_nullable: bool,
    is_tagged: bool,
}

impl Form {
    pub fn new(version: i16, flexible_from: i16) -> Form {
        Form { version, is_flexible: version >= flexible_from, is_nullable: false, is_tagged: false }
    }

    pub fn of_fields(self) -> Form {
        Form { is_nullable: false, is_tagged: false, ..self }
    }

    pub fn nullable(self, is_nullable: bool) -> Form {
        Form { is_nullable, ..self }
    }

    pub fn plain(self) -> Form {
        Form { is_flexible: false, ..self }
    }

    pub fn in_tag(self) -> Form {
        Form { is_tagged: true, ..self }
    }
}

/// What stands before a value, and says whether it is null.
#[derive(Clone, Copy, PartialEq)]
pub enum Prefix {
    /// A nullable struct has a marker (KIP-893).
    Marker,
    Int16,
    Int32,
}

/// A type that a field can have.
pub trait Wire {
    fn prefix() -> Prefix
    where
        Self: Sized,
    {
        Prefix::Marker
    }

    fn read(&mut self, from: &mut Reader<'_>, form: Form) -> Read;

    fn write(&self, out: &mut Vec<u8>, form: Form) -> Wrote;

    fn error_codes(&mut self, _: &mut dyn FnMut(&mut ErrorCode)) {}
}

macro_rules! fixed {
    ($($type:ty: $read:expr, $write:expr;)*) => {$(
        impl Wire for $type {
            fn read(&mut self, from: &mut Reader<'_>, _: Form) -> Read {
                from.array().map(|bytes| *self = $read(bytes))
            }

            fn write(&self, out: &mut Vec<u8>, _: Form) -> Wrote {
                out.extend_from_slice(&$write(*self));
                Ok(())
            }
        }
    )*};
}

fixed! {
    bool: |[byte]: [u8; 1]| byte != 0, |value| [u8::from(value)];
    i8: i8::from_be_bytes, i8::to_be_bytes;
    i16: i16::from_be_bytes, i16::to_be_bytes;
    u16: u16::from_be_bytes, u16::to_be_bytes;
    i32: i32::from_be_bytes, i32::to_be_bytes;
    u32: u32::from_be_bytes, u32::to_be_bytes;
    i64: i64::from_be_bytes, i64::to_be_bytes;
    f64: f64::from_be_bytes, f64::to_be_bytes;
    [u8; 16]: std::convert::identity, std::convert::identity;
}

impl Wire for ErrorCode {
    fn read(&mut self, from: &mut Reader<'_>, form: Form) -> Read {
        self.0.read(from, form)
    }

    fn write(&self, out: &mut Vec<u8>, form: Form) -> Wrote {
        self.0.write(out, form)
    }

    fn error_codes(&mut self, visit: &mut dyn FnMut(&mut ErrorCode)) {
        visit(self);
    }
}

/// Reads a length or a count. Null is negative.
fn read_prefix(from: &mut Reader<'_>, form: Form, prefix: Prefix) -> Read<i64> {
    Ok(match prefix {
        Prefix::Marker if !form.is_tagged => i8::from_be_bytes(from.array()?).into(),
        _ if form.is_flexible => i64::from(from.uvarint()?.value) - 1,
        Prefix::Int16 => i16::from_be_bytes(from.array()?).into(),
        _ => i32::from_be_bytes(from.array()?).into(),
    })
}

/// Reads a length or a count that is not null, and that the input can hold.
fn read_length(from: &mut Reader<'_>, form: Form, prefix: Prefix) -> Read<usize> {
    let claimed = read_prefix(from, form, prefix)?;
    match usize::try_from(claimed) {
        Ok(length) if length <= from.left() => Ok(length),
        Ok(_) => Err(DecodeErrorKind::LengthExceedsInput { claimed: claimed.unsigned_abs(), left: from.left() }),
        Err(_) if claimed == -1 => Err(DecodeErrorKind::NullNotAllowed),
        Err(_) => Err(DecodeErrorKind::NegativeLength(i32::try_from(claimed).unwrap_or(i32::MIN))),
    }
}

fn write_length(out: &mut Vec<u8>, form: Form, prefix: Prefix, length: usize) -> Wrote {
    let wide = i32::try_from(length).map_err(|_| EncodeErrorKind::TooLong(length))?;
    match prefix {
        _ if form.is_flexible => {
            write_uvarint(out, wide.unsigned_abs() + 1);
            Ok(())
        }
        Prefix::Int16 => i16::try_from(wide).map_err(|_| EncodeErrorKind::StringTooLong(length))?.write(out, form),
        _ => wide.write(out, form),
    }
}

impl Wire for String {
    fn prefix() -> Prefix {
        Prefix::Int16
    }

    fn read(&mut self, from: &mut Reader<'_>, form: Form) -> Read {
        let length = read_length(from, form, Prefix::Int16)?;
        from.take(length).map(|bytes| *self = String::from_utf8_lossy(bytes).into_owned())
    }

    fn write(&self, out: &mut Vec<u8>, form: Form) -> Wrote {
        write_length(out, form, Prefix::Int16, self.len()).map(|()| out.extend_from_slice(self.as_bytes()))
    }
}

impl Wire for Vec<u8> {
    fn prefix() -> Prefix {
        Prefix::Int32
    }

    fn read(&mut self, from: &mut Reader<'_>, form: Form) -> Read {
        let length = read_length(from, form, Prefix::Int32)?;
        from.take(length).map(|bytes| *self = bytes.to_vec())
    }

    fn write(&self, out: &mut Vec<u8>, form: Form) -> Wrote {
        write_length(out, form, Prefix::Int32, self.len()).map(|()| out.extend_from_slice(self))
    }
}

impl<T: Wire + Default> Wire for Vec<T> {
    fn prefix() -> Prefix {
        Prefix::Int32
    }

    fn read(&mut self, from: &mut Reader<'_>, form: Form) -> Read {
        // The count is untrusted, so it reserves nothing.
        for _ in 0..read_length(from, form, Prefix::Int32)? {
            let mut element = T::default();
            element.read(from, form.of_fields())?;
            self.push(element);
        }
        Ok(())
    }

    fn write(&self, out: &mut Vec<u8>, form: Form) -> Wrote {
        write_length(out, form, Prefix::Int32, self.len())?;
        for element in self {
            element.write(out, form.of_fields())?;
        }
        Ok(())
    }

    fn error_codes(&mut self, visit: &mut dyn FnMut(&mut ErrorCode)) {
        for element in self {
            element.error_codes(visit);
        }
    }
}

/// Moves past a null, or past the marker of a struct. Returns whether a value follows.
fn read_presence(from: &mut Reader<'_>, form: Form, prefix: Prefix) -> Read<bool> {
    if !form.is_nullable {
        return Ok(true);
    }
    let mut ahead = *from;
    let number = read_prefix(&mut ahead, form, prefix)?;
    let is_null = if prefix == Prefix::Marker { number == -1 } else { number < 0 };
    if is_null || prefix == Prefix::Marker {
        *from = ahead;
    }
    Ok(!is_null)
}

fn write_presence(out: &mut Vec<u8>, form: Form, prefix: Prefix, is_present: bool) -> Wrote {
    out.extend_from_slice(match (is_present, prefix) {
        (true, Prefix::Marker) if form.is_nullable => &[1],
        (true, _) => &[],
        _ if !form.is_nullable => return Err(EncodeErrorKind::NullNotAllowed),
        (_, Prefix::Marker) if !form.is_tagged => &[0xff],
        _ if form.is_flexible => &[0],
        (_, Prefix::Int16) => &[0xff; 2],
        _ => &[0xff; 4],
    });
    Ok(())
}

impl<T: Wire + Default> Wire for Option<T> {
    fn read(&mut self, from: &mut Reader<'_>, form: Form) -> Read {
        *self = read_presence(from, form, T::prefix())?.then(T::default);
        self.as_mut().map_or(Ok(()), |value| value.read(from, form))
    }

    fn write(&self, out: &mut Vec<u8>, form: Form) -> Wrote {
        write_presence(out, form, T::prefix(), self.is_some())?;
        self.as_ref().map_or(Ok(()), |value| value.write(out, form))
    }

    fn error_codes(&mut self, visit: &mut dyn FnMut(&mut ErrorCode)) {
        if let Some(value) = self {
            value.error_codes(visit);
        }
    }
}

/// Passes each tag and its payload to `field`.
pub fn read_tags(from: &mut Reader<'_>, form: Form, field: &mut dyn FnMut(u32, &mut Reader<'_>) -> Read) -> Read {
    for _ in 0..if form.is_flexible { from.uvarint()?.value } else { 0 } {
        let (tag, size) = (from.uvarint()?.value, from.uvarint()?.value);
        field(tag, &mut Reader::new(from.take(size as usize)?))?;
    }
    Ok(())
}

pub fn skip_tags(from: &mut Reader<'_>, form: Form) -> Read {
    read_tags(from, form, &mut |_, _| Ok(()))
}

pub fn no_tags(out: &mut Vec<u8>, form: Form) -> Wrote {
    Tags::default().write(out, form)
}

/// The tagged fields of a struct, in the order of their tags.
#[derive(Default)]
pub struct Tags {
    count: u32,
    bytes: Vec<u8>,
}

impl Tags {
    /// Adds a field, unless it has the bytes of its default.
    pub fn add(&mut self, tag: u32, value: &dyn Wire, default: &dyn Wire, form: Form) -> Wrote {
        let (mut payload, mut usual) = (Vec::new(), Vec::new());
        value.write(&mut payload, form)?;
        if default.write(&mut usual, form).is_err() || payload != usual {
            let size = u32::try_from(payload.len()).map_err(|_| EncodeErrorKind::TooLong(payload.len()))?;
            write_uvarint(&mut self.bytes, tag);
            write_uvarint(&mut self.bytes, size);
            self.bytes.append(&mut payload);
            self.count += 1;
        }
        Ok(())
    }

    pub fn write(self, out: &mut Vec<u8>, form: Form) -> Wrote {
        if form.is_flexible {
            write_uvarint(out, self.count);
            out.extend_from_slice(&self.bytes);
        }
        Ok(())
    }
}
