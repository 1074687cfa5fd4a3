/* The input as a file of seeds, and as a name server's answer with SRV records. */
#include "core/discovery/seed_source.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/fake_resolver.h"
#include <resolv.h>

static struct bytes_reader answer;

/* As the real one, it returns the whole length of an answer that it has cut. */
int res_search(const char *name, int class, int type, unsigned char *room, int room_bytes) {
    const size_t bytes = bytes_left(&answer),
                 kept = bytes < (size_t)room_bytes ? bytes : (size_t)room_bytes;
    (void)name;
    (void)class;
    (void)type;
    memcpy(room, bytes_get(&answer, kept), kept);
    return (int)bytes;
}

static void resolve(const char *seed, size_t room) {
    struct henge_address *addresses = malloc(room * sizeof(*addresses));
    struct seed_query query = {.attempt = (uint32_t)room};
    const size_t count = resolve_seed(seed, addresses, room, &query);
    ASSERT(count <= room);
    for (size_t i = 0; i < count; i++) {
        ASSERT(addresses[i].family == 4 || addresses[i].family == 6);
    }
    free(addresses);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    fake_resolver_set("a", 1, 3);
    answer = bytes_reader_of(data, size);
    file_put("input", data, size);
    resolve("file:/proc/self/cwd/input", 1 + size % 8);
    resolve("srv:_henge._udp.example", 1 + size % 8);
    return 0;
}
