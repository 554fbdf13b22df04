//! The rule that a result with an error has no content. A client never reads it, so only a leak or a mix-up puts it there.

use codec::{FieldSpec, FieldType, MessageKind, MessageSpec};

use super::{Answered, Found, bytes_of, error_of};
use base::api;
use base::case::expect::Datum;

/// What Apache Kafka fills beside an error, because it names the result or helps the client on.
const HELPFUL: [&str; 10] = [
    "Entity",
    "ApiKeys",
    "Mechanisms",
    "NodeEndpoints",
    "RecordErrors",
    "ReplicaNodes",
    "IsrNodes",
    "OfflineReplicas",
    "EligibleLeaderReplicas",
    "LastKnownElr",
];

pub(super) fn check(Answered { request, body, .. }: Answered, found: &mut Found) {
    if api::codes(request.api, body).any(|code| code != 0)
        && let Some(spec) = definitions::bundled().api(request.api, MessageKind::Response)
    {
        check_struct(spec, &spec.fields, body, found);
    }
}

fn check_struct(spec: &MessageSpec, fields: &[FieldSpec], result: Datum, found: &mut Found) {
    let error = error_of(result);
    for field in fields.iter().filter(|field| !HELPFUL.contains(&&*field.name)) {
        let (name, inner) = (&*field.name, fields_in(spec, field));
        let is_filled = match field.field_type {
            FieldType::Array(_) if has_error_code(spec, inner) => {
                result.elements_of(name).for_each(|element| check_struct(spec, inner, element, found));
                false
            }
            FieldType::Array(_) => result.elements_of(name).next().is_some(),
            FieldType::Bytes | FieldType::Records => !bytes_of(result, name).is_empty(),
            _ => false,
        };
        if is_filled && error != 0 {
            found.add("content-beside-error", name, format!("{name} is not empty beside error {error}"));
        }
    }
}

fn fields_in<'s>(spec: &'s MessageSpec, field: &FieldSpec) -> &'s [FieldSpec] {
    let inner = field.field_type.struct_name().and_then(|name| spec.structs.get(name));
    inner.map_or(&[], |inner| &inner.fields)
}

/// Whether structs with these fields are results of their own, or hold such results.
fn has_error_code(spec: &MessageSpec, fields: &[FieldSpec]) -> bool {
    fields.iter().any(|field| field.name.ends_with("ErrorCode") || has_error_code(spec, fields_in(spec, field)))
}
