//! Rows as files have them: with stand-ins for what belongs to the user.

use std::collections::HashMap;

use codec::{MessageKind, hex, parse_hex};
use serde_json::Value as Json;

use super::{Frame, Outcome, Peer, Results, Role, Row, Run};
use crate::private::{self, arguments};
use crate::wire::private::{Api, api_of, hide as hide_in_frame};

fn hide(text: &mut String) {
    *text = private::text(text);
}

impl Run {
    pub fn shared(self) -> Run {
        Run { command: self.command.map(|command| arguments::command(&command)), ..self }
    }
}

impl Peer {
    pub fn shared(self) -> Peer {
        let options = self.options.iter().map(|option| arguments::option(option)).collect();
        Peer { options, why: self.why.map(|why| private::text(&why)), ..self }
    }
}

impl Outcome {
    pub fn shared(mut self) -> Outcome {
        self.log.clear();
        if let Some(symptom) = self.symptom_mut() {
            symptom.map_texts(|text| private::text(&text));
        }
        // The story of `stress` comes from a history, which has its stand-ins.
        if let Some(story) = self.story.as_mut().filter(|_| self.role == Role::App) {
            story.map_texts(|text| private::text(&text));
        }
        let Outcome { role, at, sent, want, got, detail, frames, first, .. } = &mut self;
        let (first_got, first_detail) = first.as_deref_mut().map(|first| (&mut first.got, &mut first.detail)).unzip();
        detail
            .iter_mut()
            .chain(first_detail.into_iter().flatten())
            .chain(at.as_mut().map(|at| &mut at.path))
            .for_each(hide);
        // Only the messages of the user's own broker have names that the suite did not choose.
        let has_messages = *role == Role::Broker && private::has_users_broker();
        let api = sent.as_ref().and_then(|sent| api_of(&parse_hex(sent.get(..24)?).ok()?));
        for json in want.iter_mut().chain(got).chain(first_got.into_iter().flatten()) {
            let frame = json.get_mut("frame").filter(|frame| has_messages && frame.is_string()).map(Json::take);
            *json = private::json(json.take());
            if let Some(Json::String(frame)) = frame {
                json["frame"] = in_hex(MessageKind::Response, api, &frame).into();
            }
        }
        if has_messages {
            *sent = sent.as_ref().map(|sent| in_hex(MessageKind::Request, api, sent));
            in_frames(frames);
        }
        self
    }
}

/// The same bytes must come out as for the frame in a recording. So this decodes a frame, unless it was cut.
fn in_hex(kind: MessageKind, api: Option<Api>, digits: &str) -> String {
    let Ok(mut frame) = parse_hex(digits) else { return private::text(digits) };
    hide_in_frame(kind, api, &mut frame);
    hex(&frame)
}

fn in_frames(frames: &mut [Frame]) {
    let mut by_correlation_id = HashMap::new();
    for Frame { sent, bytes, note, .. } in frames {
        hide(note);
        if *sent {
            by_correlation_id.insert(bytes.get(8..12).map(<[u8]>::to_vec), api_of(bytes));
            hide_in_frame(MessageKind::Request, api_of(bytes), bytes);
        } else {
            let api = by_correlation_id.get(&bytes.get(4..8).map(<[u8]>::to_vec)).copied().flatten();
            hide_in_frame(MessageKind::Response, api, bytes);
        }
    }
}

impl Row {
    pub fn shared(self) -> Row {
        match self {
            Row::Run(run) => Row::Run(run.shared()),
            Row::Peer(peer) => Row::Peer(peer.shared()),
            Row::Outcome(outcome) => Row::Outcome(outcome.shared()),
        }
    }
}

impl Results {
    pub fn shared(&self) -> Results {
        Results {
            run: self.run.clone().shared(),
            peers: self.peers.iter().cloned().map(Peer::shared).collect(),
            outcomes: self.outcomes.iter().cloned().map(Outcome::shared).collect(),
        }
    }
}
