//! Checks that follow a written case up to one of its steps, and then send something else.
//! See docs/maintainers/generated-cases.md.
//!
//! Each operator proposes variations of each case. Many of them show the same situation, so only one for each situation
//! becomes a check. An id is permanent, so `vectors/variations.txt` lists those that were chosen.

// The boundary values:
//
// - A number, also in the header of a batch: The lowest of its type, -1, 0, and the highest.
// - A string: The empty one, and one of about 32 kB.
// - A list, or a field that may be null: No element and null, if real clients send that.
//
// What the variations leave out, and why:
//
// - Fields that select a replica, a session, a principal or the resource of a config, and the producer id 0: Another
//   value could reach other users' data.
// - An empty name of a resource in a request that writes: A faulty broker may take it for all resources.
// - The highest number of partitions, and the longest wait: A broker that obeys would fill its disk, or would be right
//   not to answer.
// - Numbers of one byte: They are codes. The table `refuses` has their undefined values.
// - Cases with a cluster, a login, a shared member, invalid input or long pauses: They need a setup of their own, or
//   take too long.

mod edges;
mod repeats;

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};

use codec::ApiVersion;
use serde_json::json;

use super::{Extent, Wanted, tables, written};
use crate::Consent;
use crate::case::source::{Source, StepSource, VariantSource};
use crate::case::template::texts_in;
use base::case::bundled;
use base::case::file::HeadSource;
use base::rows::{Level, Operator, Origin};

/// The list of the chosen variations.
pub const FILE: &str = "variations.txt";

/// A way to go on after the first steps of a case.
struct Variation {
    base: &'static Source,
    operator: Operator,
    version: ApiVersion,
    /// The number of steps of the case that lead to it.
    leading: usize,
    /// The index of the step that it varies or follows.
    step: usize,
    /// The start of its id.
    name: String,
    /// Variations with the same situation show the same.
    situation: String,
    /// The sample has one in so many of its kind.
    sampled_one_in: u32,
    /// Completes the check, which has the leading steps so far.
    complete: Box<dyn Fn(&mut Source)>,
}

/// A line of [`FILE`].
struct Choice<'l> {
    line: &'l str,
    api: &'l str,
    base: &'l str,
    id: String,
}

fn choices(list: &str) -> impl Iterator<Item = Choice<'_>> {
    list.lines().filter(|line| !line.starts_with('#')).filter_map(|line| {
        let [api, base, version, _, name] = Vec::from_iter(line.split(' '))[..] else { return None };
        Some(Choice { line, api, base, id: super::id(api, version, &slug(name, base)) })
    })
}

fn slug(name: &str, base: &str) -> String {
    format!("{name}-from-{base}")
}

fn proposals(base: &'static Source) -> impl Iterator<Item = Variation> {
    [edges::of(base), repeats::of(base)].into_iter().flatten()
}

/// The chosen variations with the wanted ids. The operators run only on the cases that those vary.
fn chosen(wanted: &Wanted) -> Vec<Variation> {
    let (mut proposed, mut bases) = (HashMap::new(), HashSet::new());
    let take = |Choice { line, api, base, .. }| {
        if bases.insert((api, base)) {
            for one in written::named(api, base).into_iter().flat_map(proposals) {
                proposed.entry(one.line()).or_insert(one);
            }
        }
        proposed.remove(line)
    };
    choices(bundled::text(FILE)).filter(|choice| wanted.has(&choice.id)).filter_map(take).collect()
}

pub(super) fn sources(wanted: &Wanted) -> Vec<Source> {
    let is_sampled = |one: &Variation| crc32fast::hash(one.key().as_bytes()).is_multiple_of(one.sampled_one_in);
    chosen(wanted)
        .iter()
        .filter(|one| wanted.extent == Extent::All || is_sampled(one))
        .map(Variation::to_source)
        .collect()
}

/// Returns the text of [`FILE`] for today's cases. A situation keeps the variation that `list` has, and a new one gets the best.
pub fn renewed(list: &str) -> String {
    let listed = HashSet::<&str>::from_iter(choices(list).map(|choice| choice.line));
    let mut by_situation: BTreeMap<String, Vec<Variation>> = BTreeMap::new();
    for one in tables::apis().flat_map(written::of).filter(|base| base.can_be_varied()).flat_map(proposals) {
        by_situation.entry(one.situation.clone()).or_default().push(one);
    }
    let choose =
        |alike: Vec<Variation>| alike.into_iter().min_by_key(|one| (!listed.contains(&*one.line()), one.rank()));
    let head = list.lines().take_while(|line| line.starts_with('#')).map(str::to_owned);
    head.chain(by_situation.into_values().filter_map(choose).map(|one| one.line())).map(|line| line + "\n").collect()
}

impl Variation {
    fn line(&self) -> String {
        format!("{} {} {} {} {}", self.base.api, self.base.head.id, self.version, self.step, self.name)
    }

    /// Its id without role and version.
    fn key(&self) -> String {
        format!("{}/{}", cases::kebab(&self.base.api), slug(&self.name, &self.base.head.id))
    }

    /// The best is about the API of its step, and has the version that most brokers have, something to lose, and few
    /// steps. A step that expects much has much to return.
    fn rank(&self) -> impl Ord + use<> {
        let base = self.base;
        let usual = tables::version_of(&base.api).map_or(0, |(_, version)| version);
        let (earlier, step) = (&base.steps[..self.step], &base.steps[self.step]);
        let has_state =
            !base.given().records.is_empty() || earlier.iter().any(|step| base.changes_state(step) && step.succeeds());
        let is_aside = base.api_of(step) != base.api;
        let expected = Reverse(step.expect.as_object().map_or(0, |paths| paths.len()));
        (is_aside, self.version.0.abs_diff(usual), !has_state, self.leading, expected, &base.head.id)
    }

    fn to_source(&self) -> Source {
        let base = self.base;
        let head = HeadSource {
            id: slug(&self.name, &base.head.id),
            versions: self.version.to_string(),
            level: Level::Observed,
            cite: vec![format!("{}Request", base.api)],
            ..HeadSource::default()
        };
        let steps = Vec::from_iter(base.steps[..self.leading].iter().map(as_precondition));
        let first_step = steps.iter().rposition(|step| step.needs).map_or(0, |last| last + 1);
        let mut check = Source {
            api: base.api.clone(),
            origin: Origin::Variation { base: base.head.id.as_str().into(), operator: self.operator, first_step },
            head,
            consent: Some(Consent::Writes),
            given: Some(base.given().clone()),
            needs: base.needs.clone(),
            steps,
            variants: self.leading_variants(),
            finally: Some(base.finally.clone().unwrap_or_default()),
            ..Source::default()
        };
        check.given_mut().settings.clear();
        (self.complete)(&mut check);
        drop_cleanup_without_values(&mut check, base);
        check
    }

    fn leading_variants(&self) -> Vec<VariantSource> {
        let with_step = |variant: &VariantSource| {
            let step = variant.step.unwrap_or(self.base.steps.len() - 1);
            (step < self.leading).then(|| VariantSource { step: Some(step), ..variant.clone() })
        };
        self.base.variants.iter().filter_map(with_step).collect()
    }
}

/// The written case judges its own steps.
fn as_precondition(step: &StepSource) -> StepSource {
    StepSource { needs: step.needs || !step.pipelined, ..step.clone() }
}

/// Adds the last step, which takes any answer. The contract compares that with Apache Kafka's.
fn end_with(check: &mut Source, step: StepSource, is_hostile: bool) {
    check.steps.push(StepSource { expect: json!({}), ..step });
    if is_hostile {
        let note = "the broker closes the connection".to_owned();
        check.variants.push(VariantSource { expect: "closed".into(), note, ..VariantSource::default() });
        check.consent = Some(Consent::Hostile);
    }
}

/// Drops each cleanup step that needs a value from a step that the check lacks.
fn drop_cleanup_without_values(check: &mut Source, base: &Source) {
    let own = Vec::from_iter(check.steps.iter().flat_map(StepSource::kept));
    let lost = Vec::from_iter(base.steps.iter().flat_map(StepSource::kept).filter(|name| !own.contains(name)));
    check.finally_mut().retain(|step| texts_in(&step.send).iter().all(|text| lost.iter().all(|name| name != text)));
}

#[cfg(test)]
mod tests {
    use super::*;
    use base::pattern::Patterns;

    fn all() -> Vec<Variation> {
        chosen(&Wanted { extent: Extent::All, patterns: &Patterns::default() })
    }

    #[test]
    fn the_list_has_one_variation_for_each_situation() {
        let list = bundled::text(FILE);
        assert!(renewed(list) == list, "run `vectors lint --record`");
        assert_eq!(all().len(), choices(list).count());
    }

    #[test]
    fn no_two_variations_have_one_id() {
        assert_eq!(HashSet::<String>::from_iter(all().iter().map(Variation::key)).len(), all().len());
    }
}
