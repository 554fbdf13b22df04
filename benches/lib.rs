//! Code shared by the benches: the messages, their independently encoded bytes, and a common interface to the peers.

pub mod batches;
pub mod describe_configs;
pub mod names;
#[cfg(feature = "peers")]
pub mod peers;
#[cfg(feature = "peers")]
pub mod timing;
pub mod uvarints;
pub mod yardstick;

use codec::{ApiVersion, Layout, MessageSpec};
use std::sync::Arc;

/// Forces glibc to use the baseline x86-64 memcpy. By default it chooses by CPU features, and `rep movsb` counts as one
/// instruction per byte. The list has the feature names of several glibc versions. Other platforms ignore it.
pub const SAME_COPIES: &str = "glibc.cpu.hwcaps=-AVX512F,-AVX512VL,-AVX512F_Usable,-AVX2,-AVX2_Usable,\
    -AVX_Fast_Unaligned_Load,-ERMS,-FSRM,-SSSE3,-SSE4_1";

/// The layout of a bundled definition at one version.
pub fn layout(definition: &str, version: i16) -> Layout {
    let spec = MessageSpec::parse(definition).expect("a definition");
    Layout::new(&Arc::new(spec), ApiVersion(version)).expect("a version of it")
}

/// Appends an unsigned varint. The algorithm differs from those of all measured encoders.
pub fn push_uvarint(out: &mut Vec<u8>, value: u32) {
    let groups = (1..5).take_while(|group| value >> (7 * group) > 0).count();
    out.extend((0..groups).map(|group| (value >> (7 * group)) as u8 | 0x80));
    out.push((value >> (7 * groups)) as u8);
}
