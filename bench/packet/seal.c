/* bench/packet/seal.c - what do encryption and authentication cost a packet?
 *
 * How to read it. Nanoseconds per packet by bytes of payload; the ways take turns in one run.
 *
 * - seal: io/crypto/seal.h: header, nonce, associated data with the cluster's label,
 * XChaCha20-Poly1305 in
 *   place. Reference: libsodium's function by itself, on the same bytes
 * - open: the reverse, of a copy of a sealed packet (the copy is paid by both ways)
 * - copy: memcpy of the packet: what any way has to pay. Reference of "seal, over a copy"
 *
 * Exit codes: 0 printed, 1 libsodium cannot start, 2 usage. */
#include "bench/common/report.h"
#include "base/clock.h"
#include "io/crypto/seal.h"
#include <sodium.h>
#include <stdio.h>
#include <string.h>

enum {
    ROUNDS = 9,
    PACKETS = 20000, /* of a round */
    SIZES = 4,
    PAYLOAD_MAX = 1400,
    BARE_DATA_BYTES = 12 + sizeof("bench") - 1, /* as seal's: a part of the header, and the label */
    ROWS_MAX = 3 * SIZES
};

static const size_t sizes[SIZES] = {64, 128, 512, PAYLOAD_MAX};

enum way { SEAL, BARE_SEAL, OPEN, BARE_OPEN, COPY, WAYS };

static struct {
    struct seal_keyring keyring;
    struct seal_sender sender;
    uint8_t packet[PAYLOAD_MAX + SEAL_OVERHEAD_BYTES];
    uint8_t sealed[PAYLOAD_MAX + SEAL_OVERHEAD_BYTES]; /* by seal_close */
    uint8_t boxed[PAYLOAD_MAX + SEAL_TAG_BYTES];       /* by libsodium, nonce 0 */
    uint8_t data[BARE_DATA_BYTES];
    size_t failures;
    struct report_row rows[ROWS_MAX];
    size_t rows_count;
} world;

static const struct seal_envelope envelope = {
    .channel = 1, .receiver = 1, .generation = 1, .run = 1};

static void seal_many(size_t bytes) {
    for (int i = 0; i < PACKETS; i++) {
        (void)seal_close(&world.keyring, &world.sender, &envelope, world.packet, bytes);
    }
}

static void bare_seal_many(size_t bytes) {
    uint8_t nonce[crypto_aead_xchacha20poly1305_ietf_NPUBBYTES] = {0};
    for (int i = 0; i < PACKETS; i++) {
        nonce[0] = (uint8_t)i;
        (void)crypto_aead_xchacha20poly1305_ietf_encrypt(world.packet, NULL, world.packet, bytes,
                                                         world.data, sizeof(world.data), NULL,
                                                         nonce, world.keyring.keys[0].secret);
    }
}

static void open_many(size_t bytes) {
    struct seal_opened opened;
    for (int i = 0; i < PACKETS; i++) {
        memcpy(world.packet, world.sealed, bytes + SEAL_OVERHEAD_BYTES);
        world.failures +=
            !seal_open(&world.keyring, world.packet, bytes + SEAL_OVERHEAD_BYTES, &opened);
    }
}

static void bare_open_many(size_t bytes) {
    const uint8_t nonce[crypto_aead_xchacha20poly1305_ietf_NPUBBYTES] = {0};
    for (int i = 0; i < PACKETS; i++) {
        memcpy(world.packet, world.boxed, bytes + SEAL_TAG_BYTES);
        world.failures +=
            crypto_aead_xchacha20poly1305_ietf_decrypt(
                world.packet, NULL, NULL, world.packet, bytes + SEAL_TAG_BYTES, world.data,
                sizeof(world.data), nonce, world.keyring.keys[0].secret) != 0;
    }
}

static void copy_many(size_t bytes) {
    for (int i = 0; i < PACKETS; i++) {
        memcpy(world.packet, world.sealed, bytes + SEAL_OVERHEAD_BYTES);
        __asm__ volatile("" ::: "memory"); /* each is done */
    }
}

static void sealed_make(size_t bytes) {
    const uint8_t nonce[crypto_aead_xchacha20poly1305_ietf_NPUBBYTES] = {0};
    memset(world.packet, 'x', sizeof(world.packet));
    (void)seal_close(&world.keyring, &world.sender, &envelope, world.packet, bytes);
    memcpy(world.sealed, world.packet, bytes + SEAL_OVERHEAD_BYTES);
    memset(world.packet, 'x', sizeof(world.packet));
    (void)crypto_aead_xchacha20poly1305_ietf_encrypt(world.boxed, NULL, world.packet, bytes,
                                                     world.data, sizeof(world.data), NULL, nonce,
                                                     world.keyring.keys[0].secret);
}

static void row_add(const char *name, size_t bytes, double *samples, double reference_value,
                    const char *reference, double goal) {
    struct report_row *row = &world.rows[world.rows_count++];
    *row = (struct report_row){.name = name,
                               .n = bytes,
                               .unit = "ns",
                               .reference = reference,
                               .reference_value = reference_value,
                               .ratio = REPORT_TIMES_AS_LONG,
                               .goal = goal};
    report_set_samples(row, samples, ROUNDS);
}

static double median(double *samples) {
    struct report_row row;
    report_set_samples(&row, samples, ROUNDS);
    return row.value;
}

static void measure(size_t bytes) {
    static void (*const ways[WAYS])(size_t bytes) = {seal_many, bare_seal_many, open_many,
                                                     bare_open_many, copy_many};
    double samples[WAYS][ROUNDS];
    sealed_make(bytes);
    for (int round = 0; round < ROUNDS; round++) {
        for (int way = 0; way < WAYS; way++) {
            const uint64_t begin_ns = clock_monotonic_ns();
            ways[way](bytes);
            samples[way][round] = (double)(clock_monotonic_ns() - begin_ns) / PACKETS;
        }
    }
    row_add("seal", bytes, samples[SEAL], median(samples[BARE_SEAL]), "bare AEAD", 1.1);
    row_add("open", bytes, samples[OPEN], median(samples[BARE_OPEN]), "bare AEAD", 1.1);
    row_add("seal, over a copy", bytes, samples[SEAL], median(samples[COPY]), "memcpy", 0);
}

static const char help[] =
    "usage: henge bench seal [--all] [--json]\n\n"
    "Measures the cost of encrypting and decrypting a packet, compared with bare libsodium and\n"
    "with a copy. The results are explained at the top of bench/packet/seal.c.\n\n"
    "  --all   show every result, not only the main ones\n"
    "  --json  print one JSON object instead of the table\n"
    "  --help  show this help\n";

static const struct report_headline headlines[] = {
    {"seal", "Encrypting a packet", "libsodium alone"},
    {"open", "Decrypting a packet", "libsodium alone"},
    {0}};

static const struct label labels[] = {
    {"seal", "encrypt"},
    {"open", "decrypt"},
    {"seal, over a copy", "encrypt"},
    {"bare AEAD", "libsodium alone"},
    {0},
};

int main(int argc, char **argv) {
    static const uint8_t key[32] = {1, 2, 3};
    bool json = false;
    const int exit_code = report_options(argc, argv, "seal", help, NULL, &json);
    if (exit_code != -1) {
        return exit_code;
    }
    report_set_headlines(headlines);
    report_set_labels(labels);
    if (seal_keyring_init(&world.keyring, key, "bench") != HENGE_OK) {
        fputs("henge bench seal: cannot initialize libsodium\n", stderr);
        return 1;
    }
    seal_sender_renew(&world.sender, 0, 0);
    report_pin();
    for (int at = 0; at < SIZES; at++) {
        measure(sizes[at]);
    }
    if (world.failures > 0) {
        fprintf(stderr, "henge bench seal: %zu packets could not be decrypted\n", world.failures);
        return 1;
    }
    report_print("seal", "bytes", world.rows, world.rows_count, json);
    return 0;
}
