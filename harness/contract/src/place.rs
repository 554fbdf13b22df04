//! Walks a response, and yields each value with its place.

use codec::{
    ApiVersion, Element, Fixed, Frame, FrameLayout, Layout, MessageKind, NodeRef, StructValue, Value, WireType,
    decode_frame, response_version,
};

use crate::batches;
use crate::class::{Class, Sort};
use base::wire::header::start_of_header;

/// The fields by which a client may expect a list to be sorted.
const KEYS: [&str; 5] = ["PartitionIndex", "Partition", "Index", "FirstOffset", "ApiKey"];

/// A response with its request.
#[derive(Clone, Copy)]
pub struct Exchange<'e> {
    /// The body of the request.
    pub request: NodeRef<'e>,
    /// The layout of the response's body.
    pub layout: &'e Layout,
}

/// A field in its context.
#[derive(Clone, Copy)]
pub struct Place<'p> {
    /// The API and the names that lead to it, such as `Fetch.Responses.Partitions.Records`. An element of a list of
    /// numbers or strings ends with `[]`, and the order of a list with `.IsSorted`.
    pub field: &'p str,
    /// The error code of its struct, or else of the nearest struct around that. An error code has only the latter.
    pub error: i16,
    pub(crate) sort: Sort,
    exchange: Exchange<'p>,
}

pub(crate) type Visit<'v> = &'v mut dyn FnMut(Place, &mut Value);

impl Place<'_> {
    pub(crate) fn version(&self) -> ApiVersion {
        self.exchange.layout.version()
    }

    pub(crate) fn is_of_code(&self) -> bool {
        self.field.ends_with("ErrorCode")
    }

    /// The class of a top-level field of the request, if its version has that.
    pub(crate) fn asked(&self, name: &str) -> Option<Class> {
        let field = self.exchange.request.field(name)?;
        Some(Class::of(&field.value(), Sort::of(name, field.wire()?)))
    }

    /// The class of a value here, and the same without regard to the request.
    pub(crate) fn classes_of(&self, value: &Value) -> [Class; 2] {
        let plain = Class::of(value, self.sort);
        let is_asked = || {
            let name = self.field.split_once('.').map_or("", |(_, below_api)| below_api);
            !name.contains('.') && self.exchange.request.field(name).is_some_and(|asked| asked.value() == *value)
        };
        let may_be_asked = matches!((value, plain), (Value::String(_), Class::Filled) | (_, Class::Positive));
        [if may_be_asked && is_asked() { Class::Asked } else { plain }, plain]
    }
}

impl<'e> Exchange<'e> {
    /// Visits each value of a body, and then what is left within it.
    pub(crate) fn walk(self, body: &mut Value, visit: Visit) {
        let field = self.layout.spec().api_name().to_owned();
        if let Value::Struct(root) = body {
            Walk { exchange: self, field, visit }.fields(0, root, 0);
        }
    }
}

struct Walk<'w> {
    exchange: Exchange<'w>,
    field: String,
    visit: Visit<'w>,
}

impl Walk<'_> {
    /// Calls `inner` with a longer path.
    fn below(&mut self, parts: [&str; 2], inner: impl FnOnce(&mut Self)) {
        let length = self.field.len();
        self.field.extend(parts);
        inner(self);
        self.field.truncate(length);
    }

    fn visit(&mut self, sort: Sort, value: &mut Value, error: i16) {
        (self.visit)(Place { field: &self.field, error, sort, exchange: self.exchange }, value);
    }

    fn fields(&mut self, id: u16, values: &mut StructValue, outer_error: i16) {
        let own_error = values.fields.iter().find_map(|(name, value)| match value {
            Value::Integer(code) if *code != 0 && name.ends_with("ErrorCode") => i16::try_from(*code).ok(),
            _ => None,
        });
        let layout = self.exchange.layout;
        let structure = layout.structure(id);
        // A decoded struct has all fields, in this order.
        for (number, (name, value)) in structure.fields.iter().chain(&structure.tagged).zip(&mut values.fields) {
            let error = own_error.filter(|_| !name.ends_with("ErrorCode")).unwrap_or(outer_error);
            let wire = layout.field(*number).wire;
            self.below([".", name], |walk| {
                walk.visit(Sort::of(name, wire), value, error);
                walk.within(wire, value, error);
            });
        }
    }

    /// Visits whether a list of several structs ascends by its key, and reverses the list if the visit changes that.
    fn order(&mut self, elements: &mut [Value], error: i16) {
        let key_of = |element: &Value| {
            let Value::Struct(inner) = element else { return None };
            let (_, key) = inner.fields.iter().find(|(name, _)| KEYS.contains(&&**name))?;
            if let Value::Integer(key) = key { Some(*key) } else { None }
        };
        let keys = Vec::from_iter(elements.iter().map_while(key_of));
        if keys.iter().any(|key| *key != keys[0]) {
            let mut is_sorted = Value::Bool(keys.is_sorted());
            self.below([".", "IsSorted"], |walk| {
                walk.visit(Sort::Wire(WireType::Fixed(Fixed::Bool)), &mut is_sorted, error)
            });
            if is_sorted != Value::Bool(keys.is_sorted()) {
                elements.reverse();
            }
        }
    }

    fn within(&mut self, wire: WireType, value: &mut Value, error: i16) {
        match (wire, value) {
            (WireType::Struct { id, .. }, Value::Struct(inner)) => self.fields(id, inner, error),
            (WireType::Bytes { records: true, .. }, Value::Bytes(bytes)) => {
                batches::walk(bytes, &mut |name, sort, value| {
                    self.below([".", name], |walk| walk.visit(sort, value, error))
                });
            }
            (WireType::Array { element: Element::Struct(id), .. }, Value::Array(elements)) => {
                let wire = WireType::Struct { id, nullable: false };
                self.order(elements, error);
                elements.iter_mut().for_each(|element| self.within(wire, element, error));
            }
            (WireType::Array { element, compact, .. }, Value::Array(elements)) => {
                let wire = match element {
                    Element::Fixed(fixed) => WireType::Fixed(fixed),
                    _ => WireType::String { compact, nullable: false },
                };
                self.below(["[", "]"], |walk| {
                    elements.iter_mut().for_each(|element| walk.visit(Sort::of("", wire), element, error));
                });
            }
            _ => {}
        }
    }
}

/// Decodes the frames of a request and its response. Returns `None` if one of them is malformed.
pub fn with_exchange<T>(
    request: &[u8],
    response: &[u8],
    use_it: impl FnOnce(Exchange, &FrameLayout, &Frame) -> T,
) -> Option<T> {
    let (protocol, (key, version, _)) = (definitions::bundled(), start_of_header(request)?);
    let request_layout = protocol.frame_layout(protocol.api_by_key(key, MessageKind::Request)?, version).ok()?;
    let spec = protocol.api_by_key(key, MessageKind::Response)?;
    // The body of ApiVersions follows the size and the correlation id.
    let layout = protocol.frame_layout(spec, response_version(spec, version, response.get(8..)?)).ok()?;
    let (request, response) = (decode_frame(&request_layout, request).ok()?, decode_frame(&layout, response).ok()?);
    Some(use_it(Exchange { request: request.body().root(), layout: &layout.body }, &layout, &response))
}
