//! What bytes may be, and how to decode them as that.

use std::sync::Arc;

use anyhow::{bail, ensure};
use codec::{ApiKey, ApiVersion, FRAME_SIZE_LIMIT, MessageKind, MessageSpec, Protocol, split_frame};
use show::{Alone, Message, Mistaken, Parts};

pub(super) const FRAME: Parts = Parts { size: true, header: true };
pub(super) const WITHOUT_SIZE: Parts = Parts { size: false, header: true };
pub(super) const BODY: Parts = Parts { size: false, header: false };
pub(super) const FRAMINGS: [Parts; 3] = [FRAME, WITHOUT_SIZE, BODY];

#[derive(Clone)]
pub(super) enum Reading {
    Message(Arc<MessageSpec>, ApiVersion, Parts),
    /// A frame with mistakes in its size or its header.
    Mistaken(Arc<MessageSpec>, ApiVersion, Mistaken),
    Unknown(Unknown),
    Alone(Alone<'static>),
    /// Record batches, as in a log segment.
    Batches,
    /// A network packet, with Kafka in its payload.
    Packet,
    /// Something that is not Kafka, in words.
    Other(String),
}

/// A message whose API or version has no definition.
#[derive(Clone)]
pub(super) struct Unknown {
    pub kind: MessageKind,
    /// `None` if the bytes end too early to state them.
    pub stated: Option<(ApiKey, ApiVersion)>,
    pub has_size: bool,
}

impl Reading {
    /// The message with this key and version, whether or not it has a definition.
    pub fn of(protocol: &Protocol, kind: MessageKind, stated: Option<(ApiKey, ApiVersion)>, parts: Parts) -> Reading {
        match stated.and_then(|(key, version)| Some((protocol.api_by_key(key, kind)?, version))) {
            Some((spec, version)) if spec.valid_versions.contains(version) => {
                Reading::Message(spec.clone(), version, parts)
            }
            _ => Reading::Unknown(Unknown { kind, stated, has_size: parts.size }),
        }
    }

    /// Decodes the bytes as far as possible, unless that would need too much memory.
    pub fn read<'b>(&self, protocol: &Protocol, bytes: &'b [u8]) -> anyhow::Result<Message<'b>> {
        let check = |spec: &MessageSpec, version, parts, bytes: &[u8]| {
            // Counting takes as long as decoding, and a small message cannot have too many values.
            let count = if bytes.len() < 1024 { 0 } else { show::count_values(protocol, spec, version, parts, bytes) };
            ensure!(
                count <= show::MAX_VALUES,
                "the {} has {count} values; the limit is {}",
                spec.name,
                show::MAX_VALUES
            );
            Ok(())
        };
        Ok(match self {
            Reading::Message(spec, version, parts) => {
                check(spec, *version, *parts, bytes)?;
                Message::read(protocol, spec, *version, *parts, bytes)?
            }
            Reading::Mistaken(spec, version, header) => {
                check(spec, *version, BODY, &bytes[header.body..])?;
                Message::read_mistaken(protocol, spec, *version, header, bytes)?
            }
            Reading::Unknown(unknown) => {
                let spec = unknown.stated.and_then(|(key, _)| protocol.api_by_key(key, unknown.kind));
                Message::read_start(protocol, unknown.kind, spec.map(|spec| &**spec), unknown.has_size, bytes)?
            }
            Reading::Alone(what) => Message::read_alone(*what, bytes)?,
            Reading::Batches | Reading::Packet | Reading::Other(_) => bail!("the bytes are no message"),
        })
    }

    pub fn parts(&self) -> Parts {
        match self {
            Reading::Message(.., parts) => *parts,
            Reading::Mistaken(..) => FRAME,
            Reading::Unknown(unknown) => Parts { size: unknown.has_size, header: true },
            _ => BODY,
        }
    }

    /// The API, if it is known, and the version, which may have no definition.
    pub fn definition(&self) -> Option<(Arc<MessageSpec>, ApiVersion)> {
        match self {
            Reading::Message(spec, version, _) | Reading::Mistaken(spec, version, _) => Some((spec.clone(), *version)),
            Reading::Unknown(Unknown { kind, stated: Some((key, version)), .. }) => {
                Some((definitions::bundled().api_by_key(*key, *kind)?.clone(), *version))
            }
            _ => None,
        }
    }

    pub fn numbers(&self) -> Option<(ApiKey, ApiVersion)> {
        match self {
            Reading::Message(spec, version, _) | Reading::Mistaken(spec, version, _) => Some((spec.api_key?, *version)),
            Reading::Unknown(unknown) => unknown.stated,
            _ => None,
        }
    }

    pub fn kind(&self) -> Option<MessageKind> {
        match self {
            Reading::Message(spec, ..) | Reading::Mistaken(spec, ..) => Some(spec.kind),
            Reading::Unknown(unknown) => Some(unknown.kind),
            _ => None,
        }
    }

    /// Whether the bytes state their API and version, as those of a request do.
    pub fn is_stated(&self) -> bool {
        self.kind() == Some(MessageKind::Request) && self.parts().header
    }
}

/// Whether the bytes are one frame with the right size.
pub(super) fn is_frame(bytes: &[u8]) -> bool {
    /// The size, and a correlation id.
    const SMALLEST: usize = 8;
    bytes.len() >= SMALLEST && matches!(split_frame(bytes, FRAME_SIZE_LIMIT), Ok(Some((_, []))))
}

/// The first two fields of a request header.
pub(super) fn key_and_version(parts: Parts, bytes: &[u8]) -> Option<(ApiKey, ApiVersion)> {
    let [a, b, c, d] = *bytes.get(if parts.size { 4 } else { 0 }..)?.first_chunk()?;
    Some((ApiKey(i16::from_be_bytes([a, b])), ApiVersion(i16::from_be_bytes([c, d]))))
}
