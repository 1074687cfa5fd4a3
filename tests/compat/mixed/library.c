/* tests/compat/mixed/library.c - see library.h. */
#include "tests/compat/mixed/library.h"
#include "core/node/views/view.h"
#include <dlfcn.h>
#include <err.h>
#include <string.h>

static void find(void *handle, const char *name, void *function_out) {
    void *symbol = handle != NULL ? dlsym(handle, name) : NULL;
    if (symbol == NULL) {
        errx(2, "%s", dlerror());
    }
    memcpy(function_out, &symbol, sizeof(symbol));
}

void library_load(struct library *library, const char *path) {
    void *handle = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    library->path = path;
#define FIND(name) find(handle, "henge_" #name, &library->name);
    LIBRARY_FUNCTIONS(FIND)
}

/* The count is not public. The two fields after it show whether the release keeps it in the same
 * place. */
uint32_t library_absences(const struct library *library, const struct henge_view *view) {
    uint32_t fields[3];
    memcpy(fields, (const char *)view + offsetof(struct henge_view, absences), sizeof(fields));
    if (fields[1] != library->members_count(view) || fields[2] != library->view_self(view)) {
        errx(2, "%s has another struct henge_view; add its layout to library_absences",
             library->path);
    }
    return fields[0];
}
