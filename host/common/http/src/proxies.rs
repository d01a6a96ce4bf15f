//! The proxies that the environment of the process names.

use reqwest::{NoProxy, Proxy};

/// Hosts that mean another machine when a proxy connects to them. A grant for this machine's port 8080 must not open
/// the proxy's, and the cloud credentials at the proxy's link-local address are not ours.
const LOCAL: &str = "localhost,127.0.0.0/8,0.0.0.0,169.254.0.0/16,::1,::,::ffff:0:0/96,fe80::/10";

/// Which requests go through which proxy. Has no `Debug`, since the address of a proxy may contain a password.
#[derive(Clone, Default)]
pub struct Proxies {
    http: Option<String>,
    https: Option<String>,
    /// Names, addresses and networks that are reached directly, separated by commas.
    direct: String,
}

impl Proxies {
    /// Sends all requests directly. A client that checks the addresses of names needs this: a proxy resolves names
    /// itself.
    pub fn none() -> Self {
        Self::default()
    }

    /// Follows `HTTP_PROXY`, `HTTPS_PROXY`, `ALL_PROXY` and `NO_PROXY`, or the same names in lower case.
    pub fn from_environment() -> Self {
        Self::from_variables(|name| std::env::var(name).ok())
    }

    fn from_variables(variable: impl Fn(&str) -> Option<String>) -> Self {
        let get = |name: &str| {
            variable(name).or_else(|| variable(&name.to_ascii_lowercase())).filter(|value| !value.trim().is_empty())
        };
        let direct = get("NO_PROXY").unwrap_or_default();
        if direct.split(',').any(|host| host.trim() == "*") {
            return Self::none();
        }
        let proxy = |name| get(name).or_else(|| get("ALL_PROXY"));
        Self { http: proxy("HTTP_PROXY"), https: proxy("HTTPS_PROXY"), direct }
    }

    pub(crate) fn rules(&self) -> Vec<Proxy> {
        let direct = NoProxy::from_string(&format!("{LOCAL},{}", self.direct));
        let named = [
            ("HTTP_PROXY", self.http.as_deref().map(Proxy::http)),
            ("HTTPS_PROXY", self.https.as_deref().map(Proxy::https)),
        ];
        let mut rules = Vec::new();
        for (variable, proxy) in named {
            match proxy {
                Some(Ok(proxy)) => rules.push(proxy.no_proxy(direct.clone())),
                Some(Err(_)) => {
                    tracing::warn!("{variable} is ignored, since it is not a URL: expected http://HOST:PORT")
                }
                None => {}
            }
        }
        rules
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
    use tokio::net::TcpListener;
    use tokio::sync::mpsc;

    use super::*;
    use crate::Tls;

    /// Starts a server that refuses each request, and reports its own name with the request's head.
    async fn serve(name: &'static str, heads: mpsc::Sender<(&'static str, String)>) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            loop {
                let mut stream = BufReader::new(listener.accept().await.unwrap().0);
                let mut head = String::new();
                while stream.read_line(&mut head).await.unwrap() > 2 {}
                heads.send((name, head)).await.unwrap();
                stream.write_all(b"HTTP/1.1 403 No\r\ncontent-length: 0\r\nconnection: close\r\n\r\n").await.unwrap();
            }
        });
        address
    }

    #[tokio::test]
    async fn requests_go_through_the_proxy_unless_their_host_is_exempt_or_local() {
        let (sender, mut heads) = mpsc::channel(1);
        let proxy = format!("http://ali:open%20sesame@{}", serve("proxy", sender.clone()).await);
        let server = serve("server", sender).await;
        let port = server.port();
        for (variables, origin, expected, line) in [
            (&[("HTTP_PROXY", &*proxy)][..], "http://shop.test", "proxy", "GET http://shop.test:"),
            (&[("https_proxy", &*proxy)], "https://shop.test", "proxy", "CONNECT shop.test:"),
            (&[("ALL_PROXY", &*proxy)], "https://shop.test", "proxy", "CONNECT shop.test:"),
            (&[("HTTPS_PROXY", &*proxy)], "http://shop.test", "server", "GET / "),
            (&[("HTTP_PROXY", &*proxy), ("no_proxy", "other, .test")], "http://shop.test", "server", "GET / "),
            (&[("HTTP_PROXY", &*proxy), ("NO_PROXY", "*")], "http://shop.test", "server", "GET / "),
            (&[("HTTP_PROXY", &*proxy)], "http://127.0.0.1", "server", "GET / "),
            (&[("HTTP_PROXY", &*proxy)], "http://localhost", "server", "GET / "),
            (&[("HTTP_PROXY", "http://")], "http://shop.test", "server", "GET / "),
        ] {
            let variable = |name: &str| variables.iter().find(|set| set.0 == name).map(|set| set.1.to_owned());
            let client = crate::client(Tls::default(), &Proxies::from_variables(variable)).unwrap();
            let client = client.resolve("shop.test", server).resolve("localhost", server).build().unwrap();
            let _refused = client.get(format!("{origin}:{port}/")).send().await;
            let (reached, head) = heads.try_recv().unwrap();
            assert!(reached == expected && head.starts_with(line), "{variables:?}, {origin}: {reached} got {head}");
            assert_eq!(head.contains("Basic YWxpOm9wZW4gc2VzYW1l"), reached == "proxy", "{head}");
        }
    }
}
