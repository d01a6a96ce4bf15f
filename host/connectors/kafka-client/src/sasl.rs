//! SASL authentication: `PLAIN`, `SCRAM` (RFC 5802) and `OAUTHBEARER` (RFC 7628).

use std::num::NonZeroU32;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use ring::rand::SecureRandom;
use ring::{digest, hmac, pbkdf2};

use crate::credentials::{Sasl, ScramHash};

const NONCE_BYTES: usize = 24;

/// Minimum number of iterations accepted from a broker: with fewer, an eavesdropper could guess the password.
const ITERATIONS_MIN: u32 = 4_096;

/// Maximum number of iterations accepted from a broker, since each costs processor time.
const ITERATIONS_MAX: u32 = 1_000_000;

impl Sasl {
    pub(crate) fn mechanism(&self) -> &'static str {
        match self {
            Self::Plain { .. } => "PLAIN",
            Self::Scram { hash: ScramHash::Sha256, .. } => "SCRAM-SHA-256",
            Self::Scram { hash: ScramHash::Sha512, .. } => "SCRAM-SHA-512",
            Self::OauthBearer { .. } => "OAUTHBEARER",
        }
    }
}

/// An authentication exchange. Send [`Exchange::first`]. Then pass each response to [`Exchange::next`] and send the
/// result, until `next` returns `None`.
pub(crate) enum Exchange<'a> {
    Once(Vec<u8>),
    Scram(Scram<'a>),
}

impl<'a> Exchange<'a> {
    pub(crate) fn begin(sasl: &'a Sasl) -> Result<Self, String> {
        Ok(match sasl {
            Sasl::Plain { username, password } => Self::Once(format!("\0{username}\0{}", password.0).into_bytes()),
            Sasl::OauthBearer { token, extensions } => {
                let mut message = format!("n,,\x01auth=Bearer {}\x01", token.0);
                for (name, value) in extensions {
                    message.push_str(&format!("{name}={value}\x01"));
                }
                message.push('\x01');
                Self::Once(message.into_bytes())
            }
            Sasl::Scram { hash, username, password } => {
                let mut nonce = [0; NONCE_BYTES];
                ring::rand::SystemRandom::new()
                    .fill(&mut nonce)
                    .map_err(|_| "cannot generate random numbers".to_owned())?;
                Self::Scram(Scram::new(*hash, username, &password.0, BASE64.encode(nonce)))
            }
        })
    }

    pub(crate) fn first(&self) -> Vec<u8> {
        match self {
            Self::Once(bytes) => bytes.clone(),
            Self::Scram(scram) => format!("n,,{}", scram.client_first).into_bytes(),
        }
    }

    /// Returns the reply to a response, or `None` if the exchange is over.
    pub(crate) fn next(&mut self, answer: &[u8]) -> Result<Option<Vec<u8>>, String> {
        match self {
            // A broker that refuses an OAUTHBEARER token gives the reason, then waits for an empty message before it
            // sends its error.
            Self::Once(_) if answer.is_empty() => Ok(None),
            Self::Once(_) => Ok(Some(vec![1])),
            Self::Scram(scram) => scram.next(answer),
        }
    }
}

/// The client side of SCRAM.
pub(crate) struct Scram<'a> {
    hash: ScramHash,
    password: &'a str,
    nonce: String,
    client_first: String,
    /// The signature that the broker must send at the end to prove its identity.
    server_signature: Option<Vec<u8>>,
}

impl<'a> Scram<'a> {
    fn new(hash: ScramHash, username: &str, password: &'a str, nonce: String) -> Self {
        let username = username.replace('=', "=3D").replace(',', "=2C");
        let client_first = format!("n={username},r={nonce}");
        Self { hash, password, nonce, client_first, server_signature: None }
    }

    fn next(&mut self, answer: &[u8]) -> Result<Option<Vec<u8>>, String> {
        let answer = std::str::from_utf8(answer).map_err(|_| "the response is not text".to_owned())?;
        let attribute = |name: &str| answer.split(',').find_map(|part| part.strip_prefix(name));
        if let Some(reason) = attribute("e=") {
            return Err(reason.to_owned());
        }
        if let Some(expected) = &self.server_signature {
            let shown = attribute("v=").and_then(|text| BASE64.decode(text).ok());
            return if shown.as_ref() == Some(expected) {
                Ok(None)
            } else {
                Err("the broker could not prove that it knows the password".to_owned())
            };
        }
        let malformed = || "the response is not SCRAM".to_owned();
        let nonce = attribute("r=").filter(|nonce| nonce.starts_with(&self.nonce)).ok_or_else(malformed)?;
        let salt = attribute("s=").and_then(|salt| BASE64.decode(salt).ok()).ok_or_else(malformed)?;
        let iterations: u32 = attribute("i=").and_then(|count| count.parse().ok()).ok_or_else(malformed)?;
        if !(ITERATIONS_MIN..=ITERATIONS_MAX).contains(&iterations) {
            return Err(format!(
                "the broker asks for {iterations} iterations, but only {ITERATIONS_MIN} to {ITERATIONS_MAX} are \
                 allowed"
            ));
        }
        let without_proof = format!("c=biws,r={nonce}");
        let signed = format!("{},{answer},{without_proof}", self.client_first);
        let salted = self.salted(&salt, NonZeroU32::new(iterations).ok_or_else(malformed)?);
        let client_key = self.hmac(&salted, b"Client Key");
        let stored_key = digest::digest(self.digest(), &client_key);
        let client_signature = self.hmac(stored_key.as_ref(), signed.as_bytes());
        let proof: Vec<u8> = client_key.iter().zip(&client_signature).map(|(key, signature)| key ^ signature).collect();
        let server_key = self.hmac(&salted, b"Server Key");
        self.server_signature = Some(self.hmac(&server_key, signed.as_bytes()));
        Ok(Some(format!("{without_proof},p={}", BASE64.encode(proof)).into_bytes()))
    }

    fn digest(&self) -> &'static digest::Algorithm {
        match self.hash {
            ScramHash::Sha256 => &digest::SHA256,
            ScramHash::Sha512 => &digest::SHA512,
        }
    }

    fn salted(&self, salt: &[u8], iterations: NonZeroU32) -> Vec<u8> {
        let algorithm = match self.hash {
            ScramHash::Sha256 => pbkdf2::PBKDF2_HMAC_SHA256,
            ScramHash::Sha512 => pbkdf2::PBKDF2_HMAC_SHA512,
        };
        let mut salted = vec![0; self.digest().output_len()];
        pbkdf2::derive(algorithm, iterations, salt, self.password.as_bytes(), &mut salted);
        salted
    }

    fn hmac(&self, key: &[u8], message: &[u8]) -> Vec<u8> {
        let algorithm = match self.hash {
            ScramHash::Sha256 => hmac::HMAC_SHA256,
            ScramHash::Sha512 => hmac::HMAC_SHA512,
        };
        hmac::sign(&hmac::Key::new(algorithm, key), message).as_ref().to_vec()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extensions_follow_the_token() {
        let extensions = vec![("logicalCluster".to_owned(), "lkc-1".to_owned())];
        let sasl = Sasl::OauthBearer { token: crate::Secret("abc".to_owned()), extensions };
        assert_eq!(Exchange::begin(&sasl).unwrap().first(), b"n,,\x01auth=Bearer abc\x01logicalCluster=lkc-1\x01\x01");
    }

    /// The example of RFC 7677.
    #[test]
    fn scram_proves_the_password_and_checks_the_server() {
        let mut scram = Scram::new(ScramHash::Sha256, "user", "pencil", "rOprNGfwEbeRWgbNEkqO".to_owned());
        let server_first = b"r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";
        let proof = scram.next(server_first).unwrap().unwrap();
        assert_eq!(
            String::from_utf8(proof).unwrap(),
            "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
        );
        let mut stranger = Scram {
            server_signature: scram.server_signature.clone(),
            ..Scram::new(ScramHash::Sha256, "user", "pencil", String::new())
        };
        assert_eq!(scram.next(b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=").unwrap(), None);
        assert!(stranger.next(b"v=AAAA").is_err());
    }

    #[test]
    fn a_broker_that_asks_for_few_iterations_learns_nothing() {
        let mut scram = Scram::new(ScramHash::Sha512, "a,b=c", "pencil", "nonce".to_owned());
        assert_eq!(scram.client_first, "n=a=2Cb=3Dc,r=nonce");
        assert!(scram.next(b"r=nonce1,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=1").unwrap_err().contains("iterations"));
        assert!(scram.next(b"r=other,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096").is_err());
    }
}
