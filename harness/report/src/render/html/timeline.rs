//! Lays out the drawing of a run under load: throughput, faults and anomalies over time.

use std::collections::BTreeMap;

use crate::summary::PeerSummary;
use base::rows::{Period, Timeline};

/// The plot area, in the units of the drawing. Labels stand to its left.
const LEFT: f64 = 150.0;
const WIDTH: f64 = 830.0;
const TOP: f64 = 12.0;
const HEIGHT: f64 = 150.0;
const LANE: f64 = 20.0;
/// The most steps and lanes that are drawn. The rows may be untrusted.
const MOST: usize = 1000;
const LANES: usize = 40;

pub(super) struct Drawing<'a> {
    pub peer: &'a str,
    pub sentence: String,
    pub height: f64,
    /// The points of two lines.
    pub written: String,
    pub read: String,
    /// The position and the label of each mark on an axis.
    pub rates: Vec<(f64, String)>,
    pub times: Vec<(f64, String)>,
    pub lanes: Vec<Lane<'a>>,
}

/// One kind of fault, or one anomaly.
pub(super) struct Lane<'a> {
    pub name: &'a str,
    pub is_anomaly: bool,
    pub y: f64,
    pub bars: Vec<Bar>,
}

pub(super) struct Bar {
    pub x: f64,
    pub width: f64,
    /// The node, if the bar has room for it.
    pub label: String,
    pub title: String,
}

/// The smallest of 1, 2, 5, 10, 20 and so on that is at least `size`.
fn round_up(size: f64) -> f64 {
    let power = 10_f64.powf(size.max(1.0).log10().floor());
    [1.0, 2.0, 5.0].into_iter().map(|factor| factor * power).find(|step| *step >= size).unwrap_or(10.0 * power)
}

impl<'a> Drawing<'a> {
    pub fn of(row: &'a PeerSummary) -> Option<Drawing<'a>> {
        let Timeline { step_seconds, written, read, faults, anomalies } = row.peer.timeline.as_ref()?;
        let step = (*step_seconds).max(1) as f64;
        let seconds = step * written.len().clamp(1, MOST) as f64;
        // The final read is many times as fast as the rest, and would flatten it.
        let usual = |counts: &[u64]| {
            let mut sorted = counts.to_vec();
            sorted.sort_unstable();
            sorted.get(sorted.len() * 4 / 5).copied().unwrap_or_default()
        };
        let highest = usual(read).max(written.iter().copied().max().unwrap_or_default()) as f64 / step;
        let rate_step = round_up(highest * 1.05 / 4.0);
        let top = rate_step * (highest * 1.05 / rate_step).ceil().max(1.0);
        let round = |number: f64| (number * 10.0).round() / 10.0;
        let x = |second: f64| round(LEFT + WIDTH * (second / seconds).min(1.0));
        let y = |rate: f64| round(TOP + HEIGHT * (1.0 - (rate / top).min(1.0)));
        let line = |counts: &[u64]| {
            let point =
                |(at, count): (usize, &u64)| format!("{},{} ", x((at as f64 + 0.5) * step), y(*count as f64 / step));
            counts.iter().take(MOST).enumerate().map(point).collect()
        };
        let mut periods: BTreeMap<(bool, &str), Vec<&Period>> = BTreeMap::new();
        for (is_anomaly, period) in faults.iter().map(|one| (false, one)).chain(anomalies.iter().map(|one| (true, one)))
        {
            periods.entry((is_anomaly, &period.what)).or_default().push(period);
        }
        let bar = |Period { what, node, from_ms, until_ms }: &Period| {
            let (from, until) = (*from_ms as f64 / 1000.0, *until_ms as f64 / 1000.0);
            let (width, node) =
                (round(x(until) - x(from)).max(2.0), node.map(|node| format!("node {node}")).unwrap_or_default());
            let title = format!("{what} {node} from {from:.1} s to {until:.1} s");
            Bar { x: x(from), width, label: if width > 44.0 { node } else { String::new() }, title }
        };
        let lane = |(number, ((is_anomaly, name), periods)): (usize, ((bool, &'a str), Vec<&Period>))| Lane {
            name,
            is_anomaly,
            y: TOP + HEIGHT + 28.0 + LANE * number as f64,
            bars: periods.into_iter().take(MOST).map(bar).collect(),
        };
        let lanes: Vec<Lane> = periods.into_iter().take(LANES).enumerate().map(lane).collect();
        let marks = |step: f64, last: f64| {
            (0..=20).map(move |number| f64::from(number) * step).take_while(move |mark| *mark <= last)
        };
        let total = written.iter().fold(0_u64, |sum, count| sum.saturating_add(*count));
        Some(Drawing {
            peer: &row.peer.peer,
            sentence: format!(
                "{} acknowledged, under {}",
                show::text::counted(total, "record"),
                show::text::counted(faults.len(), "fault")
            ),
            height: TOP + HEIGHT + 32.0 + LANE * lanes.len() as f64,
            written: line(written),
            read: line(read),
            rates: marks(rate_step, top).map(|rate| (y(rate), format!("{rate:.0}/s"))).collect(),
            times: marks(round_up(seconds / 10.0), seconds)
                .map(|second| (x(second), format!("{second:.0} s")))
                .collect(),
            lanes,
        })
    }
}
