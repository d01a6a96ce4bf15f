//! Files that OpenSSL and Java's `keytool` write.

use std::path::Path;
use std::process::Command;

use millrace_http::{Identity, Tls};

use super::*;

fn run(folder: &Path, command: &str) {
    let mut words = command.split(' ');
    let output = Command::new(words.next().unwrap()).args(words).current_dir(folder).output().unwrap();
    assert!(output.status.success(), "{command}: {output:?}");
}

#[test]
fn every_format_gives_the_same_certificate_and_key_and_survives_damage() {
    let folder = tempfile::tempdir().unwrap();
    let keytool = "keytool -J-XX:TieredStopAtLevel=1 -noprompt";
    let new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
    for command in [
        &format!("{new} -keyout ca.key -out ca.pem -subj /CN=authority"),
        &format!("{new} -keyout key.pem -out own.pem -subj /CN=client -CA ca.pem -CAkey ca.key"),
        "openssl pkcs12 -export -inkey key.pem -in own.pem -certfile ca.pem -out openssl.p12 -passout pass:sesame",
        "openssl pkcs12 -in openssl.p12 -passin pass:sesame -out encrypted.pem -passout pass:sesame",
        "openssl pkcs12 -export -inkey key.pem -in own.pem -keypbe PBE-SHA1-3DES -out old.p12 -passout pass:sesame",
        // As in Kafka's manual, the authority is imported before the client's own certificate.
        &format!("{keytool} -importcert -file ca.pem -alias a -keystore java.p12 -storepass sesame"),
        &format!(
            "{keytool} -importkeystore -srckeystore openssl.p12 -srcstorepass sesame -destkeystore java.p12 -deststorepass sesame"
        ),
        &format!(
            "{keytool} -importkeystore -srckeystore java.p12 -srcstorepass sesame -destkeystore java.jks -deststoretype JKS -deststorepass sesame"
        ),
    ] {
        run(folder.path(), command);
    }
    let file = |name: &str| std::fs::read(folder.path().join(name)).unwrap();
    let with = |password| Passwords { store: password, key: Some(password) };
    let chain = read(&[file("own.pem"), file("ca.pem")].concat(), with("")).unwrap().certificates;
    let on_one_line = String::from_utf8(file("own.pem")).unwrap().replace('\n', " ");
    assert_eq!(read(on_one_line.as_bytes(), with("")).unwrap().certificates, chain[..1]);
    assert!(read(&file("old.p12"), with("sesame")).unwrap_err().contains("openssl pkcs12 -legacy"));

    for name in ["openssl.p12", "encrypted.pem", "java.p12", "java.jks"] {
        let bytes = file(name);
        let Store { certificates, key } = read(&bytes, with("sesame")).unwrap();
        assert_eq!(certificates[..2], chain, "{name}");
        // This fails unless the key is that of the certificate.
        let identity = Some(Identity { chain: certificates, key: key.unwrap() });
        Tls { identity, ..Tls::default() }.config().unwrap();
        assert_eq!(read(&bytes, with("guessed")).unwrap_err(), encryption::WRONG_PASSWORD, "{name}");
        let trusted = read(&bytes, Passwords { store: "sesame", key: None }).unwrap();
        assert!(trusted.certificates.contains(&chain[1]) && trusted.key.is_none(), "{name}");
        for at in (0..bytes.len()).step_by(if name == "java.jks" { 1 } else { 97 }) {
            let mut damaged = bytes.clone();
            damaged[at] ^= 0x84;
            let _no_panic = (read(&damaged, with("sesame")), read(&bytes[..at], with("sesame")));
        }
    }
}
