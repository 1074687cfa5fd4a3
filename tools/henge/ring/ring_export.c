/* ring_export.c - see ring_export.h. */
#include "tools/henge/ring/ring_export.h"
#include "admin/common/atomic_file.h"
#include "admin/common/json_tools.h"
#include "tools/henge/cli/command.h"

#include <errno.h>
#include <string.h>

int ring_file_save(const char *path, json_t *reply) {
    const char *text = json_text(reply, "file", NULL);
    if (text == NULL) {
        return command_fail("the daemon sent no ring file; upgrade it");
    }
    if (!atomic_file_write(path, text, strlen(text))) {
        return command_fail("cannot write %s: %s", path, strerror(errno));
    }
    (void)json_object_del(reply, "file");
    return COMMAND_OK;
}
