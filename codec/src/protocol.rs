//! Looks up message definitions by API key or name.

use crate::error::{SpecError, SpecErrorKind};
use crate::layout::Layout;
use crate::message::{FrameLayout, header_version};
use crate::properties::Messages;
use crate::spec::{Head, MessageKind, MessageSpec, api_name};
use crate::version::{ApiKey, ApiVersion};
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::{Arc, Mutex, OnceLock};

/// Layouts by message and version.
type Layouts = BTreeMap<(Arc<str>, i16), Arc<Layout>>;

/// A set of definitions, with a cache of their layouts.
#[derive(Debug, Default)]
pub struct Protocol {
    messages: BTreeMap<Arc<str>, Definition>,
    /// The names of the messages that have each API key.
    by_key: OnceLock<BTreeMap<ApiKey, Vec<Arc<str>>>>,
    layouts: Mutex<Layouts>,
    for_laws: OnceLock<Messages<'static>>,
}

/// Lets the laws of [`crate::properties`] take a `&Protocol` as well as a `&Messages`. This lowers every definition.
impl std::ops::Deref for Protocol {
    type Target = Messages<'static>;

    fn deref(&self) -> &Messages<'static> {
        self.for_laws.get_or_init(|| Messages::of_specs(self.messages()))
    }
}

/// A definition that is parsed when it is first used.
#[derive(Debug)]
struct Definition {
    kind: MessageKind,
    api_key: Option<ApiKey>,
    text: &'static str,
    spec: OnceLock<Arc<MessageSpec>>,
}

impl Definition {
    fn spec(&self) -> &Arc<MessageSpec> {
        self.spec.get_or_init(|| {
            let spec = MessageSpec::parse(self.text).unwrap_or_else(|error| panic!("{error}"));
            assert_eq!(Head::read(self.text), Some(Head::of(&spec)), "{}: put attributes before fields", spec.name);
            Arc::new(spec)
        })
    }
}

impl Protocol {
    /// Parses definitions from `(name, text)` pairs. The name, usually a file name, appears in errors.
    pub fn parse<'t>(texts: impl IntoIterator<Item = (&'t str, &'t str)>) -> Result<Protocol, SpecError> {
        let mut protocol = Protocol::default();
        for (file, text) in texts {
            let spec = MessageSpec::parse(text)
                .map_err(|error| SpecError { place: format!("{file}: {}", error.place), ..error })?;
            let duplicate = SpecErrorKind::Duplicate(format!("message {}", spec.name));
            let name = spec.name.clone();
            let definition =
                Definition { kind: spec.kind, api_key: spec.api_key, text: "", spec: Arc::new(spec).into() };
            if protocol.messages.insert(name, definition).is_some() {
                return Err(SpecError { place: file.to_owned(), kind: duplicate });
            }
        }
        Ok(protocol)
    }

    /// Loads definitions that are known to be valid, such as the bundled ones. Each is parsed on first use, so a
    /// program that needs only a few starts quickly.
    ///
    /// # Panics
    /// Panics if a text lacks a name or a type. A definition that [`Protocol::parse`] rejects panics on first use.
    pub fn lazy(texts: impl IntoIterator<Item = &'static str>) -> Protocol {
        let definition = |text| {
            let Some(Head { name, kind, api_key }) = Head::read(text) else { panic!("not a definition: {text}") };
            (name.into(), Definition { kind, api_key, text, spec: OnceLock::new() })
        };
        Protocol { messages: texts.into_iter().map(definition).collect(), ..Protocol::default() }
    }

    /// Returns all definitions, sorted by name. This parses all of them.
    pub fn messages(&self) -> impl Iterator<Item = &Arc<MessageSpec>> {
        self.messages.values().map(Definition::spec)
    }

    /// Looks up a definition by message name.
    pub fn message(&self, name: &str) -> Option<&Arc<MessageSpec>> {
        self.messages.get(name).map(Definition::spec)
    }

    /// Looks up a request or response by API name or decimal API key.
    pub fn api(&self, api: &str, kind: MessageKind) -> Option<&Arc<MessageSpec>> {
        let key = api.parse().ok().map(ApiKey);
        let by_name = || {
            let from = self.messages.range::<str, _>((Bound::Included(api), Bound::Unbounded));
            let mut near = from.take_while(|(name, _)| name.starts_with(api));
            near.find(|(name, message)| message.kind == kind && api_name(name, kind) == api)
                .map(|(_, message)| message.spec())
        };
        key.map_or_else(by_name, |key| self.api_by_key(key, kind))
    }

    /// Looks up a request or response by API key.
    pub fn api_by_key(&self, key: ApiKey, kind: MessageKind) -> Option<&Arc<MessageSpec>> {
        let by_key = self.by_key.get_or_init(|| {
            let mut by_key: BTreeMap<ApiKey, Vec<Arc<str>>> = BTreeMap::new();
            for (name, key) in self.messages.iter().filter_map(|(name, message)| Some((name, message.api_key?))) {
                by_key.entry(key).or_default().push(name.clone());
            }
            by_key
        });
        let mut messages = by_key.get(&key)?.iter().filter_map(|name| self.messages.get(name));
        messages.find(|message| message.kind == kind).map(Definition::spec)
    }

    /// Returns the layout of a message at one version. Layouts are cached.
    pub fn layout(&self, message: &str, version: ApiVersion) -> Result<Arc<Layout>, SpecError> {
        let Some(spec) = self.message(message) else {
            let kind = SpecErrorKind::NoSuchMessage(message.to_owned());
            return Err(SpecError { place: "definitions".to_owned(), kind });
        };
        let mut layouts = self.layouts.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        if let Some(layout) = layouts.get(&(spec.name.clone(), version.0)) {
            return Ok(layout.clone());
        }
        let layout = Arc::new(Layout::new(spec, version)?);
        layouts.insert((spec.name.clone(), version.0), layout.clone());
        Ok(layout)
    }

    /// Returns the header and body layouts of a request or response at one version.
    pub fn frame_layout(&self, spec: &MessageSpec, version: ApiVersion) -> Result<FrameLayout, SpecError> {
        let header = if spec.kind == MessageKind::Request { "RequestHeader" } else { "ResponseHeader" };
        let body = self.layout(&spec.name, version)?;
        Ok(FrameLayout { header: self.layout(header, header_version(spec, version))?, body })
    }
}
