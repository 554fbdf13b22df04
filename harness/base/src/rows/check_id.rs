//! The parts of the id of a check.

use std::fmt;

use codec::ApiVersion;

use super::Role;

/// An id such as `broker/fetch/v4/at-the-end`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckId<'i> {
    pub role: Role,
    /// The API or the message, in lower case with hyphens.
    pub subject: &'i str,
    pub version: ApiVersion,
    /// The name of the case, which is unique within its subject.
    pub name: &'i str,
}

impl<'i> CheckId<'i> {
    pub fn parse(id: &'i str) -> Option<CheckId<'i>> {
        let (role, rest) = id.split_once('/')?;
        let (subject, rest) = rest.split_once('/')?;
        let (version, name) = rest.split_once('/')?;
        Some(CheckId {
            role: [Role::Codec, Role::Broker, Role::Client, Role::App]
                .into_iter()
                .find(|known| known.name() == role)?,
            subject,
            version: ApiVersion(version.strip_prefix('v')?.parse().ok()?),
            name,
        })
    }

    /// `broker/fetch/at-the-end`: the key of its case in the ledger.
    pub fn key(&self) -> String {
        format!("{}/{}/{}", self.role.name(), self.subject, self.name)
    }

    /// `fetch/at-the-end`: its case as the lists of one role write it.
    pub fn case(&self) -> String {
        format!("{}/{}", self.subject, self.name)
    }
}

impl fmt::Display for CheckId<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/v{}/{}", self.role.name(), self.subject, self.version, self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_has_a_role_a_subject_a_version_and_a_name() {
        let text = "broker/fetch/v4/at-the-end";
        let id = CheckId::parse(text).unwrap();
        assert_eq!([id.to_string(), id.key(), id.case()], [text, "broker/fetch/at-the-end", "fetch/at-the-end"]);
        for wrong in ["broker/fetch/at-the-end", "broker/fetch/*/at-the-end", "rule/fetch/v4/a", ""] {
            assert_eq!(CheckId::parse(wrong), None, "{wrong}");
        }
    }
}
