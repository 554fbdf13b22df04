//! Error types: [`SpecError`] for our definitions, [`DecodeError`] for a peer's bytes, and [`EncodeError`] for the
//! caller's value. An [`Anomaly`] is an irregularity that the decoder accepted.

use std::fmt;

/// An error in a message definition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SpecError {
    /// The message name and field path, such as `DescribeConfigsResponse.Results.Configs`.
    pub place: String,
    /// The kind of error.
    pub kind: SpecErrorKind,
}

/// The kind of a [`SpecError`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SpecErrorKind {
    /// The text is not JSON, or does not have the structure of a definition.
    Syntax(String),
    /// A version range is malformed.
    Versions(String),
    /// A type is neither primitive nor a struct of the message.
    UnknownType(String),
    /// A default does not fit its field's type.
    Default(String),
    /// Two fields, structs, messages or tags have the same name or number.
    Duplicate(String),
    /// A field has only one of `tag` and `taggedVersions`, or is tagged in a version that is not flexible or does not
    /// have the field.
    Tag(String),
    /// `nullableVersions` is set on a type that cannot be null.
    Nullable,
    /// A message, struct or field has an invalid name, which would break path parsing.
    Name(String),
    /// A struct contains itself.
    Recursive(String),
    /// Structs are nested deeper than [`MessageSpec::LEVELS`](crate::MessageSpec::LEVELS).
    TooDeep,
    /// An array's elements can be zero bytes long, so its count cannot be checked against the input.
    EmptyElement(String),
    /// There are more fields than [`MessageSpec::PLACES`](crate::MessageSpec::PLACES), or than a layout can index.
    TooLarge,
    /// The message does not have this version.
    NoSuchVersion(i16),
    /// No definition has this name.
    NoSuchMessage(String),
}

impl fmt::Display for SpecErrorKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SpecErrorKind::Syntax(text) => write!(f, "not a message definition: {text}"),
            SpecErrorKind::Versions(text) => f.write_str(text),
            SpecErrorKind::UnknownType(name) => write!(f, "unknown type or struct {name:?}"),
            SpecErrorKind::Default(text) => write!(f, "the default {text} does not fit the type"),
            SpecErrorKind::Duplicate(name) => write!(f, "duplicate {name}"),
            SpecErrorKind::Tag(text) => f.write_str(text),
            SpecErrorKind::Nullable => f.write_str("nullableVersions is set, but this type cannot be null"),
            SpecErrorKind::Recursive(name) => write!(f, "struct {name} contains itself"),
            SpecErrorKind::EmptyElement(name) => {
                write!(f, "array element {name} can be zero bytes long, so the array's count cannot be checked")
            }
            SpecErrorKind::Name(name) => {
                write!(f, "invalid name {name:?}: use only ASCII letters and digits, and start with a letter")
            }
            SpecErrorKind::TooDeep => {
                write!(f, "structs are nested more than {} deep", crate::MessageSpec::LEVELS)
            }
            SpecErrorKind::TooLarge => write!(
                f,
                "more than {} fields, counting a struct's fields each time it is used",
                crate::MessageSpec::PLACES
            ),
            SpecErrorKind::NoSuchVersion(version) => write!(f, "there is no version {version}"),
            SpecErrorKind::NoSuchMessage(name) => write!(f, "there is no message called {name:?}"),
        }
    }
}

impl fmt::Display for SpecError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.place, self.kind)
    }
}

impl std::error::Error for SpecError {}

/// The error returned when bytes are not a valid message for the layout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecodeError {
    /// The path of the field that failed, such as `Results[0].Configs[2].Value`. Empty for the message itself.
    pub path: String,
    /// The byte offset in the input at which decoding failed.
    pub offset: usize,
    /// The kind of error.
    pub kind: DecodeErrorKind,
}

/// The kind of a [`DecodeError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecodeErrorKind {
    /// A fixed-size field needs more bytes than are left.
    Truncated {
        /// The size of the field in bytes.
        needed: usize,
        /// Bytes left.
        left: usize,
    },
    /// The input ends inside a varint.
    VarintTruncated,
    /// A varint is longer than 5 bytes.
    VarintTooLong,
    /// A length is greater than the bytes left.
    LengthExceedsInput {
        /// The length that was read.
        claimed: u64,
        /// Bytes left.
        left: usize,
    },
    /// A count of elements or tags is greater than the bytes left could hold.
    CountExceedsInput {
        /// The count that was read.
        claimed: u64,
        /// Bytes left.
        left: usize,
    },
    /// A non-nullable field has a negative length or count.
    NegativeLength(i32),
    /// A non-nullable field is null.
    NullNotAllowed,
    /// The input ends before the count of tagged fields.
    TagSectionMissing,
    /// A tagged field claims more bytes than are left.
    TagExceedsInput {
        /// The tag.
        tag: u32,
        /// The payload size that was read.
        claimed: u32,
        /// Bytes left.
        left: usize,
    },
    /// The frame size is negative or above the limit.
    FrameSize {
        /// The size that was read.
        size: i32,
        /// The maximum size.
        limit: u32,
    },
    /// The frame size does not match the number of bytes that follow it.
    FrameLength {
        /// The size that was read.
        size: usize,
        /// The number of bytes that follow.
        left: usize,
    },
    /// The input is 4 GiB or more: offsets are 32 bits.
    InputTooLarge,
}

impl fmt::Display for DecodeErrorKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        use DecodeErrorKind::*;
        match *self {
            Truncated { needed, left } => write!(f, "needs {needed} bytes, {left} left"),
            VarintTruncated => f.write_str("the input ends inside a varint"),
            VarintTooLong => f.write_str("a varint is longer than 5 bytes"),
            LengthExceedsInput { claimed, left } => write!(f, "claims {claimed} bytes, {left} left"),
            CountExceedsInput { claimed, left } => {
                write!(f, "claims {claimed} elements, more than the {left} bytes left can hold")
            }
            NegativeLength(length) => write!(f, "length {length} where null is not allowed"),
            NullNotAllowed => f.write_str("null where null is not allowed"),
            TagSectionMissing => f.write_str("the input ends before the count of tagged fields"),
            TagExceedsInput { tag, claimed, left } => write!(f, "tag {tag} claims {claimed} bytes, {left} left"),
            FrameSize { size, limit } => write!(f, "frame size {size} is not between 0 and {limit}"),
            FrameLength { size, left } => write!(f, "the frame size says {size} bytes, {left} follow"),
            InputTooLarge => f.write_str("the input is 4 GiB or more"),
        }
    }
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.path.is_empty() {
            write!(f, "{} ", self.path)?;
        }
        write!(f, "at {:#x}: {}", self.offset, self.kind)
    }
}

impl std::error::Error for DecodeError {}

impl std::error::Error for DecodeErrorKind {}

/// An irregularity in the input. [`AnomalyKind::is_acceptable`] is true if a rule allows a decoder to reject it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Anomaly {
    /// Offset of its first byte in the input.
    pub start: u32,
    /// Offset after its last byte.
    pub end: u32,
    /// The kind of anomaly.
    pub kind: AnomalyKind,
}

/// The kind of an [`Anomaly`]: input that a decoder may reject, or that re-encoding would not reproduce.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AnomalyKind {
    /// A bool other than 0 and 1, read as true.
    BoolNotZeroOrOne,
    /// A varint that uses more bytes than necessary.
    VarintNotMinimal,
    /// Bits beyond the 32nd in a varint's 5th byte, ignored.
    VarintHighBits,
    /// A length below -1, read as null.
    LengthBelowNull,
    /// A nullable struct's marker other than -1 and 1 (0 and 1 in a tagged field), read as present.
    StructMarker,
    /// A string that is not valid UTF-8, kept as raw bytes.
    NotUtf8,
    /// A compact string over 32,767 bytes.
    StringLong,
    /// A tag that is lower than the previous tag.
    TagsUnordered,
    /// A tag that is equal to the previous tag. The last one wins.
    TagRepeated,
    /// A tag of 2^31-1 or above.
    TagReserved,
    /// A known tagged field that is shorter than its declared size. The remaining bytes are skipped.
    TagSizeMismatch,
    /// Bytes after the end of the message.
    LeftOver,
    /// A known tagged field sent with its default. This is valid, but re-encoding omits the field.
    TagWithDefault,
}

impl AnomalyKind {
    /// Whether a decoder may reject input with this anomaly. Only [`AnomalyKind::TagWithDefault`] must be accepted.
    pub fn is_acceptable(self) -> bool {
        self != AnomalyKind::TagWithDefault
    }

    /// Returns the id of the rule in `vectors/rules.json` that covers this anomaly.
    pub fn rule(self) -> &'static str {
        match self {
            AnomalyKind::BoolNotZeroOrOne => "bool-other",
            AnomalyKind::VarintNotMinimal => "uvarint-non-minimal",
            AnomalyKind::VarintHighBits => "uvarint-high-bits",
            AnomalyKind::LengthBelowNull => "negative-length-nullable",
            AnomalyKind::StructMarker => "struct-marker",
            AnomalyKind::NotUtf8 => "not-utf8",
            AnomalyKind::StringLong => "compact-string-long",
            AnomalyKind::TagsUnordered => "tags-unordered",
            AnomalyKind::TagRepeated => "tag-repeated",
            AnomalyKind::TagReserved => "tag-reserved",
            AnomalyKind::TagSizeMismatch => "tag-size-mismatch",
            AnomalyKind::LeftOver => "left-over",
            AnomalyKind::TagWithDefault => "known-tag-default",
        }
    }
}

impl fmt::Display for AnomalyKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            AnomalyKind::BoolNotZeroOrOne => "bool other than 0 and 1, read as true",
            AnomalyKind::VarintNotMinimal => "varint uses more bytes than necessary",
            AnomalyKind::VarintHighBits => "bits beyond the 32nd in a varint, ignored",
            AnomalyKind::LengthBelowNull => "length below -1, read as null",
            AnomalyKind::StructMarker => "unusual marker of a nullable struct, read as present",
            AnomalyKind::NotUtf8 => "string is not UTF-8",
            AnomalyKind::StringLong => "compact string over 32,767 bytes",
            AnomalyKind::TagsUnordered => "tag out of order",
            AnomalyKind::TagRepeated => "duplicate tag",
            AnomalyKind::TagReserved => "tag of 2^31-1 or above",
            AnomalyKind::TagSizeMismatch => "tagged field shorter than its size, rest skipped",
            AnomalyKind::LeftOver => "bytes after the end of the message",
            AnomalyKind::TagWithDefault => "tagged field sent with its default",
        })
    }
}

/// The error returned when a value cannot be encoded with the layout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EncodeError {
    /// The path of the value, such as `Resources[0].ResourceName`. Empty for the message itself.
    pub path: String,
    /// The kind of error.
    pub kind: EncodeErrorKind,
}

/// The kind of an [`EncodeError`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EncodeErrorKind {
    /// A non-nullable field is null.
    NullNotAllowed,
    /// The value has the wrong type. Contains the name of the expected type.
    Type(&'static str),
    /// A number outside its type's range.
    OutOfRange(&'static str),
    /// A string with an int16 length is longer than 32,767 bytes.
    StringTooLong(usize),
    /// A length or count over 2^31-1.
    TooLong(usize),
    /// The definition has no field with this name.
    UnknownField(String),
    /// A field that is not in this version, not ignorable, and not at its default.
    FieldNotInVersion(String),
    /// An unknown tag is a duplicate, or has the same number as a declared tag.
    Tag(u32),
    /// Any other error, such as malformed hex or a malformed uuid. Contains the error message.
    Text(String),
    /// A version that the message does not have.
    NoSuchVersion(i16),
}

impl fmt::Display for EncodeErrorKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            EncodeErrorKind::NullNotAllowed => f.write_str("null where null is not allowed"),
            EncodeErrorKind::Type(wanted) => write!(f, "expected {wanted}"),
            EncodeErrorKind::OutOfRange(wanted) => write!(f, "out of range for {wanted}"),
            EncodeErrorKind::StringTooLong(length) => {
                write!(f, "the string has {length} bytes, but an int16 length allows at most 32767")
            }
            EncodeErrorKind::TooLong(length) => write!(f, "length {length} exceeds the maximum of 2^31-1"),
            EncodeErrorKind::UnknownField(name) => write!(f, "there is no field {name:?}"),
            EncodeErrorKind::FieldNotInVersion(name) => {
                write!(f, "field {name:?} is not in this version and is not at its default")
            }
            EncodeErrorKind::Tag(tag) => write!(f, "tag {tag} is a duplicate or belongs to a declared field"),
            EncodeErrorKind::Text(text) => f.write_str(text),
            EncodeErrorKind::NoSuchVersion(version) => write!(f, "there is no version {version}"),
        }
    }
}

impl fmt::Display for EncodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.path.is_empty() { self.kind.fmt(f) } else { write!(f, "{}: {}", self.path, self.kind) }
    }
}

impl std::error::Error for EncodeError {}

impl std::error::Error for EncodeErrorKind {}

/// An encoding error that collects its path as it propagates, so successful calls pay nothing for paths. It is boxed
/// because every field returns a `Result` with this type.
#[derive(Debug)]
pub struct Unwinding(Box<(EncodeErrorKind, Vec<String>)>);

impl From<EncodeErrorKind> for Unwinding {
    #[cold]
    #[inline(never)]
    fn from(kind: EncodeErrorKind) -> Unwinding {
        Unwinding(Box::new((kind, Vec::new())))
    }
}

impl Unwinding {
    /// Prepends a field name to the path.
    #[cold]
    #[inline(never)]
    pub fn in_field(mut self, name: &str) -> Unwinding {
        self.0.1.push(name.to_owned());
        self
    }

    /// Prepends an array index to the path.
    #[cold]
    #[inline(never)]
    pub fn in_element(mut self, index: usize) -> Unwinding {
        self.0.1.push(format!("[{index}]"));
        self
    }

    /// Returns the kind of error.
    pub fn kind(&self) -> &EncodeErrorKind {
        &self.0.0
    }

    /// Builds the final error with its complete path.
    pub fn into_error(self) -> EncodeError {
        let (kind, steps) = *self.0;
        let mut path = String::new();
        for step in steps.iter().rev() {
            if step.starts_with('[') { path.push_str(step) } else { push_name(&mut path, step) }
        }
        EncodeError { path, kind }
    }
}

pub(crate) fn push_name(path: &mut String, name: &str) {
    if !path.is_empty() {
        path.push('.');
    }
    path.push_str(name);
}
