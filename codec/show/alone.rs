//! Decodes a structure that usually stands inside a field of bytes or a record, and starts with its version or type.

use std::fmt;

use codec::{Tree, count_nodes, decode_into};

use super::{Fault, MAX_VALUES, Message, Part, Parts, consumer, offsets};

/// What the bytes are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alone<'k> {
    /// What a consumer sends in JoinGroup.
    Subscription,
    /// What a consumer gets in SyncGroup.
    Assignment,
    /// The key of a record in `__consumer_offsets`.
    OffsetsKey,
    /// The value of the record with this key.
    OffsetsValue(&'k [u8]),
}

/// Why the bytes cannot be shown as fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Closed {
    /// They are not valid.
    Malformed(String),
    /// There is no definition for them, or they exceed a limit.
    Unsupported(String),
}

impl fmt::Display for Closed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Closed::Malformed(why) | Closed::Unsupported(why)) = self;
        formatter.write_str(why)
    }
}

impl std::error::Error for Closed {}

impl<'a> Message<'a> {
    /// Decodes the bytes as far as possible. Like kafka-clients, it reads a subscription or an assignment of a future
    /// version as the newest known one, whose fields come first.
    pub fn read_alone(what: Alone<'_>, bytes: &'a [u8]) -> Result<Message<'a>, Closed> {
        let prefix = |bytes, of: &str| {
            offsets::prefix(bytes).ok_or_else(|| Closed::Malformed(format!("{of} needs two bytes at the start")))
        };
        let of_key = |key| {
            let number = prefix(key, "the record type")?;
            let unknown = || Closed::Unsupported(format!("record type {number} has no definition here"));
            offsets::key_layout(number).map(|layout| (number, layout)).ok_or_else(unknown)
        };
        let layout = match what {
            Alone::Subscription | Alone::Assignment => {
                let name = if what == Alone::Subscription { "subscription" } else { "assignment" };
                let version = prefix(bytes, "the version")?;
                let layout = consumer::layout(name, version.min(consumer::NEWEST));
                layout.ok_or_else(|| Closed::Malformed(format!("the version of the {name} is {version}")))?
            }
            Alone::OffsetsKey => of_key(bytes)?.1,
            Alone::OffsetsValue(key) => {
                let (number, version) = (of_key(key)?.0, prefix(bytes, "the version")?);
                let unknown = format!("version {version} of record type {number} has no definition here");
                offsets::value_layout(number, version).ok_or(Closed::Unsupported(unknown))?
            }
        };
        let count = count_nodes(&layout, bytes, 2);
        if count > MAX_VALUES {
            return Err(Closed::Unsupported(format!("the {layout} has {count} values; the limit is {MAX_VALUES}")));
        }
        let (mut message, mut tree) = (Message::unread(Parts { size: false, header: false }, bytes), Tree::new());
        let end = decode_into(&layout, bytes, 2, &mut tree).unwrap_or_else(|error| {
            let end = error.offset;
            message.errors.push(Fault { in_header: false, error });
            end
        });
        let prefix = Some(if what == Alone::OffsetsKey { "Type" } else { "Version" });
        Ok(Message { body: Some(Part { layout, tree, end }), prefix, ..message })
    }
}
