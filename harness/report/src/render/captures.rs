//! The evidence files of a deviation of a broker or a client's session: a packet capture and a decoded transcript.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write as _};
use std::net::{Ipv4Addr, SocketAddr};
use std::{fs, path::Path};

use super::failure;
use crate::findings;
use crate::summary::{PeerSummary, Summary};
use crate::{explain, folder, words};
use base::capture;
use base::rows::{CaseInfo, Frame, Outcome, Role};
use show::text::{visible, visible_line};
use show::{Message, Parts};

/// The folder of these files within a report.
pub const FOLDER: &str = "evidence";

const REDACTED: &str =
    "Asterisks and zeros replace secrets. In responses, they also replace addresses, paths, ids and throttle times.";

/// The path of an outcome's files within the report, without the extension. A withheld outcome has no files.
pub fn stem(outcome: &Outcome) -> Option<String> {
    (words::deviates(outcome.verdict) && !outcome.frames.is_empty()).then(|| {
        let name = format!("{:.80}_{:.160}", outcome.peer, outcome.case);
        format!("{FOLDER}/{}", words::id_text(&name))
    })
}

/// Writes the files of all deviations into the report folder `out`, and returns their names.
pub fn write(out: &Path, summary: &Summary, cases: &BTreeMap<String, CaseInfo>) -> io::Result<BTreeSet<String>> {
    let (place, mut names) = (out.join(FOLDER), BTreeSet::new());
    // A link could lead to someone else's files.
    if place.is_symlink() {
        fs::remove_file(&place).map_err(|error| explain(&place, error))?;
    }
    render(summary, cases, &mut |name, bytes| {
        fs::create_dir_all(&place).map_err(|error| explain(&place, error))?;
        folder::write(out, &name, bytes).map(|_| _ = names.insert(name))
    })?;
    Ok(names)
}

/// Gives the path and the bytes of each file to `keep`.
fn render(
    summary: &Summary,
    cases: &BTreeMap<String, CaseInfo>,
    keep: &mut dyn FnMut(String, Vec<u8>) -> io::Result<()>,
) -> io::Result<()> {
    let advised = findings::advised(summary.rows().flat_map(|row| &row.findings));
    for (row, outcome) in summary.rows().flat_map(|row| row.outcomes().map(move |outcome| (row, outcome))) {
        let Some(stem) = stem(outcome) else { continue };
        let pcap = pcap(outcome)?;
        let advice = advised.get(&std::ptr::from_ref(outcome)).map_or("", String::as_str);
        let text = transcript(row, outcome, cases.get(&outcome.case), advice, &pcap)?;
        keep(format!("{stem}.pcap"), pcap)?;
        keep(format!("{stem}.txt"), text.into_bytes())?;
    }
    Ok(())
}

/// Uses made-up addresses. Wireshark recognizes Kafka by the port 9092.
fn pcap(outcome: &Outcome) -> io::Result<Vec<u8>> {
    let (mut file, mut open) = (Vec::new(), BTreeSet::new());
    let mut writer = capture::Writer::new(&mut file)?.without_times();
    for frame in &outcome.frames {
        let [client, broker] =
            [50_000 + u16::from(frame.connection), 9092].map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
        if open.insert(client) {
            writer.open(client, broker)?;
        }
        let is_request = frame.sent == (outcome.role == Role::Broker);
        let [from, to] = if is_request { [client, broker] } else { [broker, client] };
        writer.data(from, to, &frame.bytes)?;
    }
    Ok(file)
}

/// Describes the deviation, then decodes each frame. Bytes that are not a known message appear as a hex dump.
fn transcript(
    row: &PeerSummary,
    outcome: &Outcome,
    case: Option<&CaseInfo>,
    advice: &str,
    pcap: &[u8],
) -> io::Result<String> {
    let protocol = definitions::bundled();
    let capture = capture::read(pcap, &[], protocol).unwrap_or_default();
    let mut text = failure::text(outcome, case, &row.replay(outcome)).into_bytes();
    writeln!(text, "\n{advice}")?;
    // The timeline of a session already tells its frames, and there are a hundred of them.
    let (frames, remark) = match outcome.role {
        Role::Broker => (&outcome.frames[..], REDACTED),
        _ => (&[][..], "`kafka-conform decode` shows the frames of the capture beside this file."),
    };
    writeln!(text, "{remark}")?;
    for Frame { connection, sent, bytes, note } in frames {
        writeln!(
            text,
            "\n{} on connection {connection}, {}",
            if *sent { "Sent" } else { "Received" },
            visible_line(note)
        )?;
        let Some(found) = capture.messages.iter().find(|message| capture.bytes(message) == bytes) else {
            write!(text, "{}", show::hex_rows(bytes))?;
            continue;
        };
        writeln!(text, "{} v{}", found.spec.name, found.version)?;
        let message = Message::read(protocol, &found.spec, found.version, Parts { size: true, header: true }, bytes);
        show::object_tree(&message.map_err(io::Error::other)?, Some(protocol), 120, &mut text)?;
    }
    Ok(visible(&anstream::adapter::strip_str(&String::from_utf8_lossy(&text)).to_string()))
}
