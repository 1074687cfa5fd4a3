/* The input as the greeting of a messenger. What is accepted survives a round trip. */
#include "services/messenger/message.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct hello hello, again;
    uint8_t bytes[HELLO_PAYLOAD_BYTES_MAX];
    if (hello_read(data, size, &hello)) {
        ASSERT(memchr(hello.name, 0, sizeof(hello.name)) != NULL);
        if (hello.name[0] != '\0') {
            ASSERT(hello_read(bytes, hello_write(&hello, bytes), &again));
            ASSERT(again.service == hello.service && again.generation == hello.generation &&
                   strcmp(again.name, hello.name) == 0);
        }
    }
    return 0;
}
