/* core/storage/placement_file.c - see placement_file.h. */
#include "core/storage/placement_file.h"
#include "membership/state/record.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char header[] = "# henge placement\n";

enum {
    TEXT_BYTES = 2048,
    NUMBER_BYTES = 24,
    CHOICES_TEXT_BYTES = 2 * HENGE_RING_CHOICES_BYTES + 1
};

static size_t format(const struct saved_placement *placement, char text_out[TEXT_BYTES]) {
    char choices[CHOICES_TEXT_BYTES];
    const int bytes =
        snprintf(text_out, TEXT_BYTES, "%sversion = %u\n", header, placement->version);
    if (!placement->has_place) {
        return (size_t)bytes;
    }
    (void)data_hex_write(placement->tokens.choices, placement->tokens.choices_bytes, choices);
    return (size_t)bytes +
           (size_t)snprintf(text_out + bytes, TEXT_BYTES - (size_t)bytes,
                            "salt_hash = %" PRIu64 "\neven_zones = %d\nvnodes = %u\nchoices = %s\n"
                            "role = %s\nregion = %s\nzone = %s\n",
                            placement->salt_hash, placement->has_even_zones, placement->vnodes,
                            choices, placement->role, placement->region, placement->zone);
}

/* Consumes the line that starts with `prefix`, and copies the rest of it. */
static bool take_text(const char **at, const char *prefix, char *value_out, size_t capacity) {
    if (strncmp(*at, prefix, strlen(prefix)) != 0) {
        return false;
    }
    const char *value = *at + strlen(prefix);
    size_t bytes = 0;
    while ((unsigned char)value[bytes] >= ' ' && value[bytes] != 0x7f) {
        bytes++;
    }
    if (value[bytes] != '\n' || bytes >= capacity) {
        return false;
    }
    memcpy(value_out, value, bytes);
    value_out[bytes] = '\0';
    *at = value + bytes + 1;
    return true;
}

static bool take_number(const char **at, const char *prefix, uint64_t max, uint64_t *number_out) {
    char text[NUMBER_BYTES];
    char *end;
    if (!take_text(at, prefix, text, sizeof(text)) || text[0] < '0' || text[0] > '9') {
        return false;
    }
    errno = 0;
    *number_out = strtoull(text, &end, 10);
    return errno == 0 && *end == '\0' && *number_out <= max;
}

/* Records omit trailing zero bytes. */
static bool take_tokens(const char **at, struct tokens *tokens) {
    char text[CHOICES_TEXT_BYTES];
    if (!take_text(at, "choices = ", text, sizeof(text)) || strlen(text) % 2 != 0) {
        return false;
    }
    tokens->are_chosen = true;
    tokens->choices_bytes = (uint8_t)(strlen(text) / 2);
    return data_hex_read(text, tokens->choices_bytes, tokens->choices) &&
           (tokens->choices_bytes == 0 || tokens->choices[tokens->choices_bytes - 1] != 0);
}

static bool parse_place(const char *at, struct saved_placement *placement) {
    uint64_t even_zones, vnodes;
    if (!take_number(&at, "salt_hash = ", UINT64_MAX, &placement->salt_hash) ||
        !take_number(&at, "even_zones = ", 1, &even_zones) ||
        !take_number(&at, "vnodes = ", RECORD_VNODES_MAX, &vnodes) || vnodes == 0) {
        return false;
    }
    placement->has_even_zones = even_zones != 0;
    placement->vnodes = (uint16_t)vnodes;
    return take_tokens(&at, &placement->tokens) &&
           take_text(&at, "role = ", placement->role, sizeof(placement->role)) &&
           take_text(&at, "region = ", placement->region, sizeof(placement->region)) &&
           take_text(&at, "zone = ", placement->zone, sizeof(placement->zone));
}

static bool parse(const char *at, struct saved_placement *placement) {
    uint64_t version;
    if (strncmp(at, header, strlen(header)) != 0) {
        return false;
    }
    at += strlen(header);
    if (!take_number(&at, "version = ", UINT32_MAX, &version)) {
        return false;
    }
    placement->version = (uint32_t)version;
    placement->has_place = *at != '\0';
    return !placement->has_place || parse_place(at, placement);
}

enum henge_status placement_file_read(const struct data_file *file,
                                      struct saved_placement *placement_out) {
    struct saved_placement placement = {.exists = true};
    char text[TEXT_BYTES];
    *placement_out = (struct saved_placement){.exists = false};
    const enum henge_status status = data_file_read(file, text, sizeof(text));
    if (status != HENGE_OK) {
        return status == HENGE_NOT_FOUND ? HENGE_OK : status;
    }
    if (!parse(text, &placement)) {
        return HENGE_CORRUPT;
    }
    *placement_out = placement;
    return HENGE_OK;
}

enum henge_status placement_file_write(const struct data_file *file,
                                       const struct saved_placement *placement) {
    char text[TEXT_BYTES];
    return data_file_write(file, text, format(placement, text));
}

bool saved_placements_are_equal(const struct saved_placement *one,
                                const struct saved_placement *other) {
    char one_text[TEXT_BYTES];
    char other_text[TEXT_BYTES];
    (void)format(one, one_text);
    (void)format(other, other_text);
    return one->exists == other->exists && strcmp(one_text, other_text) == 0;
}
