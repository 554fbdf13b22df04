//! An HTTP client that checks certificates as the connections to a broker do. The TLS of ureq itself would refuse a
//! self-signed certificate that Java accepts.

use std::io::{Read as _, Write as _};
use std::time::Duration;

use base::wire::tls::{Options, Tls};
use rustls::{ClientConnection, StreamOwned};
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{
    Buffers, ConnectProxyConnector, ConnectionDetails, Connector, LazyBuffers, NextTimeout, TcpConnector, Transport,
    TransportAdapter,
};
use ureq::{Agent, Error, Proxy};

/// Returns a client for a request to `url` that has a secret. So it follows no redirect, and shows no proxy plain text.
pub fn agent(url: &str, trust: Options) -> Agent {
    let proxy = Proxy::try_from_env().filter(|_| url.to_ascii_lowercase().starts_with("https:"));
    let config = Agent::config_builder().proxy(proxy).max_redirects(0).http_status_as_error(false);
    let config = config.timeout_global(Some(Duration::from_secs(30))).build();
    let connector = ().chain(ConnectProxyConnector::default()).chain(TcpConnector::default()).chain(Trusting(trust));
    Agent::with_parts(config, connector, DefaultResolver::default())
}

struct Trusting(Options);

impl std::fmt::Debug for Trusting {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Trusting")
    }
}

impl<T: Transport> Connector<T> for Trusting {
    type Out = Box<dyn Transport>;

    fn connect(&self, details: &ConnectionDetails, plain: Option<T>) -> Result<Option<Self::Out>, Error> {
        let plain = plain.ok_or(Error::ConnectionFailed)?.boxed();
        if !details.needs_tls() {
            return Ok(Some(plain));
        }
        let tls = Tls::new(&self.0, details.uri.host().unwrap_or_default()).map_err(|why| Error::Other(why.into()))?;
        let stream = StreamOwned::new(tls.connection()?, TransportAdapter::new(plain, details.current_time.clone()));
        let buffers = LazyBuffers::new(details.config.input_buffer_size(), details.config.output_buffer_size());
        Ok(Some(Encrypted { buffers, stream }.boxed()))
    }
}

/// Its first write performs the handshake.
struct Encrypted {
    buffers: LazyBuffers,
    stream: StreamOwned<ClientConnection, TransportAdapter>,
}

impl std::fmt::Debug for Encrypted {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Encrypted")
    }
}

impl Transport for Encrypted {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        self.stream.sock.set_timeout(timeout);
        self.stream.write_all(&self.buffers.output()[..amount])?;
        Ok(self.stream.flush()?)
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        self.stream.sock.set_timeout(timeout);
        let amount = self.stream.read(self.buffers.input_append_buf())?;
        self.buffers.input_appended(amount);
        Ok(amount > 0)
    }

    /// No connection is used twice.
    fn is_open(&mut self) -> bool {
        false
    }

    fn is_tls(&self) -> bool {
        true
    }
}
