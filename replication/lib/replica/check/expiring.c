/* replication/lib/replica/check/expiring.c - see expiring.h.
 *
 * A record with an expiry time is an ordinary one with a longer value (records/expiry.h). The
 * engine must return it unchanged, even after that time, because only the primary may delete it. */
#include "replication/lib/replica/check/expiring.h"
#include "replication/lib/replica/check/expect.h"
#include "replication/lib/replica/records/expiry.h"

void stores_expiring(struct driver *driver) {
    static const uint64_t times_ms[] = {1, UINT64_MAX, UINT64_C(1600000000000)};
    enum { COUNT = sizeof(times_ms) / sizeof(times_ms[0]) };
    const size_t sizes[COUNT] = {0, 1, SIZE_MAX};
    struct henge_record records[COUNT];
    for (unsigned i = 0; i < COUNT; i++) {
        struct henge_record *record = &records[i];
        *record = record_with_value(driver, record_make(driver, "key", i, i, 1), sizes[i]);
        record->version.low = VERSION_MARKED | lifetime_encode(times_ms[i]);
        const size_t bytes = record->value_bytes + EXPIRY_BYTES;
        uint8_t *value = driver_alloc(driver, bytes);
        struct bytes_writer writer = bytes_writer_of(value, bytes);
        bytes_put(&writer, record->value, record->value_bytes);
        bytes_put_u64(&writer, times_ms[i]);
        record->value = value;
        record->value_bytes = bytes;
    }
    expect_stored(driver, records, COUNT);
}
