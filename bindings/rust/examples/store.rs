//! `store PORT` is a durable, replicated store that takes Redis commands, one per line.
use henge::replica::*;
use std::io::{self, BufRead, BufReader, Write};
use std::{collections::BTreeMap, error::Error, fs, net, ops::RangeInclusive, path::Path, thread};

/// Keeps all records in memory, and appends each change to a log. A production engine would also
/// compact its log, and tell damage in the middle of it from a torn end.
pub struct Log {
    records: BTreeMap<(u64, Vec<u8>), Stored>,
    state: Option<State>,
    unsynced: Vec<u8>,
    file: fs::File,
}
type Stored = (Version, Option<Vec<u8>>);

/// An entry has a checksum, the hash, the version, two sizes, the key and the value.
fn decode<'a>(log: &mut &'a [u8]) -> Option<Record<'a>> {
    let number = |at: usize| Some(u64::from_le_bytes(log.get(at..at + 8)?.try_into().ok()?));
    let (checksum, hash, key_bytes, size) = (number(0)?, number(8)?, number(32)?, number(40)?);
    let end = key_bytes.checked_add(size.saturating_sub(1))?.checked_add(48)? as usize;
    let entry = log.get(8..end).filter(|entry| key_hash(entry) == checksum)?;
    let version = Version(u128::from_le_bytes(entry[8..24].try_into().ok()?));
    let (key, value) = entry[40..].split_at(key_bytes as usize);
    *log = &log[end..];
    Some(Record::new(hash, key, version, (size > 0).then_some(value)))
}

impl Log {
    /// Writes the log again, so that the sync also covers what the last process had not synced.
    pub fn open(directory: &Path) -> io::Result<Log> {
        let (path, next) = (directory.join("log"), directory.join("log.next"));
        let old = if path.try_exists()? { fs::read(&path)? } else { Vec::new() };
        let (file, mut rest) = (fs::File::create(&next)?, &old[..]);
        let mut log = Log { records: BTreeMap::new(), state: None, unsynced: Vec::new(), file };
        std::iter::from_fn(|| decode(&mut rest)).for_each(|record| log.write(record));
        log.flush().and_then(|()| fs::rename(next, path))?;
        fs::File::open(directory)?.sync_all().map(|()| log)
    }
    /// No record has the version `ABSENT`, so it marks the entries of `save` and `remove`.
    fn write(&mut self, Record { hash, key, version, value, .. }: Record) {
        let sizes = [key.len(), value.map_or(0, |value| value.len() + 1)];
        let sizes = sizes.map(|size| (size as u64).to_le_bytes()).concat();
        let header = [&hash.to_le_bytes()[..], &version.0.to_le_bytes(), &sizes].concat();
        let entry = [&header, key, value.unwrap_or_default()].concat();
        self.unsynced.extend([&key_hash(&entry).to_le_bytes()[..], &entry].concat());
        match (version, value) {
            (Version::ABSENT, Some(state)) => self.state = state.try_into().ok(),
            (Version::ABSENT, None) => drop(self.records.remove(&(hash, key.into()))),
            _ => drop(self.records.insert((hash, key.into()), (version, value.map(Vec::from)))),
        }
    }
    fn flush(&mut self) -> io::Result<()> {
        self.file.write_all(&std::mem::take(&mut self.unsynced))?;
        self.file.sync_data()
    }
    fn find<'a>(&'a self, hash: u64, key: &'a [u8]) -> Option<Record<'a>> {
        let (version, value) = self.records.get(&(hash, key.into()))?;
        Some(Record::new(hash, key, *version, value.as_deref()))
    }
}

impl Storage for Log {
    const ALLOWS_EXPIRY: bool = true;
    fn state(&self) -> Option<State> {
        self.state
    }
    fn get(&mut self, hash: u64, key: &[u8], sink: &mut Sink) -> Result<(), Failure> {
        self.find(hash, key).map(sink);
        Ok(())
    }
    fn scan(&mut self, hashes: RangeInclusive<u64>, sink: &mut Sink) -> Result<(), Failure> {
        self.records.range((*hashes.start(), Vec::new())..).all(|((hash, key), stored)| {
            hashes.contains(hash) && sink(Record::new(*hash, key, stored.0, stored.1.as_deref()))
        });
        Ok(())
    }
    fn merge(&mut self, records: &[Record]) -> Result<(), Failure> {
        for new in records {
            if self.find(new.hash, new.key).map(|old| old.version) < Some(new.version) {
                self.write(*new);
            }
        }
        Ok(())
    }
    fn remove(&mut self, records: &[Record]) -> Result<(), Failure> {
        for given in records {
            if self.find(given.hash, given.key).map(|old| old.version) <= Some(given.version) {
                self.write(Record::new(given.hash, given.key, Version::ABSENT, None));
            }
        }
        Ok(())
    }
    fn save(&mut self, state: &State) -> Result<(), Failure> {
        self.write(Record::new(0, b"", Version::ABSENT, Some(state)));
        Ok(())
    }
    fn sync(&mut self, done: Completion) {
        done.complete(self.flush())
    }
}

/// Runs on the key's primary, atomically with respect to all other operations on the key.
pub fn increment(update: &mut Update) {
    let old = String::from_utf8_lossy(update.value.unwrap_or(b"0")).parse::<i64>();
    match old.ok().and_then(|old| old.checked_add(1)) {
        Some(new) => update.set(new.to_string()).reply(new.to_string()),
        None => update.reject(),
    };
}

fn execute(client: &Client, line: &str) -> Result<String, Box<dyn Error>> {
    let text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).into_owned();
    let bulk = |text: String| format!("${}\r\n{text}", text.len());
    let mut words = line.split_whitespace();
    Ok(match (&*words.next().unwrap_or("").to_lowercase(), &words.collect::<Vec<_>>()[..]) {
        ("get", [key]) => client.get(key).wait()?.map(text).map_or("$-1".into(), bulk),
        ("set", [key, value]) => client.put(key, value).wait().map(|()| "+OK".into())?,
        ("set", [k, v, "nx" | "NX"]) => match client.put(k, v).if_version(Version::ABSENT).wait() {
            Err(OperationError::NotExecuted(Cause::Stale(_))) => "$-1".into(),
            result => result.map(|()| "+OK".into())?,
        },
        ("del", [key]) => format!(":{}", u8::from(client.delete(key).wait()?)),
        ("incr", [key]) => format!(":{}", text(client.update(key, 0, "").wait()?.reply)),
        _ => "-ERR unknown command; nothing was changed".into(),
    })
}

fn serve(client: &Client, mut stream: &net::TcpStream) -> io::Result<()> {
    BufReader::new(stream).lines().try_for_each(|line| {
        let reply = execute(client, &line?).unwrap_or_else(|error| format!("-ERR {error}"));
        stream.write_all((reply + "\r\n").as_bytes())
    })
}

fn main() -> Result<(), Box<dyn Error>> {
    let config = henge::Config::from_env()?;
    let port = std::env::args().nth(1).ok_or("usage: store PORT")?.parse()?;
    let listener = net::TcpListener::bind(config.address(port)?)?;
    let builder = Server::builder(&config).timeout(std::time::Duration::from_secs(1));
    let server = builder.update(increment).handle_signals().open(Log::open)?;
    let client = server.client();
    thread::spawn(move || {
        for (stream, client) in listener.incoming().flatten().zip(std::iter::repeat(client)) {
            thread::spawn(move || serve(&client, &stream));
        }
    });
    Ok(server.wait()?)
}
