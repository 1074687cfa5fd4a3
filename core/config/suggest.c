/* core/config/suggest.c - finds the setting that an unknown key most resembles. */
#include "base/edit_distance.h"
#include "core/config/setting.h"
#include <string.h>

static_assert(CONFIG_KEY_BYTES - 1 <= EDIT_DISTANCE_BYTES_MAX, "every key can be compared");

enum { UNLIKE = 1000, PART_BYTES_MIN = 4 };

/* Scores how much a key differs from the input. Up to a third of the letters may be wrong. Part of
 * a key ("period_ms") or a longer word ("metadata") also matches, but ranks below a typo. */
static unsigned difference(const char *folded, const char *key) {
    char other[CONFIG_KEY_BYTES];
    typed_key_fold(key, other);
    const unsigned errors = edit_distance(folded, other);
    const size_t bytes = strlen(folded);
    if (errors <= (bytes + 1) / 3 && errors < strlen(other)) {
        return errors;
    }
    const bool is_part = strstr(folded, other) != NULL || strstr(other, folded) != NULL;
    if (is_part && bytes >= PART_BYTES_MIN && strlen(other) >= PART_BYTES_MIN) {
        return errors + 100;
    }
    return UNLIKE;
}

struct suggestion {
    const char *key;
    unsigned difference;
};

static void keep_nearer(struct suggestion *nearest, const char *folded, const char *key) {
    const unsigned is = difference(folded, key);
    if (is < nearest->difference) {
        *nearest = (struct suggestion){.key = key, .difference = is};
    }
}

const char *henge_config_suggest(const char *key, const char *const *own_keys) {
    char folded[CONFIG_KEY_BYTES];
    struct suggestion nearest = {.difference = UNLIKE};
    const struct setting *setting;
    typed_key_fold(key, folded);
    for (size_t i = 0; own_keys != NULL && own_keys[i] != NULL; i++) {
        keep_nearer(&nearest, folded, own_keys[i]);
    }
    for (size_t i = 0; (setting = setting_at(i)) != NULL; i++) {
        keep_nearer(&nearest, folded, setting->shown.key);
    }
    return nearest.key;
}
