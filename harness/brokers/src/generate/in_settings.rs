//! Each case once more in other settings, where it must give the same result. See docs/maintainers/generated-cases.md.

// The suite tests twelve combinations of settings, called *rows*. Rows 1 to 5 have any two of their settings together, and
// each without the other. Row 6 has only `huge`, and row 7 only `probed`. Row 8 has `many-partitions` and `full`, row 9
// `many-topics` and `many-records`, and row 10 `deep` and `unanswered`. Rows 11 and 12 give `full` and `many-records`
// to a producer with an id, which in row 11 may be that of `idempotent`. A check's id is that of its case with the prefix `setting-ROW-`.
// It runs at one version, as the tables do. `kafka-conform explain ID` lists its settings.
//
// Cases with invalid input, a guest, a login, a cluster, quotas or long pauses have no rows.
//
// If a check deviates, the suite runs its case again with fewer settings.
//
// - If the broker also deviates without any, the check is `unsupported`. The plain case reports that fault, so it is
//   one finding.
// - Otherwise the suite removes the settings one by one. The finding's title names those that the fault needs, as in
//   "only when pipelined". All checks that need the same settings are one finding, even if two faults cause them. A
//   crash or a stall is a finding of its own.
//
// After two cases have stalled with one setting alone, further checks with that setting are `not-run`, so that they do
// not use up the broker's timeouts. Each parallel job counts its own stalls.
//
// A setting that the broker cannot provide is left out, such as `far` without DeleteRecords. A broker may decline a
// fetch session.
//
// A broker may refuse a grown request, but it must not stay silent or lose what it has acknowledged.
//
// - After MESSAGE_TOO_LARGE, the case runs again without `full`. After a request above 128 KiB that closes the
//   connection, it runs without the setting that has grown that request.
// - With `full`, `many-records` or `unanswered`, a response may take 30 seconds. Checks with the first two run alone.
// - These settings are left out once the broker has throttled the suite. A setting is left out if its topics would
//   exceed `--max-topics`.
//
// A title without "only", such as "when the request is a repeat", says what all failing requests share. The suite has
// not tested whether the fault needs that.
//
// A broker may use an offset for the start of a transaction, as Redpanda does. Consumers skip it. So in a case with
// transactions, the suite reads the log, and ignores each offset that has neither a record nor a commit or abort
// marker. Such a check gets `differs`, which does not count against a profile. A gap of more than eight offsets is a
// fault.

mod fit;

use std::collections::BTreeSet;
use std::sync::LazyLock;

use self::fit::Base;
use super::tables::Cell;
use super::{Extent, Wanted, id};
use crate::Consent;
use crate::case::Source;
use crate::stage::Setting::{self, *};
use base::profile::Edition;
use base::rows::{CheckId, Origin, Role};

/// Each setting of the first five rows is in three of them, and no two are in the same three. So each pair of settings occurs
/// together, and each without the other. A row's number is a part of ids.
const ROWS: [&[Setting]; 12] = [
    &[Pipelined, Repeated, Reused, Large, Idempotent, ReadCommitted],
    &[Pipelined, Reused, Busy, Session, Idempotent, Compressed],
    &[Pipelined, Busy, Far, Large, Compressed, ReadCommitted],
    &[Repeated, Reused, Far, Large, Session, Compressed],
    &[Repeated, Busy, Far, Session, Idempotent, ReadCommitted],
    &[Huge],
    &[Probed],
    &[ManyPartitions, Full],
    &[ManyTopics, ManyRecords],
    &[Deep, Unanswered],
    &[Full, Idempotent],
    &[ManyRecords],
];
/// The first of the rows that grow the batch of a producer with an id.
const FOR_A_PRODUCER: usize = 10;
const PAIRWISE: usize = 5;
/// From row 7 on, each draws its own cases for the sample: one in so many.
const OWN_DRAW_ONE_IN: u32 = 12;
/// Each setting of those rows fits one of these cases, and few others. So the sample has them in all their rows.
const IN_EACH_OWN_DRAW: [&str; 2] = ["headers-are-kept", "committed-records-are-read"];
/// The sample has one in so many of the cases whose settings only repeat, pipeline and reuse, and of the cells of tables.
const SAMPLED_ONE_IN: u32 = 8;

/// A draft counts too, so that a night can judge it before it is frozen.
fn is_in_a_profile(id: &str) -> bool {
    static IDS: LazyLock<BTreeSet<&str>> =
        LazyLock::new(|| Edition::all().iter().flat_map(|edition| edition.ids(Role::Broker)).collect());
    IDS.contains(id)
}

fn draw(slug: &str) -> u32 {
    crc32fast::hash(slug.as_bytes())
}

fn slug_in(row: usize, slug: &str) -> String {
    format!("setting-{}-{slug}", row + 1)
}

/// The sample has one row for each written case about records or offsets, some for the others, and all that a profile has.
pub(super) fn of_written_case(case: &Source, wanted: &Wanted) -> Vec<Source> {
    let Some(version) = case.usual_version() else { return Vec::new() };
    let id_in = |row: usize| id(&case.api, version, &slug_in(row, &case.head.id));
    if !(0..ROWS.len()).any(|row| wanted.has(&id_in(row))) {
        return Vec::new();
    }
    let base = Base::new(version, case);
    let rows = rows(&base);
    let drawn = drawn_rows(&case.head.id, &Vec::from_iter(rows.iter().map(|(row, _)| *row)));
    let is_taken = |row: usize| wanted.extent == Extent::All || drawn.contains(&row) || is_in_a_profile(&id_in(row));
    let rows = rows.into_iter().filter(|(row, _)| wanted.has(&id_in(*row)) && is_taken(*row));
    rows.map(|(row, settings)| derive(&base, row, &settings)).collect()
}

/// The settings of each row that fit a case. A row that adds nothing to another is left out.
fn rows(base: &Base) -> Vec<(usize, Vec<Setting>)> {
    let of_all_rows = base.fitting(&Vec::from_iter(BTreeSet::from_iter(ROWS.concat())));
    let is_in = |row: usize, setting: &Setting| {
        ROWS[row].contains(setting) && (row >= FOR_A_PRODUCER || !setting.is_heavy() || base.has_plain_writes())
    };
    let of_row = |row: usize| Vec::from_iter(of_all_rows.iter().copied().filter(|setting| is_in(row, setting)));
    let fitting = Vec::from_iter((0..ROWS.len()).map(of_row));
    let covers = |one: usize, other: usize| fitting[other].iter().all(|setting| fitting[one].contains(setting));
    // A row for a producer replaces no earlier row, whose ids have to stay.
    let rivals = |row: usize| 0..FOR_A_PRODUCER.max(row);
    let is_covered = |row: usize| rivals(row).any(|other| covers(other, row) && (!covers(row, other) || other < row));
    let rows = (0..ROWS.len()).filter(|row| !fitting[*row].is_empty() && !is_covered(*row));
    rows.map(|row| (row, fitting[row].clone())).collect()
}

/// Those rows of a case that its name draws for the sample.
fn drawn_rows(slug: &str, rows: &[usize]) -> Vec<usize> {
    let pairwise = Vec::from_iter(rows.iter().copied().filter(|row| *row < PAIRWISE));
    let is_drawn = draw(slug).is_multiple_of(SAMPLED_ONE_IN);
    let chosen = pairwise.get((draw(slug) / SAMPLED_ONE_IN) as usize % pairwise.len().max(1));
    let is_taken = |row: &usize| match *row {
        ..PAIRWISE => Some(row) == chosen && (pairwise.len() > 1 || is_drawn),
        PAIRWISE => is_drawn,
        _ => IN_EACH_OWN_DRAW.contains(&slug) || draw(&slug_in(*row, slug)).is_multiple_of(OWN_DRAW_ONE_IN),
    };
    rows.iter().copied().filter(is_taken).collect()
}

/// A table has many similar cells, so each runs in one row.
pub(super) fn of_cell(cell: &Cell, wanted: &Wanted) -> Option<Source> {
    let plain = CheckId::parse(cell.id()).filter(|_| cell.takes_settings())?;
    let row = (draw(plain.name) / SAMPLED_ONE_IN) as usize % PAIRWISE;
    let id = CheckId { name: &slug_in(row, plain.name), ..plain }.to_string();
    let is_sampled = || draw(plain.name).is_multiple_of(SAMPLED_ONE_IN) || is_in_a_profile(&id);
    let case = (wanted.has(&id) && (wanted.extent == Extent::All || is_sampled())).then(|| cell.to_source())?;
    let base = Base::new(plain.version, &case);
    let settings = base.has_data().then(|| base.fitting(ROWS[row]))?;
    (!settings.is_empty()).then(|| derive(&base, row, &settings))
}

fn derive(base: &Base, row: usize, settings: &[Setting]) -> Source {
    let mut case = base.case.clone();
    let names = Vec::from_iter(settings.iter().map(base::rows::word));
    case.origin = Origin::InSettings { base: case.head.id.as_str().into() };
    case.head.id = slug_in(row, &case.head.id);
    case.head.versions = base.version.to_string();
    case.head.requires =
        format!("{} (in the settings {}).", case.head.requires.trim_end_matches('.'), names.join(", "));
    case.consent = Some(Consent::Writes);
    case.given_mut().settings = settings.iter().copied().collect();
    let topic = case.given_mut().topic.get_or_insert_default();
    topic.extend(settings.contains(&Huge).then(|| ("max.message.bytes".to_owned(), "2000000".to_owned())));
    case
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::generate::{tables, written};
    use base::pattern::Patterns;

    #[test]
    fn each_pair_of_settings_occurs_together_and_apart() {
        let (rows, all) = (&ROWS[..PAIRWISE], ROWS[..PAIRWISE].concat());
        for (one, other) in all.iter().flat_map(|one| all.iter().map(move |other| (one, other))) {
            assert!(rows.iter().any(|row| row.contains(one) && row.contains(other)), "{one:?} with {other:?}");
            let is_apart = rows.iter().any(|row| row.contains(one) && !row.contains(other));
            assert_eq!(is_apart, one != other, "{one:?} without {other:?}");
        }
    }

    #[test]
    fn the_sample_has_each_row_and_setting_and_is_a_part_of_all() {
        let cases = |extent| {
            let wanted = Wanted { extent, patterns: &Patterns::default() };
            Vec::from_iter(tables::apis().flat_map(written::of).flat_map(|case| of_written_case(case, &wanted)))
        };
        let ids = |extent| {
            BTreeSet::from_iter(cases(extent).iter().map(|case| id(&case.api, &case.head.versions, &case.head.id)))
        };
        let (sample, all) = (ids(Extent::Sample), ids(Extent::All));
        let drawn = sample.iter().filter(|id| !is_in_a_profile(id));
        assert!(sample.iter().all(|id| all.contains(id)) && 3 * drawn.count() < all.len());
        assert!(all.iter().filter(|id| is_in_a_profile(id)).all(|id| sample.contains(id)));
        for row in 0..ROWS.len() {
            assert!(sample.iter().any(|id| id.contains(&slug_in(row, ""))), "row {row}");
        }
        let sampled = BTreeSet::from_iter(cases(Extent::Sample).iter().flat_map(|case| case.given().settings.clone()));
        assert_eq!(sampled, BTreeSet::from_iter(ROWS.concat()));
    }
}
