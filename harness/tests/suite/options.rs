//! No option is ignored without a word.

use kafka_conform::tester::fake_broker;

use crate::binary;
use crate::profiles::run;

const CODEC_CASE: &str = "--case codec/heartbeat-response/v0/smallest";

#[test]
fn a_baseline_about_another_peer_is_compared_or_stops_the_run() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), fake_broker::start(0, None).unwrap().0);
    for (command, name) in [
        (format!("certify codec OPTION {CODEC_CASE} -- {} fake codec", binary()), "fake-"),
        (format!("certify client OPTION --case client/describe-configs/v1/topic -- {} fake client", binary()), "fake-"),
        (format!("certify broker {broker} OPTION --name mine --case broker/api-versions/v0/answered"), "mine"),
        (format!("matrix OPTION --peer reference {CODEC_CASE}"), "reference"),
    ] {
        assert_eq!(run(folder.path(), &command.replace("OPTION", "--out before")).0, 0, "{command}");
        let rows = std::fs::read_to_string(folder.path().join("before/results.jsonl")).unwrap();
        let with_baseline = |rows: String| {
            std::fs::write(folder.path().join("rows"), rows).unwrap();
            run(folder.path(), &command.replace("OPTION", "--baseline rows"))
        };
        let is_matrix = command.starts_with("matrix");
        let (code, said) = with_baseline(rows.replace("\"peer\":\"", "\"peer\":\"old-"));
        assert!(
            code == if is_matrix { 2 } else { 0 }
                && said.contains(&format!("about old-{name}"))
                && said.contains(&format!("judges {name}")),
            "{said}"
        );
        assert!(!said.contains("has none of"), "{said}");
        let other_role = if name == "mine" { ("\"broker\"", "\"codec\"") } else { ("\"codec\"", "\"broker\"") };
        let (code, said) = with_baseline(rows.replace("\"client\"", "\"broker\"").replace(other_role.0, other_role.1));
        assert!(code == 2 && said.contains("give a baseline of the same peer"), "{said}");
        let (code, said) = with_baseline(rows.replace("\"case\":\"", "\"case\":\"other-"));
        assert!(code == 0 && said.contains("--baseline has none of this run's checks"), "{said}");
    }
}

#[test]
fn an_option_without_effect_gets_a_warning() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), fake_broker::start(0, None).unwrap().0);
    let matrix = &*format!("matrix --peer reference {CODEC_CASE}");
    for (command, option) in [
        (matrix, "--all"),
        (matrix, "--skip codec/typo/*"),
        (matrix, "--case codec/typo/*"),
        (matrix, "--peer typo*"),
        (matrix, "--require kfake"),
        (&format!("certify broker {broker} --case broker/api-versions/v0/answered"), "--max-topics 3"),
        ("stress nobody", "--tls"),
        ("stress nobody", "--name mine"),
        ("fuzz broker nobody", "--pid 1"),
        ("diff-brokers nobody nobody", "--prefix mine"),
        ("verify none.zip", "--seed 2"),
        ("fake broker --list", "--listen 9"),
    ] {
        let warning = format!("warning: {} ", option.split(' ').next().unwrap());
        assert!(!run(folder.path(), command).1.contains("has no effect"), "{command}");
        let (_, said) = run(folder.path(), &format!("{command} {option}"));
        assert!(said.contains(&warning) && said.contains("has no effect"), "{command} {option}: {said}");
    }
}
