//! The TLS settings of clients, for HTTPS and for the protocols of PostgreSQL and MySQL.

use std::path::Path;
use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{self, CryptoProvider};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

/// In place of a file: the authorities that this machine trusts.
pub(crate) const SYSTEM: &str = "system";

/// What is checked of a server's certificate. The paths are those of the authorities' certificates, in PEM.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Verify<'a> {
    /// The connection is encrypted, with whichever server answers.
    Nothing,
    Authority(&'a Path),
    AuthorityAndName(&'a Path),
}

/// `identity` is the client's own certificate and key.
///
/// # Errors
/// When a file can't be used: which, and why.
pub(crate) fn config(verify: Verify<'_>, identity: Option<[&Path; 2]>) -> Result<ClientConfig, String> {
    #[expect(
        deprecated,
        reason = "the other provider takes minutes to build, and test data needs no post-quantum keys"
    )]
    let provider = Arc::new(crypto::ring::default_provider());
    let chain = match verify {
        Verify::Nothing => None,
        Verify::Authority(path) | Verify::AuthorityAndName(path) => {
            let builder =
                WebPkiServerVerifier::builder_with_provider(roots(path)?.into(), Arc::clone(&provider));
            Some(builder.build().map_err(|error| unusable(path, error))?)
        }
    };
    let verifier = Verifier {
        chain,
        checks_name: matches!(verify, Verify::AuthorityAndName(_)),
        provider: Arc::clone(&provider),
    };
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let builder = builder.map_err(|error| error.to_string())?;
    let builder = builder
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let Some([certificate, key]) = identity else {
        return Ok(builder.with_no_client_auth());
    };
    let private = PrivateKeyDer::from_pem_file(key).map_err(|error| unusable(key, error))?;
    let config = builder.with_client_auth_cert(certificates(certificate)?, private);
    config.map_err(|error| unusable(key, error))
}

/// The TLS of a database's clients.
#[derive(Clone)]
pub(crate) struct Secure {
    pub(crate) config: Arc<ClientConfig>,
    /// Whether TLS is required. If not, a server that lacks TLS is used without it.
    pub(crate) is_required: bool,
}

/// The value of an environment variable, unless it is empty.
pub(crate) fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// The TLS that the variables with these names ask for, in the words of PostgreSQL or of MySQL.
///
/// # Errors
/// When the mode is unknown, or a file is missing or can't be used.
pub(crate) fn from_environment(
    [mode, authority, certificate, key]: [&str; 4],
) -> Result<Option<Secure>, String> {
    let (asked, roots) = (variable(mode).unwrap_or_default(), variable(authority));
    let roots = roots.as_deref().map(Path::new);
    let needed = || {
        roots.ok_or(format!(
            "{mode}={asked} needs an authority: set {authority} to its file, or to `{SYSTEM}`"
        ))
    };
    let (verify, is_required) = match asked.to_lowercase().replace('_', "-").as_str() {
        "" if roots.is_some() => (Verify::AuthorityAndName(needed()?), true),
        "disable" | "disabled" => return Ok(None),
        // The default of libpq and of MySQL's client. Unlike libpq, we never try again without TLS, which would expose the password.
        "" | "allow" | "prefer" | "preferred" => (Verify::Nothing, false),
        "require" | "required" => (roots.map_or(Verify::Nothing, Verify::Authority), true),
        "verify-ca" => (Verify::Authority(needed()?), true),
        "verify-full" | "verify-identity" => (Verify::AuthorityAndName(needed()?), true),
        _ => {
            return Err(format!(
                "{mode}={asked} is unknown; there are: disable, prefer, require, verify-ca, verify-full"
            ));
        }
    };
    let config = match (variable(certificate), variable(key)) {
        (Some(certificate), Some(key)) => config(verify, Some([certificate.as_ref(), key.as_ref()]))?,
        (None, None) => config(verify, None)?,
        _ => return Err(format!("set both {certificate} and {key}, or neither")),
    };
    Ok(Some(Secure {
        config: Arc::new(config),
        is_required,
    }))
}

fn unusable(path: &Path, why: impl std::fmt::Display) -> String {
    format!("`{}` can't be used for TLS: {why}", path.display())
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_file_iter(path).and_then(Iterator::collect);
    match all.map_err(|error| unusable(path, error))? {
        none if none.is_empty() => Err(unusable(path, "it holds no certificate in PEM")),
        all => Ok(all),
    }
}

fn roots(path: &Path) -> Result<RootCertStore, String> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(match path == Path::new(SYSTEM) {
        true => rustls_native_certs::load_native_certs().certs,
        false => certificates(path)?,
    });
    Ok(roots)
}

/// Databases let their users choose how much is checked. Where any certificate will do, so will any signature: checking that would only refuse
/// certificates of X.509 version 1, which many servers have.
#[derive(Debug)]
struct Verifier {
    chain: Option<Arc<WebPkiServerVerifier>>,
    checks_name: bool,
    provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(chain) = &self.chain else {
            return Ok(ServerCertVerified::assertion());
        };
        match chain.verify_server_cert(certificate, intermediates, name, ocsp, now) {
            // The name is checked last.
            Err(Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) if !self.checks_name => Ok(ServerCertVerified::assertion()),
            verified => verified,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if self.chain.is_none() {
            return Ok(HandshakeSignatureValid::assertion());
        }
        crypto::verify_tls12_signature(
            message,
            certificate,
            signed,
            &self.provider.signature_verification_algorithms,
        )
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if self.chain.is_none() {
            return Ok(HandshakeSignatureValid::assertion());
        }
        crypto::verify_tls13_signature(
            message,
            certificate,
            signed,
            &self.provider.signature_verification_algorithms,
        )
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider
            .signature_verification_algorithms
            .supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_any_variable_tls_is_used_where_the_server_offers_it() {
        let secure = from_environment(["PARTITA_VARIABLE_THAT_IS_NOT_SET"; 4]).unwrap();
        assert!(secure.is_some_and(|it| !it.is_required));
    }
}
