#include "replication/lib/stores/network/libcurl.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

static struct libcurl functions;
static void *library;
static char problem[256];

bool libcurl_find(const char *name, void *pointer_out) {
    void *symbol = library != NULL ? dlsym(library, name) : NULL;
    memcpy(pointer_out, &symbol, sizeof(symbol));
    return symbol != NULL;
}

static void require(const char *name, void *pointer_out) {
    if (!libcurl_find(name, pointer_out)) {
        (void)snprintf(problem, sizeof(problem), "it lacks %s", name);
    }
}

/* By default OpenSSL frees its locks at exit, which crashes a store thread that is still in a TLS
 * call. This has no effect if the application has already initialized OpenSSL. */
static void keep_openssl_at_exit(void) {
    enum { OPENSSL_INIT_NO_ATEXIT = 0x80000 };
    int (*init_crypto)(uint64_t options, const void *settings);
    if (libcurl_find("OPENSSL_init_crypto", &init_crypto)) {
        (void)init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
    }
}

static void load(void) {
    library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
    if (library == NULL) {
        (void)snprintf(problem, sizeof(problem), "%s", dlerror());
        return;
    }
#define FIND(name) require("curl_" #name, &functions.name);
    LIBCURL_FUNCTIONS(FIND)
    keep_openssl_at_exit();
    if (problem[0] == '\0' && functions.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) {
        (void)snprintf(problem, sizeof(problem), "curl_global_init failed");
    }
}

const struct libcurl *libcurl_load(const char **problem_out) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    *problem_out = problem;
    return problem[0] == '\0' ? &functions : NULL;
}
