/* membership/state/record_marks.c - see record_marks.h. */
#include "membership/state/record_marks.h"
#include "base/hash.h"
#include <stdio.h>

enum { RANDOM_BYTES = 7, CHECKED_BYTES = 12 };

void boot_id_mark(uint8_t boot_id[RECORD_BOOT_BYTES], const struct henge_version *version) {
    struct bytes_writer writer =
        bytes_writer_of(boot_id + RANDOM_BYTES, RECORD_BOOT_BYTES - RANDOM_BYTES);
    bytes_put_u8(&writer, version->major);
    bytes_put_u8(&writer, version->minor);
    bytes_put_u8(&writer, version->patch);
    bytes_put_u16(&writer, (uint16_t)version->features);
    bytes_put_u32(&writer, (uint32_t)hash64(boot_id, CHECKED_BYTES));
}

bool boot_id_version(const uint8_t boot_id[RECORD_BOOT_BYTES], struct henge_version *version_out) {
    struct bytes_reader reader =
        bytes_reader_of(boot_id + RANDOM_BYTES, RECORD_BOOT_BYTES - RANDOM_BYTES);
    struct henge_version version;
    version.major = bytes_get_u8(&reader);
    version.minor = bytes_get_u8(&reader);
    version.patch = bytes_get_u8(&reader);
    version.features = bytes_get_u16(&reader);
    if (bytes_get_u32(&reader) != (uint32_t)hash64(boot_id, CHECKED_BYTES)) {
        return false;
    }
    *version_out = version;
    return true;
}

bool boot_id_is_supported(const uint8_t boot_id[RECORD_BOOT_BYTES]) {
    struct henge_version version;
    return boot_id_version(boot_id, &version) &&
           (version.major > 0 || version.minor >= OLDEST_SUPPORTED_MINOR);
}

void boot_id_release_text(const uint8_t boot_id[RECORD_BOOT_BYTES],
                          char text_out[RELEASE_TEXT_BYTES]) {
    struct henge_version version;
    if (boot_id_version(boot_id, &version)) {
        (void)snprintf(text_out, RELEASE_TEXT_BYTES, "henge %u.%u.%u", version.major, version.minor,
                       version.patch);
    } else {
        (void)snprintf(text_out, RELEASE_TEXT_BYTES, "henge 0.1");
    }
}

uint32_t record_features(const struct record *record) {
    struct henge_version version;
    return boot_id_version(record_boot_id(record), &version) ? version.features : 0;
}

enum henge_health marks_health(uint32_t marks) {
    const uint32_t health = marks & MARK_HEALTH;
    return health < HENGE_FAILING ? (enum henge_health)health : HENGE_FAILING;
}
