//! The points at which scripts and deliberate faults change what the server does.

use std::fmt::Debug;
use std::panic::RefUnwindSafe;
use std::time::Instant;

use codec::ApiKey;

use super::model::{AnyRequest, AnyResponse, Call, Model};
use super::reply::Reply;

/// Each method does nothing by default. A request meets them in this order.
#[allow(unused_variables, reason = "the names are for those who implement it")]
pub trait Hook: Debug + Sync + RefUnwindSafe {
    /// Replaces the CA that the TLS listener trusts to sign clients. `None` lets in every client.
    fn trust(&self, authority: &mut Option<&'static str>) {}

    /// Changes the response to a raw SASL token.
    fn token(&self, frame: &mut Vec<u8>) {}

    /// Sees each request once, when it arrives. Returns how to answer it, unless that is as usual.
    fn reply(&self, model: &mut Model, call: &Call) -> Option<Reply> {
        None
    }

    /// Whether to serve a request without the login or the TLS that the listener requires.
    fn admits(&self, key: ApiKey) -> bool {
        false
    }

    /// Whether to serve a request that has an ACL or a filter with the code UNKNOWN, which is malformed otherwise.
    fn takes_unknown_codes(&self, key: ApiKey) -> bool {
        false
    }

    /// Sees a malformed request, before its connection is closed.
    fn malformed(&self, model: &mut Model, key: ApiKey, frame: &[u8]) {}

    /// Says until when a request waits before the model sees it. Its connection is not read meanwhile.
    fn holds(&self, model: &mut Model, call: &Call, request: &dyn AnyRequest) -> Option<Instant> {
        None
    }

    /// Answers in place of the model, which it may call. It runs again for a request that waits.
    fn answer(&self, model: &mut Model, call: &mut Call, request: &dyn AnyRequest) -> Option<Box<dyn AnyResponse>> {
        None
    }

    /// Says how late the response to a request is, and whether the connection closes instead. It overrides `reply`.
    fn delivery(&self, call: &Call) -> Option<Reply> {
        None
    }

    /// Changes the frame of a response that no reply describes. An empty frame closes the connection.
    fn frame(&self, key: ApiKey, request: &[u8], frame: &mut Vec<u8>) {}

    /// Changes the frame of any response as a bad network or disk would.
    fn damage(&self, call: &Call, request: &[u8], frame: &mut Vec<u8>) {}

    /// Sees the frames of a request and of the response that is about to be sent.
    fn exchanged(&self, call: &Call, connection: usize, request: &[u8], response: Option<&[u8]>) {}

    /// In a session, sees a request whose response is sent, or whose connection closes instead. Returns whether it has
    /// changed the model.
    fn delivered(&self, model: &mut Model, call: &Call) -> bool {
        false
    }
}
