//! Lists the messages of odradek-protocol.

#[path = "../rust/source.rs"]
mod source;

fn main() {
    let mut source = source::Source::of("odradek-protocol");
    let types = std::cell::RefCell::new(String::new());
    source.modules("messages", |module, name| {
        *types.borrow_mut() += &format!("{module}::{name} ");
        let header = match name {
            "RequestHeader" | "ResponseHeader" | "ConsumerProtocolSubscription" | "ConsumerProtocolAssignment" => {
                "None".to_owned()
            }
            _ if name.ends_with("Request") => format!("Some(crate::header::<{module}::{name}, true>)"),
            _ => format!("Some(crate::header::<{module}::{name}, false>)"),
        };
        let versions = format!("{module}::{name}::MIN_VERSION..={module}::{name}::MAX_VERSION");
        format!("MessageType {{ header: {header}, ..MessageType::of::<{module}::{name}>({name:?}, {versions}) }}")
    });
    source.write(&format!("crate::codecs! {{ {} }}\n", types.borrow()));
}
