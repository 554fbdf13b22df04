//! Generates the decoders of the borrowed structs. They are generic or inline, so only a crate that calls one compiles it.

use super::{Field, Generator, snake_case, type_name};
use codec::{FieldSpec, FieldType, Fixed};
use std::fmt::Write as _;

impl Generator<'_> {
    /// Generates the message's `Decode`, and a `read_as` for each of its structs.
    pub fn decoders(&self) -> String {
        let spec = self.spec;
        let read = match self.condition(spec.flexible_versions).as_str() {
            flexible @ ("true" | "false") => format!("Self::read_as::<{flexible}>(from, version)"),
            flexible => format!(
                "if {flexible} {{ Self::read_as::<true>(from, version) }} else {{ Self::read_as::<false>(from, version) }}"
            ),
        };
        let parts = spec.structs.values().map(|part| self.decoder(&part.name, &part.fields));
        format!(
            "impl<'a> super::Decode<'a> for {} {{
                #[inline(always)]
                fn read(from: &mut super::Input<'a>, version: i16) -> ::std::option::Option<Self> {{ {read} }}
            }}
            {}{}",
            self.borrowed_type(&spec.name, &spec.fields),
            self.decoder(&spec.name, &spec.fields),
            parts.collect::<String>()
        )
    }

    fn borrowed_type(&self, name: &str, fields: &[FieldSpec]) -> String {
        type_name(name) + if self.borrows(fields) { "<'a>" } else { "" }
    }

    fn decoder(&self, name: &str, fields: &[FieldSpec]) -> String {
        let (mut untagged, mut by_tag) = (String::new(), String::new());
        for spec in fields {
            let optional = !spec.nullable_versions.intersect(spec.versions).is_none();
            let field = Field { spec, rust: snake_case(&spec.name), optional };
            let (rust, read, default) = (&field.rust, self.read(&field, false), self.default(&field));
            let tagged = self.condition(spec.tagged_versions.intersect(spec.versions));
            // The fields of a struct expression are evaluated in the order in which they are written.
            let _ = match (&*self.condition(spec.versions), &*tagged) {
                ("false", _) | (_, "true") => writeln!(untagged, "{rust}: {default},"),
                ("true", "false") => writeln!(untagged, "{rust}: {read},"),
                (present, _) => {
                    writeln!(untagged, "{rust}: if ({present}) && !({tagged}) {{ {read} }} else {{ {default} }},")
                }
            };
            if let Some(tag) = spec.tag.filter(|_| tagged != "false") {
                let _ = writeln!(by_tag, "{tag} if {tagged} => value.{rust} = {},", self.read(&field, true));
            }
        }
        let tags = match &*by_tag {
            "" => "from.skip_tags()?;".to_owned(),
            _ => format!("from.tags(|tag, from| {{ match tag {{ {by_tag} _ => {{}} }} Some(()) }})?;"),
        };
        format!(
            "impl<'a> {} {{
                #[inline(always)]
                fn read_as<const FLEXIBLE: bool>(from: &mut super::Input<'a>, version: i16) -> ::std::option::Option<Self> {{
                    let mut value = Self {{ {untagged} }};
                    if FLEXIBLE {{ {tags} }}
                    Some(value)
                }}
            }}\n",
            self.borrowed_type(name, fields)
        )
    }

    /// Generates an expression that reads a field.
    fn read(&self, Field { spec, optional, .. }: &Field<'_>, tagged: bool) -> String {
        let compact = if spec.flexible_versions.is_some_and(|own| own.is_none()) { "false" } else { "FLEXIBLE" };
        let value = self.read_value(&spec.field_type, compact) + "?";
        if !optional {
            return value;
        }
        let is_null = match spec.field_type {
            FieldType::Struct(_) => format!("from.null_struct::<{tagged}>()?"),
            FieldType::String => format!("from.null::<{compact}, 2>()"),
            _ => format!("from.null::<{compact}, 4>()"),
        };
        let nullable = self.condition_within(spec.nullable_versions, spec.versions);
        format!("if ({nullable}) && {is_null} {{ None }} else {{ Some({value}) }}")
    }

    /// Generates an expression that reads a non-null value, and is `None` on failure.
    fn read_value(&self, field_type: &FieldType, compact: &str) -> String {
        match field_type {
            FieldType::String => format!("from.text::<{compact}>()"),
            FieldType::Bytes | FieldType::Records => format!("from.octets::<{compact}>()"),
            FieldType::Struct(name) => format!("{}::read_as::<FLEXIBLE>(from, version)", type_name(name)),
            FieldType::Array(element) => {
                format!("from.elements::<{compact}, _>(#[inline(always)] |from| {})", self.read_value(element, compact))
            }
            FieldType::Fixed(Fixed::Bool) => "from.array().map(|[byte]| byte != 0)".to_owned(),
            FieldType::Fixed(Fixed::Uuid) => "from.array()".to_owned(),
            FieldType::Fixed(_) => format!("from.array().map({}::from_be_bytes)", self.rust_type(field_type)),
        }
    }
}
