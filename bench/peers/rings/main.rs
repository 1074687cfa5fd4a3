//! Lookups in henge's ring beside two rings of crates.io, with cold caches; see `run`.
//!
//! The method is that of bench/lookup_cold.c. Before each lookup the program reads 16 lines of
//! 32 MiB of its own data. That work is also timed alone, in short turns, and taken off.
use std::ffi::{c_char, c_int, c_void, CString};
use std::hash::{BuildHasherDefault, Hasher};
use std::hint::black_box;
use std::net::SocketAddr;
use std::ptr::{null, null_mut};
use std::time::Instant;

const SIZES: [usize; 4] = [10, 100, 1000, 10_000];
const VNODES: usize = pingora_ketama::DEFAULT_POINT_MULTIPLE as usize;
const WORK_BITS: u32 = 22; // words of 8 bytes
const WORK_LINES: usize = 16;
const TURN_LOOKUPS: usize = 2048;
const TURNS: usize = 101;

/// struct henge_ring_member
#[repr(C)]
struct Member {
    size_bytes: usize,
    name: *const c_char,
    labels: [*const c_char; 3],
    vnodes: u16,
    weight: u16,
    ring_state: c_int,
    choices: *const u8,
    choices_bytes: usize,
}

#[link(name = "henge")]
extern "C" {
    fn henge_ring_build(
        parameters: *const c_void,
        members: *const Member,
        count: usize,
        ring_out: *mut *mut c_void,
    ) -> c_int;
    fn henge_ring_destroy(ring: *mut c_void);
    fn henge_ring_points_count(ring: *const c_void) -> usize;
    fn henge_ring_owner(ring: *const c_void, key: *const u8, key_bytes: usize) -> u32;
    fn henge_ring_owner_hash(ring: *const c_void, hash: u64) -> u32;
}

fn henge_ring(members: usize) -> *mut c_void {
    let names: Vec<_> = (0..members)
        .map(|i| CString::new(format!("node-{i}")).unwrap())
        .collect();
    let member_of = |name: &CString| Member {
        size_bytes: size_of::<Member>(),
        name: name.as_ptr(),
        labels: [null(); 3],
        vnodes: VNODES as u16,
        weight: 1,
        ring_state: 0,
        choices: null(),
        choices_bytes: 0,
    };
    let all: Vec<_> = names.iter().map(member_of).collect();
    let mut ring = null_mut();
    unsafe {
        assert_eq!(
            henge_ring_build(null(), all.as_ptr(), members, &mut ring),
            0
        );
        assert_eq!(henge_ring_points_count(ring), members * VNODES);
    }
    ring
}

fn pingora_ring(members: usize) -> pingora_ketama::Continuum {
    let address_of = |i: usize| SocketAddr::from(([127, 1, (i >> 8) as u8, i as u8], 7946));
    let buckets: Vec<_> = (0..members)
        .map(|i| pingora_ketama::Bucket::new(address_of(i), 1))
        .collect();
    pingora_ketama::Continuum::new(&buckets)
}

/// Takes a u64 as its own hash, so that hashring is measured without its SipHash.
#[derive(Default)]
struct Unhashed(u64);

impl Hasher for Unhashed {
    fn write(&mut self, bytes: &[u8]) {
        self.0 = u64::from_ne_bytes(bytes.try_into().unwrap());
    }
    fn finish(&self) -> u64 {
        self.0
    }
}

fn next_random(state: &mut u64) -> u64 {
    *state = state
        .wrapping_mul(6364136223846793005)
        .wrapping_add(1442695040888963407);
    *state
}

/// Else the processor would begin the next work while it guesses its way through a search.
fn finish() {
    #[cfg(target_arch = "x86_64")]
    unsafe {
        std::arch::x86_64::_mm_lfence()
    };
}

struct Program {
    data: Vec<u64>,
    random: u64,
}

impl Program {
    fn turn_ns(&mut self, ask: impl Fn(u64) -> u64) -> f64 {
        let start = Instant::now();
        for _ in 0..TURN_LOOKUPS {
            let index = |_| next_random(&mut self.random) >> (64 - WORK_BITS);
            let lines = (0..WORK_LINES).map(index);
            black_box(lines.fold(0, |sum, i| sum ^ self.data[i as usize]));
            let hash = next_random(&mut self.random);
            finish();
            black_box(ask(hash));
            finish();
        }
        start.elapsed().as_nanos() as f64 / TURN_LOOKUPS as f64
    }

    fn lookup_ns(&mut self, ask: impl Fn(u64) -> u64) -> f64 {
        self.turn_ns(ask) - self.turn_ns(|hash| hash)
    }
}

const WAYS: [&str; 4] = [
    "henge, hash known",
    "hashring, hash known",
    "henge, 16-byte key",
    "pingora-ketama, 16-byte key",
];

/// For each way the nanoseconds of all turns.
fn measure(program: &mut Program, members: usize) -> [Vec<f64>; WAYS.len()] {
    let henge = henge_ring(members);
    let pingora = pingora_ring(members);
    let mut hashring = hashring::HashRing::with_hasher(BuildHasherDefault::<Unhashed>::default());
    let tokens = (0..members * VNODES).map(|_| next_random(&mut program.random));
    hashring.batch_add(tokens.collect());
    let key_of = |hash: u64| (u128::from(hash) << 64 | u128::from(!hash)).to_le_bytes();
    let mut samples: [Vec<f64>; WAYS.len()] = Default::default();
    for _ in 0..TURNS {
        let turn = [
            program.lookup_ns(|hash| unsafe { henge_ring_owner_hash(henge, hash).into() }),
            program.lookup_ns(|hash| *hashring.get(&hash).unwrap()),
            program.lookup_ns(|hash| unsafe {
                henge_ring_owner(henge, key_of(hash).as_ptr(), 16).into()
            }),
            program.lookup_ns(|hash| pingora.node(&key_of(hash)).unwrap().port().into()),
        ];
        for (way, ns) in samples.iter_mut().zip(turn) {
            way.push(ns);
        }
    }
    unsafe { henge_ring_destroy(henge) };
    samples
}

fn main() {
    let mut program = Program {
        data: (0..1 << WORK_BITS).collect(),
        random: 1,
    };
    println!(
        "{:<28} {:>7} {:>7}  quartiles",
        "cold lookup", "members", "ns"
    );
    for members in SIZES {
        for (name, mut ns) in WAYS.into_iter().zip(measure(&mut program, members)) {
            ns.sort_by(f64::total_cmp);
            let [low, median, high] = [1, 2, 3].map(|quarter| ns[TURNS * quarter / 4]);
            println!("{name:<28} {members:>7} {median:>7.1}  {low:.1} .. {high:.1}");
        }
    }
}
