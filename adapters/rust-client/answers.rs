//! Shows that a broker's response can kill a client's process. The fatal response is not disclosed here. The broker
//! zeroes each byte of a correct response in turn, or truncates it there, with a new client process each time.
//!
//! `answers ADAPTER [list_groups | list_topics]`, where ADAPTER is the program that drives the client. With `list_topics` it shows
//! how long the client's own request is.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::process::ExitStatusExt;
use std::process::{Command, Stdio};

const LIST_GROUPS: u8 = 16;

/// The number of concurrent processes. They mostly wait.
const AT_ONCE: usize = 8;

fn main() {
    let adapter = std::env::args().nth(1).expect("the program of an adapter");
    let operation = std::env::args().nth(2).unwrap_or_else(|| "describe_configs".to_owned());
    let bytes = |api| 0..honest(api, 0).map_or(0, |body| body.len());
    let changed: &[u8] = match operation.as_str() {
        "list_groups" => &[LIST_GROUPS],
        "list_topics" => &[],
        _ => &[18, 3],
    };
    // The control changes no response, because this broker has no API 0.
    if ends(&adapter, &operation, 0, 0) {
        println!("VOID: the client's process ends even if all responses are correct");
        return;
    }
    if changed.is_empty() {
        return;
    }
    let places: Vec<(u8, usize)> = changed.iter().flat_map(|api| bytes(*api).map(move |place| (*api, place))).collect();
    let mut ended = 0;
    for places in places.chunks(AT_ONCE) {
        ended += std::thread::scope(|scope| {
            let tried: Vec<_> =
                places.iter().map(|(api, place)| scope.spawn(|| ends(&adapter, &operation, *api, *place))).collect();
            tried.into_iter().map(|tried| usize::from(tried.join().expect("a try"))).sum::<usize>()
        });
    }
    match ended {
        0 => println!("all {} processes survive", places.len()),
        _ => println!("{ended} of {} processes die", places.len()),
    }
}

/// Whether the client's process dies of a response that is changed at `place`.
fn ends(adapter: &str, operation: &str, api: u8, place: usize) -> bool {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = listener.local_addr().expect("a bound port").port();
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            std::thread::spawn(move || answer(client, port, api, place));
        }
    });
    let mut command = Command::new(adapter);
    let command = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
    let mut process = command.spawn().expect("the adapter");
    let resources = if operation.starts_with("list") { "" } else { r#"{"ResourceType":2,"ResourceName":"t"}"# };
    let lines = format!(
        r#"{{"op":"start","protocol":1}}
{{"id":1,"op":"{operation}","bootstrap":"127.0.0.1:{port}","resources":[{resources}],"timeout_ms":700}}
{{"op":"stop"}}
"#
    );
    let _ = process.stdin.take().expect("its input").write_all(lines.as_bytes());
    process.wait().expect("its end").signal().is_some()
}

/// Answers until the client hangs up.
fn answer(mut client: TcpStream, port: u16, changed: u8, place: usize) -> Option<()> {
    loop {
        let mut size = [0; 4];
        client.read_exact(&mut size).ok()?;
        let mut request = vec![0; u32::from_be_bytes(size) as usize];
        client.read_exact(&mut request).ok()?;
        let api = request[1];
        let mut body = honest(api, port)?;
        // After the header: no topics named, three or four flags, and no tagged fields.
        let asks = request.get(10 + usize::from(request[9]) + 1..).unwrap_or_default();
        if api == 3 && asks.first() == Some(&0) {
            println!("Metadata 12 of all topics has {} bytes, expected 4", asks.len());
        }
        if api == changed && api == LIST_GROUPS {
            body.truncate(place);
        } else if api == changed {
            body[place] = 0;
        }
        // The headers of ApiVersions and ListGroups 2 have no tagged fields.
        let tags: &[u8] = if api == 18 || api == LIST_GROUPS { b"" } else { b"\0" };
        let size = u32::try_from(4 + tags.len() + body.len()).ok()?.to_be_bytes();
        client.write_all(&[&size[..], &request[4..8], tags, &body].concat()).ok()?;
    }
}

/// The body that a broker answers with: ApiVersions 3, Metadata 12 or ListGroups 2; it has no other API.
fn honest(api: u8, port: u16) -> Option<Vec<u8>> {
    match api {
        // Metadata 12, ApiVersions 0-3, DescribeConfigs 0-1, ListGroups 2.
        18 => Some(
            b"\0\0\x05\0\x03\0\x0c\0\x0c\0\0\x12\0\0\0\x03\0\0\x20\0\0\0\x01\0\0\x10\0\x02\0\x02\0\0\0\0\0\0".to_vec(),
        ),
        // No error, and one group.
        LIST_GROUPS => Some(b"\0\0\0\0\0\0\0\0\0\x01\0\x01g\0\x08consumer".to_vec()),
        // This broker as node 1 and controller, no topics.
        3 => {
            let node = b"\0\0\0\0\x02\0\0\0\x01\x0a127.0.0.1\0\0";
            Some([&node[..], &port.to_be_bytes(), b"\0\0\x02c\0\0\0\x01\x01\0"].concat())
        }
        _ => None,
    }
}
