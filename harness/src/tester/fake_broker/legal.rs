//! Brokers that answer otherwise than Apache Kafka, but legally. No `must` may fail them.

mod variants;
pub(super) mod ways;

pub use self::variants::BLENDS;
use self::ways::{Together, Way};
use super::Fault;

/// One legal choice of a broker.
pub struct Variant {
    /// Its name on the command line.
    pub name: &'static str,
    what: &'static str,
    sources: &'static [&'static str],
    /// A case whose outcome must name the choice, such as `fetch/unknown-partition`.
    pub case: Option<&'static str>,
    ways: &'static [&'static dyn Way],
}

/// Variants that are tested in one broker, to save time.
pub struct Blend {
    /// The profiles to which it must be conformant. Each other `must` runs at one version.
    pub profiles: &'static [&'static str],
    /// Its choices.
    pub variants: &'static [Variant],
}

impl Blend {
    /// Returns a broker with all its variants.
    pub fn broker(&self) -> &'static Fault {
        broker_with(&self.variants[0], self.variants.iter().flat_map(|variant| variant.ways).copied().collect())
    }
}

/// Returns a broker for each variant.
pub fn legal_variants() -> Vec<&'static Fault> {
    let variants = BLENDS.iter().flat_map(|blend| blend.variants);
    variants.map(|variant| broker_with(variant, variant.ways.to_vec())).collect()
}

fn broker_with(variant: &Variant, ways: Vec<&'static dyn Way>) -> &'static Fault {
    // Leaking is harmless: a broker runs until the process exits.
    let (what, hook) = (format!("legal: {}", variant.what).leak(), Box::leak(Box::new(Together(ways.leak()))));
    Box::leak(Box::new(Fault { name: variant.name, what, reports: variant.sources, case: "", hook }))
}
