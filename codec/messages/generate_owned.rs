//! Generates the structs of the module `owned`, each with its encoder and decoder.

use super::{Field, Generator, ZERO, ends, sentence, snake_case, type_name};
use codec::{FieldDefault, FieldSpec, FieldType, Fixed, MessageKind, MessageSpec};
use std::fmt::Write as _;

/// The APIs that the suite's own client and server speak.
const SPOKEN: &str = "AddOffsetsToTxn AddPartitionsToTxn AlterClientQuotas AlterConfigs \
    AlterPartitionReassignments ApiVersions ConsumerGroupDescribe ElectLeaders \
    ConsumerGroupHeartbeat CreateAcls CreatePartitions CreateTopics DeleteAcls DeleteGroups DeleteRecords DeleteTopics \
    DescribeAcls DescribeClientQuotas DescribeCluster DescribeConfigs DescribeGroups DescribeProducers DescribeTopicPartitions \
    DescribeTransactions EndTxn Fetch FindCoordinator \
    Heartbeat IncrementalAlterConfigs InitProducerId JoinGroup LeaveGroup ListGroups ListOffsets ListTransactions Metadata \
    OffsetCommit OffsetDelete OffsetFetch OffsetForLeaderEpoch Produce RequestHeader ResponseHeader SaslAuthenticate SaslHandshake SyncGroup \
    TxnOffsetCommit AlterUserScramCredentials DescribeUserScramCredentials ShareGroupDescribe ShareGroupHeartbeat \
    StreamsGroupDescribe StreamsGroupHeartbeat ShareFetch ShareAcknowledge AlterShareGroupOffsets \
    DescribeShareGroupOffsets DeleteShareGroupOffsets ListPartitionReassignments";

/// Returns the code for the spoken APIs, or for all. It ends with a macro that lists the messages.
pub fn code(texts: &[String], all: bool) -> String {
    let specs = texts.iter().map(|text| MessageSpec::parse(text).unwrap_or_else(|error| panic!("{error}")));
    let specs: Vec<MessageSpec> = specs
        .filter(|spec| all || spec.kind == MessageKind::Data || SPOKEN.split(' ').any(|api| api == spec.api_name()))
        .collect();
    let mut code: String = specs.iter().map(|spec| Generator { spec }.owned_module()).collect();
    if specs.iter().any(|spec| spec.api_key.is_some()) {
        let names = specs
            .iter()
            .filter(|spec| spec.kind != MessageKind::Data)
            .map(|spec| &*spec.name)
            .collect::<Vec<_>>()
            .join(", ");
        let _ = writeln!(
            code,
            "/// Invokes your macro with the names of all requests, responses and headers of [`owned`](crate::owned).
            #[macro_export]
            macro_rules! for_each_owned_message {{ ($callback:ident) => {{ $callback! {{ {names} }} }} }}"
        );
    }
    code
}

fn is_error_code(field: &FieldSpec) -> bool {
    field.field_type == FieldType::Fixed(Fixed::Int16) && field.name.ends_with("ErrorCode")
}

/// Generates a statement that runs under a condition.
fn when(condition: &str, statement: &str) -> String {
    match condition {
        "false" => String::new(),
        "true" => format!("{statement}\n"),
        _ => format!("if {condition} {{ {statement} }}\n"),
    }
}

impl Generator<'_> {
    fn owned_module(&self) -> String {
        let spec = self.spec;
        let (own_name, name, module) = (&spec.name, type_name(&spec.name), snake_case(&spec.name));
        let mut structs = self.owned_structure(own_name, &spec.fields, spec.about.as_deref());
        structs.extend(spec.structs.values().map(|part| self.owned_structure(&part.name, &part.fields, None)));
        let (lowest, highest) = ends(spec.valid_versions);
        let flexible = spec.flexible_versions.lowest().map_or(i16::MAX, |version| version.0);
        let request = match (spec.kind, spec.api_key) {
            (MessageKind::Request, Some(key)) => format!(
                "impl super::Request for {name} {{
                    const KEY: ::codec::ApiKey = ::codec::ApiKey({key});
                    const API: &'static str = {api:?};
                    type Response = super::{api}Response;
                }}",
                api = spec.api_name()
            ),
            _ => String::new(),
        };
        format!(
            "pub use {module}::{name};
            /// `{name}` and its nested structs.
            #[allow(unused_variables, unused_mut, unused_parens, clippy::all)]
            pub mod {module} {{
                impl super::Message for {name} {{
                    const NAME: &'static str = {own_name:?};
                    const VERSIONS: ::std::ops::RangeInclusive<i16> = {lowest}..={highest};
                    const FLEXIBLE_FROM: i16 = {flexible};
                }}
                {request}
                {structs}
            }}\n"
        )
    }

    fn owned_structure(&self, name: &str, fields: &[FieldSpec], about: Option<&str>) -> String {
        let name = type_name(name);
        let [mut declared, mut defaults, mut reads, mut writes, mut tag_reads, mut codes] =
            [const { String::new() }; 6];
        let mut tag_writes = Vec::new();
        for spec in fields {
            let optional = !spec.nullable_versions.intersect(spec.versions).is_none();
            let field = Field { spec, rust: snake_case(&spec.name), optional };
            let (rust, tagged) = (&field.rust, self.condition(spec.tagged_versions.intersect(spec.versions)));
            let plain =
                if is_error_code(spec) { "::codec::ErrorCode".to_owned() } else { self.owned_type(&spec.field_type) };
            let whole = if optional { format!("::std::option::Option<{plain}>") } else { plain };
            let _ = writeln!(declared, "/// {}.\npub {rust}: {whole},", self.about(&field));
            let _ = writeln!(defaults, "{rust}: {},", self.owned_default(&field));
            let untagged = match (self.condition(spec.versions), &*tagged) {
                (_, "true") => "false".to_owned(),
                (present, "false") => present,
                (present, _) => format!("({present}) && !({tagged})"),
            };
            let form = self.form(&field);
            reads += &when(&untagged, &format!("self.{rust}.read(from, {form})?;"));
            writes += &when(&untagged, &format!("self.{rust}.write(out, {form})?;"));
            if let Some(tag) = spec.tag.filter(|_| tagged != "false") {
                let fresh = format!("self.{rust} = {};", self.owned_default(&field));
                let read = format!("{fresh} self.{rust}.read(from, {form}.in_tag())");
                let _ = writeln!(tag_reads, "{tag} if {tagged} => {{ {read} }}");
                let add = format!("tags.add({tag}, &self.{rust}, &default.{rust}, {form}.in_tag())?;");
                tag_writes.push((tag, when(&tagged, &add)));
            }
            // The codes of a struct come before those of its parts.
            let visit = format!("self.{rust}.error_codes(visit);\n");
            if is_error_code(spec) {
                codes.insert_str(0, &visit);
            } else if self.has_error_codes(spec) {
                codes += &visit;
            }
        }
        tag_writes.sort();
        let (read_tags, write_tags) = match tag_writes.into_iter().map(|(_, code)| code).collect::<String>() {
            none if none.is_empty() => {
                ("super::skip_tags(from, form)".to_owned(), "super::no_tags(out, form)".to_owned())
            }
            adds => (
                format!("super::read_tags(from, form, &mut |tag, from| match tag {{ {tag_reads} _ => Ok(()) }})"),
                format!(
                    "let (mut tags, default) = (super::Tags::default(), <Self as ::std::default::Default>::default());
                    {adds} tags.write(out, form)"
                ),
            ),
        };
        if !codes.is_empty() {
            codes = format!("fn error_codes(&mut self, visit: &mut dyn FnMut(&mut ::codec::ErrorCode)) {{ {codes} }}");
        }
        let about = about.map_or_else(|| format!("The definition's `{name}` struct."), sentence);
        format!(
            "/// {about}
            #[derive(Clone, Debug, PartialEq)]
            pub struct {name} {{ {declared} }}

            impl ::std::default::Default for {name} {{
                fn default() -> Self {{ {name} {{ {defaults} }} }}
            }}

            impl super::Wire for {name} {{
                fn read(&mut self, from: &mut ::codec::wire::Reader<'_>, form: super::Form) -> super::Read {{
                    let (version, form) = (form.version, form.of_fields());
                    {reads} {read_tags}
                }}

                fn write(&self, out: &mut ::std::vec::Vec<u8>, form: super::Form) -> super::Wrote {{
                    let (version, form) = (form.version, form.of_fields());
                    {writes} {write_tags}
                }}

                {codes}
            }}\n"
        )
    }

    /// Generates the `Form` of a field.
    fn form(&self, Field { spec, optional, .. }: &Field<'_>) -> String {
        let form = if spec.flexible_versions.is_some_and(|own| own.is_none()) { "form.plain()" } else { "form" };
        match optional {
            true => format!("{form}.nullable({})", self.condition_within(spec.nullable_versions, spec.versions)),
            false => form.to_owned(),
        }
    }

    fn has_error_codes(&self, field: &FieldSpec) -> bool {
        let part = field.field_type.struct_name().and_then(|name| self.spec.structs.get(name));
        is_error_code(field) || part.is_some_and(|part| part.fields.iter().any(|field| self.has_error_codes(field)))
    }

    fn owned_type(&self, field_type: &FieldType) -> String {
        match field_type {
            FieldType::String => "::std::string::String".to_owned(),
            FieldType::Bytes | FieldType::Records => "::std::vec::Vec<u8>".to_owned(),
            FieldType::Struct(name) => type_name(name),
            FieldType::Array(element) => format!("::std::vec::Vec<{}>", self.owned_type(element)),
            FieldType::Fixed(_) => self.rust_type(field_type),
        }
    }

    fn owned_default(&self, field: &Field<'_>) -> String {
        let plain = match &field.spec.default {
            FieldDefault::Text(text) if text.is_empty() => ZERO.to_owned(),
            FieldDefault::Text(text) => format!("{text:?}.to_owned()"),
            FieldDefault::Integer(code) if is_error_code(field.spec) => format!("::codec::ErrorCode({code})"),
            _ => return self.default(field),
        };
        if field.optional { format!("Some({plain})") } else { plain }
    }
}
