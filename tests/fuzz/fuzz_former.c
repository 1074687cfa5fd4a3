/* The input as NAME.former, henged's list of the members that are gone. */
#include "tests/fuzz/fuzz.h"
#include "admin/common/json_tools.h"
#include "admin/events/former_members.h"
#include "admin/support/log.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const struct henge_config config = {.name = "n", .data_dir = "."};
    static struct former_members former;
    size_t bytes;
    admin_log_change(HENGE_LOG_ERROR, false);
    file_put("n.former", data, size);
    former.count = 0;
    former_members_open(&former, &config);
    former_members_depart(&former, "a", true, 1);
    ASSERT(former.count <= FORMER_MEMBERS_MAX && !former_members_has(&former, "n"));
    json_t *list = former_members_json(&former, 1000);
    char *line = json_line(list, &bytes);
    ASSERT(line != NULL && json_array_size(list) <= former.count);
    free(line);
    json_decref(list);
    return 0;
}
