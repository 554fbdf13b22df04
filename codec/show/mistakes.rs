//! The mistakes that implementers make before the body of a message, and how to read a frame that has them.
//!
//! A header is a row of places. Each place has one right way to write it, and some wrong ones. A wrong way only has to
//! say how many bytes it takes, so that the body is found and read as its sender meant it.

use std::ops::Range;

use codec::{
    ApiKey, ApiVersion, MessageKind, MessageSpec, Protocol, SpecError, Tree, decode_prefix_into, header_version,
};

use super::{Message, Part, Parts};
use Mistake::*;

/// A wrong way to write one place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "`Mistake::words` describes each")]
pub enum Mistake {
    SizeCountsItself,
    SizeOmitsHeader,
    SizeZero,
    SizeLittleEndian,
    SizeTwice,
    Swapped,
    LittleEndian,
    WideKeyAndVersion,
    CorrelationIdFirst,
    KeyInResponse,
    NoCorrelationId,
    ShortCorrelationId,
    LongCorrelationId,
    NoClientId,
    CompactClientId,
    ClientIdPlusOne,
    WideClientId,
    NoTags,
    SurplusTags,
    TagsPlusOne,
    WideTags,
}

/// Mistakes that come together. The size is not among them, because its value tells what is wrong with it.
pub type Mistakes = &'static [Mistake];

const OF_REQUESTS: &[Mistakes] = &[
    &[],
    &[NoTags],
    &[SurplusTags],
    &[CompactClientId],
    &[ClientIdPlusOne],
    &[Swapped],
    &[LittleEndian],
    &[NoClientId],
    &[WideClientId],
    &[TagsPlusOne],
    &[WideTags],
    &[SizeTwice],
    &[WideKeyAndVersion],
    &[CorrelationIdFirst],
    &[NoCorrelationId],
    &[ShortCorrelationId],
    &[LongCorrelationId],
    &[CompactClientId, NoTags],
    &[CompactClientId, SurplusTags],
    &[NoClientId, NoTags],
    &[Swapped, NoTags],
];
const OF_RESPONSES: &[Mistakes] =
    &[&[], &[NoTags], &[SurplusTags], &[TagsPlusOne], &[WideTags], &[SizeTwice], &[NoCorrelationId], &[KeyInResponse]];

impl Mistake {
    /// Returns the ways to get the header of a request or a response wrong, the most usual first.
    pub fn usual(kind: MessageKind) -> &'static [Mistakes] {
        if kind == MessageKind::Request { OF_REQUESTS } else { OF_RESPONSES }
    }

    /// Returns its name for programs, the path of its place, and what is wrong there.
    pub fn words(self) -> [&'static str; 3] {
        let (key, correlation, client, tags) =
            ("header.RequestApiKey", "header.CorrelationId", "header.ClientId", "header._tags");
        match self {
            SizeCountsItself => {
                ["size-counts-itself", "size", "the size counts itself, but must count only what follows it"]
            }
            SizeOmitsHeader => {
                ["size-omits-header", "size", "the size counts only the body, but must count the header too"]
            }
            SizeZero => ["size-zero", "size", "the size is 0, but must count the bytes that follow it"],
            SizeLittleEndian => {
                ["size-little-endian", "size", "the size is little-endian, but all numbers are big-endian"]
            }
            SizeTwice => ["size-twice", "size", "the size is there twice"],
            Swapped => ["key-version-swapped", key, "the API key and the version are swapped: the key comes first"],
            LittleEndian => ["little-endian", key, "the header is little-endian, but all numbers are big-endian"],
            WideKeyAndVersion => ["key-version-int32", key, "the API key and the version are int32, but must be int16"],
            CorrelationIdFirst => [
                "correlation-id-first",
                correlation,
                "the correlation id is before the API key, but must follow the version",
            ],
            KeyInResponse => {
                ["key-in-response", key, "the header has an API key and a version, which only a request has"]
            }
            NoCorrelationId => ["correlation-id-missing", correlation, "the header lacks its correlation id"],
            ShortCorrelationId => {
                ["correlation-id-int16", correlation, "the correlation id is an int16, but must be an int32"]
            }
            LongCorrelationId => {
                ["correlation-id-int64", correlation, "the correlation id is an int64, but must be an int32"]
            }
            NoClientId => ["client-id-missing", client, "the header lacks its client id, which is ff ff if it is null"],
            CompactClientId => [
                "client-id-compact",
                client,
                "the client id is a compact string, but has an int16 length in every version",
            ],
            ClientIdPlusOne => [
                "client-id-plus-one",
                client,
                "the length is one too large, as that of a compact string is: the client id is never compact",
            ],
            WideClientId => {
                ["client-id-int32", client, "the length of the client id is an int32, but must be an int16"]
            }
            NoTags => ["tags-missing", tags, "the header lacks its tag section, the byte 00, which this version needs"],
            SurplusTags => {
                ["tags-surplus", tags, "the header has a tag section, which this message does not have at this version"]
            }
            TagsPlusOne => {
                ["tags-plus-one", tags, "the count of tags is written plus one, but an empty tag section is 00"]
            }
            WideTags => ["tags-int32", tags, "the count of tags is an int32, but must be a varint"],
        }
    }
}

/// A mistake in a frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Made {
    /// What is wrong.
    pub mistake: Mistake,
    /// The bytes that are wrong. It is empty where something is missing.
    pub span: Range<usize>,
}

impl std::fmt::Display for Made {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let [_, path, text] = self.mistake.words();
        write!(formatter, "{path} at {:#x}: {text}", self.span.start)
    }
}

/// Returns the API key and the version that a request frame with these mistakes states.
pub fn stated(mistakes: Mistakes, frame: &[u8]) -> Option<(ApiKey, ApiVersion)> {
    let (key, version) = match (mistakes, frame.get(4..)?) {
        ([Swapped, ..], &[c, d, a, b, ..])
        | ([LittleEndian], &[b, a, d, c, ..])
        | ([WideKeyAndVersion], &[0, 0, a, b, 0, 0, c, d, ..])
        | ([SizeTwice | CorrelationIdFirst], &[_, _, _, _, a, b, c, d, ..]) => ([a, b], [c, d]),
        ([WideKeyAndVersion | SizeTwice | CorrelationIdFirst], _) => return None,
        (_, &[a, b, c, d, ..]) => ([a, b], [c, d]),
        _ => return None,
    };
    Some((ApiKey(i16::from_be_bytes(key)), ApiVersion(i16::from_be_bytes(version))))
}

/// Walks over the places of a header.
struct Walk<'b> {
    frame: &'b [u8],
    at: usize,
    mistakes: Mistakes,
    made: Vec<Made>,
    /// The length of the client id.
    letters: usize,
    ends_text: bool,
}

impl Walk<'_> {
    /// Steps over one place. `width` measures it for one of `ways`, or for the right way, or says that it does not fit.
    fn place(&mut self, ways: &[Mistake], width: impl FnOnce(Option<Mistake>, &[u8]) -> Option<usize>) -> Option<()> {
        let (way, rest) = (ways.iter().copied().find(|way| self.mistakes.contains(way)), &self.frame[self.at..]);
        let end = self.at + width(way, rest).filter(|width| *width <= rest.len())?;
        self.made.extend(way.map(|mistake| Made { mistake, span: self.at..end }));
        self.at = end;
        Some(())
    }

    fn header(&mut self, spec: &MessageSpec, version: ApiVersion) -> Option<()> {
        let (is_request, mistakes) = (spec.kind == MessageKind::Request, self.mistakes);
        let own = header_version(spec, version).0;
        self.place(&[SizeTwice], |way, rest| match way {
            Some(_) => (u32::from_be_bytes(*rest.first_chunk()?) as usize + 4 == rest.len()).then_some(4),
            None => Some(0),
        })?;
        self.place(&[CorrelationIdFirst], |way, _| Some(way.map_or(0, |_| 4)))?;
        self.place(&[Swapped, LittleEndian, WideKeyAndVersion, KeyInResponse], |way, rest| match way {
            Some(WideKeyAndVersion) => Some(8),
            Some(KeyInResponse) => (*rest.first_chunk::<4>()?
                == *[spec.api_key?.0, version.0].map(i16::to_be_bytes).as_flattened())
            .then_some(4),
            _ => Some(if is_request { 4 } else { 0 }),
        })?;
        self.place(&[NoCorrelationId, ShortCorrelationId, LongCorrelationId], |way, _| match way {
            None if !mistakes.contains(&CorrelationIdFirst) => Some(4),
            Some(ShortCorrelationId) => Some(2),
            Some(LongCorrelationId) => Some(8),
            _ => Some(0),
        })?;
        if is_request && own > 0 {
            let mut letters = 0;
            self.place(&[NoClientId, CompactClientId, ClientIdPlusOne, WideClientId], |way, rest| {
                let (prefix, length) = match (way, rest) {
                    (Some(NoClientId), _) => (0, 0),
                    (Some(CompactClientId), &[length @ ..0x80, ..]) => (1, length.saturating_sub(1)),
                    (Some(ClientIdPlusOne), &[0, length @ 2..=255, ..]) => (2, length - 1),
                    (Some(WideClientId), &[0, 0, 0, length, ..]) => (4, length),
                    (Some(WideClientId), &[0xff, 0xff, 0xff, 0xff, ..]) => (4, 0),
                    (None, &[0xff, 0xff, ..]) => (2, 0),
                    (None, &[length, 0, ..]) if mistakes.contains(&LittleEndian) => (2, length),
                    (None, &[0, length, ..]) => (2, length),
                    _ => return None,
                };
                letters = usize::from(length);
                let text = str::from_utf8(rest.get(prefix..prefix + letters)?).ok()?;
                (!text.contains(char::is_control)).then_some(prefix + letters)
            })?;
            (self.letters, self.ends_text) = (letters, !self.frame.get(self.at).is_some_and(u8::is_ascii_graphic));
        }
        let has_tags = own == if is_request { 2 } else { 1 };
        self.place(&[NoTags, SurplusTags, TagsPlusOne, WideTags], |way, rest| match (way, has_tags, rest) {
            (None, false, _) | (Some(NoTags), true, _) => Some(0),
            (None, true, [0, ..]) | (Some(SurplusTags), false, [0, ..]) | (Some(TagsPlusOne), true, [1, ..]) => Some(1),
            (Some(WideTags), true, [0, 0, 0, 0, ..]) => Some(4),
            _ => None,
        })?;
        (self.made.len() == mistakes.len()).then_some(())
    }

    /// Names what is wrong with the size, if anything is. A size that is wrong in another way does not fit.
    fn size(&self) -> Option<Option<Made>> {
        let (size, left) = (*self.frame.first_chunk()?, self.frame.len() - 4);
        let mistake = match u32::from_be_bytes(size) as usize {
            size if size == left => return Some(None),
            size if size == left + 4 => SizeCountsItself,
            _ if u32::from_le_bytes(size) as usize == left => SizeLittleEndian,
            0 => SizeZero,
            size if size == self.frame.len() - self.at => SizeOmitsHeader,
            _ => return None,
        };
        Some(Some(Made { mistake, span: 0..4 }))
    }
}

/// The header of a frame, as its sender meant it.
#[derive(Clone, Debug)]
pub struct Mistaken {
    /// Its mistakes, in the order of their bytes. There is at least one.
    pub made: Vec<Made>,
    /// The offset of the body.
    pub body: usize,
    /// The length of the client id, which is text.
    pub letters: usize,
    /// Whether no further letter follows the client id.
    pub ends_text: bool,
}

impl Mistaken {
    /// Returns `None` unless the frame can have these mistakes, and has any.
    pub fn of(spec: &MessageSpec, version: ApiVersion, mistakes: Mistakes, frame: &[u8]) -> Option<Mistaken> {
        frame.first_chunk::<4>()?;
        let mut walk = Walk { frame, at: 4, mistakes, made: Vec::new(), letters: 0, ends_text: false };
        walk.header(spec, version)?;
        let made = Vec::from_iter(walk.size()?.into_iter().chain(walk.made));
        (!made.is_empty()).then_some(Mistaken { made, body: walk.at, letters: walk.letters, ends_text: walk.ends_text })
    }
}

impl<'a> Message<'a> {
    /// Decodes the body of a frame whose header has mistakes. The header is decoded as far as it is right.
    pub fn read_mistaken(
        protocol: &Protocol,
        spec: &MessageSpec,
        version: ApiVersion,
        mistaken: &Mistaken,
        frame: &'a [u8],
    ) -> Result<Message<'a>, SpecError> {
        let mut message = Message::unread(Parts { size: true, header: true }, frame).of(spec);
        let moves = |made: &&Made| made.span.start >= 4 && made.mistake != Swapped;
        let right = &frame[..mistaken.made.iter().find(moves).map_or(mistaken.body, |made| made.span.start)];
        let name = if spec.kind == MessageKind::Request { "RequestHeader" } else { "ResponseHeader" };
        for header in (0..=header_version(spec, version).0).rev() {
            let (layout, mut tree) = (protocol.layout(name, ApiVersion(header))?, Tree::new());
            if let Ok(end) = decode_prefix_into(&layout, right, 4, &mut tree) {
                message.header = Some(Part { layout, tree, end });
                break;
            }
        }
        message.mistaken = Some(mistaken.clone());
        message.read_body(protocol, spec, version, frame, mistaken.body)?;
        Ok(message)
    }

    /// Returns the mistakes in its size and its header.
    pub fn mistakes(&self) -> &[Made] {
        self.mistaken.as_ref().map_or(&[], |mistaken| &mistaken.made)
    }

    /// Returns this frame with the most usual mistakes that leave its body valid, if there are any.
    pub fn explained(
        protocol: &Protocol,
        spec: &MessageSpec,
        version: ApiVersion,
        frame: &'a [u8],
    ) -> Option<Message<'a>> {
        let headers =
            Mistake::usual(spec.kind).iter().filter_map(|mistakes| Mistaken::of(spec, version, mistakes, frame));
        let mut read =
            headers.filter_map(|header| Message::read_mistaken(protocol, spec, version, &header, frame).ok());
        read.find(Message::has_valid_fields)
    }
}
