//! From a key to a connection: endpoints, the first live owner, and batches. Nothing here allocates.

use crate::sys::*;
use crate::{Member, Section, OK, OWNERS_MAX};
use std::net::SocketAddr;

/// The number of keys that are passed to the library in one call.
const BATCH_KEYS: usize = 32;

/// A flag for the `replicas` of [`Section::locate`] and its variants, as in `3 | NEARBY`. It prefers an owner in this
/// node's zone that is up, serving and reachable. A follower is in its publisher's zone.
pub const NEARBY: usize = HENGE_LOCATE_NEARBY as usize;

/// One generation of a member at one address. It may be kept after the section.
#[derive(Clone, Copy, Debug)]
pub struct Endpoint(henge_endpoint);

impl Endpoint {
    fn if_found(raw: henge_endpoint) -> Option<Self> {
        (raw.id != 0).then_some(Endpoint(raw))
    }

    /// Changes when the member restarts or moves, or its slot is reused. Store it with a connection, and reconnect if
    /// it differs.
    pub fn id(&self) -> u64 {
        self.0.id
    }

    /// A small number by which to index connections.
    pub fn slot(&self) -> u16 {
        self.0.slot as u16
    }

    /// The member's address, with henge's port.
    pub fn address(&self) -> SocketAddr {
        self.0.address.to_socket_address()
    }
}

/// An owner in a [`Route`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Owner {
    /// For [`Section::endpoint`] and [`Section::member`].
    pub slot: u16,
    /// Whether the member was alive and serving, or just alive if no live owner was serving.
    pub is_up: bool,
}

impl Owner {
    fn new(slot: u16, flags: u16) -> Self {
        Owner { slot, is_up: u32::from(flags) & HENGE_OWNER_UP != 0 }
    }
}

/// All owners of one key.
#[derive(Clone, Copy, Debug)]
pub struct Route(henge_route);

impl Route {
    /// The current owners, in preference order.
    pub fn owners(&self) -> impl Iterator<Item = Owner> + '_ {
        self.0.owners[..self.0.owners_count as usize]
            .iter()
            .map(|owner| Owner::new(owner.slot, owner.flags))
    }

    /// The members that become owners once all joins and drains have completed. Send writes to them too.
    pub fn pending(&self) -> impl Iterator<Item = Owner> + '_ {
        self.0.pending[..self.0.pending_count as usize]
            .iter()
            .map(|owner| Owner::new(owner.slot, owner.flags))
    }
}

/// All owners of one key, with their endpoints.
#[derive(Clone, Copy, Debug)]
pub struct Owners(henge_owners);

impl Owners {
    /// The current owners, in preference order. One that the view does not list has no endpoint.
    pub fn current(&self) -> impl Iterator<Item = (Owner, Option<Endpoint>)> + '_ {
        self.slice(0, self.0.owners_count)
    }

    /// The members that become owners once all joins and drains have completed. Send writes to them too.
    pub fn pending(&self) -> impl Iterator<Item = (Owner, Option<Endpoint>)> + '_ {
        self.slice(self.0.owners_count, self.0.pending_count)
    }

    fn slice(
        &self,
        first: u32,
        count: u32,
    ) -> impl Iterator<Item = (Owner, Option<Endpoint>)> + '_ {
        self.0.owners[first as usize..][..count as usize].iter().map(|raw| {
            let owner = Owner::new(raw.endpoint.slot as u16, raw.flags as u16);
            (owner, Endpoint::if_found(raw.endpoint))
        })
    }
}

type BatchLookup<T> =
    unsafe extern "C" fn(*const henge_view, *const u64, usize, usize, *mut T) -> henge_status;

/// The hash by which a key is placed: 64-bit XXH3. A hash of your own must also use all 64 bits.
pub fn key_hash(key: &[u8]) -> u64 {
    // SAFETY: the pointer and the length are those of a slice.
    unsafe { henge_ring_hash(key.as_ptr().cast(), key.len()) }
}

fn check_replicas(replicas: usize) {
    assert!(
        (1..=OWNERS_MAX).contains(&replicas),
        "replicas must be 1 to {OWNERS_MAX}, not {replicas}"
    );
}

impl Section<'_> {
    /// The endpoint of the member in a slot, whatever its status.
    pub fn endpoint(&self, slot: u16) -> Option<Endpoint> {
        let mut found = henge_endpoint::default();
        // SAFETY: the section is open, and an unused slot is an ordinary result.
        (unsafe { henge_view_endpoint(self.view, slot.into(), &mut found) } == OK)
            .then_some(Endpoint(found))
    }

    /// The member in a slot, with its name and metadata. This is slower than [`Section::endpoint`].
    pub fn member(&self, slot: u16) -> Option<Member<'_>> {
        // SAFETY: the section is open, and an unused slot is an ordinary result.
        self.found(|member| unsafe { henge_members_by_slot(self.view, slot.into(), member) })
    }

    /// Whether the member in a slot is alive, but does not answer this node directly. It is still up in a [`Route`].
    pub fn is_unreachable(&self, slot: u16) -> bool {
        // SAFETY: the section is open, and an unused slot is an ordinary result.
        unsafe { henge_view_is_unreachable(self.view, slot.into()) }
    }

    /// The first of a key's `replicas` owners that is up and serving, preferring those that this node can reach.
    /// Panics if `replicas`, without [`NEARBY`], is 0 or exceeds [`OWNERS_MAX`].
    pub fn locate(&self, key: &[u8], replicas: usize) -> Option<Endpoint> {
        self.locate_hash(key_hash(key), replicas)
    }

    /// Like [`Section::locate`], for a hash.
    pub fn locate_hash(&self, hash: u64, replicas: usize) -> Option<Endpoint> {
        check_replicas(replicas & !NEARBY);
        let mut found = henge_endpoint::default();
        // SAFETY: the section is open.
        (unsafe { henge_view_locate(self.view, hash, replicas, &mut found) } == OK)
            .then_some(Endpoint(found))
    }

    /// Like [`Section::locate`] for each key, but faster, because the cache misses overlap.
    pub fn locate_many<'a, K: AsRef<[u8]>>(
        &'a self,
        keys: &'a [K],
        replicas: usize,
    ) -> impl Iterator<Item = Option<Endpoint>> + 'a {
        check_replicas(replicas & !NEARBY);
        self.in_batches(keys, |key| key_hash(key.as_ref()), replicas, henge_view_locate_many)
            .map(Endpoint::if_found)
    }

    /// Like [`Section::locate_many`], for hashes.
    pub fn locate_hashes<'a>(
        &'a self,
        hashes: &'a [u64],
        replicas: usize,
    ) -> impl Iterator<Item = Option<Endpoint>> + 'a {
        check_replicas(replicas & !NEARBY);
        self.in_batches(hashes, |hash| *hash, replicas, henge_view_locate_many)
            .map(Endpoint::if_found)
    }

    /// Everyone who must get a write to the key, which is no one if the ring is empty. Panics if `replicas` is 0 or
    /// exceeds [`OWNERS_MAX`].
    pub fn locate_all(&self, key: &[u8], replicas: usize) -> Owners {
        check_replicas(replicas);
        let mut found = henge_owners::default();
        // SAFETY: the section is open. The call fails only for an empty ring, and then writes nothing.
        unsafe { henge_view_locate_all(self.view, key_hash(key), replicas, &mut found) };
        Owners(found)
    }

    /// Like [`Section::locate_all`] for each key, with overlapping cache misses.
    pub fn locate_all_many<'a, K: AsRef<[u8]>>(
        &'a self,
        keys: &'a [K],
        replicas: usize,
    ) -> impl Iterator<Item = Owners> + 'a {
        check_replicas(replicas);
        self.in_batches(keys, |key| key_hash(key.as_ref()), replicas, henge_view_locate_all_many)
            .map(Owners)
    }

    /// The route of each key, which has no owners if the ring is empty. Panics if `replicas` is 0 or exceeds
    /// [`OWNERS_MAX`].
    pub fn route_many<'a, K: AsRef<[u8]>>(
        &'a self,
        keys: &'a [K],
        replicas: usize,
    ) -> impl Iterator<Item = Route> + 'a {
        check_replicas(replicas);
        self.in_batches(keys, |key| key_hash(key.as_ref()), replicas, henge_view_route_many)
            .map(Route)
    }

    /// Like [`Section::route_many`], for hashes.
    pub fn route_hashes<'a>(
        &'a self,
        hashes: &'a [u64],
        replicas: usize,
    ) -> impl Iterator<Item = Route> + 'a {
        check_replicas(replicas);
        self.in_batches(hashes, |hash| *hash, replicas, henge_view_route_many).map(Route)
    }

    fn in_batches<'a, K, T: Copy + Default + 'a>(
        &'a self,
        keys: &'a [K],
        hash: impl Fn(&K) -> u64 + 'a,
        replicas: usize,
        look_up: BatchLookup<T>,
    ) -> impl Iterator<Item = T> + 'a {
        let view = self.view;
        keys.chunks(BATCH_KEYS).flat_map(move |batch| {
            let mut hashes = [0; BATCH_KEYS];
            let mut results = [T::default(); BATCH_KEYS];
            for (hashed, key) in hashes.iter_mut().zip(batch) {
                *hashed = hash(key);
            }
            // SAFETY: the iterator borrows the section, and both arrays hold a batch. The call fails only for an empty
            // ring, and then leaves the results zeroed.
            unsafe { look_up(view, hashes.as_ptr(), batch.len(), replicas, results.as_mut_ptr()) };
            results.into_iter().take(batch.len())
        })
    }
}
