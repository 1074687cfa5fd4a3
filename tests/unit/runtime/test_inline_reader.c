/* tests/unit/runtime/test_inline_reader.c - sections of henge/inline.h hold views as those of the
 * library do. The header calls the functions `asked_*` here in place of the library's. */
#include "henge/reader.h"

static void asked_begin(struct henge_reader *reader, const struct henge_view **view_out);
static void asked_end(struct henge_reader *reader);
#define henge_reader_begin asked_begin
#define henge_reader_end asked_end
#include "henge/inline.h"
#undef henge_reader_begin
#undef henge_reader_end
#include "tests/support/nodes.h"
#include "tests/unit/runtime/observe.h"
#include <criterion/criterion.h>

static size_t asked_count;

static void asked_begin(struct henge_reader *reader, const struct henge_view **view_out) {
    (void)reader;
    *view_out = NULL;
    asked_count++;
}

static void asked_end(struct henge_reader *reader) {
    (void)reader;
    asked_count++;
}

Test(inline_reader, a_section_holds_its_view, .timeout = 120) {
    struct henge_config config = nodes_config("a", 1);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    struct henge_reader *reader;
    const struct henge_view *view;
    const struct henge_view *next;
    cr_assert_eq(henge_reader_create(node, "inline", &reader), HENGE_OK);
    asked_count = 0;
    henge_inline_begin(reader, &view);
    const uint64_t number = henge_view_number(view);
    cr_assert_eq(henge_node_set_metadata(node, "n", "1"), HENGE_OK);
    AWAIT(stats_of(node).view_number != number);
    cr_assert_gt(stats_of(node).view_number, number);
    cr_assert_eq(henge_node_await_readers(node, number + 1, 20), HENGE_TIMEOUT);
    const struct henge_stats stats = stats_of(node);
    cr_assert_str_eq(stats.oldest_section_reader, "inline");
    cr_assert_eq(henge_view_number(view), number);
    henge_inline_end(reader);
    cr_assert_eq(henge_node_await_readers(node, number + 1, NODES_WAIT_MS), HENGE_OK);

    henge_reader_begin(reader, &next); /* the functions can be mixed */
    cr_assert_gt(henge_view_number(next), number);
    henge_inline_end(reader);
    cr_assert_eq(asked_count, 0, "no call is needed");
    henge_reader_destroy(reader);
    henge_runtime_destroy(runtime);
}

Test(inline_reader, leaves_mistakes_and_other_layouts_to_the_library, .timeout = 120) {
    struct henge_config config = nodes_config("a", 1);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    struct henge_reader *reader;
    const struct henge_view *view;
    cr_assert_eq(henge_reader_create(node, "inline", &reader), HENGE_OK);
    asked_count = 0;
    henge_inline_end(reader);
    cr_assert_eq(asked_count, 1, "there is no section");
    henge_inline_begin(reader, &view);
    henge_inline_begin(reader, &view);
    cr_assert_eq(asked_count, 2, "a section is open");
    henge_inline_end(reader);

    struct henge_inline_reader foreign = {.layout = 7}; /* an older library: inside view 7 */
    henge_inline_begin((struct henge_reader *)&foreign, &view);
    henge_inline_end((struct henge_reader *)&foreign);
    cr_assert_eq(asked_count, 4);
    henge_reader_destroy(reader);
    henge_runtime_destroy(runtime);
}

/* Their inline code sets no hazard pointer, so it must never find the layout that it knows. */
Test(inline_reader, binaries_with_the_first_layout_call_the_library, .timeout = 120) {
    struct henge_config config = nodes_config("a", 1);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    struct henge_reader *reader;
    cr_assert_eq(henge_reader_create(node, "released", &reader), HENGE_OK);
    cr_assert_neq(((struct henge_inline_reader *)reader)->layout, UINT64_C(0x68656e6765000001));
    henge_reader_destroy(reader);
    henge_runtime_destroy(runtime);
}
