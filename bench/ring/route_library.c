/* bench/ring/route_library.c - see route_library.h. */
#include "bench/ring/route_library.h"
#include "base/clock.h"
#include "core/node/views/view.h"
#include "core/view_file/disk.h"
#include "core/view_file/writer.h"
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ISO C has no conversion from an object pointer to a function pointer. */
static bool find(void *handle, const char *name, void *function_out) {
    void *symbol = dlsym(handle, name);
    memcpy(function_out, &symbol, sizeof(symbol));
    return symbol != NULL;
}

#define FIND(name) find(handle, "henge_" #name, (void *)&library->name)

/* The library stays loaded. */
static bool load(struct route_library *library, const char *path) {
    void *handle = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    const bool is_complete = handle != NULL && FIND(follower_create) && FIND(follower_destroy) &&
                             FIND(follower_refresh) && FIND(follower_view) && FIND(ring_hash) &&
                             FIND(view_endpoint) && FIND(view_locate) && FIND(view_locate_many) &&
                             FIND(view_route) && FIND(view_route_many) && FIND(view_locate_all) &&
                             FIND(view_locate_all_many) && FIND(view_locate_keys) &&
                             FIND(view_locate_all_keys);
    if (!is_complete) {
        /* NOLINTNEXTLINE(concurrency-mt-unsafe): there is one thread */
        fprintf(stderr, "henge bench route: %s; --library takes a libhenge.so of 0.8.0 or later\n",
                dlerror());
        return false;
    }
    return true;
}

static bool follow(struct route_library *library, const struct henge_view *view, const char *path) {
    char reason[HENGE_REASON_BYTES] = "cannot write a view file";
    struct memory memory;
    struct view_writer writer;
    memory_init(&memory, NULL);
    const struct record *self = view_member_in_slot(view, henge_view_self(view))->record;
    view_writer_init(&writer, &memory, path, view_file_publisher(self->name_hash, &self->address));
    const struct view_heartbeat heartbeat = {.wall_ms = clock_wall_ms()};
    const bool is_loaded =
        view_writer_encode(&writer, view, 0) == VIEW_WRITE_OK &&
        view_writer_write(&writer, heartbeat) == VIEW_WRITE_OK &&
        library->follower_create(path, NULL, &library->follower) == HENGE_OK &&
        library->follower_refresh(library->follower, 0, reason, sizeof(reason)) == HENGE_OK;
    view_writer_deinit(&writer);
    if (!is_loaded) {
        fprintf(stderr, "henge bench route: %s\n", reason);
    }
    return is_loaded;
}

/* The refresh after a nearby lookup builds the table for them. */
static bool prepare_nearby(const struct route_library *library) {
    struct henge_endpoint owner;
    const enum henge_status status = library->view_locate(library->follower_view(library->follower),
                                                          0, 3 | HENGE_LOCATE_NEARBY, &owner);
    return status != HENGE_INVALID &&
           library->follower_refresh(library->follower, 0, NULL, 0) != HENGE_NO_MEMORY;
}

bool route_library_open(struct route_library *library, const char *path,
                        struct henge_reader *reader) {
    char directory[] = "/dev/shm/henge-bench-XXXXXX", file[64], extension[PATH_MAX];
    *library = (struct route_library){.follower_create = henge_follower_create,
                                      .follower_destroy = henge_follower_destroy,
                                      .follower_refresh = henge_follower_refresh,
                                      .follower_view = henge_follower_view,
                                      .view_locate = henge_view_locate};
    if (path != NULL && !load(library, path)) {
        return false;
    }
    if (mkdtemp(directory) == NULL) {
        perror(directory);
        return false;
    }
    snprintf(file, sizeof(file), "%s/view", directory);
    const struct henge_view *view;
    henge_reader_begin(reader, &view);
    const bool is_open = follow(library, view, file) && prepare_nearby(library);
    henge_reader_end(reader);
    if (view_disk_extension_path(file, extension)) {
        (void)unlink(extension);
    }
    (void)unlink(file);
    (void)rmdir(directory);
    return is_open;
}

void route_library_close(struct route_library *library) {
    if (library->follower != NULL) {
        library->follower_destroy(library->follower);
    }
}
