//! The private reports that SECURITY.md demands: one draft for each product, from the known deviations of its manifests.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use base::case::severe;
use base::pattern::Globs;
use base::peer::{Known, Manifest};
use base::rows::Class;
use kafka_conform::catalogue::Listed;
use report::render::issues::proof_line;
use report::render::markdown::code;
use report::words::{class_meaning, markdown_text as escaped};
use serde::Serialize;
use show::text::{counted, visible};

/// The most checks that a draft names for a fault that only its cases make severe.
const EXAMPLES: usize = 5;

/// The severe faults of one product that nobody has reported.
#[derive(Debug, Serialize)]
pub struct Draft {
    product: String,
    repository: Option<String>,
    private_channel: Option<String>,
    faults: Vec<Fault>,
}

#[derive(Debug, Serialize)]
struct Fault {
    why: String,
    /// The newest version that has it, as `name@version`.
    peer: String,
    classes: Vec<Class>,
    /// Ids or globs.
    cases: Vec<String>,
    /// How to show it without the suite, in Markdown.
    proof: Option<String>,
    /// Whether only its cases make it severe.
    may_be_harmless: bool,
}

/// The drafts for these manifests, by the name of the product. `cases` has those that the entries may match.
pub fn of(manifests: &[&Manifest], cases: &[Listed]) -> Vec<Draft> {
    let about_trust = Vec::from_iter(cases.iter().map(|case| case.id.as_str()).filter(|id| severe::lists(id)));
    let mut drafts = BTreeMap::<String, Draft>::new();
    for manifest in manifests {
        // The library's draft has a fault that a wrapper shares.
        for entry in manifest.known.iter().filter(|entry| entry.reported == "never" && !entry.is_of_library()) {
            let Some(version) = manifest.versions.iter().rfind(|version| entry.is_for(version)) else { continue };
            let Some(cases) = severe_cases(entry, &about_trust) else { continue };
            let product = manifest.title.as_ref().or(manifest.cluster_of.as_ref()).unwrap_or(&manifest.name);
            let draft = drafts.entry(product.to_lowercase()).or_insert_with(|| Draft {
                product: product.clone(),
                repository: manifest.repository.clone(),
                private_channel: manifest.private_channel.clone(),
                faults: Vec::new(),
            });
            // The symptoms of an entry, and its copy in a cluster, are one fault.
            let at = draft.faults.iter().position(|fault| fault.why == entry.why).unwrap_or_else(|| {
                let peer = format!("{}@{version}", manifest.name);
                let proof = entry.proof.as_ref().map(|proof| proof_line(proof, manifest.built_as(), version));
                let (why, classes, cases) = (entry.why.clone(), Vec::new(), Vec::new());
                draft.faults.push(Fault { why, peer, classes, cases, proof, may_be_harmless: true });
                draft.faults.len() - 1
            });
            draft.faults[at].may_be_harmless &= !entry.is_severe();
            add_new(&mut draft.faults[at].classes, [entry.class]);
            add_new(&mut draft.faults[at].cases, cases);
        }
    }
    drafts.values_mut().for_each(|draft| draft.faults.sort_by_key(|fault| fault.may_be_harmless));
    drafts.into_values().collect()
}

/// The cases in which an entry is severe, or `None` if it is not severe.
fn severe_cases(entry: &Known, about_trust: &[&str]) -> Option<Vec<String>> {
    if entry.is_severe() {
        return Some(entry.cases.clone());
    }
    // A closed connection lets nobody in.
    let globs = Globs::new(&entry.cases).ok().filter(|_| entry.class != Class::Closed && !entry.cases.is_empty())?;
    let cases = about_trust.iter().filter(|id| globs.matches(id)).take(EXAMPLES).map(|id| (*id).to_owned());
    Some(Vec::from_iter(cases)).filter(|cases| !cases.is_empty())
}

fn add_new<T: PartialEq>(all: &mut Vec<T>, more: impl IntoIterator<Item = T>) {
    for one in more {
        if !all.contains(&one) {
            all.push(one);
        }
    }
}

impl Draft {
    /// The number of its faults.
    pub fn count(&self) -> usize {
        self.faults.len()
    }

    /// The report in Markdown, after a line that says where to send it.
    pub fn render(&self) -> String {
        let home =
            self.repository.as_ref().map_or_else(|| "its repository".to_owned(), |address| format!("<{address}>"));
        let to = self.private_channel.clone().unwrap_or_else(|| {
            format!("we found no private channel. Use \"Report a vulnerability\" at {home}, or else ask there for one, without details")
        });
        let product = escaped(&self.product);
        let mut text = format!(
            "# {product}: {}\n\nSend to: {to}\n\n\
             kafka-conform, a conformance suite for the Kafka protocol, found these faults. Each may be a vulnerability.\n\
             Run the commands in a checkout of the suite. For a check that fails, `kafka-conform certify ROLE PEER --case CHECK` prints the\n\
             bytes and what the protocol requires.\n\n",
            counted(self.count(), "severe fault")
        );
        for fault in &self.faults {
            _ = writeln!(text, "## {}\n", escaped(&fault.why));
            let mut line = |name: &str, value: &str| _ = writeln!(text, "- {name}: {value}");
            line("Peer", &code(&fault.peer));
            fault.classes.iter().for_each(|class| line("Impact", class_meaning(*class)));
            if !fault.cases.is_empty() {
                let cases = fault.cases.iter().flat_map(|case| ["--case", case]);
                let command = ["kafka-conform", "matrix", "--peer", &fault.peer].into_iter().chain(cases);
                line("Repeat", &code(&base::shell::join(command)));
            }
            fault.proof.iter().for_each(|proof| line("Without this suite", proof));
            if fault.may_be_harmless {
                line(
                    "Before you send it",
                    "a case about logins, rights or secrets may show this. Leave it out if it does no harm",
                );
            }
            text += "\n";
        }
        visible(&text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest(name: &str, entries: &[(&str, &str)]) -> Manifest {
        let head = format!(
            "name = '{name}'\ntitle = 'Some'\nlanguage = 'c'\nversions = ['1', '2']\nrun = []\nprivate_channel = 'a@example.org'\n"
        );
        let entry = |(why, keys): &(&str, &str)| format!("[[known]]\nwhy = '{why}'\nversion = '1'\n{keys}\n");
        toml::from_str(&(head + &String::from_iter(entries.iter().map(entry)))).unwrap()
    }

    #[test]
    fn a_product_gets_one_draft_with_each_severe_fault_that_is_not_reported() {
        let codec = manifest(
            "some",
            &[
                (
                    "Ends",
                    "reported = 'never'\nsymptoms = [{ class = 'crash', cases = ['a'] }, { class = 'hang', cases = ['b'] }]",
                ),
                ("Told", "reported = 2027-01-01\nclass = 'crash'"),
                ("Harmless", "reported = 'never'\nclass = 'lossy'"),
                ("Ends too (a bug of library).", "reported = 'never'\nclass = 'crash'"),
            ],
        );
        let client = manifest("some-client", &[("Trusts", "reported = 'never'\nclass = 'lossy'\nsevere = true")]);
        let [draft] = &of(&[&codec, &client], &[])[..] else { panic!() };
        assert_eq!(Vec::from_iter(draft.faults.iter().map(|fault| &*fault.why)), ["Ends", "Trusts"]);
        let text = draft.render();
        assert!(text.starts_with("# Some: 2 severe faults\n\nSend to: a@example.org\n"), "{text}");
        assert!(text.contains("`kafka-conform matrix --peer some@1 --case a --case b`"), "{text}");
    }

    #[test]
    fn each_bundled_product_with_a_severe_fault_says_where_to_report_it() {
        let all = base::peer::manifests(&[]).unwrap();
        for draft in of(&Vec::from_iter(all.iter().map(|one| &**one)), &[]) {
            assert!(draft.repository.is_some(), "the manifests of {} need `repository`", draft.product);
        }
    }

    #[test]
    fn a_deviation_in_a_case_about_logins_is_severe_unless_it_closes_the_connection() {
        let cases = "reported = 'never'\ncases = ['broker/sasl-authenticate/*/*']";
        let known = manifest(
            "some",
            &[("In", &format!("{cases}\nclass = 'lossy'")), ("Out", &format!("{cases}\nclass = 'closed'"))],
        )
        .known;
        let id = "broker/sasl-authenticate/v1/wrong-password";
        assert_eq!([&known[0], &known[1]].map(|entry| severe_cases(entry, &[id])), [Some(vec![id.to_owned()]), None]);
    }
}
