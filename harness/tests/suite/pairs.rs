//! What a broker's report says about clients, and what a client meets on a server that imitates that broker.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use kafka_conform::tester::fake_broker;
use serde_json::{Value as Json, json};

use crate::binary;
use crate::profiles::run;

/// Its checks meet each thing that [`vendor`] has.
const CASES: &str = "broker/{fetch/v12/past-the-end,join-group/v5/session-timeout-*,metadata/v[19]/brokers-are-listed}";

fn vendor() -> String {
    let script = json!({
        "caps": { "Metadata": "1-9", "EndTxn": "none" },
        "limits": { "message.max.bytes": 300_000 },
        "deviations": [{ "field": "Fetch.Responses.Partitions.Records", "error": 1, "class": "null" }],
    });
    fake_broker::play(0, None, serde_json::from_value(script).unwrap()).unwrap().0.to_string()
}

/// Returns what `matrix.json` says about the broker.
fn certify(folder: &Path, address: &str, out: &str) -> Json {
    let line =
        format!("certify broker {address} --allow-writes --name {out} --broker-version 1 --case {CASES} --out {out}");
    let (code, said) = run(folder, &line);
    assert_eq!(code, 1, "{said}");
    let matrix: Json = serde_json::from_slice(&std::fs::read(folder.join(out).join("matrix.json")).unwrap()).unwrap();
    matrix["peers"][0].clone()
}

#[test]
fn a_report_says_which_clients_suffer_and_is_enough_to_imitate_its_broker() {
    let folder = tempfile::tempdir().unwrap();
    let real = certify(folder.path(), &vendor(), "acme");
    let offers = &real["offers"];
    assert_eq!(json!([offers["versions"]["Metadata"], offers["limits"]["message.max.bytes"]]), json!(["1-9", 300_000]));
    let why = |client: &str| {
        real["clients"].as_array().unwrap().iter().find(|one| one["client"] == client).unwrap()["why"].clone()
    };
    assert_eq!(why("rust-rdkafka@0.39.0"), "stalls when Records in Fetch is null beside OFFSET_OUT_OF_RANGE");
    assert_eq!(why("kafka-admin-client@4.4.0"), "cannot write: Metadata ends at v9, and Produce ends at v13");
    assert_eq!(why("kadm@1.20.0"), "has no known obstacle, but the run lacks checks of core");
    let page = std::fs::read_to_string(folder.path().join("acme/index.html")).unwrap();
    assert!(page.contains("Which clients work on it") && page.contains("cannot write: Metadata ends at v9"));

    let mut imitation = Command::new(binary());
    imitation.args(["broker", "--like", "acme"]).current_dir(&folder).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut imitation = imitation.spawn().unwrap();
    let address = BufReader::new(imitation.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    let imitated = std::panic::catch_unwind(|| certify(folder.path(), &address, "twin"));
    imitation.kill().unwrap();
    let said = String::from_utf8(imitation.wait_with_output().unwrap().stderr).unwrap();
    assert!(
        said.contains("imitating acme@1: its versions, 1 limit and 1 deviation") && said.contains("cannot imitate"),
        "{said}"
    );
    let imitated = imitated.unwrap();
    for key in ["offers", "unlike_kafka", "clients"] {
        assert_eq!(imitated[key], real[key], "{key}");
    }

    let cases = "client/{produce/v13/session-producer,end-txn/v4/session-commit}";
    let client = format!("-- {} fake client --fault has-sessions", binary());
    let (code, said) = run(folder.path(), &format!("certify client --like acme --case {cases} --out client {client}"));
    let rows = std::fs::read_to_string(folder.path().join("client/results.jsonl")).expect(&said);
    assert!(code != 2 && rows.contains("the imitated broker lacks EndTxn") && rows.contains("--like REPORT"), "{rows}");
    for (line, words) in [
        ("broker --like client".to_owned(), "it has no broker"),
        ("broker --like nowhere".to_owned(), "nowhere"),
        (format!("certify client --like acme --profile core {client}"), "cannot be used with"),
        (format!("fuzz client --like acme --only responses {client}"), "applies to sessions"),
    ] {
        let (code, said) = run(folder.path(), &line);
        assert!(code == 2 && said.contains(words), "{line}: {said}");
    }

    let tried = ["write-records", "write-idempotently", "read-records", "go-on-in-a-group"]
        .map(|id| json!({ "id": id, "came": "works", "elapsed_ms": 0 }));
    let pair = json!({ "client": "kadm@1.20.0", "broker": "twin@1", "scenarios": tried, "remarks": [] });
    std::fs::write(folder.path().join("interop.jsonl"), pair.to_string()).unwrap();
    let (code, said) = run(folder.path(), "report merge acme twin --interop interop.jsonl --out both");
    let page = std::fs::read_to_string(folder.path().join("both/index.html")).expect(&said);
    assert!(code == 0 && page.contains("predicted: cannot write"), "{said}");
    assert_eq!(page.matches("\"works in interop\" data-tried").count(), 1);
}
