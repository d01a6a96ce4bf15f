//! Logs in, with SCRAM or one of the older methods.

use bytes::{Buf, BytesMut};
use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::{ChannelBinding, SCRAM_SHA_256, SCRAM_SHA_256_PLUS, ScramSha256};
use postgres_protocol::message::frontend;

use super::messages::{Input, Output};
use crate::error::{Error, Result};

// What a server asks for.
const OK: u32 = 0;
const CLEAR_TEXT: u32 = 3;
const MD5: u32 = 5;
const SASL: u32 = 10;
const SASL_CONTINUE: u32 = 11;
const SASL_FINAL: u32 = 12;

pub struct Login<'a> {
    pub user: &'a str,
    pub password: Option<&'a str>,
    /// The hash of the server's certificate, if the login has to be bound to it.
    pub binding: Option<Vec<u8>>,
}

impl Login<'_> {
    /// Answers the server's first request. Returns once the server has admitted the user.
    pub async fn run(self, input: &mut Input, output: &mut Output) -> Result<()> {
        let (method, data) = request(input).await?;
        let offers_binding =
            method == SASL && data.split(|byte| *byte == 0).any(|name| name == SCRAM_SHA_256_PLUS.as_bytes());
        if self.binding.is_some() && !offers_binding {
            let remedy = "use SCRAM over TLS, or remove channel_binding from the connection URL";
            return Err(Error::unusable("the server does not offer channel binding", remedy));
        }
        let mut answer = BytesMut::new();
        match method {
            OK => return Ok(()),
            CLEAR_TEXT => frontend::password_message(self.password()?, &mut answer)?,
            MD5 => {
                let salt = *data.first_chunk().ok_or(Error::Protocol("the salt is missing"))?;
                let hash = md5_hash(self.user.as_bytes(), self.password()?, salt);
                frontend::password_message(hash.as_bytes(), &mut answer)?;
            }
            SASL => self.scram(input, output).await?,
            _ => {
                let remedy = "allow the user to authenticate with scram-sha-256 or cert in pg_hba.conf";
                return Err(Error::unusable(
                    "the server asks for an unsupported authentication method, such as GSSAPI",
                    remedy,
                ));
            }
        }
        output.send(&answer).await?;
        expect(input, OK).await.map(drop)
    }

    fn password(&self) -> Result<&[u8]> {
        let remedy = "store the password with `millrace secret set NAME`, and set password = { secret = \"NAME\" } \
                      (SQL: 'password' = '${secret:NAME}'; mirror: --source or --sink 'password=${secret:NAME}')";
        self.password.map(str::as_bytes).ok_or_else(|| Error::unusable("the server asks for a password", remedy))
    }

    async fn scram(&self, input: &mut Input, output: &mut Output) -> Result<()> {
        let (mechanism, binding) = match self.binding.clone() {
            Some(hash) => (SCRAM_SHA_256_PLUS, ChannelBinding::tls_server_end_point(hash)),
            None => (SCRAM_SHA_256, ChannelBinding::unsupported()),
        };
        let mut scram = ScramSha256::new(self.password()?, binding);
        let mut message = BytesMut::new();
        frontend::sasl_initial_response(mechanism, scram.message(), &mut message)?;
        output.send(&message.split()).await?;
        scram.update(&expect(input, SASL_CONTINUE).await?)?;
        frontend::sasl_response(scram.message(), &mut message)?;
        output.send(&message).await?;
        // This proves that the server knows the password, too.
        Ok(scram.finish(&expect(input, SASL_FINAL).await?)?)
    }
}

async fn request(input: &mut Input) -> Result<(u32, bytes::Bytes)> {
    let mut message = input.next().await?;
    if message.tag != b'R' {
        return Err(Error::Protocol("unexpected message during authentication"));
    }
    Ok((message.body.try_get_u32()?, message.body))
}

async fn expect(input: &mut Input, expected: u32) -> Result<bytes::Bytes> {
    let (found, data) = request(input).await?;
    if found == expected { Ok(data) } else { Err(Error::Protocol("the server skipped an authentication step")) }
}
