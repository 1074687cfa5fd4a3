//! An iterator that looks up its keys one batch at a time. It initializes only the results that a batch has, because
//! the room for all owners of a full batch takes longer to clear than a lookup.

use crate::sys::henge_key;
use std::mem::MaybeUninit;

/// The number of keys that are passed to the library in one call.
pub(crate) const BATCH_KEYS: usize = 32;

/// Calls `function` with the library's description of at most [`BATCH_KEYS`] keys.
#[inline]
pub(crate) fn with_keys<K: AsRef<[u8]>, R>(
    batch: &[K],
    function: impl FnOnce(*const henge_key) -> R,
) -> R {
    let mut keys = [MaybeUninit::<henge_key>::uninit(); BATCH_KEYS];
    for (described, key) in keys[..batch.len()].iter_mut().zip(batch) {
        let bytes = key.as_ref();
        described.write(henge_key { bytes: bytes.as_ptr().cast(), size: bytes.len() });
    }
    function(keys.as_ptr().cast())
}

pub(crate) struct Batches<'a, K, T, L, C> {
    /// The keys that have not been looked up yet.
    keys: &'a [K],
    look_up: L,
    convert: C,
    /// The results from `next` to `end` have not been returned yet.
    next: usize,
    end: usize,
    results: MaybeUninit<[T; BATCH_KEYS]>,
}

impl<'a, K, T, R, L: Fn(&[K], *mut T), C: FnMut(&T) -> R> Batches<'a, K, T, L, C> {
    /// # Safety
    ///
    /// `look_up` must write a valid result for each key of its batch.
    #[inline]
    pub(crate) unsafe fn new(keys: &'a [K], look_up: L, convert: C) -> Self {
        Batches { keys, look_up, convert, next: 0, end: 0, results: MaybeUninit::uninit() }
    }

    /// Looks up another batch if the last one is used up.
    #[inline]
    fn has_next(&mut self) -> bool {
        if self.next == self.end && !self.keys.is_empty() {
            let (batch, rest) = self.keys.split_at(self.keys.len().min(BATCH_KEYS));
            (self.look_up)(batch, self.results.as_mut_ptr().cast());
            (self.keys, self.next, self.end) = (rest, 0, batch.len());
        }
        self.next < self.end
    }

    /// # Safety
    ///
    /// `has_next` must have returned true.
    #[inline]
    unsafe fn take_next(&mut self) -> R {
        self.next += 1;
        (self.convert)(&*self.results.as_ptr().cast::<T>().add(self.next - 1))
    }
}

impl<K, T, R, L: Fn(&[K], *mut T), C: FnMut(&T) -> R> Iterator for Batches<'_, K, T, L, C> {
    type Item = R;

    #[inline]
    fn next(&mut self) -> Option<R> {
        // SAFETY: there is a next result.
        self.has_next().then(|| unsafe { self.take_next() })
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let left = self.keys.len() + self.end - self.next;
        (left, Some(left))
    }
}
