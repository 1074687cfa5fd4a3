/* core/storage/stores_file.c - see stores_file.h. */
#include "core/storage/stores_file.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TEXT_BYTES = 64 + 40 * STORE_IDS_MAX };

static const char store_word[] = "\nstore = ";

static size_t format(const struct store_ids *ids, char text_out[TEXT_BYTES]) {
    int used = snprintf(text_out, TEXT_BYTES, "# henge stores\nrestorable = %s\ncopy = %s\n",
                        ids->is_restorable ? "yes" : "no", ids->is_copy ? "yes" : "no");
    for (uint32_t i = 0; i < ids->count; i++) {
        used += snprintf(text_out + used, (size_t)(TEXT_BYTES - used),
                         "store = %" PRIx32 " %" PRIx64 "\n", ids->all[i].key, ids->all[i].origin);
    }
    return (size_t)used;
}

/* The format is canonical, so the text must match what would be written for the result. */
static bool parse(char *text, struct store_ids *ids_out) {
    char expected[TEXT_BYTES];
    ids_out->is_restorable = strstr(text, "\nrestorable = yes") != nullptr;
    ids_out->is_copy = strstr(text, "\ncopy = yes") != nullptr;
    for (char *at = text;
         ids_out->count < STORE_IDS_MAX && (at = strstr(at, store_word)) != nullptr;) {
        struct store_id *id = &ids_out->all[ids_out->count++];
        id->key = (uint32_t)strtoull(at + strlen(store_word), &at, 16);
        id->origin = strtoull(at, &at, 16);
    }
    (void)format(ids_out, expected);
    return strcmp(text, expected) == 0;
}

enum henge_status stores_file_read(const struct data_file *file, struct store_ids *ids_out) {
    char text[TEXT_BYTES];
    struct store_ids ids = {};
    const enum henge_status status = data_file_read(file, text, sizeof(text));
    *ids_out = ids;
    if (status != HENGE_OK) {
        return status == HENGE_NOT_FOUND ? HENGE_OK : status;
    }
    if (!parse(text, &ids)) {
        return HENGE_CORRUPT;
    }
    *ids_out = ids;
    return HENGE_OK;
}

enum henge_status stores_file_write(const struct data_file *file, const struct store_ids *ids) {
    char text[TEXT_BYTES];
    return data_file_write(file, text, format(ids, text));
}

bool stores_files_are_equal(const struct store_ids *one, const struct store_ids *other) {
    char texts[2][TEXT_BYTES];
    (void)format(one, texts[0]);
    (void)format(other, texts[1]);
    return strcmp(texts[0], texts[1]) == 0;
}
