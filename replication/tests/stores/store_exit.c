/* An application may exit while the store's thread is in a TLS call, so OpenSSL must remain usable
 * until the process ends. */
#include <dlfcn.h>
#include <henge/topology_store.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { SKIPPED = 77 };

static int (*init_crypto)(uint64_t options, const void *settings);

/* Registered first, so it runs after any handler of OpenSSL. */
static void check_openssl(void) {
    if (init_crypto != NULL && init_crypto(0, NULL) != 1) {
        (void)fputs("OpenSSL was shut down while the store was open\n", stderr);
        _exit(1);
    }
}

int main(void) {
    static struct henge_topology_store store;
    char reason[HENGE_REASON_BYTES] = "";
    /* No connection is made before the first request. */
    if (atexit(check_openssl) != 0 || henge_store_open("etcds://127.0.0.1:2379/test", NULL, &store,
                                                       reason, sizeof(reason)) != HENGE_OK) {
        (void)fprintf(stderr, "cannot open the store: %s\n", reason);
        return 1;
    }
    void *library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_NOLOAD);
    void *symbol = library != NULL ? dlsym(library, "OPENSSL_init_crypto") : NULL;
    if (symbol == NULL) {
        (void)fputs("skipped: needs libcurl with OpenSSL\n", stderr);
        return SKIPPED;
    }
    memcpy(&init_crypto, &symbol, sizeof(symbol));
    return 0;
}
