//! From a key to a connection: endpoints, the first live owner, and batches. Nothing here allocates.

use crate::batches::{with_keys, Batches, BATCH_KEYS};
use crate::sys::*;
use crate::{Member, Section, OK, OWNERS_MAX};
use std::fmt;
use std::mem::MaybeUninit;
use std::net::SocketAddr;
use std::ptr;

/// A flag for the `replicas` of [`Section::locate`] and its variants, as in `3 | NEARBY`. It prefers an owner in this
/// node's zone that is up, serving and reachable. A follower is in its publisher's zone.
pub const NEARBY: usize = HENGE_LOCATE_NEARBY as usize;

/// One generation of a member at one address. It may be kept after the section.
#[derive(Clone, Copy, Debug)]
pub struct Endpoint(henge_endpoint);

impl Endpoint {
    #[inline]
    fn if_found(raw: henge_endpoint) -> Option<Self> {
        (raw.id != 0).then_some(Endpoint(raw))
    }

    /// Changes when the member restarts or moves, or its slot is reused. Store it with a connection, and reconnect if
    /// it differs.
    #[inline]
    pub fn id(&self) -> u64 {
        self.0.id
    }

    /// A small number by which to index connections.
    #[inline]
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
    #[inline]
    fn new(slot: u16, flags: u16) -> Self {
        Owner { slot, is_up: u32::from(flags) & HENGE_OWNER_UP != 0 }
    }
}

/// All owners of one key.
#[derive(Clone, Copy, Debug)]
pub struct Route(henge_route);

impl Route {
    /// The current owners, in preference order.
    #[inline]
    pub fn owners(&self) -> impl Iterator<Item = Owner> + '_ {
        self.0.owners[..self.0.owners_count as usize]
            .iter()
            .map(|owner| Owner::new(owner.slot, owner.flags))
    }

    /// The members that become owners once all joins and drains have completed. Send writes to them too.
    #[inline]
    pub fn pending(&self) -> impl Iterator<Item = Owner> + '_ {
        self.0.pending[..self.0.pending_count as usize]
            .iter()
            .map(|owner| Owner::new(owner.slot, owner.flags))
    }
}

/// All owners of one key, with their endpoints.
#[derive(Clone, Copy)]
#[repr(transparent)]
pub struct Owners(MaybeUninit<henge_owners>); // only the counts, and that many owners, are initialized

impl Owners {
    /// The current owners, in preference order. One that the view does not list has no endpoint.
    #[inline]
    pub fn current(&self) -> impl Iterator<Item = (Owner, Option<Endpoint>)> + '_ {
        self.slice(0, self.counts().0)
    }

    /// The members that become owners once all joins and drains have completed. Send writes to them too.
    #[inline]
    pub fn pending(&self) -> impl Iterator<Item = (Owner, Option<Endpoint>)> + '_ {
        let (current, pending) = self.counts();
        self.slice(current, pending)
    }

    #[inline]
    fn counts(&self) -> (usize, usize) {
        let raw = self.0.as_ptr();
        // SAFETY: the counts are initialized.
        unsafe { ((*raw).owners_count as usize, (*raw).pending_count as usize) }
    }

    #[inline]
    fn slice(
        &self,
        first: usize,
        count: usize,
    ) -> impl Iterator<Item = (Owner, Option<Endpoint>)> + '_ {
        // SAFETY: the counts cover the range. The library leaves `replaces` undefined, so it is not read.
        (first..first + count).map(move |rank| unsafe {
            let raw = ptr::addr_of!((*self.0.as_ptr()).owners).cast::<henge_owner>().add(rank);
            let endpoint = (*raw).endpoint;
            (Owner::new(endpoint.slot as u16, (*raw).flags as u16), Endpoint::if_found(endpoint))
        })
    }

    /// What a lookup in an empty ring yields.
    #[inline]
    fn clear(&mut self) {
        let raw = self.0.as_mut_ptr();
        // SAFETY: the fields are within the struct.
        unsafe {
            ptr::addr_of_mut!((*raw).owners_count).write(0);
            ptr::addr_of_mut!((*raw).pending_count).write(0);
        }
    }
}

impl fmt::Debug for Owners {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_list().entries(self.current()).entries(self.pending()).finish()
    }
}

/// The hash by which a key is placed: 64-bit XXH3. A hash of your own must also use all 64 bits.
#[inline]
pub fn key_hash(key: &[u8]) -> u64 {
    // SAFETY: the pointer and the length are those of a slice.
    unsafe { henge_ring_hash(key.as_ptr().cast(), key.len()) }
}

#[inline]
fn check_replicas(replicas: usize) {
    assert!(
        (1..=OWNERS_MAX).contains(&replicas),
        "replicas must be 1 to {OWNERS_MAX}, not {replicas}"
    );
}

impl Section<'_> {
    /// Whether the installed ring says that the application hashes the keys itself. Every lookup that takes keys then
    /// panics, because its result would be wrong. Use those that take hashes.
    #[inline]
    pub fn has_own_hash(&self) -> bool {
        // SAFETY: the section is open, and a view always has a current ring.
        unsafe { henge_ring_has_own_hash(henge_view_ring(self.view, HENGE_RING_CURRENT)) }
    }

    #[inline]
    pub(crate) fn check_key_hash(&self) {
        assert!(
            !self.has_own_hash(),
            "the installed ring says that the application hashes keys itself; look up their hashes"
        );
    }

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
    #[inline]
    pub fn locate(&self, key: &[u8], replicas: usize) -> Option<Endpoint> {
        self.check_key_hash();
        self.locate_hash(key_hash(key), replicas)
    }

    /// Like [`Section::locate`], for a hash.
    #[inline]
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
        self.check_key_hash();
        let look_up = move |batch: &[K], found: *mut henge_endpoint| {
            // SAFETY: the iterator borrows the section, and `found` has room for the batch. The call cannot fail.
            with_keys(batch, |keys| unsafe {
                henge_view_locate_keys(
                    self.view,
                    keys,
                    batch.len(),
                    replicas,
                    found,
                    ptr::null_mut(),
                )
            });
        };
        // SAFETY: the lookup writes every result.
        unsafe { Batches::new(keys, look_up, |found| Endpoint::if_found(*found)) }
    }

    /// Like [`Section::locate_many`], for hashes.
    pub fn locate_hashes<'a>(
        &'a self,
        hashes: &'a [u64],
        replicas: usize,
    ) -> impl Iterator<Item = Option<Endpoint>> + 'a {
        check_replicas(replicas & !NEARBY);
        // SAFETY: as in `locate_many`.
        let look_up = move |batch: &[u64], found: *mut henge_endpoint| unsafe {
            henge_view_locate_many(self.view, batch.as_ptr(), batch.len(), replicas, found);
        };
        // SAFETY: the lookup writes every result.
        unsafe { Batches::new(hashes, look_up, |found| Endpoint::if_found(*found)) }
    }

    /// Everyone who must get a write to the key, which is no one if the ring is empty. Panics if `replicas` is 0 or
    /// exceeds [`OWNERS_MAX`].
    #[inline]
    pub fn locate_all(&self, key: &[u8], replicas: usize) -> Owners {
        self.check_key_hash();
        self.locate_all_hash(key_hash(key), replicas)
    }

    /// Like [`Section::locate_all`], for a hash.
    #[inline]
    pub fn locate_all_hash(&self, hash: u64, replicas: usize) -> Owners {
        check_replicas(replicas);
        let mut found = Owners(MaybeUninit::uninit());
        found.clear();
        // SAFETY: the section is open. The call fails only for an empty ring, and then writes nothing.
        unsafe { henge_view_locate_all(self.view, hash, replicas, found.0.as_mut_ptr()) };
        found
    }

    /// Like [`Section::locate_all`] for each key, with overlapping cache misses.
    pub fn locate_all_many<'a, K: AsRef<[u8]>>(
        &'a self,
        keys: &'a [K],
        replicas: usize,
    ) -> impl Iterator<Item = Owners> + 'a {
        self.locate_all_map(keys, replicas, |found| *found)
    }

    /// Like [`Section::locate_all_many`] followed by `map`, but faster, because `function` borrows the [`Owners`]
    /// instead of receiving a copy.
    pub fn locate_all_map<'a, K: AsRef<[u8]>, R>(
        &'a self,
        keys: &'a [K],
        replicas: usize,
        function: impl FnMut(&Owners) -> R + 'a,
    ) -> impl Iterator<Item = R> + 'a {
        check_replicas(replicas);
        self.check_key_hash();
        let look_up = move |batch: &[K], found: *mut Owners| {
            // SAFETY: as in `locate_many`, and `Owners` has the layout of its struct.
            let status = with_keys(batch, |keys| unsafe {
                henge_view_locate_all_keys(
                    self.view,
                    keys,
                    batch.len(),
                    replicas,
                    found.cast(),
                    ptr::null_mut(),
                )
            });
            if status != OK {
                // SAFETY: `found` has room for the batch, and `Owners` may be uninitialized.
                (0..batch.len()).for_each(|i| unsafe { (*found.add(i)).clear() });
            }
        };
        // SAFETY: the lookup writes the counts of every result, and that many owners.
        unsafe { Batches::new(keys, look_up, function) }
    }

    /// The route of each key, which has no owners if the ring is empty. Panics if `replicas` is 0 or exceeds
    /// [`OWNERS_MAX`].
    pub fn route_many<'a, K: AsRef<[u8]>>(
        &'a self,
        keys: &'a [K],
        replicas: usize,
    ) -> impl Iterator<Item = Route> + 'a {
        check_replicas(replicas);
        self.check_key_hash();
        self.routes_of(keys, |key| key_hash(key.as_ref()), replicas)
    }

    /// Like [`Section::route_many`], for hashes.
    pub fn route_hashes<'a>(
        &'a self,
        hashes: &'a [u64],
        replicas: usize,
    ) -> impl Iterator<Item = Route> + 'a {
        check_replicas(replicas);
        self.routes_of(hashes, |hash| *hash, replicas)
    }

    fn routes_of<'a, K>(
        &'a self,
        keys: &'a [K],
        hash: impl Fn(&K) -> u64 + 'a,
        replicas: usize,
    ) -> impl Iterator<Item = Route> + 'a {
        let look_up = move |batch: &[K], routes: *mut henge_route| {
            let mut hashes = [0; BATCH_KEYS];
            for (hashed, key) in hashes.iter_mut().zip(batch) {
                *hashed = hash(key);
            }
            // SAFETY: the iterator borrows the section, and both arrays hold the batch. The call fails only for an
            // empty ring, and then leaves the routes zeroed.
            unsafe {
                routes.write_bytes(0, batch.len());
                henge_view_route_many(self.view, hashes.as_ptr(), batch.len(), replicas, routes);
            }
        };
        // SAFETY: the lookup writes every result.
        unsafe { Batches::new(keys, look_up, |route| Route(*route)) }
    }
}
