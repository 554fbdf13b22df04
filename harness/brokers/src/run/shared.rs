//! The record of an attempt as files have it: with stand-ins for the names of the broker's owner.

use base::private;
use base::wire::private::{api_of, hear_exchange, hide};
use codec::MessageKind;

use crate::traffic::Traffic;
use crate::transcript::{Received, Stopped, Transcript};

/// Learns the owner's names from all that an attempt has received.
pub(crate) fn hear(transcript: &Transcript, traffic: &Traffic) {
    traffic.exchanges.iter().for_each(|one| hear_exchange(&one.request, &one.response));
    for step in &transcript.steps {
        if let Received::Frame(response) = &step.received {
            hear_exchange(&step.sent, response);
        }
    }
}

fn in_text(text: &mut String) {
    *text = private::text(text);
}

fn in_exchange(request: &mut [u8], response: &mut [u8]) {
    let api = api_of(request);
    hide(MessageKind::Request, api, request);
    hide(MessageKind::Response, api, response);
}

fn in_received(request: &mut [u8], received: &mut Received) {
    match received {
        Received::Frame(frame) => return in_exchange(request, frame),
        Received::Unreadable(what, frame) => {
            in_text(what);
            return in_exchange(request, frame);
        }
        Received::Broken(what) => in_text(what),
        _ => {}
    }
    in_exchange(request, &mut []);
}

impl Transcript {
    pub fn shared(mut self) -> Transcript {
        if !private::has_users_broker() {
            return self;
        }
        match &mut self.stopped {
            Some(Stopped::Unasked(_, why)) => in_text(why),
            Some(Stopped::Unprepared(lack, failed)) => {
                [lack, &mut failed.what].into_iter().for_each(in_text);
                if let Some(seen) = &mut failed.seen {
                    in_text(&mut seen.sent);
                    (seen.want, seen.got) = (private::json(seen.want.take()), private::json(seen.got.take()));
                }
            }
            None => {}
        }
        // Within an object, a string that is a name counts as one.
        let kept = private::json(std::mem::take(&mut self.variables.kept).into_iter().collect());
        self.variables.kept = serde_json::from_value(kept).expect("it is still an object");
        self.steps.iter_mut().for_each(|step| in_received(&mut step.sent, &mut step.received));
        self.behind.iter_mut().for_each(|behind| in_received(&mut [], behind));
        self.after.iter_mut().for_each(|after| in_exchange(&mut after.sent, &mut []));
        self
    }
}

impl Traffic {
    pub(crate) fn shared(mut self) -> Traffic {
        if private::has_users_broker() {
            self.exchanges.iter_mut().for_each(|one| in_exchange(&mut one.request, &mut one.response));
        }
        self
    }
}
