//! `store [IP:]PORT` is a durable, replicated store that takes Redis commands, one per line.
//!
//! It has three parts: a storage engine that knows nothing about the cluster, an update function,
//! and a TCP front end. The cluster's settings come from the `HENGE_*` environment variables.
//!
//! The IP address defaults to that of `HENGE_BIND`. Clients are not authenticated, so one other
//! than loopback needs `STORE_INSECURE_CLIENTS=yes`, which `HENGE_INSECURE=yes` implies.

use henge::replica::{
    key_hash, Cause, Client, Completion, Failure, OperationError, Record, Server, Sink, State,
    Storage, Update, Version,
};
use std::collections::BTreeMap;
use std::error::Error;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::ops::RangeInclusive;
use std::path::Path;
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// Encodes an entry of the log. Its numbers are little-endian:
///
/// | Bytes | Field                                         |
/// |-------|-----------------------------------------------|
/// | 8     | Checksum of the rest                          |
/// | 8     | Hash of the key                               |
/// | 16    | Version                                       |
/// | 8     | Length of the key                             |
/// | 8     | Length of the value plus 1, or 0 for no value |
/// |       | The key, and then the value                   |
fn encode_entry(record: Record, output: &mut Vec<u8>) {
    let key_length = record.key.len() as u64;
    let value_field = record.value.map_or(0, |value| value.len() as u64 + 1);

    let mut body = Vec::new();
    body.extend(record.hash.to_le_bytes());
    body.extend(record.version.0.to_le_bytes());
    body.extend(key_length.to_le_bytes());
    body.extend(value_field.to_le_bytes());
    body.extend(record.key);
    body.extend(record.value.unwrap_or_default());

    output.extend(key_hash(&body).to_le_bytes());
    output.extend(body);
}

/// Takes the next entry from `input`. Returns `None` at the end, or if the entry is torn.
fn decode_entry<'a>(input: &mut &'a [u8]) -> Option<Record<'a>> {
    let checksum = take_u64(input)?;
    let start = *input;
    let hash = take_u64(input)?;
    let version = u128::from_le_bytes(take_bytes(input, 16)?.try_into().ok()?);
    let key_length = take_u64(input)?;
    let value_field = take_u64(input)?;
    let key = take_bytes(input, key_length)?;
    let value = match value_field {
        0 => None,
        _ => Some(take_bytes(input, value_field - 1)?),
    };

    let body = &start[..start.len() - input.len()];
    if key_hash(body) != checksum {
        return None;
    }
    Some(Record::new(hash, key, Version(version), value))
}

fn take_bytes<'a>(input: &mut &'a [u8], length: u64) -> Option<&'a [u8]> {
    let length = usize::try_from(length).ok()?;
    let bytes = input.get(..length)?;
    *input = &input[length..];
    Some(bytes)
}

fn take_u64(input: &mut &[u8]) -> Option<u64> {
    let bytes = take_bytes(input, 8)?.try_into().ok()?;
    Some(u64::from_le_bytes(bytes))
}

/// Keeps all records in memory, and appends each change to a log. A production engine would also
/// compact its log, and tell damage in the middle of it from a torn end.
pub struct Log {
    /// Indexed by hash and key, which is the order that `scan` needs.
    rows: BTreeMap<(u64, Vec<u8>), Row>,
    state: Option<State>,
    /// The entries that the next sync will write to `file`.
    unsynced: Vec<u8>,
    file: File,
}

struct Row {
    version: Version,
    /// `None` for a tombstone.
    value: Option<Vec<u8>>,
}

impl Log {
    /// Replays the log into a new file, which then replaces it. That drops a torn last entry, and
    /// makes durable whatever a killed process had not synced.
    pub fn open(directory: &Path) -> io::Result<Log> {
        let path = directory.join("log");
        let next_path = directory.join("log.next");
        let contents = if path.try_exists()? {
            fs::read(&path)?
        } else {
            Vec::new()
        };

        let mut log = Log {
            rows: BTreeMap::new(),
            state: None,
            unsynced: Vec::new(),
            file: File::create(&next_path)?,
        };
        let mut input = contents.as_slice();
        while let Some(record) = decode_entry(&mut input) {
            log.append(record);
        }
        log.flush()?;

        // A rename is durable only once its directory is synced.
        fs::rename(next_path, path)?;
        File::open(directory)?.sync_all()?;
        Ok(log)
    }

    /// Logs a change, and applies it in memory. No record has the version `ABSENT`, so it marks the
    /// entries of `save`, which have a value, and those of `remove`, which do not.
    fn append(&mut self, record: Record) {
        encode_entry(record, &mut self.unsynced);
        let id = (record.hash, record.key.to_vec());
        match (record.version, record.value) {
            (Version::ABSENT, Some(state)) => {
                self.state = state.try_into().ok();
            }
            (Version::ABSENT, None) => {
                self.rows.remove(&id);
            }
            (version, value) => {
                let value = value.map(Vec::from);
                self.rows.insert(id, Row { version, value });
            }
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        let entries = std::mem::take(&mut self.unsynced);
        self.file.write_all(&entries)?;
        self.file.sync_data()
    }

    /// `ABSENT` is older than any other version.
    fn stored_version(&self, record: &Record) -> Version {
        match self.rows.get(&(record.hash, record.key.to_vec())) {
            Some(row) => row.version,
            None => Version::ABSENT,
        }
    }
}

impl Storage for Log {
    /// The engine does not interpret values, so henge may append an expiry time to them.
    const ALLOWS_EXPIRY: bool = true;

    fn state(&self) -> Option<State> {
        self.state
    }

    fn get(&mut self, hash: u64, key: &[u8], sink: &mut Sink) -> Result<(), Failure> {
        if let Some(row) = self.rows.get(&(hash, key.to_vec())) {
            sink(Record::new(hash, key, row.version, row.value.as_deref()));
        }
        Ok(())
    }

    fn scan(&mut self, hashes: RangeInclusive<u64>, sink: &mut Sink) -> Result<(), Failure> {
        let first = (*hashes.start(), Vec::new());
        for ((hash, key), row) in self.rows.range(first..) {
            let record = Record::new(*hash, key, row.version, row.value.as_deref());
            // The sink returns false once henge has enough.
            if !hashes.contains(hash) || !sink(record) {
                break;
            }
        }
        Ok(())
    }

    /// Records can arrive twice or out of order, so only a newer version replaces the stored one.
    fn merge(&mut self, records: &[Record]) -> Result<(), Failure> {
        for record in records {
            if record.version > self.stored_version(record) {
                self.append(*record);
            }
        }
        Ok(())
    }

    /// Erases old tombstones and keys that have moved away, unless they have been written since.
    fn remove(&mut self, records: &[Record]) -> Result<(), Failure> {
        for record in records {
            if record.version >= self.stored_version(record) {
                self.append(Record::new(record.hash, record.key, Version::ABSENT, None));
            }
        }
        Ok(())
    }

    fn save(&mut self, state: &State) -> Result<(), Failure> {
        self.append(Record::new(0, b"", Version::ABSENT, Some(state)));
        Ok(())
    }

    fn sync(&mut self, done: Completion) {
        done.complete(self.flush());
    }
}

/// Runs on the key's primary, atomically with respect to all other operations on the key.
pub fn increment(update: &mut Update) {
    let text = String::from_utf8_lossy(update.value.unwrap_or(b"0"));
    let old = text.parse::<i64>().ok();
    if let Some(new) = old.and_then(|old| old.checked_add(1)) {
        update.set(new.to_string());
        update.reply(new.to_string());
    } else {
        update.reject();
    }
}

const OK_REPLY: &str = "+OK";
const NULL_REPLY: &str = "$-1";

fn string_reply(value: &[u8]) -> String {
    let text = String::from_utf8_lossy(value);
    format!("${}\r\n{text}", text.len())
}

/// Executes a command on the key's primary, and returns the reply in the Redis protocol.
fn execute(client: &Client, line: &str) -> Result<String, OperationError> {
    let mut words = line.split_whitespace();
    let command = words.next().unwrap_or("").to_lowercase();
    let arguments: Vec<&str> = words.collect();

    let reply = match (command.as_str(), arguments.as_slice()) {
        ("get", [key]) => match client.get(key).wait()? {
            Some(value) => string_reply(&value),
            None => NULL_REPLY.to_string(),
        },
        ("set", [key, value]) => {
            client.put(key, value).wait()?;
            OK_REPLY.to_string()
        }
        ("set", [key, value, "nx" | "NX"]) => {
            match client.put(key, value).if_version(Version::ABSENT).wait() {
                Ok(()) => OK_REPLY.to_string(),
                // The key exists already.
                Err(OperationError::NotExecuted(Cause::Stale(_))) => NULL_REPLY.to_string(),
                Err(error) => return Err(error),
            }
        }
        ("del", [key]) => {
            let existed = client.delete(key).wait()?;
            format!(":{}", u8::from(existed))
        }
        ("incr", [key]) => {
            // `increment` needs neither a command number nor an argument.
            let updated = client.update(key, 0, "").wait()?;
            format!(":{}", String::from_utf8_lossy(&updated.reply))
        }
        _ => "-ERR unknown command; nothing was changed".to_string(),
    };
    Ok(reply)
}

// Together, these limit the unfinished commands to 64 MiB.
const LINE_BYTES_MAX: usize = 64 * 1024;
const CONNECTIONS_MAX: usize = 1024;

/// Closes a connection that stalls, so that others can have its place.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

pub fn serve_connection(client: &Client, mut stream: &TcpStream) -> io::Result<()> {
    stream.set_read_timeout(Some(IDLE_TIMEOUT))?;
    stream.set_write_timeout(Some(IDLE_TIMEOUT))?;
    let mut reader = BufReader::new(stream);
    let mut line = String::with_capacity(LINE_BYTES_MAX);
    loop {
        line.clear();
        let mut limited = reader.by_ref().take(LINE_BYTES_MAX as u64);
        if limited.read_line(&mut line)? == 0 {
            return Ok(());
        }
        if !line.ends_with('\n') {
            return stream.write_all(b"-ERR a command must be a line of at most 64 KiB\r\n");
        }
        let reply = match execute(client, &line) {
            Ok(reply) => format!("{reply}\r\n"),
            Err(error) => format!("-ERR {error}\r\n"),
        };
        stream.write_all(reply.as_bytes())?;
    }
}

/// Gives each connection a thread, which may block while its operation is in flight.
fn accept_connections(listener: &TcpListener, client: &Client) {
    let mut threads: Vec<JoinHandle<_>> = Vec::new();
    for mut stream in listener.incoming().flatten() {
        threads.retain(|thread| !thread.is_finished());
        if threads.len() == CONNECTIONS_MAX {
            let _ = stream.write_all(b"-ERR too many connections; try again\r\n");
            continue;
        }
        let client = client.clone();
        threads.push(thread::spawn(move || serve_connection(&client, &stream)));
    }
}

fn client_address(config: &henge::Config) -> Result<SocketAddr, Box<dyn Error>> {
    let argument = std::env::args().nth(1).ok_or("usage: store [IP:]PORT")?;
    let address = match argument.parse() {
        Ok(port) => config.address(port)?,
        Err(_) => argument.parse()?,
    };
    let is_insecure = ["STORE_INSECURE_CLIENTS", "HENGE_INSECURE"]
        .iter()
        .any(|name| std::env::var(name).as_deref() == Ok("yes"));
    if !address.ip().is_loopback() && !is_insecure {
        let problem = format!(
            "other machines could read and delete all data through {address}, because clients \
             are not authenticated. Listen on 127.0.0.1:PORT, or set STORE_INSECURE_CLIENTS=yes \
             on a trusted network"
        );
        return Err(problem.into());
    }
    Ok(address)
}

fn main() -> Result<(), Box<dyn Error>> {
    let config = henge::Config::from_env()?;
    let listener = TcpListener::bind(client_address(&config)?)?;

    let server = Server::builder(&config)
        .timeout(Duration::from_secs(1))
        .update(increment)
        .handle_signals()
        .open(Log::open)?;
    let client = server.client();
    thread::spawn(move || accept_connections(&listener, &client));

    // Returns after SIGINT or SIGTERM, or once the member has left or is drained.
    server.wait()?;
    Ok(())
}
