//! Prints a [`Summary`](crate::summary::Summary), in one format for each module.

pub(crate) mod bytes;
pub(crate) mod captures;
pub mod evidence;
pub mod failure;
pub mod history;
pub mod html;
pub mod issues;
pub(crate) mod json;
pub mod junit;
pub mod live;
pub mod markdown;
pub(crate) mod table;
pub mod terminal;
