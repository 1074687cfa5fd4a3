/* What the topology service asks of a node, with real threads. */
#include "core/service/node_topology.h"
#include "core/runtime/registry.h"
#include "henge/installed_ring.h"
#include "henge/primary.h"
#include "tests/support/nodes.h"
#include "tests/support/sample_record.h"
#include <criterion/criterion.h>
#include <string.h>

TestSuite(node_topology, .timeout = 120);

static void adopt(struct henge_node *node, const struct topology_record *record) {
    struct memory *memory = &node->runtime->memory;
    uint8_t *bytes;
    size_t size;
    cr_assert_eq(topology_record_encode(memory, record, &bytes, &size), HENGE_OK);
    cr_assert(node_enter(node));
    cr_assert_eq(node_topology_adopt(node, bytes, size), HENGE_OK);
    node_exit(node);
    memory_release(memory, bytes, size, HENGE_MEMORY_RING);
}

Test(node_topology, an_adopted_record_is_visible_and_excludes_installed_rings) {
    const struct henge_config config = nodes_config("m0000", 3);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "m0000", NULL);
    struct henge_reader *readers[2];
    const struct henge_view *old, *view;
    cr_assert_eq(henge_reader_create(node, "old", &readers[0]), HENGE_OK);
    cr_assert_eq(henge_reader_create(node, "new", &readers[1]), HENGE_OK);
    henge_reader_begin(readers[0], &old);
    const struct topology_record record = sample_record(1, 10);
    adopt(node, &record);
    henge_reader_begin(readers[1], &view);
    cr_expect(henge_view_epoch(old) == 0 && henge_view_epoch(view) == 1);
    const uint64_t number = henge_view_number(view);
    struct henge_quorum quorum;
    cr_expect_eq(henge_quorum_begin(view, 1, &quorum), HENGE_BUSY);
    node_topology_set_ready_epoch(node, 1);
    node_topology_set_run_epoch(node, 1);
    cr_expect_eq(henge_quorum_begin(view, 1, &quorum), HENGE_OK);
    henge_reader_end(readers[1]);

    cr_expect_eq(henge_node_await_readers(node, number, 0), HENGE_TIMEOUT);
    henge_reader_end(readers[0]);
    cr_expect_eq(henge_node_await_readers(node, number, NODES_WAIT_MS), HENGE_OK);

    char reason[HENGE_REASON_BYTES];
    cr_expect_eq(henge_node_install_ring(node, 5, NULL, 0, reason, sizeof(reason)), HENGE_REFUSED);
    cr_expect(strstr(reason, "managed topology") != NULL, "%s", reason);
    henge_reader_destroy(readers[0]);
    henge_reader_destroy(readers[1]);
    henge_node_destroy(node);
    henge_runtime_destroy(runtime);
}
