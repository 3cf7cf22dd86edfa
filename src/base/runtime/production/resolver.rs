//! Resolves host names with the system's resolver. Nothing is cached, because a restarted Kubernetes pod has a new IP
//! address.
//!
//! # Limits
//! The system's resolver blocks and cannot be cancelled. So each name is resolved in a thread of its own, and
//! concurrent callers for the same name share the answer. A hanging lookup takes one thread and delays no other lookup.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, ToSocketAddrs};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::broadcast;

use crate::limits::NAME_LOOKUPS_MAX;

type LookUp = dyn Fn(&str) -> io::Result<Vec<IpAddr>> + Send + Sync;
type Answer = Result<Vec<IpAddr>, String>;

#[derive(Clone)]
pub(super) struct Resolver {
    look_up: Arc<LookUp>,
    running: Arc<Mutex<BTreeMap<Arc<str>, broadcast::Sender<Answer>>>>,
}

impl Default for Resolver {
    fn default() -> Self {
        Self::new(|name| Ok((name, 0).to_socket_addrs()?.map(|address| address.ip()).collect()))
    }
}

impl Resolver {
    pub(super) fn new(look_up: impl Fn(&str) -> io::Result<Vec<IpAddr>> + Send + Sync + 'static) -> Self {
        Self { look_up: Arc::new(look_up), running: Arc::default() }
    }

    /// Returns the IP addresses of `name`.
    ///
    /// # Cancel safety
    /// Cancel-safe.
    pub(super) async fn resolve(&self, name: &Arc<str>) -> io::Result<Vec<IpAddr>> {
        let answer = self.join_or_start(name)?.recv().await.map_err(io::Error::other)?;
        answer.map_err(|reason| io::Error::other(format!("cannot resolve {name}: {reason}")))
    }

    fn join_or_start(&self, name: &Arc<str>) -> io::Result<broadcast::Receiver<Answer>> {
        let mut running = self.running.lock();
        if let Some(sender) = running.get(name) {
            return Ok(sender.subscribe());
        }
        if running.len() >= NAME_LOOKUPS_MAX {
            return Err(io::Error::other(format!(
                "cannot resolve {name}: {NAME_LOOKUPS_MAX} other names wait for DNS"
            )));
        }
        let (resolver, wanted) = (self.clone(), Arc::clone(name));
        std::thread::Builder::new().name("resolver".to_owned()).spawn(move || resolver.answer(&wanted))?;
        let (sender, receiver) = broadcast::channel(1);
        running.insert(Arc::clone(name), sender);
        Ok(receiver)
    }

    fn answer(&self, name: &str) {
        let answer = (self.look_up)(name).map_err(|error| error.to_string());
        let sender = self.running.lock().remove(name).expect("only this thread removes the name");
        // All callers may have given up.
        let _ = sender.send(answer);
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;
    use std::sync::atomic::{AtomicU8, Ordering};
    use std::sync::{Arc, Barrier};

    use futures::FutureExt;

    use super::{NAME_LOOKUPS_MAX, Resolver};

    #[tokio::test]
    async fn a_name_is_resolved_anew_each_time() {
        let next = AtomicU8::new(1);
        let resolver = Resolver::new(move |_| Ok(vec![[10, 0, 0, next.fetch_add(1, Ordering::Relaxed)].into()]));
        for host in 1..=3 {
            assert_eq!(resolver.resolve(&"pod".into()).await.unwrap(), [IpAddr::from([10, 0, 0, host])]);
        }
    }

    #[tokio::test]
    async fn a_name_that_hangs_delays_no_other_name() {
        let release = Arc::new(Barrier::new(2));
        let released = Arc::clone(&release);
        let resolver = Resolver::new(move |name| {
            if name == "hangs" {
                released.wait();
            }
            Ok(vec![[10, 0, 0, 1].into()])
        });
        for _ in 0..=NAME_LOOKUPS_MAX {
            assert!(resolver.resolve(&"hangs".into()).now_or_never().is_none());
        }
        resolver.resolve(&"works".into()).await.unwrap();
        release.wait();
    }
}
