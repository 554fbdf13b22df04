//! `compare`: decodes the same bytes with every codec and shows the differences.

use super::decode::input;
use super::layout::{check_version, of_codecs, version};
use super::peers::{build_one, selected};
use super::{Adapters, CommandResult, Exit, Failure, message};
use crate::codecs::case_of::{case_of, rules};
use crate::codecs::judge::{Observation, declared, request, without_tags};
use crate::codecs::{Expected, Vector, reference};
use crate::session::Candidate;
use anyhow::{anyhow, bail};
use base::interrupt::{self, interrupted};
use base::output;
use base::parallel::{cores, in_parts};
use base::peer::{Adapter, Answer, Handshake};
use base::rows::{Op, Role, kept};
use base::secrets::Secrets;
use base::timeouts::REPLY;
use cases::batches::records_only;
use codec::{AbsentFields, ApiVersion};
use report::render::evidence::{brief, value_differences};
use serde_json::{Value as Json, json};
use show::text::visible;
use std::cmp::Reverse;
use std::fmt::Write as _;

/// Decode the same bytes with every codec, and show which codecs disagree
///
/// The bytes must be a message body, without size and header, or the record batches of a `records` field. By default,
/// every codec that is already built decodes them. Codecs selected with `--peer` are built if necessary.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform compare --api MetadataRequest --version 1 00000001 0001 61
  kafka-conform compare --api FetchResponse --version 13 --peer kmsg --peer sarama @body.hex

Exit codes: 0 all codecs agree on a value, or all reject the bytes; 1 they disagree or crash; 2 usage error;
3 too few codecs could run.")]
pub struct Args {
    /// The API and its side, such as DescribeConfigsResponse; or RecordBatch, whose version is the magic
    #[arg(long = "api", value_name = "API")]
    message: String,
    /// The version of the message
    #[arg(long, value_parser = version, allow_hyphen_values = true)]
    version: ApiVersion,
    /// Use only these codecs, by name or glob; repeatable
    #[arg(long, value_name = "NAME|GLOB")]
    peer: Vec<String>,
    #[command(flatten)]
    output: super::options::Output,
    #[command(flatten)]
    adapters: Adapters,
    /// The bytes as text; `-` reads them from standard input, `@FILE` from a file
    #[arg(required = true, value_name = "BYTES")]
    bytes: Vec<String>,
}

/// The maximum length of a printed result, in bytes.
const SHOWN: usize = 200;

/// The result of decoding the bytes with one codec.
#[derive(PartialEq)]
enum Reading {
    /// The decoded value without unknown tagged fields, and the number of unread bytes.
    Value(Json, i64),
    Rejected,
    /// The codec crashed, hung, panicked, or returned a value that does not match the definition.
    Failed(String),
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    args.output.apply();
    let protocol = of_codecs(&args.message);
    let spec = message(protocol, &args.message)?;
    check_version(spec, args.version)?;
    let case = case_of(&rules(), &protocol.layout(&spec.name, args.version)?, input(&args.bytes.join(" "))?);
    interrupt::catch_interrupts()?;
    let (asked, not_built) = codecs(&args)?;
    super::options::warn_unmatched(
        "--peer",
        &args.peer,
        &Vec::from_iter(asked.iter().map(|codec| codec.name())),
        "codec",
    )?;
    let parts = cores().min(asked.len());
    let seen = in_parts(parts, |part| {
        let own = asked.iter().skip(part).step_by(parts);
        own.map(|candidate| (candidate.name(), ask(candidate, &case))).collect::<Vec<_>>()
    });
    let mut readings: Vec<(Reading, Vec<String>, String)> = Vec::new();
    let mut lacking = Vec::new();
    for (peer, seen) in seen.into_iter().flatten() {
        let (reading, why) = match seen.and_then(|seen| reading(&case, seen)) {
            Ok(read) => read,
            Err(why) => {
                lacking.push(format!("{peer}: {why:#}"));
                continue;
            }
        };
        match readings.iter_mut().find(|(other, ..)| *other == reading) {
            Some((_, peers, _)) => peers.push(peer),
            None => readings.push((reading, vec![peer], why)),
        }
    }
    // The reference codec does not count toward the majority.
    readings
        .sort_by_key(|(_, peers, _)| Reverse(peers.iter().filter(|peer| *peer != base::rows::REFERENCE_CODEC).count()));
    let text = text(&case, &readings, &lacking, &not_built);
    output::result(&visible(&Secrets::of_environment().blanked_text(&text)), || {
        let group = |(reading, peers, why): &(Reading, Vec<String>, String)| match reading {
            Reading::Value(value, left) => json!({ "peers": peers, "value": value, "left": left }),
            Reading::Rejected => json!({ "peers": peers, "error": why }),
            Reading::Failed(what) => json!({ "peers": peers, "failed": what }),
        };
        json!({ "rule": case.rule.id, "readings": Vec::from_iter(readings.iter().map(group)), "skipped": lacking, "not_built": not_built })
    })?;
    match readings.len() {
        _ if interrupted() => Ok(Exit::Environment),
        0 => Err(anyhow!("no codec could run: build one with `kafka-conform peers build NAME`").into()),
        1 if matches!(readings[0].0, Reading::Failed(_)) => Ok(Exit::Failed),
        // One codec agrees with nobody, unless the user asked for it alone.
        1 if readings[0].1.len() == 1 && (args.peer.is_empty() || !lacking.is_empty()) => {
            Err(anyhow!("nothing was compared: only one codec could read this message").into())
        }
        1 => Ok(Exit::Expected),
        _ => Ok(Exit::Failed),
    }
}

/// Returns the codecs to run, and the names of those that are not built.
fn codecs(args: &Args) -> Result<(Vec<Candidate>, Vec<String>), Failure> {
    let all: Vec<_> = args.adapters.candidates()?.into_iter().filter(|one| one.role() == Role::Codec).collect();
    if args.peer.is_empty() {
        let (built, others): (Vec<_>, Vec<_>) = all.into_iter().partition(|candidate| match candidate {
            Candidate::Reference => true,
            Candidate::Manifest(peer, _) => peer.is_built(),
        });
        return Ok((built, others.iter().map(Candidate::name).collect()));
    }
    let named = selected(&args.peer, all)?;
    for candidate in &named {
        if let Candidate::Manifest(peer, _) = candidate {
            build_one(peer)?;
        }
    }
    Ok((named, Vec::new()))
}

/// Decodes the bytes with one codec. The error explains why the codec could not be run.
fn ask(candidate: &Candidate, case: &Vector) -> anyhow::Result<Observation> {
    let request = request(case, Op::Decode);
    let has = |handshake: &Handshake| match declared(case, Op::Decode, handshake) {
        true => Ok(()),
        false => Err(anyhow!("it does not decode {} version {}", case.spec.name, case.version)),
    };
    let Candidate::Manifest(peer, _) = candidate else {
        return Ok(Answer::Line(reference::answer(definitions::bundled(), &request)).into());
    };
    let mut adapter = peer.launch().and_then(Adapter::start)?;
    let answer = has(adapter.handshake()).map(|()| adapter.ask(request, REPLY).into());
    adapter.stop();
    answer
}

/// Converts an observation to a reading and its reason. Fails if the observation says nothing about the bytes.
fn reading(case: &Vector, seen: Observation) -> anyhow::Result<(Reading, String)> {
    let failed = |what: String| Ok((Reading::Failed(what.clone()), what));
    match seen {
        Observation::Value(json, left) => match case.layout.from_json(&json, AbsentFields::Drop) {
            Ok(value) if case.is_batches() => {
                Ok((Reading::Value(records_only(&case.layout.to_json(&value)), 0), String::new()))
            }
            Ok(value) => Ok((Reading::Value(case.layout.to_json(&without_tags(&value)), left), String::new())),
            Err(error) => failed(format!("returns a value that does not match the definition: {error}")),
        },
        Observation::Rejected(why) => Ok((Reading::Rejected, why)),
        Observation::Panicked(what) => failed(format!("panics: {what}")),
        Observation::Crashed(how) => failed(format!("crashes: {how}")),
        Observation::Hung(limit) => failed(format!("does not reply within {} ms", limit.as_millis())),
        Observation::Memory | Observation::Reserved { .. } => failed("uses too much memory".to_owned()),
        Observation::Bytes(_) => Err(anyhow!("its adapter broke the protocol")),
        Observation::Unsupported(why)
        | Observation::Undeclared(why)
        | Observation::Gap(why)
        | Observation::Broken(why)
        | Observation::Gone(why) => bail!(why),
    }
}

/// Formats each group of codecs with its reading, or with its first difference from the largest group.
fn text(
    case: &Vector,
    readings: &[(Reading, Vec<String>, String)],
    lacking: &[String],
    not_built: &[String],
) -> String {
    let length = case.bytes.as_ref().map_or(0, Vec::len);
    let due = match case.rule.result {
        Expected::Valid => "valid",
        Expected::Acceptable => "a codec may accept or reject them",
        _ => "invalid",
    };
    let mut text =
        format!("{} version {}, {length} bytes: {due} (rule {})\n", case.spec.name, case.version, case.rule.id);
    for (number, (reading, peers, why)) in readings.iter().enumerate() {
        let (one, many) = (peers.len() == 1, peers.join(", "));
        let stands = if one && number > 0 { " stands alone" } else { "" };
        let _ = writeln!(text, "\n{many}{stands}");
        let what = match (reading, &readings[0].0) {
            (Reading::Rejected, _) => format!("reject{} them: {why}", if one { "s" } else { "" }),
            (Reading::Failed(what), _) => what.clone(),
            (Reading::Value(value, left), Reading::Value(usual, due)) if number > 0 => {
                let mut found = Vec::new();
                value_differences(String::new(), usual, value, &mut found);
                match found.first() {
                    Some([path, usual, own]) => format!("first difference: {path} is {own}, not {usual}"),
                    None => format!("says that {left} bytes are left, not {due}"),
                }
            }
            (Reading::Value(value, left), _) => {
                let left = if *left != 0 { format!(", and {left} bytes are left") } else { String::new() };
                format!("read{} {}{left}", if one { "s" } else { "" }, brief(Some(value)))
            }
        };
        let _ = writeln!(text, "  {}", kept(what, SHOWN));
    }
    if !lacking.is_empty() {
        let _ = writeln!(text, "\nskipped:");
        lacking.iter().for_each(|why| _ = writeln!(text, "  {why}"));
    }
    if !not_built.is_empty() {
        let _ = writeln!(text, "\nnot built (`kafka-conform peers build NAME`): {}", not_built.join(", "));
    }
    text
}
