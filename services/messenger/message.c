/* services/messenger/message.c - see message.h. */
#include "services/messenger/message.h"
#include "base/bytes.h"
#include <string.h>

static uint8_t version_of(uint16_t service) {
    return service == 0 ? 1 : 2;
}

uint32_t hello_write(const struct hello *hello, uint8_t *to) {
    const size_t name_bytes = strnlen(hello->name, HENGE_NAME_BYTES - 1);
    struct bytes_writer writer = bytes_writer_of(to, HELLO_PAYLOAD_BYTES_MAX);
    bytes_put_u8(&writer, version_of(hello->service));
    bytes_put_u8(&writer, (uint8_t)name_bytes);
    bytes_put_u16(&writer, hello->service);
    bytes_put_u8(&writer, hello->features);
    bytes_put_u8(&writer, hello->inbox);
    bytes_put_u16(&writer, hello->messenger_id);
    bytes_put_u64(&writer, hello->generation);
    bytes_put(&writer, hello->public_key, sizeof(hello->public_key));
    bytes_put(&writer, hello->name, name_bytes);
    return (uint32_t)bytes_written(&writer);
}

/* Bytes after the name are reserved for later versions, and ignored. */
bool hello_read(const uint8_t *from, size_t bytes, struct hello *hello_out) {
    struct bytes_reader reader = bytes_reader_of(from, bytes);
    const uint8_t version = bytes_get_u8(&reader);
    const uint8_t name_bytes = bytes_get_u8(&reader);
    const uint16_t service = bytes_get_u16(&reader);
    *hello_out = (struct hello){.service = service};
    hello_out->features = bytes_get_u8(&reader);
    hello_out->inbox = bytes_get_u8(&reader);
    hello_out->messenger_id = bytes_get_u16(&reader);
    hello_out->generation = bytes_get_u64(&reader);
    const uint8_t *key = bytes_get(&reader, sizeof(hello_out->public_key));
    const uint8_t *name = bytes_get(&reader, name_bytes);
    if (reader.failed || version != version_of(service) || name_bytes == 0 ||
        name_bytes >= HENGE_NAME_BYTES) {
        return false;
    }
    memcpy(hello_out->public_key, key, sizeof(hello_out->public_key));
    memcpy(hello_out->name, name, name_bytes);
    return true;
}
