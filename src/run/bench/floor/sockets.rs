//! Measures the CPU time of TCP on loopback. The kernel delivers a packet within the sender's call, so most of the
//! protocol's work counts for the sender.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use anyhow::{Result, anyhow};

use super::cpu::{per_step, thread_seconds};
use crate::limits::READ_BYTES;

/// About the size of the head of a signed request, or of its answer.
const MESSAGE_BYTES: usize = 512;

/// CPU seconds for each byte of a long stream.
pub(super) struct StreamCosts {
    pub(super) send_per_byte: f64,
    pub(super) receive_per_byte: f64,
}

/// Measures a long stream between two threads.
pub(super) fn stream(time: Duration) -> Result<StreamCosts> {
    let (mut sender, receiver) = connected_pair()?;
    let receiving = thread::spawn(move || receive_all(receiver));
    let piece = vec![1; READ_BYTES];
    let per_piece = per_step(time, |_| sender.write_all(&piece));
    drop(sender);
    let receive_per_byte = receiving.join().map_err(|_| anyhow!("the receiver panicked"))??;
    Ok(StreamCosts { send_per_byte: per_piece? / READ_BYTES as f64, receive_per_byte })
}

/// Reads until the stream ends, and returns the CPU seconds for each byte.
fn receive_all(mut stream: TcpStream) -> Result<f64> {
    let (mut buffer, mut received, before) = (vec![0; READ_BYTES], 0, thread_seconds()?);
    loop {
        match stream.read(&mut buffer)? {
            0 => return Ok((thread_seconds()? - before) / received as f64),
            count => received += count,
        }
    }
}

/// Returns the CPU seconds that one end spends on a small request and its answer. One thread plays both ends, because a
/// busy server need not sleep between requests.
pub(super) fn exchange(time: Duration) -> Result<f64> {
    let (mut client, mut server) = connected_pair()?;
    let mut message = [1; MESSAGE_BYTES];
    let both_ends = per_step(time, |_| {
        client.write_all(&message)?;
        server.read_exact(&mut message)?;
        server.write_all(&message)?;
        client.read_exact(&mut message)
    })?;
    Ok(both_ends / 2.0)
}

fn connected_pair() -> Result<(TcpStream, TcpStream)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let client = TcpStream::connect(listener.local_addr()?)?;
    let (server, _) = listener.accept()?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    Ok((client, server))
}
