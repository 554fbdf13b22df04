//! A baseline guards a profile that its peer does not meet yet.

use kafka_conform::tester::fake_broker;
use serde_json::json;

use crate::binary;
use crate::profiles::{run, verify_file};

const GROUPS: &str =
    "groups --case broker/{join-group/v9/static-member-comes-back,leave-group/v5/static-member-by-its-instance-id}";

fn broker(fault: &str) -> String {
    let fault = fake_broker::FAULTS.iter().find(|one| one.name == fault);
    fake_broker::play(0, Some(fault.unwrap()), serde_json::from_value(json!({})).unwrap()).unwrap().0.to_string()
}

#[test]
fn the_baseline_can_decide_the_exit_code_of_a_profile_in_each_role() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let of_broker = |fault| format!("{} --allow-writes --name acme --broker-version 1", broker(fault));
    let fake = |role, fault| format!("-- {} fake {role} --fault {fault}", binary());
    for (role, profile, faulty, worse) in [
        ("broker", GROUPS, of_broker("static-member-is-new"), of_broker("no-static-member-leaves")),
        (
            "codec",
            "core --case codec/metadata-response/v13/*",
            fake("codec", "null-text-empty"),
            fake("codec", "unknown-tags-refused"),
        ),
        (
            "client",
            "admin --case client/create-topics/*/each-error",
            fake("client", "one-error-code"),
            fake("client", "hides-errors"),
        ),
    ] {
        let certify =
            |options: &str, peer: &str| run(folder, &format!("certify {role} --profile {profile} {options} {peer}"));
        let read = |name: &str| std::fs::read_to_string(folder.join(name)).unwrap();
        assert_eq!(certify("--out old", &faulty).0, 1, "{role}");
        let guard = "--baseline old --exit-by-baseline --out new";
        let (code, said) = certify(&format!("{guard} --bundle b.zip"), &faulty);
        assert!(code == 0 && said.contains("not conformant") && said.contains("no failure is new"), "{said}");
        assert_eq!(read("new/badge.json"), read("old/badge.json"));
        assert!(read("new/certificate.json").contains("not-conformant") && !read("new/junit.xml").contains("<failure"));
        assert_eq!(verify_file(folder.join("b.zip"), "").0, 1, "{role}: a baseline meets no profile");
        let (code, said) = certify(guard, &worse);
        assert!(code == 1 && read("new/junit.xml").contains("<failure"), "{said}");
    }
}

#[test]
fn a_guarded_run_that_skips_what_the_baseline_passes_is_incomplete() {
    let folder = tempfile::tempdir().unwrap();
    let certify = format!("certify broker {} --profile groups", broker("static-member-is-new"));
    let exit = |options: &str| run(folder.path(), &format!("{certify} {options}"));
    assert_eq!(exit("--allow-writes --out old").0, 1);
    let (code, said) = exit("--baseline old --exit-by-baseline");
    assert!(code == 3 && said.contains("that the baseline passes did not run"), "{said}");
    assert_eq!(exit("--exit-by-baseline").0, 2);
}
