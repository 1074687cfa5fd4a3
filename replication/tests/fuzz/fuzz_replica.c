/* The input as messages between the shards of a running cluster: a series of a tag, a length and
 * that many bytes. An even tag sends them as a request to the first member. An odd one makes them
 * the next answer of any shard, while operations and a repair are in flight. Each operation must
 * complete, once. */
#include "tests/fuzz/fuzz.h"
#include "replication/tests/support/replicas.h"

enum { KEYS = 4, TIMEOUT_MS = 80, ANSWERS_MAX = 16, HEADER_BYTES = 16 };

static struct henge_messenger *sender;
static uint32_t first_slot, in_flight;
static struct bytes_reader answers[ANSWERS_MAX];
static uint32_t answers_count, answers_taken;

/* The linker's --wrap option dictates these names. */
enum henge_status __real_henge_reply_with_header(struct henge_messenger *, uint64_t, const void *,
                                                 size_t, const void *, size_t);
enum henge_status __wrap_henge_reply_with_header(struct henge_messenger *, uint64_t, const void *,
                                                 size_t, const void *, size_t);

/* An empty replacement lets the real answer pass. A short one replaces only its header. */
enum henge_status __wrap_henge_reply_with_header(struct henge_messenger *messenger, uint64_t id,
                                                 const void *header, size_t header_bytes,
                                                 const void *body, size_t body_bytes) {
    const struct bytes_reader *answer = &answers[answers_taken % ANSWERS_MAX];
    if (answers_taken < answers_count && (answers_taken++, bytes_left(answer) > 0)) {
        header = answer->at;
        header_bytes = bytes_left(answer);
        body_bytes = header_bytes <= HEADER_BYTES ? body_bytes : 0;
    }
    return __real_henge_reply_with_header(messenger, id, header, header_bytes, body, body_bytes);
}

static uint32_t update(void *context, struct henge_update *input) {
    touch(input->key, input->key_bytes);
    henge_update_set(input, input->argument, input->argument_bytes);
    henge_update_reply(input, input->value, input->value_bytes);
    return input->command;
}

static void done(void *context, const struct henge_result *result) {
    touch(result->value, result->value_bytes);
    ASSERT(in_flight-- > 0);
}

/* The sender runs on the second member, which is the primary of some keys. */
static void cluster_begin(void) {
    const struct henge_messenger_options options = {
        .size_bytes = sizeof(options), .is_client = true, .service = HENGE_SERVICE_SHARDS};
    const struct henge_view *view;
    struct henge_reader *reader;
    struct henge_member first;
    replicas_begin();
    atexit(replicas_end);
    replicas.config.vnodes = 1;
    replicas.copies = 2;
    replicas.options.update = update;
    replicas.options.tombstone_age_s = 1;
    replicas_form(2, (uint32_t[]){1, 2});
    ASSERT(henge_messenger_create(replicas.members[1].node, &options, &sender) == HENGE_OK);
    ASSERT(henge_reader_create(replicas.members[1].node, "fuzz", &reader) == HENGE_OK);
    henge_reader_begin(reader, &view);
    ASSERT(henge_members_find(view, "m0", &first) == HENGE_OK);
    first_slot = first.slot;
    henge_reader_end(reader);
    henge_reader_destroy(reader);
}

static void sender_end(void) {
    henge_messenger_destroy(sender);
}

static void submit_all(uint8_t kinds) {
    for (uint32_t i = 0; i < KEYS; i++) {
        const uint8_t key = (uint8_t)i;
        const struct henge_operation operation = {.size_bytes = sizeof(operation),
                                                  .kind = (kinds + key) % (HENGE_OP_UPDATE + 1),
                                                  .key = &key,
                                                  .key_bytes = 1,
                                                  .value = "value",
                                                  .value_bytes = 5,
                                                  .timeout_ms = TIMEOUT_MS,
                                                  .done = done};
        replicas_store(
            1, (struct henge_record){.version = {1, 1}, .key = &key, .key_bytes = 1, .value = ""});
        in_flight += henge_shard_submit(henge_replica_shard(replicas.members[0].replica, 0),
                                        &operation) == HENGE_OK;
    }
    henge_replica_repair(replicas.members[0].replica);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct bytes_reader input = bytes_reader_of(data, size);
    struct henge_message_event event;
    uint64_t next_ns;
    if (sender == NULL) {
        cluster_begin();
        atexit(sender_end);
    }
    while (bytes_left(&input) >= 2 && answers_count < ANSWERS_MAX) {
        const uint8_t tag = bytes_get_u8(&input), length = bytes_get_u8(&input);
        const size_t count = length < bytes_left(&input) ? length : bytes_left(&input);
        const struct henge_message message = {.size_bytes = sizeof(message),
                                              .target = HENGE_TO_MEMBER,
                                              .slot = first_slot,
                                              .timeout_ms = 500 + tag,
                                              .payload = bytes_get(&input, count),
                                              .payload_bytes = count};
        if (tag % 2 == 0) {
            (void)henge_request(sender, &message, NULL);
        } else {
            answers[answers_count++] = bytes_reader_of(message.payload, count);
        }
    }
    if (answers_count > 0) {
        submit_all(data[0] / 2);
    }
    for (int tick = 0; tick < 2 || in_flight > 0; tick++) {
        ASSERT(tick <= TIMEOUT_MS / 10 + 2);
        ASSERT(henge_messenger_poll(sender, replicas.now_ms * 1000000, &next_ns) == HENGE_OK);
        while (henge_messenger_next(sender, &event) == HENGE_OK) {
        }
        replicas_run(10);
    }
    answers_count = answers_taken = 0;
    replicas_lose_all(0);
    replicas_lose_all(1);
    return 0;
}
