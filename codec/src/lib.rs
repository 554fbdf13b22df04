//! The reference codec of the Kafka protocol.
//!
//! A message definition is parsed once ([`MessageSpec`]) and lowered once per version ([`Layout`]). Two loops then walk
//! the layout. [`decode()`] returns a flat [`Tree`] of spans and records each irregularity as an [`Anomaly`];
//! [`validate`] collects only the anomalies. [`encode()`] writes bytes from a tree or a [`Value`]. To read and write
//! your own structs with serde, see the example in [`typed`].
//!
//! Adding an API requires a definition but no code. This crate does no I/O and knows nothing about peers.

pub mod decode;
pub mod encode;
mod error;
mod error_code;
mod json;
mod layout;
mod lower;
mod message;
pub mod mutant;
pub mod properties;
mod protocol;
mod spec;
mod texts;
mod tree;
pub mod typed;
mod value;
mod version;
pub mod wire;

pub use decode::{Decoded, count_nodes, decode, decode_cut_into, decode_into, decode_prefix_into, validate};
pub use encode::{encode, encode_into, encode_view};
pub use error::{
    Anomaly, AnomalyKind, DecodeError, DecodeErrorKind, EncodeError, EncodeErrorKind, SpecError, SpecErrorKind,
    Unwinding,
};
pub use error_code::ErrorCode;
pub use json::AbsentFields;
pub use layout::{Element, Field, Layout, StructLayout, WireType, empty_record_batch};
pub use message::{
    FRAME_SIZE_LIMIT, Frame, FrameAndRest, FrameLayout, UNSUPPORTED_VERSION, decode_frame, decode_message,
    encode_frame, header_version, response_version, split_frame,
};
pub use protocol::Protocol;
pub use spec::{FieldDefault, FieldSpec, FieldType, Fixed, MessageKind, MessageSpec, StructSpec};
pub use tree::{Anomalies, Elements, Node, NodeKind, NodeRef, PathStep, Tree, View};
pub use typed::{DeserializeError, deserialize, serialize, serialize_into};
pub use value::{Float64, StructValue, Value, hex, parse_hex, parse_uuid, uuid_text};
pub use version::{ApiKey, ApiVersion, VersionRange, VersionRangeError};
