//! Chooses among the servers of the directory, and among the addresses of each server.
//!
//! Each candidate gets a head start. If it has not answered by then, the next one is asked too, and the first answer
//! counts. So a silent server costs little, and a slow one still has the whole wait.

use std::net::SocketAddr;

use cairn_model::ldap::{DirectoryError, Entry};
use cairn_runtime::{Clock, Context};
use cairn_types::{Address, Host};
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use http::Uri;
use parking_lot::Mutex;

use super::connection::{self, Call, failed};
use crate::limits::{LDAP_SERVER_WAIT, LDAP_WAIT_MAX};

type Answer = Result<Option<Entry>, DirectoryError>;

pub(super) struct Servers {
    context: Context,
    /// The server that has answered last is asked first, so that only one call waits for a silent one.
    preferred: Mutex<Option<Server>>,
}

#[derive(Clone)]
struct Server {
    url: String,
    address: SocketAddr,
}

impl Servers {
    pub(super) fn new(context: Context) -> Self {
        Self { context, preferred: Mutex::default() }
    }

    /// Returns the first answer of any server.
    pub(super) async fn ask(&self, call: &Call<'_>) -> Answer {
        let preferred = self.preferred.lock().clone();
        let mut urls: Vec<_> = call.settings.urls().collect();
        urls.sort_by_key(|url| preferred.as_ref().is_none_or(|server| server.url != *url));
        let attempts = urls.into_iter().map(|url| self.ask_server(call, url).boxed()).collect();
        let (server, entry) = first_answer(&self.context.clock, attempts).await?;
        *self.preferred.lock() = Some(server);
        Ok(entry)
    }

    /// Asks only the server `url`.
    pub(super) async fn ask_only(&self, call: &Call<'_>, url: &str) -> Answer {
        Ok(self.ask_server(call, url).await?.1)
    }

    async fn ask_server(&self, call: &Call<'_>, url: &str) -> Result<(Server, Option<Entry>), DirectoryError> {
        let named = address_of(url).ok_or_else(|| DirectoryError("the URL has no valid host".to_owned()))?;
        let resolved = self.context.net.resolve(&named).await.map_err(failed("connecting"))?;
        let mut addresses: Vec<_> = resolved.iter().filter_map(socket_address).collect();
        let preferred = self.preferred.lock().as_ref().map(|server| server.address);
        addresses.sort_by_key(|address| Some(*address) != preferred);
        let ask = |address| {
            let server = Server { url: url.to_owned(), address };
            async move { Ok((server, connection::ask(call, url, address).await?)) }.boxed()
        };
        let attempts = addresses.into_iter().map(ask).collect();
        first_answer(&self.context.clock, attempts).await
    }
}

fn address_of(url: &str) -> Option<Address> {
    let url: Uri = url.parse().ok()?;
    let port = url.port_u16().unwrap_or_else(|| if url.scheme_str() == Some("ldaps") { 636 } else { 389 });
    format!("{}:{port}", url.host()?).parse().ok()
}

fn socket_address(address: &Address) -> Option<SocketAddr> {
    match address.host() {
        Host::Ip(ip) => Some(SocketAddr::new(*ip, address.port())),
        Host::Name(_) => None,
    }
}

/// Starts each attempt when an earlier one fails, or when the head start of the last one is over.
async fn first_answer<T>(
    clock: &Clock,
    attempts: Vec<BoxFuture<'_, Result<T, DirectoryError>>>,
) -> Result<T, DirectoryError> {
    // With many candidates the head start shrinks, so that the last one gets a turn too.
    let head_start = LDAP_SERVER_WAIT.min(LDAP_WAIT_MAX / (attempts.len() as u32 + 1));
    let mut waiting = attempts.into_iter();
    let mut running = FuturesUnordered::new();
    let mut failures = Vec::new();
    loop {
        running.extend(waiting.next());
        match clock.within(head_start, running.next()).await {
            Ok(Some(Ok(answer))) => return Ok(answer),
            Ok(Some(Err(DirectoryError(reason)))) if !failures.contains(&reason) => failures.push(reason),
            Ok(Some(Err(_))) | Err(_) => {}
            Ok(None) => return Err(DirectoryError(failures.join("; "))),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cairn_runtime::Context;
    use cairn_runtime::sim::SimWorld;
    use futures::FutureExt;

    use super::{DirectoryError, address_of, first_answer};

    const SILENT: (u64, bool) = (3_600, false);

    /// Each server has its seconds, and whether it then succeeds. Returns the winner and the milliseconds.
    async fn race(servers: &[(u64, bool)]) -> (Option<usize>, u128) {
        let clock = &Context::current().clock;
        let began = clock.now();
        let attempts = servers.iter().copied().enumerate().map(|(at, (seconds, succeeds))| {
            async move {
                clock.sleep(Duration::from_secs(seconds)).await;
                if succeeds { Ok(at) } else { Err(DirectoryError("down".to_owned())) }
            }
            .boxed()
        });
        let attempts = attempts.collect();
        (first_answer(clock, attempts).await.ok(), (clock.now() - began).as_millis())
    }

    #[test]
    fn a_silent_server_costs_its_head_start_and_a_slow_one_can_still_answer() {
        SimWorld::run(1, |_| async {
            assert_eq!(race(&[SILENT, (0, true)]).await, (Some(1), 2_000));
            assert_eq!(race(&[(1, false), (0, true)]).await, (Some(1), 1_000));
            assert_eq!(race(&[(7, true), SILENT]).await, (Some(0), 7_000));
            assert_eq!(race(&[(1, false), (1, false)]).await, (None, 2_000));
            assert_eq!(race(&[vec![SILENT; 8], vec![(0, true)]].concat()).await, (Some(8), 8_000));
        });
    }

    #[test]
    fn the_scheme_gives_the_default_port() {
        for (url, address) in [("ldap://dc", "dc:389"), ("ldaps://dc/", "dc:636"), ("ldaps://[::1]:3269", "[::1]:3269")]
        {
            assert_eq!(address_of(url), address.parse().ok());
        }
    }
}
