//! A deliberate fault, and the ways to inject one. The files beside this one list the faults of each API family.

use std::any::Any;

use codec::{ApiKey, ErrorCode};
use messages::owned::Message as _;

use clients::server::Hook;
use clients::server::model::{AnyRequest, AnyResponse, Api, Call, Model};

/// A fault and the case that must catch it.
#[derive(Clone, Copy, Debug)]
pub struct Fault {
    /// The fault's name on the command line.
    pub name: &'static str,
    /// A short description of the fault.
    pub what: &'static str,
    /// Public reports of such a fault.
    pub reports: &'static [&'static str],
    /// The case, such as `metadata/missing-topic`.
    pub case: &'static str,
    /// What makes the model wrong.
    pub hook: &'static dyn Hook,
}

/// How a fault is injected into the API whose request is `R`.
#[derive(Debug)]
pub(super) enum Wrong<R: Api> {
    /// Modify the request before it is handled.
    Asked(fn(&mut R)),
    /// Modify the response body.
    Answer(fn(&mut R::Response)),
    /// Replace the request handler.
    Instead(fn(&mut Model, &mut Call, &R) -> R::Response),
    /// Replace these error codes with success, at any depth.
    Hides(&'static [ErrorCode]),
    /// Replace the first error code with the second, at any depth.
    Recodes(ErrorCode, ErrorCode),
    /// Serve the guest user without checking ACLs.
    ToAnybody,
    /// Answer as if no topic had a config of its own.
    WithoutConfigs,
    /// Modify the response bytes. An empty response closes the connection.
    Bytes(fn(&mut Vec<u8>)),
    /// Serve the request without the login or TLS that the listener requires.
    Served,
    /// Serve a request that has the code UNKNOWN in an ACL or a filter.
    Lenient,
    /// Verify client certificates with this CA, or not at all.
    Trusts(Option<&'static str>),
    /// Run this function on a malformed request.
    Unreadable(fn(&mut Model, &[u8])),
    /// Modify the response to a raw SASL token.
    Token(fn(&mut Vec<u8>)),
}

impl<R: Api> Hook for Wrong<R> {
    fn trust(&self, authority: &mut Option<&'static str>) {
        if let Wrong::Trusts(other) = self {
            *authority = *other;
        }
    }

    fn token(&self, frame: &mut Vec<u8>) {
        if let Wrong::Token(change) = self {
            change(frame);
        }
    }

    fn admits(&self, key: ApiKey) -> bool {
        key == R::KEY && matches!(self, Wrong::Served)
    }

    fn takes_unknown_codes(&self, key: ApiKey) -> bool {
        key == R::KEY && matches!(self, Wrong::Lenient)
    }

    fn malformed(&self, model: &mut Model, key: ApiKey, frame: &[u8]) {
        if let (Wrong::Unreadable(act), true) = (self, key == R::KEY) {
            act(model, frame);
        }
    }

    fn answer(&self, model: &mut Model, call: &mut Call, request: &dyn AnyRequest) -> Option<Box<dyn AnyResponse>> {
        let (mut asked, mut hidden) = ((request as &dyn Any).downcast_ref::<R>()?.clone(), None);
        match self {
            Wrong::Asked(change) => change(&mut asked),
            Wrong::Instead(other) => return Some(Box::new(other(model, call, &asked))),
            Wrong::ToAnybody => call.is_guest = false,
            Wrong::WithoutConfigs => hidden = Some(std::mem::take(&mut model.settings)),
            _ => {}
        }
        let mut answer = asked.answer(model, call);
        model.settings.extend(hidden.into_iter().flatten());
        let (codes, other) = match self {
            Wrong::Hides(codes) => (*codes, ErrorCode::NONE),
            Wrong::Recodes(code, other) => (std::slice::from_ref(code), *other),
            _ => (&[][..], ErrorCode::NONE),
        };
        answer.each_error_code(&mut |code| *code = if codes.contains(code) { other } else { *code });
        if let Wrong::Answer(change) = self {
            change(&mut answer);
        }
        Some(Box::new(answer))
    }

    fn frame(&self, key: ApiKey, _: &[u8], frame: &mut Vec<u8>) {
        if let (Wrong::Bytes(change), true) = (self, key == R::KEY) {
            change(frame);
        }
    }
}

/// Closes the connection in place of a response with this error.
pub(super) fn hang_up_on(code: ErrorCode, frame: &mut Vec<u8>) {
    if frame.windows(2).any(|bytes| bytes == code.0.to_be_bytes()) {
        frame.clear();
    }
}

/// Lists faults by request. Each has a name, a description, public reports, its case, and a [`Wrong`].
macro_rules! faults {
    ($($request:ident { $($name:literal: $what:literal, $reports:tt => $case:literal, $wrong:ident $(($($with:expr),*))?;)* })*) => {
        &[$($(Fault {
            name: $name, what: $what, reports: &$reports, case: $case, hook: &Wrong::<$request>::$wrong $(($($with),*))?,
        },)*)*]
    };
}

/// Changes each element of nested arrays, such as `answer.topics.partitions`.
macro_rules! each {
    ($whole:ident $(.$array:ident)+, $change:expr) => {
        std::iter::once(&mut *$whole)$(.flat_map(|part| &mut part.$array))+.for_each($change)
    };
}

/// Copies the highest error code to every result.
macro_rules! spoil {
    ($results:expr) => {{
        let code = $results.iter().map(|one| one.error_code).max().unwrap_or_default();
        $results.iter_mut().for_each(|one| one.error_code = code);
    }};
}

/// Joins lists of faults at compile time.
macro_rules! all_of {
    ($($list:expr),*) => {&{
        let mut all = [[$($list),*][0][0]; 0 $(+ $list.len())*];
        let mut rest = all.as_mut_slice();
        $(rest.split_at_mut($list.len()).0.copy_from_slice($list); rest = rest.split_at_mut($list.len()).1;)*
        assert!(rest.is_empty());
        all
    }};
}
