//! Conversions between Rust's types and those of the C API.

use std::os::raw::c_void;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// # Safety
/// Unless `count` is 0, `items` points to that many items, which do not change during `'a`.
pub(super) unsafe fn slice<'a, T>(items: *const T, count: usize) -> &'a [T] {
    if count == 0 {
        return &[];
    }
    std::slice::from_raw_parts(items, count)
}

/// # Safety
/// As for `slice`.
pub(super) unsafe fn bytes<'a>(start: *const c_void, count: usize) -> &'a [u8] {
    slice(start.cast(), count)
}

/// # Safety
/// As for `slice`, unless `start` is null.
pub(super) unsafe fn optional_bytes<'a>(start: *const c_void, count: usize) -> Option<&'a [u8]> {
    (!start.is_null()).then(|| bytes(start, count))
}

/// Never returns 0, which the C API takes for "not set".
pub(super) fn long_ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX).max(1)
}

/// See `long_ms`.
pub(super) fn ms(duration: Duration) -> u32 {
    u32::try_from(long_ms(duration)).unwrap_or(u32::MAX)
}

/// See `long_ms`.
pub(super) fn seconds(duration: Duration) -> u32 {
    u32::try_from(duration.as_secs()).unwrap_or(u32::MAX).max(1)
}

/// See `long_ms`.
pub(super) fn unix_ms(time: SystemTime) -> u64 {
    long_ms(time.duration_since(UNIX_EPOCH).unwrap_or_default())
}

/// Returns `None` for 0, and for a time too distant to represent.
pub(super) fn time(unix_ms: u64) -> Option<SystemTime> {
    UNIX_EPOCH.checked_add(Duration::from_millis(unix_ms)).filter(|_| unix_ms != 0)
}
