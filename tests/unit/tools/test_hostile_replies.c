/* With --on a reply comes from another member, which may say anything. */
#include "admin/common/health.h"
#include "admin/common/json_tools.h"

#include <criterion/criterion.h>

Test(hostile_replies, the_sum_of_the_weights_does_not_overflow) {
    json_t *info = json_object(), *members = json_pack("{s[]}", "members");
    json_t *ring = json_pack("{s[{ss sI sf}{ss sI sf}]}", "members", "name", "a", "weight",
                             (json_int_t)INT64_MAX, "share", 0.25, "name", "b", "weight",
                             (json_int_t)INT64_MAX, "share", 0.75);
    json_t *document = health_document(info, members, ring);
    cr_expect_str_eq(json_text(json_object_get(document, "ring"), "fullest", ""), "b");
    json_decref(document);
    json_decref(ring);
    json_decref(members);
    json_decref(info);
}
