/* history.c - see history.h. */
#include "tools/http/history.h"
#include "admin/common/json_tools.h"

void history_add(struct history *history, const json_t *info, int64_t time_s) {
    if (json_object_get(info, "members_alive") == NULL) {
        return;
    }
    history->samples[history->count++ % HISTORY_SAMPLES] = (struct sample){
        .time_s = time_s,
        .agreement_permille = (int32_t)json_number(info, "agreement_permille", 0),
        .alive = (int32_t)json_number(info, "members_alive", 0),
        .suspect = (int32_t)json_number(info, "members_suspect", 0),
        .dead = (int32_t)json_number(info, "members_down", json_number(info, "members_dead", 0))};
}

json_t *history_json(const struct history *history) {
    json_t *document = json_object();
    json_t *list = json_array();
    uint64_t first = history->count > HISTORY_SAMPLES ? history->count - HISTORY_SAMPLES : 0;
    for (uint64_t i = first; i < history->count; i++) {
        const struct sample *sample = &history->samples[i % HISTORY_SAMPLES];
        (void)json_array_append_new(list, json_pack("[I,i,i,i,i]", (json_int_t)sample->time_s,
                                                    sample->agreement_permille, sample->alive,
                                                    sample->suspect, sample->dead));
    }
    json_put_u64(document, "period_ms", HISTORY_PERIOD_MS);
    json_put(document, "samples", list);
    return document;
}
