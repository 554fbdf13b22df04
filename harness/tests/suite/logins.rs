//! Certificates and logins as users have them.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};

use base::peer::time_limit::Urgency;
use brokers::run::{Access, Options, Pem};
use kafka_conform::tester::fake_broker;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};

use crate::promises::suite;

#[test]
#[ignore = "needs OpenSSL"]
fn old_certificates_connect_and_wrong_ones_do_not() {
    let folder = tempfile::tempdir().unwrap();
    // Without `-extfile`, OpenSSL 3.0 signs version 1. Later releases sign version 3 with only a common name.
    let script = "set -e
        key='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
        for ca in ca other; do openssl req -x509 $key -keyout $ca.key -out $ca.pem -subj /CN=ca; done
        openssl req $key -keyout key.pem -out request -subj /CN=localhost
        sign() { openssl x509 -req -in request -CA ca.pem -CAkey ca.key \"$@\"; }
        sign -out old.pem
        sign -out expired.pem -days -1 || cp other.pem expired.pem
        sign -out common.pem -extfile <(echo basicConstraints=CA:false)
        sign -out named.pem -extfile <(echo subjectAltName=DNS:elsewhere)";
    assert!(Command::new("bash").args(["-c", script]).current_dir(&folder).output().unwrap().status.success());
    let pem = |name: &str| Pem::read(&folder.path().join(format!("{name}.pem"))).unwrap();
    for (served, version, ca, host, connects) in [
        ("old", "-tls1_3", "ca", "localhost", true),
        ("old", "-tls1_2", "ca", "localhost", true),
        ("common", "-tls1_3", "ca", "localhost", true),
        ("old", "-tls1_3", "other", "localhost", false),
        ("old", "-tls1_3", "ca", "elsewhere", false),
        ("common", "-tls1_3", "ca", "127.0.0.1", false),
        ("named", "-tls1_3", "ca", "localhost", false),
        ("expired", "-tls1_3", "ca", "localhost", false),
    ] {
        let options = format!(
            "s_server -accept 127.0.0.1:0 -naccept 1 -cert {served}.pem -key key.pem {version} -Verify 1 -CAfile ca.pem"
        );
        let mut server = Command::new("openssl");
        let server = server.args(options.split(' ')).current_dir(&folder).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut server = server.stderr(Stdio::null()).spawn().unwrap();
        let mut lines = BufReader::new(server.stdout.take().unwrap()).lines().map_while(Result::ok);
        let address: Option<SocketAddr> = lines.find_map(|line| line.strip_prefix("ACCEPT ")?.parse().ok());
        let options =
            Options { tls: true, ca: Some(pem(ca)), identity: Some((pem("old"), pem("key"))), ..Options::default() };
        let access = Access::new(options, host).unwrap();
        let connected = address.map(|address| access.connect(definitions::bundled(), address, Urgency::Case));
        server.kill().and_then(|()| server.wait()).unwrap();
        let error = connected.as_ref().and_then(|connected| connected.as_ref().err()).map(ToString::to_string);
        assert_eq!(matches!(connected, Some(Ok(_))), connects, "{served} {version} {ca} {host}: {error:?}");
        assert!(!error.unwrap_or_default().contains(['(', '{']));
    }
}

/// The address of a listener that requires a login, with the password or token `a-password`.
pub fn guarded_broker() -> String {
    fake_broker::start(0, None).unwrap().1.sasl.unwrap().0.to_string()
}

#[test]
fn a_token_comes_from_an_oidc_provider() {
    let provider = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("sasl.oauthbearer.token.endpoint.url=http://{}/token", provider.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut client in provider.incoming().flatten() {
            let mut request = Vec::new();
            while !request.ends_with(b"grant_type=client_credentials&scope=a+b") {
                let mut byte = [0];
                client.read_exact(&mut byte).unwrap();
                request.extend(byte);
            }
            // "id:secret" in base64.
            let body = match String::from_utf8_lossy(&request).contains("authorization: Basic aWQ6c2VjcmV0\r\n") {
                true => r#"{"access_token":"a-password","expires_in":0}"#,
                false => r#"{"error":"invalid_client"}"#,
            };
            write!(client, "HTTP/1.0 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len()).unwrap();
        }
    });
    let (folder, address) = (tempfile::tempdir().unwrap(), guarded_broker());
    let java = "sasl.jaas.config=a.Module required clientId='id' clientSecret='secret' scope='a b';";
    let c = "sasl.oauthbearer.client.id=id\nsasl.oauthbearer.client.secret=secret\nsasl.oauthbearer.scope=a b";
    for (rest, exit, says) in [(java, 0, ""), (c, 0, ""), (&c.replace("=secret", "=wrong"), 2, "invalid_client")] {
        let text = format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n{url}\n{rest}");
        std::fs::write(folder.path().join("file"), text).unwrap();
        let (code, _, said) =
            suite(folder.path(), &["certify", "broker", &address, "--config", "file", "--case", "*/v0/answered"]);
        assert!(code == Some(exit) && said.contains(says) && !said.contains("no effect"), "{said}");
    }
}

/// Starts an OIDC provider whose certificate is `provider.crt` in `folder`. Returns its URL, and the form of each
/// request with the credentials "id:secret".
fn provider_with_tls(folder: &Path) -> (String, Receiver<String>) {
    let options = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout provider.key -out provider.crt \
                   -subj /CN=provider -addext subjectAltName=IP:127.0.0.1";
    assert!(Command::new("openssl").args(options.split(' ')).current_dir(folder).output().unwrap().status.success());
    let chain = vec![CertificateDer::from_pem_file(folder.join("provider.crt")).unwrap()];
    let key = PrivateKeyDer::from_pem_file(folder.join("provider.key")).unwrap();
    #[allow(deprecated, reason = "the suite has only ring")]
    let config = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let config = config.with_safe_default_protocol_versions().unwrap();
    let config = Arc::new(config.with_no_client_auth().with_single_cert(chain, key).unwrap());
    let (listener, (sender, forms)) = (TcpListener::bind("127.0.0.1:0").unwrap(), channel());
    let url = format!("https://{}/token", listener.local_addr().unwrap());
    let serve = move |stream| {
        let mut client = BufReader::new(StreamOwned::new(ServerConnection::new(config.clone()).ok()?, stream));
        let head = Vec::from_iter((&mut client).lines().map_while(Result::ok).take_while(|line| !line.is_empty()));
        head.iter().find(|line| *line == "authorization: Basic aWQ6c2VjcmV0")?;
        let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok())?;
        sender.send(std::io::read_to_string((&mut client).take(length)).ok()?).ok()?;
        let body = r#"{"access_token":"a-password"}"#;
        write!(client.get_mut(), "HTTP/1.0 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len()).ok()?;
        client.get_mut().flush().ok()
    };
    std::thread::spawn(move || listener.incoming().flatten().filter_map(serve).count());
    (url, forms)
}

/// Each file has the layout of a published one, with values of our own, and trusts the provider of this test.
#[test]
#[ignore = "needs OpenSSL"]
fn files_of_vendors_and_programs_get_their_token() {
    let (folder, address) = (tempfile::tempdir().unwrap(), guarded_broker());
    let (url, forms) = provider_with_tls(folder.path());
    let certify = |text: &str| {
        let text = format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n{text}");
        std::fs::write(folder.path().join("file"), text).unwrap();
        let case = "broker/api-versions/v0/answered";
        suite(folder.path(), &["certify", "broker", &address, "--config", "file", "--case", case])
    };
    let endpoint = format!("sasl.oauthbearer.token.endpoint.url={url}\n");
    let jaas = |options: &str| format!("sasl.jaas.config= \\\n  a.OAuthBearerLoginModule required \\\n {options} ;\n");
    let trust = r#"ssl.truststore.location="provider.crt" ssl.truststore.type="PEM""#;
    let java = |more: &str| jaas(&format!("clientId='id' \\\n\tclientSecret='secret' {trust} \\\n {more}")) + &endpoint;
    let strimzi = |more: &str| {
        let client = r#"oauth.client.id="id" oauth.client.secret="secret""#;
        jaas(&format!(r#"{client} {} oauth.token.endpoint.uri="{url}" {more}"#, trust.replace("ssl.", "oauth.ssl.")))
    };
    let kcat = endpoint.clone()
        + "sasl.oauthbearer.method=oidc\nsasl.oauthbearer.client.id=id\nsasl.oauthbearer.client.secret=secret\n";
    let authority = std::fs::read_to_string(folder.path().join("provider.crt")).unwrap().replace('\n', " ");
    for (source, text, rest) in [
        ("Confluent Cloud", java("scope='a' extension_logicalCluster='c' extension_identityPoolId='p'"), "&scope=a"),
        ("Conduktor, with two URLs", java(r#"oauth.token.endpoint.uri="file:none""#), ""),
        ("Strimzi, with a truststore", strimzi(""), ""),
        ("Strimzi, with an audience", strimzi(r#"oauth.scope="a" oauth.audience="b/c""#), "&scope=a&audience=b%2Fc"),
        ("kcat", format!("{kcat}https.ca.location=provider.crt"), ""),
        ("librdkafka, with the authority in the file", format!("{kcat}https.ca.pem={authority}"), ""),
    ] {
        let (code, _, said) = certify(&text);
        assert!(code == Some(0) && !said.contains("no effect"), "{source}: {said}");
        assert_eq!(forms.try_iter().last(), Some(format!("grant_type=client_credentials{rest}")), "{source}");
    }
    let (code, _, said) = certify(&kcat.replace("/token", "/token?secret=<hunter2>"));
    assert!(code == Some(2) && said.contains("no URL") && !said.contains("hunter2"), "{said}");
    let (code, _, said) = certify(&kcat);
    assert!(code == Some(2) && said.contains("certificate") && forms.try_recv().is_err(), "{said}");
}

#[test]
fn interop_logs_in_for_its_clients() {
    let (folder, address) = (tempfile::tempdir().unwrap(), guarded_broker());
    let manifest = "name = \"mine\"\nrole = [\"client\"]\nlanguage = \"rust\"\nversions = [\"1\"]\n";
    let run = format!("run = [{:?}, \"fake\", \"client\"]\n", crate::binary());
    std::fs::write(folder.path().join("adapter.toml"), manifest.to_owned() + &run).unwrap();
    std::fs::write(folder.path().join("password"), "a-password").unwrap();
    let login = "--sasl plain --user conform --password-file password";
    let interop =
        format!("interop --adapters . --client mine --broker {address} --allow-writes --scenario *-gzip {login}");
    let (code, text, said) = suite(folder.path(), &interop.split(' ').collect::<Vec<_>>());
    assert_eq!(code, Some(0), "{text}{said}");
    let rows = std::fs::read_to_string(folder.path().join(Path::new("conform-report/interop/interop.jsonl"))).unwrap();
    assert!(rows.lines().last().is_some_and(|row| row.contains("mine@1") && row.contains("works")), "{rows}");
}
