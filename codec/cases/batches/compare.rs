//! Compares record batches. Libraries group records differently and show different fields of a batch, so the expected
//! value is first put into the shape of the actual one.

use codec::{ApiVersion, EncodeError};
use serde_json::{Map, Value as Json, json};

use super::{complete, list};

/// An expected and an actual value, in the same shape.
#[derive(Debug)]
pub struct Comparison {
    /// The expected value.
    pub want: Json,
    /// The actual value.
    pub got: Json,
    /// Whether control records were expected, and the actual value has just the other records.
    pub hides_control: bool,
}

/// How two values differ.
#[derive(Debug, PartialEq, Eq)]
pub enum Difference {
    /// In their number of records.
    Count {
        /// The expected number.
        want: usize,
        /// The actual number.
        got: usize,
    },
    /// At this path.
    At(String),
}

/// Whether a batch with this magic has a field.
fn has(magic: &Json, field: &str) -> bool {
    let since = match field {
        "Magic" | "Codec" | "Records" | "Offset" | "Key" | "Value" => 0,
        "TimestampType" | "Timestamp" => 1,
        _ => 2,
    };
    magic.as_i64().is_some_and(|magic| magic >= since)
}

/// Each record with its batch.
fn records(value: &Json) -> impl Iterator<Item = (&Json, &Json)> {
    list(&value["Batches"]).iter().flat_map(|batch| list(&batch["Records"]).iter().map(move |record| (batch, record)))
}

/// Keeps the fields of `object` that `keep` selects.
fn only(object: &Json, keep: impl Fn(&str) -> bool) -> Json {
    let fields = object.as_object().into_iter().flatten().filter(|(name, _)| keep(name));
    fields.map(|(name, value)| (name.clone(), value.clone())).collect::<Map<_, _>>().into()
}

/// Prepares the comparison of a complete value with what an adapter replied. Fails if the reply has the wrong form.
pub fn compare(want: &Json, reply: &Json, version: ApiVersion) -> Result<Comparison, EncodeError> {
    let got = complete(reply, version)?;
    let is_data = |(batch, _): &(&Json, &Json)| batch["IsControl"] != true;
    let (data, returned) = (records(want).filter(is_data).count(), records(&got).count());
    let hides_control = returned == data && data < records(want).count();
    let mut due = records(want).filter(|record| !hides_control || is_data(record));
    let mut empty = list(&want["Batches"]).iter().filter(|batch| list(&batch["Records"]).is_empty());
    let (mut wants, mut gots) = (Vec::new(), Vec::new());
    for (batch, stated) in list(&got["Batches"]).iter().zip(list(&reply["Batches"])) {
        let own = list(&batch["Records"]);
        let taken: Vec<(&Json, &Json)> = due.by_ref().take(own.len()).collect();
        let source = if own.is_empty() { empty.next() } else { taken.first().map(|(batch, _)| *batch) };
        let source = source.unwrap_or(batch);
        let is_shown = |name: &str| !stated[name].is_null() && has(&source["Magic"], name);
        let (mut want, mut got) = (only(source, is_shown), only(batch, is_shown));
        let in_format =
            |index: usize, record| only(record, |name| taken.get(index).is_none_or(|(of, _)| has(&of["Magic"], name)));
        want["Records"] = taken.iter().enumerate().map(|(index, (_, record))| in_format(index, record)).collect();
        got["Records"] = own.iter().enumerate().map(|(index, record)| in_format(index, record)).collect();
        wants.push(want);
        gots.push(got);
    }
    let missing: Vec<&Json> = due.map(|(_, record)| record).collect();
    wants.extend((!missing.is_empty()).then(|| json!({ "Records": missing })));
    Ok(Comparison { want: json!({ "Batches": wants }), got: json!({ "Batches": gots }), hides_control })
}

impl Comparison {
    /// Returns the first difference.
    pub fn difference(&self) -> Option<Difference> {
        let (want, got) = (records(&self.want).count(), records(&self.got).count());
        if want != got {
            return Some(Difference::Count { want, got });
        }
        path(&self.want, &self.got).map(|path| Difference::At(path.trim_start_matches('.').to_owned()))
    }
}

fn path(want: &Json, got: &Json) -> Option<String> {
    match (want, got) {
        _ if want == got => None,
        (Json::Object(want), Json::Object(got)) if !want.contains_key("hex") => want
            .iter()
            .find_map(|(name, want)| Some(format!(".{name}{}", path(want, got.get(name).unwrap_or(&Json::Null))?))),
        (Json::Array(want), Json::Array(got)) if want.len() == got.len() => want
            .iter()
            .zip(got)
            .enumerate()
            .find_map(|(index, (want, got))| Some(format!("[{index}]{}", path(want, got)?))),
        _ => Some(String::new()),
    }
}

/// Returns the records of a complete value as one batch without other fields, which is all that every library shows.
pub fn records_only(value: &Json) -> Json {
    json!({ "Batches": [{ "Records": Json::from_iter(records(value).map(|(_, record)| record.clone())) }] })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn difference(want: Json, got: Json) -> Option<Difference> {
        let want = complete(&json!({ "Batches": want }), ApiVersion(2)).unwrap();
        compare(&want, &json!({ "Batches": got }), ApiVersion(2)).unwrap().difference()
    }

    fn at(path: &str) -> Option<Difference> {
        Some(Difference::At(path.to_owned()))
    }

    #[test]
    fn records_may_be_grouped_in_any_way() {
        let want = json!([{ "ProducerId": 7, "Records": [{}, { "Offset": 1 }] }, { "ProducerId": 8, "Records": [{ "Offset": 2 }] }]);
        let flat = json!([{ "Records": [{}, { "Offset": "1" }, { "Offset": 2 }] }]);
        assert_eq!(difference(want.clone(), flat), None);
        let each = |last| {
            [(7, 0), (7, 1), (last, 2)]
                .map(|(id, offset)| json!({ "ProducerId": id, "Records": [{ "Offset": offset }] }))
        };
        assert_eq!(difference(want.clone(), json!(each(8))), None);
        assert_eq!(difference(want, json!(each(7))), at("Batches[2].ProducerId"));
    }

    #[test]
    fn a_record_cannot_be_left_out_or_added_and_neither_can_its_fields() {
        let one = json!([{ "Records": [{ "Value": { "hex": "" }, "Headers": [{ "Key": "h" }] }] }]);
        assert_eq!(difference(one.clone(), json!([])), Some(Difference::Count { want: 1, got: 0 }));
        assert_eq!(difference(json!([]), one.clone()), Some(Difference::Count { want: 0, got: 1 }));
        assert_eq!(difference(one.clone(), json!([{ "Records": [{}] }])), at("Batches[0].Records[0].Value"));
        let bare = json!([{ "Records": [{ "Value": { "hex": "" } }] }]);
        assert_eq!(difference(one, bare), at("Batches[0].Records[0].Headers"));
    }

    #[test]
    fn only_control_records_and_empty_batches_may_be_hidden() {
        let want =
            json!([{ "IsControl": true, "Records": [{}] }, { "BaseOffset": 1 }, { "Records": [{ "Offset": 2 }] }]);
        assert_eq!(difference(want.clone(), json!([{ "Records": [{ "Offset": 2 }] }])), None);
        assert_eq!(difference(want.clone(), json!([{ "Records": [{}] }])), at("Batches[0].Records[0].Offset"));
        let moved = json!([{ "BaseOffset": 0, "Records": [] }, { "Records": [{ "Offset": 2 }] }]);
        assert_eq!(difference(want, moved), at("Batches[0].BaseOffset"));
    }

    #[test]
    fn fields_that_an_old_message_lacks_are_not_compared() {
        let got = json!([{ "ProducerId": 0, "Records": [{ "Timestamp": 0 }] }]);
        assert_eq!(difference(json!([{ "Magic": 0, "Records": [{}] }]), got.clone()), None);
        assert_eq!(difference(json!([{ "Magic": 1, "Records": [{}] }]), got), at("Batches[0].Records[0].Timestamp"));
    }
}
