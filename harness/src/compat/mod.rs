//! Public paths of items that have moved. The crate itself does not use them.

pub mod model;
