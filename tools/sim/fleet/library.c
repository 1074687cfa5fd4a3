/* tools/sim/fleet/library.c - see library.h. */
#include "tools/sim/fleet/library.h"
#include <dlfcn.h>
#include <err.h>
#include <string.h>

enum { CACHED_MAX = 509 };

static void *require(void *result) {
    if (result == nullptr) {
        errx(2, "%s", dlerror()); /* NOLINT(concurrency-mt-unsafe): there is one thread */
    }
    return result;
}

void *library_load(const char *path) {
    return require(dlopen(path, RTLD_NOW | RTLD_LOCAL));
}

/* The names are literals, so their addresses serve as the keys of a cache. */
void (*library_find(void *library, const char *name))() {
    static struct cached {
        void *library;
        const char *name;
        void (*function)();
    } cache[CACHED_MAX];
    struct cached *cached = &cache[((uintptr_t)library + (uintptr_t)name) % CACHED_MAX];
    if (cached->name != name || cached->library != library) {
        void *symbol = require(dlsym(library, name));
        *cached = (struct cached){.library = library, .name = name};
        memcpy((void *)&cached->function, (const void *)&symbol, sizeof(symbol));
    }
    return cached->function;
}
