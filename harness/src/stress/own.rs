//! The suite's own cluster, on which a client can be stressed without a real broker.

use std::io;
use std::time::Duration;

use super::{Fault, choices};
use base::rows::word;
use brokers::stress::event::Op;
use brokers::stress::workload::{SUITE, Stage};
use clients::server::model::Change;
use clients::server::{ScriptFile, Server};

pub fn start() -> io::Result<Server> {
    let server = Server::model(&ScriptFile::of_nodes(3), 0, None)?;
    server.with_model(|model| model.heartbeat_ms = 500);
    Ok(server)
}

/// Moves the leaders or the coordinators every few seconds, until the work is over.
pub fn keep_moving(server: &Server, stage: &Stage) {
    let mut choose = choices(stage.workload.settings.seed);
    loop {
        stage.sleep(Duration::from_millis(1_000 + choose(3_000)));
        if stage.is_over() {
            return;
        }
        let of = stage.log.note(SUITE, None, Op::Fault { what: word(Fault::Move) });
        server.with_model(|model| match choose(2) {
            0 => model.undergo(&stage.workload.settings.name, Change::MoveLeaders),
            _ => stage.workload.coordinated().for_each(|key| model.undergo(&key, Change::MoveCoordinators)),
        });
        stage.log.note(SUITE, None, Op::Healed { of });
    }
}
