//! `submit get|put IN_FLIGHT COUNT` prints the operations per second of one thread that awaits the
//! Rust client's futures, on storage that does nothing. submit.c does the same in C.

use henge::replica::*;
use std::collections::VecDeque;
use std::future::Future;
use std::task::{Context, Poll, Wake};
use std::{env, error::Error, ops::RangeInclusive, sync::Arc, thread, time::Instant};

struct Nothing;

impl Storage for Nothing {
    fn state(&self) -> Option<State> {
        None
    }
    fn get(&mut self, _: u64, _: &[u8], _: &mut Sink) -> Result<(), Failure> {
        Ok(())
    }
    fn scan(&mut self, _: RangeInclusive<u64>, _: &mut Sink) -> Result<(), Failure> {
        Ok(())
    }
    fn merge(&mut self, _: &[Record]) -> Result<(), Failure> {
        Ok(())
    }
    fn remove(&mut self, _: &[Record]) -> Result<(), Failure> {
        Ok(())
    }
    fn save(&mut self, _: &State) -> Result<(), Failure> {
        Ok(())
    }
    fn sync(&mut self, done: Completion) {
        done.succeed()
    }
}

struct Unparker(thread::Thread);

impl Wake for Unparker {
    fn wake(self: Arc<Self>) {
        self.0.unpark()
    }
}

/// The smallest executor.
fn block_on<T>(future: impl Future<Output = T>) -> T {
    let waker = Arc::new(Unparker(thread::current())).into();
    let mut future = Box::pin(future);
    loop {
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(result) => return result,
            Poll::Pending => thread::park(),
        }
    }
}

async fn run<T>(
    in_flight: usize,
    count: u64,
    submit: impl Fn(&[u8]) -> Pending<T>,
) -> Result<(), OperationError> {
    let mut window = VecDeque::with_capacity(in_flight);
    for key in 0..count {
        if window.len() == in_flight {
            window.pop_front().expect("IN_FLIGHT must be positive").await?;
        }
        window.push_back(submit(&key.to_ne_bytes()));
    }
    for pending in window {
        pending.await?;
    }
    Ok(())
}

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<_> = env::args().collect();
    let [_, kind, in_flight, count] = <[_; 4]>::try_from(arguments).map_err(|_| "bad arguments")?;
    let (in_flight, count) = (in_flight.parse()?, count.parse()?);
    let config = henge::Config::from_env()?;
    let server = Server::builder(&config).open(|_| Ok::<_, String>(Nothing))?;
    let client = server.client();
    client.put("ready", "").wait()?;
    let start = Instant::now();
    if kind == "put" {
        block_on(run(in_flight, count, |key| client.put(key, &[0; 100]).submit()))?;
    } else {
        block_on(run(in_flight, count, |key| client.get(key).submit()))?;
    }
    println!("{:.0}", count as f64 / start.elapsed().as_secs_f64());
    Ok(())
}
