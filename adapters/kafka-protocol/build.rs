//! Lists the messages of kafka-protocol.

#[path = "../rust/source.rs"]
mod source;

fn main() {
    let mut source = source::Source::of("kafka-protocol");
    source.modules("messages", |module, name| {
        let kind = format!("MessageType::of::<{module}::{name}>({name:?}, crate::versions::<{module}::{name}>())");
        match name {
            "RequestHeader" => format!("MessageType {{ read: crate::read_request_header, ..{kind} }}"),
            "ResponseHeader" | "ConsumerProtocolSubscription" | "ConsumerProtocolAssignment" => kind,
            _ => format!("MessageType {{ header: Some(<{module}::{name} as kafka_protocol::protocol::HeaderVersion>::header_version), ..{kind} }}"),
        }
    });
    // The crate's newtypes, such as `BrokerId`.
    let text = std::fs::read_to_string(source.folder.join("src/messages.rs")).expect("the source can be read");
    let names =
        text.lines().filter_map(|line| line.strip_prefix("pub struct ")?.split_once("(pub ")).map(|(name, _)| name);
    source.write(&format!("crate::newtypes! {{ {} }}\n", names.collect::<Vec<_>>().join(" ")));
}
