/* A replica whose node loses its name to another process. */
#include "base/clock.h"
#include "tests/support/nodes.h"
#include "replication/tests/support/replicas.h"
#include <criterion/criterion.h>
#include <string.h>

TestSuite(name_conflict, .init = replicas_begin, .fini = replicas_end);

static enum henge_status poll_shard(struct henge_replica *replica, uint32_t index) {
    uint64_t next_ns;
    return henge_shard_poll(henge_replica_shard(replica, index), replicas.now_ms * NS_PER_MS,
                            &next_ns);
}

static void note_outcome(void *outcome, const struct henge_result *result) {
    *(enum henge_outcome *)outcome = result->outcome;
}

Test(name_conflict, ends_every_shard) {
    struct henge_node *seed = nodes_start(replicas.runtime, &replicas.config, "seed", NULL);
    struct henge_node *senior = nodes_start(replicas.runtime, &replicas.config, "m0", seed);
    replicas_run(60000);
    struct replica_member *member = replicas_add(0, 2);
    cr_assert_eq(replicas_open(member, 2), HENGE_OK, "%s", member->reason);
    replicas_run(100);
    struct henge_replica *replica = member->replica;
    member->replica = NULL; /* replicas_run would abort when a poll fails */
    enum henge_outcome outcome = HENGE_DONE;
    const struct henge_operation get = {
        .size_bytes = sizeof(get), .kind = HENGE_OP_GET, .done = note_outcome, .context = &outcome};
    cr_assert_eq(henge_shard_submit(henge_replica_shard(replica, 1), &get), HENGE_OK);

    char text[HENGE_ADDRESS_TEXT_BYTES];
    const struct henge_address address = henge_node_address(seed);
    const char *seeds[] = {henge_address_format(&address, text)};
    cr_assert_eq(henge_node_join(member->node, seeds, 1, 0), HENGE_TIMEOUT);
    REPLICAS_AWAIT(poll_shard(replica, 0) != HENGE_OK);
    cr_expect_eq(poll_shard(replica, 0), HENGE_CONFLICT);
    cr_expect_eq(poll_shard(replica, 1), HENGE_CONFLICT);
    cr_expect_eq(outcome, HENGE_NOT_EXECUTED);
    cr_expect_not_null(strstr(henge_replica_reason(replica), "has taken the name m0"));
    henge_replica_destroy(replica);
    henge_node_destroy(senior);
    henge_node_destroy(seed);
}
