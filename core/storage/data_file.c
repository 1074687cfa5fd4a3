/* core/storage/data_file.c - see data_file.h. */
#include "core/storage/data_file.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/file_replace.h"
#include "membership/rules/limits.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <sodium/utils.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

const char *data_file_path(const struct data_file *file, char path_out[DATA_PATH_BYTES]) {
    snprintf(path_out, DATA_PATH_BYTES, "%s/%s.%s", file->directory, file->name, file->suffix);
    return path_out;
}

static enum henge_status read_text(int fd, char *text_out, size_t capacity) {
    struct stat info;
    size_t used = 0;
    if (fstat(fd, &info) != 0) {
        return HENGE_SYSTEM;
    }
    if (!S_ISREG(info.st_mode)) {
        return HENGE_CORRUPT;
    }
    for (ssize_t got = 1; got > 0 && used < capacity; used += (size_t)got) {
        got = read(fd, text_out + used, capacity - used);
        if (got < 0) {
            return HENGE_SYSTEM;
        }
    }
    if (used >= capacity || memchr(text_out, '\0', used) != NULL) {
        return HENGE_CORRUPT;
    }
    text_out[used] = '\0';
    return HENGE_OK;
}

enum henge_status data_file_read(const struct data_file *file, char *text_out, size_t capacity) {
    char path[DATA_PATH_BYTES];
    /* Non-blocking, so that a FIFO without a writer cannot hang the startup. */
    const int fd = open(data_file_path(file, path), O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (fd < 0) {
        return errno == ENOENT ? HENGE_NOT_FOUND : HENGE_SYSTEM;
    }
    const enum henge_status status = read_text(fd, text_out, capacity);
    const int reason = errno;
    close(fd);
    errno = reason;
    return status;
}

size_t data_file_size(const struct data_file *file) {
    char path[DATA_PATH_BYTES];
    struct stat info;
    return stat(data_file_path(file, path), &info) == 0 ? (size_t)info.st_size : 0;
}

/* Resolves symbolic links, so that a file that is kept elsewhere is replaced there. */
static void target_find(const char *path, char target_out[PATH_MAX]) {
    struct stat info;
    if (stat(path, &info) != 0 || !S_ISREG(info.st_mode) || realpath(path, target_out) == NULL) {
        snprintf(target_out, PATH_MAX, "%s", path);
    }
}

static int temporary_open(const char *path, bool is_secret) {
    if (!is_secret) {
        return open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
    }
    (void)unlink(path); /* another process may have a leftover file open */
    return open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
}

enum henge_status data_file_write(const struct data_file *file, const char *text, size_t bytes) {
    char path[DATA_PATH_BYTES];
    char target[PATH_MAX];
    char temporary[PATH_MAX + sizeof(".new")];
    target_find(data_file_path(file, path), target);
    snprintf(temporary, sizeof(temporary), "%s.new", target);
    const int fd = temporary_open(temporary, file->is_secret);
    const bool is_replaced =
        fd >= 0 ? file_replace(fd, temporary, target, text, bytes) : file_discard(temporary);
    return is_replaced ? HENGE_OK : HENGE_SYSTEM;
}

enum henge_status data_file_supersede(const struct data_file *file, const char *text, size_t bytes,
                                      const char *other_suffix) {
    const struct data_file other = {
        .directory = file->directory, .name = file->name, .suffix = other_suffix};
    char path[DATA_PATH_BYTES];
    const enum henge_status status = data_file_write(file, text, bytes);
    if (status == HENGE_OK) {
        (void)unlink(data_file_path(&other, path));
    }
    return status;
}

bool data_file_set_aside(const struct data_file *file) {
    char path[DATA_PATH_BYTES];
    char aside[DATA_PATH_BYTES + sizeof(".unused")];
    snprintf(aside, sizeof(aside), "%s.unused", data_file_path(file, path));
    return rename(path, aside) == 0;
}

/* Hexadecimal */

char *data_hex_write(const uint8_t *bytes, size_t count, char *text_out) {
    return sodium_bin2hex(text_out, 2 * count + 1, bytes, count) + 2 * count;
}

bool data_hex_read(const char *text, size_t count, uint8_t *bytes_out) {
    return sodium_hex2bin(bytes_out, count, text, 2 * count, NULL, NULL, NULL) == 0;
}

/* NAME.generation */

static const char accepted_word[] = "accepted ";
/* Changes with OLDEST_SUPPORTED_RELEASE, so that each member checks its cluster once more. */
static const char release_line[] = "release 0.9\n";

enum { GENERATION_TEXT_BYTES = 128 };

/* Parses a line that contains only a number. */
static bool number_take(const char *text, uint64_t *number_out) {
    char *end;
    errno = 0;
    *number_out = strtoull(text, &end, 10);
    return text[0] >= '0' && text[0] <= '9' && (*end == '\n' || *end == '\0') && errno == 0 &&
           *number_out < UINT64_MAX / 2;
}

enum henge_status generation_file_read(const char *directory, const char *name,
                                       struct generations *generations_out) {
    const struct data_file file = {.directory = directory, .name = name, .suffix = "generation"};
    struct generations generations;
    char text[GENERATION_TEXT_BYTES];
    *generations_out = (struct generations){.latest = 0};
    const enum henge_status status = data_file_read(&file, text, sizeof(text));
    if (status != HENGE_OK) {
        return status == HENGE_NOT_FOUND ? HENGE_OK : status;
    }
    if (!number_take(text, &generations.latest)) {
        return HENGE_CORRUPT;
    }
    const char *second = strchr(text, '\n');
    if (second == NULL || strncmp(second + 1, accepted_word, strlen(accepted_word)) != 0 ||
        !number_take(second + 1 + strlen(accepted_word), &generations.accepted)) {
        /* Unknown, so assume that a member has accepted it. */
        generations.accepted = generations.latest;
    }
    generations.has_release = strstr(text, release_line) != NULL;
    *generations_out = generations;
    return HENGE_OK;
}

enum henge_status generation_file_write(const char *directory, const char *name,
                                        const struct generations *generations) {
    const struct data_file file = {.directory = directory, .name = name, .suffix = "generation"};
    char text[GENERATION_TEXT_BYTES];
    const int bytes = snprintf(text, sizeof(text), "%" PRIu64 "\n%s%" PRIu64 "\n%s",
                               generations->latest, accepted_word, generations->accepted,
                               generations->has_release ? release_line : "");
    return data_file_write(&file, text, (size_t)bytes);
}

/* If only the latest generation is implausibly far ahead, the clock was wrong when it was created.
 * If the accepted one is too, the clock is wrong now. */
uint64_t generation_next(const struct generations *before, uint64_t clock_ms) {
    const uint64_t plausible_ms = clock_ms + GENERATION_AHEAD_MAX_MS;
    const bool is_dropped = before->latest > plausible_ms && before->accepted <= plausible_ms;
    const uint64_t above = is_dropped ? before->accepted : before->latest;
    return clock_ms > above ? clock_ms : above + 1;
}

/* NAME.place */

enum { TOKEN_TEXT_BYTES = 2 * HENGE_RING_CHOICES_BYTES + 1 /* newline */ };

/* Expects exactly one line of whole bytes. Trailing zero bytes are invalid, because records omit
 * them. */
static bool tokens_parse(const char *text, size_t bytes, struct tokens *tokens) {
    if (bytes == 0 || text[bytes - 1] != '\n' || bytes % 2 == 0 ||
        !data_hex_read(text, bytes / 2, tokens->choices)) {
        return false;
    }
    tokens->choices_bytes = (uint8_t)(bytes / 2);
    return tokens->choices_bytes == 0 || tokens->choices[tokens->choices_bytes - 1] != 0;
}

enum henge_status token_file_read(const char *directory, const char *name,
                                  struct tokens *tokens_out) {
    const struct data_file file = {.directory = directory, .name = name, .suffix = "place"};
    char text[TOKEN_TEXT_BYTES + 1];
    *tokens_out = (struct tokens){.are_chosen = false};
    const enum henge_status status = data_file_read(&file, text, sizeof(text));
    if (status != HENGE_OK) {
        return status == HENGE_NOT_FOUND ? HENGE_OK : status;
    }
    if (!tokens_parse(text, strlen(text), tokens_out)) {
        *tokens_out = (struct tokens){.are_chosen = false};
        return HENGE_CORRUPT;
    }
    tokens_out->are_chosen = true;
    return HENGE_OK;
}

enum henge_status token_file_write(const char *directory, const char *name,
                                   const struct tokens *tokens) {
    const struct data_file file = {.directory = directory, .name = name, .suffix = "place"};
    char text[TOKEN_TEXT_BYTES];
    char *end = data_hex_write(tokens->choices, tokens->choices_bytes, text);
    *end++ = '\n';
    return data_file_write(&file, text, (size_t)(end - text));
}

/* NAME.peers */

static const char peers_header[] = "# henge peers\n";

enum { NAME_HASH_DIGITS = 16 };
enum {
    PEERS_TEXT_BYTES = (int)sizeof(peers_header) +
                       PEERS_FILE_MAX * (HENGE_ADDRESS_TEXT_BYTES + 1 + NAME_HASH_DIGITS)
};

/* Splits off the next line. Returns NULL if no complete line is left. */
static char *line_next(char **text) {
    char *line = *text;
    char *end = strchr(line, '\n');
    if (end == NULL) {
        return NULL;
    }
    *end = '\0';
    *text = end + 1;
    return line;
}

static bool peer_parse(char *line, struct former_peer *peer) {
    char *hash = strchr(line, ' ');
    peer->name_hash = 0;
    if (hash != NULL) {
        *hash++ = '\0';
        if (strspn(hash, "0123456789abcdef") != NAME_HASH_DIGITS ||
            hash[NAME_HASH_DIGITS] != '\0') {
            return false;
        }
        peer->name_hash = strtoull(hash, NULL, 16);
    }
    return henge_address_parse(line, &peer->address) == HENGE_OK && peer->address.port != 0;
}

/* Nothing may follow the last newline. */
static bool peers_parse(char *text, struct former_peer *peers, uint32_t *count_out) {
    uint32_t count = 0;
    if (strncmp(text, peers_header, sizeof(peers_header) - 1) != 0) {
        return false;
    }
    text += sizeof(peers_header) - 1;
    for (char *line; (line = line_next(&text)) != NULL; count++) {
        if (count == PEERS_FILE_MAX || !peer_parse(line, &peers[count])) {
            return false;
        }
    }
    *count_out = count;
    return *text == '\0';
}

enum { PEER_IDS_BYTES = (PEERS_FILE_MAX + 1) * sizeof(uint64_t) };

static uint64_t peer_ids_checksum(const uint8_t *ids, const struct former_peer *peers,
                                  uint32_t count) {
    uint64_t checksum = hash64(ids, count * sizeof(uint64_t));
    for (uint32_t i = 0; i < count; i++) {
        checksum = hash64_seeded(&peers[i].address, sizeof(peers[i].address), checksum);
    }
    return checksum;
}

static void peer_ids_read(struct data_file file, struct former_peer *peers, uint32_t count) {
    char text[2 * PEER_IDS_BYTES + 2] = "";
    uint8_t ids[PEER_IDS_BYTES] = {0};
    const size_t size = count * sizeof(uint64_t);
    struct bytes_reader names = bytes_reader_of(ids, size);
    struct bytes_reader checksum = bytes_reader_of(ids + size, sizeof(uint64_t));
    file.suffix = "peer_ids";
    if (data_file_read(&file, text, sizeof(text)) == HENGE_OK &&
        data_hex_read(text, size + sizeof(uint64_t), ids) &&
        bytes_get_u64(&checksum) == peer_ids_checksum(ids, peers, count)) {
        for (uint32_t i = 0; i < count; i++) {
            peers[i].name_hash = bytes_get_u64(&names);
        }
    }
}

enum henge_status peers_file_read(const char *directory, const char *name,
                                  struct former_peer peers_out[PEERS_FILE_MAX],
                                  uint32_t *count_out) {
    const struct data_file file = {.directory = directory, .name = name, .suffix = "peers"};
    char text[PEERS_TEXT_BYTES + 1];
    *count_out = 0;
    const enum henge_status status = data_file_read(&file, text, sizeof(text));
    if (status != HENGE_OK) {
        return status == HENGE_NOT_FOUND ? HENGE_OK : status;
    }
    if (!peers_parse(text, peers_out, count_out)) {
        return HENGE_CORRUPT;
    }
    if (*count_out > 0 && peers_out[0].name_hash == 0) {
        peer_ids_read(file, peers_out, *count_out);
    }
    return HENGE_OK;
}

enum henge_status peers_file_write(const char *directory, const char *name,
                                   const struct former_peer *peers, uint32_t count) {
    const struct data_file file = {.directory = directory, .name = name, .suffix = "peers"};
    char text[PEERS_TEXT_BYTES + 1];
    size_t used = (size_t)snprintf(text, sizeof(text), "%s", peers_header);
    count = count < PEERS_FILE_MAX ? count : PEERS_FILE_MAX;
    for (uint32_t index = 0; index < count; index++) {
        char address[HENGE_ADDRESS_TEXT_BYTES];
        used += (size_t)snprintf(text + used, sizeof(text) - used, "%s %016" PRIx64 "\n",
                                 henge_address_format(&peers[index].address, address),
                                 peers[index].name_hash);
    }
    return data_file_supersede(&file, text, used, "peer_ids");
}

/* NAME.ring */

static const char ring_header[] = "# henge ring settings\n";
static const char draining_line[] = "draining = yes\n";
static const char weight_word[] = "weight = ";
static const char configured_word[] = "weight_configured = ";

enum { RING_TEXT_BYTES = 256, WEIGHT_MAX = 100 };

/* Consumes `text` if it comes next. */
static bool text_take(const char **at, const char *text) {
    const size_t bytes = strlen(text);
    const bool is_next = strncmp(*at, text, bytes) == 0;
    *at += is_next ? bytes : 0;
    return is_next;
}

static bool weight_line_take(const char **at, const char *word, uint32_t *weight_out) {
    if (!text_take(at, word) || **at < '0' || **at > '9') {
        return false;
    }
    char *end;
    const unsigned long weight = strtoul(*at, &end, 10);
    *weight_out = (uint32_t)weight;
    *at = end;
    return weight <= WEIGHT_MAX && text_take(at, "\n");
}

static bool ring_parse(const char *at, struct ring_settings *settings) {
    if (!text_take(&at, ring_header)) {
        return false;
    }
    settings->is_draining = text_take(&at, draining_line);
    settings->has_weight = *at != '\0';
    return !settings->has_weight ||
           (weight_line_take(&at, weight_word, &settings->weight) &&
            weight_line_take(&at, configured_word, &settings->weight_configured) && *at == '\0');
}

enum henge_status ring_settings_file_read(const char *directory, const char *name,
                                          struct ring_settings *settings_out) {
    const struct data_file file = {.directory = directory, .name = name, .suffix = "ring"};
    struct ring_settings settings = {.is_draining = false};
    char text[RING_TEXT_BYTES];
    *settings_out = settings;
    const enum henge_status status = data_file_read(&file, text, sizeof(text));
    if (status != HENGE_OK) {
        return status == HENGE_NOT_FOUND ? HENGE_OK : status;
    }
    if (!ring_parse(text, &settings)) {
        return HENGE_CORRUPT;
    }
    *settings_out = settings;
    return HENGE_OK;
}

enum henge_status ring_settings_file_write(const char *directory, const char *name,
                                           const struct ring_settings *settings) {
    const struct data_file file = {.directory = directory, .name = name, .suffix = "ring"};
    char text[RING_TEXT_BYTES];
    int bytes = snprintf(text, sizeof(text), "%s%s", ring_header,
                         settings->is_draining ? draining_line : "");
    if (settings->has_weight) {
        bytes += snprintf(text + bytes, sizeof(text) - (size_t)bytes, "%s%u\n%s%u\n", weight_word,
                          settings->weight, configured_word, settings->weight_configured);
    }
    return data_file_write(&file, text, (size_t)bytes);
}

bool ring_settings_are_equal(const struct ring_settings *one, const struct ring_settings *other) {
    return one->is_draining == other->is_draining && one->has_weight == other->has_weight &&
           (!one->has_weight ||
            (one->weight == other->weight && one->weight_configured == other->weight_configured));
}
