/* replication/lib/stores/network/libcurl.h - libcurl, loaded on first use. It brings about 30
 * shared libraries with it, which a process that opens no network store should not pay for. Any
 * thread. */
#ifndef REPLICATION_LIB_STORES_NETWORK_LIBCURL_H
#define REPLICATION_LIB_STORES_NETWORK_LIBCURL_H

#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>

#define LIBCURL_FUNCTIONS(X)                                                                       \
    X(global_init)                                                                                 \
    X(easy_init)                                                                                   \
    X(easy_cleanup)                                                                                \
    X(easy_setopt)                                                                                 \
    X(easy_getinfo)                                                                                \
    X(easy_strerror)                                                                               \
    X(multi_init)                                                                                  \
    X(multi_cleanup)                                                                               \
    X(multi_add_handle)                                                                            \
    X(multi_remove_handle)                                                                         \
    X(multi_perform)                                                                               \
    X(multi_poll)                                                                                  \
    X(multi_info_read)                                                                             \
    X(slist_append)                                                                                \
    X(slist_free_all)

#define LIBCURL_POINTER(name) typeof(curl_##name) *name;

struct libcurl {
    LIBCURL_FUNCTIONS(LIBCURL_POINTER)
};

/* Returns NULL and sets problem_out if the library cannot be loaded. It is never unloaded. */
const struct libcurl *libcurl_load(const char **problem_out);

/* Looks up a function in the libraries that libcurl has loaded, and stores it in *pointer_out. */
bool libcurl_find(const char *name, void *pointer_out);

#endif
