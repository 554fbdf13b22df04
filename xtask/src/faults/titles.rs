//! Holds the title of each caught fault against its evidence.

use anyhow::bail;
use base::rows::{Kind, Outcome, Role};
use codec::{ErrorCode, MessageKind};

/// The words with which a title tells that no response came.
const SILENCE: [&str; 6] = ["does not answer", "closes", "no longer", "stops", "hangs", "crash"];

/// Returns the id of the check. Fails if its finding has a title that the outcome does not bear out.
pub fn held(outcome: &Outcome) -> anyhow::Result<String> {
    for finding in report::findings::among(std::iter::once(outcome)) {
        let title = finding.title();
        if let Some(why) = contradiction(&title, outcome) {
            bail!("{}: the title \"{title}\" {why}", outcome.case);
        }
    }
    Ok(outcome.case.clone())
}

fn contradiction(title: &str, outcome: &Outcome) -> Option<String> {
    let words = Vec::from_iter(title.split(|letter: char| !letter.is_alphanumeric() && letter != '_'));
    if words.windows(4).any(|four| four[1..3] == ["instead", "of"] && four[0] == four[3]) {
        return Some("expects what came".to_owned());
    }
    let (kind, field) = (outcome.symptom().map(|symptom| symptom.kind), outcome.wrong_field());
    let is_broker = outcome.role == Role::Broker;
    let has_no_response = is_broker && matches!(kind, Some(Kind::NoResponse | Kind::ConnectionClosed));
    if has_no_response && !SILENCE.iter().any(|words| title.contains(words)) {
        return Some("tells of a response, and none came".to_owned());
    }
    if title.contains("does not answer") && field.is_some() {
        return Some("denies a response that came".to_owned());
    }
    let error = field.as_ref().and_then(|field| field.error());
    if title.starts_with("The broker accepts") && error.is_some() {
        return Some("tells of a success, and an error came".to_owned());
    }
    let named = error.and_then(|code| ErrorCode(code.try_into().ok()?).name());
    if let Some(name) = named.filter(|name| title.starts_with("The broker refuses a valid") && !title.contains(name)) {
        return Some(format!("lacks the error that came, {name}"));
    }
    let evidence = serde_json::to_string(outcome).ok()?;
    let is_api = |word: &&&str| definitions::bundled().api(word, MessageKind::Request).is_some();
    // Elsewhere in a sentence, the name of an API may be a plain word.
    let mut places = words.windows(2).filter(|pair| ["in", "to", "answers"].contains(&pair[0])).map(|pair| &pair[1]);
    let foreign =
        places.find(|word| is_broker && is_api(word) && !evidence.contains(**word) && !was_sent(word, outcome));
    foreign.map(|api| format!("names {api}, which the check did not send"))
}

fn was_sent(api: &str, outcome: &Outcome) -> bool {
    let key = definitions::bundled().api(api, MessageKind::Request).and_then(|spec| spec.api_key);
    key.is_some_and(|key| outcome.frames.iter().any(|frame| frame.bytes.get(4..6) == Some(&key.0.to_be_bytes())))
}
