//! The bytes of a conversation, as a report shows them.

use super::Judge;
use crate::judge::evidence::masked;
use crate::message::Answer;
use crate::transcript::{Received, Stopped, Transcript};
use base::rows::{EVIDENCE_KEPT, Frame};

/// Returns the frames of a conversation in their order on the wire, redacted for a report.
pub(super) fn frames(judge: &Judge, transcript: &Transcript) -> Vec<Frame> {
    let Judge { protocol, case, facts, secrets, .. } = *judge;
    let frame = |connection, sent, bytes, note: &str| Frame {
        connection,
        sent,
        bytes: secrets.blanked(bytes),
        note: secrets.blanked_text(note),
    };
    let (mut frames, mut responses) = (Vec::new(), Vec::new());
    if let Some(Stopped::Unprepared(_, failed)) = &transcript.stopped
        && let Some(seen) = &failed.seen
    {
        let bytes = |hex: Option<&str>| hex.and_then(|hex| codec::parse_hex(hex).ok()).unwrap_or_default();
        frames.push(frame(0, true, bytes(Some(&seen.sent)), "setup"));
        frames.push(frame(0, false, bytes(seen.got["frame"].as_str()), &format!("setup: {}", failed.what)));
    }
    for (index, (step, exchange)) in case.steps.iter().zip(&transcript.steps).enumerate() {
        let received = match &exchange.received {
            Received::Frame(bytes) if bytes.len() > EVIDENCE_KEPT => Err(format!("{} bytes are omitted", bytes.len())),
            Received::Frame(bytes) => judge.request(index, step).and_then(|request| match request.is_bare {
                true => Err("a login token is omitted".to_owned()),
                false => Ok(masked(&Answer::read(protocol, &request, bytes)?, Some(facts.port), secrets)),
            }),
            Received::Unreadable(_, bytes) => Ok(bytes.clone()),
            other => Err(other.describe()),
        };
        let (connection, note) = (step.connection as u8, format!("step {}", index + 1));
        let round = if step.times > 1 { format!(": round {}", judge.filled("$round")) } else { String::new() };
        frames.push(frame(connection, true, exchange.sent.clone(), &format!("{note}{round}")));
        responses.push(match received {
            Ok(bytes) => frame(connection, false, bytes, &note),
            Err(what) => frame(connection, false, Vec::new(), &format!("{note}: {what}")),
        });
        if !step.pipelined {
            frames.append(&mut responses);
        }
    }
    frames.append(&mut responses);
    // The steps do not contain a series of malformed requests.
    if let Some(after) = transcript.after.as_ref().filter(|after| after.fault().is_some())
        && frames.iter().all(|frame| frame.bytes.is_empty())
    {
        return vec![frame(0, true, after.sent.clone(), "the last request")];
    }
    frames
}
