/* The input as a configuration, a key file, an address and a selection of members. */
#include "henge/henge.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static char value[1 << 14];
    char reason[HENGE_REASON_BYTES];
    const struct henge_config_key *row;
    struct henge_config config;
    struct henge_selection selection;
    struct henge_address address, again;
    char *text = strndup((const char *)data, size);
    file_put("input", data, size);
    henge_config_init(&config, HENGE_PRESET_LAN);
    /* Without a slash, key_file can name files of this directory only. */
    if (memchr(data, '/', size) == NULL &&
        henge_config_load(&config, "input", reason, sizeof(reason)) == HENGE_OK) {
        (void)!henge_config_validate(&config, reason, sizeof(reason));
        for (size_t i = 0; (row = henge_config_describe(i)) != NULL; i++) {
            ASSERT(henge_config_get(&config, row->key, value, sizeof(value)) == HENGE_OK);
        }
    }
    (void)!henge_config_set(&config, "key_file", "input", reason, sizeof(reason));
    (void)!henge_selection_parse(text, &selection, reason, sizeof(reason));
    if (henge_address_parse(text, &address) == HENGE_OK) {
        ASSERT(henge_address_parse(henge_address_format(&address, value), &again) == HENGE_OK);
        ASSERT(memcmp(&address, &again, sizeof(again)) == 0);
    }
    free(text);
    return 0;
}
