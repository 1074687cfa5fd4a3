#include "replication/lib/stores/network/resolver.h"
#include "base/detached.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { REFRESH_MS = 30000, POLL_NS = 2000000 };

/* Shared by the worker and the lookup's thread. Whichever finishes with it last frees it. */
struct name_lookup {
    atomic_bool
        is_released; /* by one of the two; sequentially consistent, so it publishes the rest */
    char host[NI_MAXHOST];
    int error; /* of getaddrinfo */
    char addresses[RESOLVER_ADDRESSES_BYTES];
};

static void release(struct name_lookup *lookup) {
    /* Pairs with the other thread's call, and with the load in take_answer. */
    if (atomic_exchange(&lookup->is_released, true)) {
        free(lookup);
    }
}

static void append_address(char addresses[RESOLVER_ADDRESSES_BYTES], const struct addrinfo *info) {
    char text[INET6_ADDRSTRLEN];
    const size_t used = strlen(addresses);
    if (used + sizeof(text) + strlen(",[]") < RESOLVER_ADDRESSES_BYTES &&
        getnameinfo(info->ai_addr, info->ai_addrlen, text, sizeof(text), NULL, 0, NI_NUMERICHOST) ==
            0) {
        (void)snprintf(addresses + used, RESOLVER_ADDRESSES_BYTES - used,
                       info->ai_family == AF_INET6 ? "%s[%s]" : "%s%s", used > 0 ? "," : "", text);
    }
}

/* Inherits the worker's signal mask, which blocks everything. */
static void *lookup_main(void *context) {
    struct name_lookup *lookup = context;
    struct addrinfo *list = NULL;
    lookup->error =
        getaddrinfo(lookup->host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &list);
    if (lookup->error == 0) {
        for (const struct addrinfo *info = list; info != NULL; info = info->ai_next) {
            append_address(lookup->addresses, info);
        }
        freeaddrinfo(list);
    }
    release(lookup);
    return NULL;
}

static struct name_lookup *lookup_begin(const char host[NI_MAXHOST]) {
    struct name_lookup *lookup = calloc(1, sizeof(*lookup));
    if (lookup == NULL) {
        return NULL;
    }
    memcpy(lookup->host, host, NI_MAXHOST);
    if (!detached_start(NULL, lookup_main, lookup)) {
        free(lookup);
        return NULL;
    }
    return lookup;
}

/* Returns false unless a lookup has completed. */
static bool take_answer(struct resolver *resolver, int *error_out) {
    struct name_lookup *lookup = resolver->lookup;
    if (lookup == NULL || !atomic_load(&lookup->is_released)) { /* pairs with release */
        return false;
    }
    *error_out = lookup->error;
    /* A name that no longer exists loses its addresses, which may have been reassigned. */
    if (lookup->error == 0 || lookup->error == EAI_NONAME) {
        memcpy(resolver->addresses, lookup->addresses, sizeof(resolver->addresses));
    }
    resolver->lookup = NULL;
    free(lookup);
    return true;
}

/* libcurl maps localhost and its subdomains to the loopback addresses (RFC 6761, section 6.3). */
static bool needs_lookup(const char *host) {
    struct in_addr address;
    const char *dot = strrchr(host, '.');
    return host[0] != '[' && inet_aton(host, &address) == 0 &&
           strcasecmp(dot != NULL ? dot + 1 : host, "localhost") != 0;
}

const char *resolver_run(struct resolver *resolver, const char *endpoint,
                         const struct backend_call *call, uint64_t limit_ms) {
    char host[NI_MAXHOST] = "";
    int error = 0;
    (void)snprintf(host, sizeof(host), "%.*s", (int)(strrchr(endpoint, ':') - endpoint), endpoint);
    if (!needs_lookup(host)) {
        return NULL;
    }
    (void)take_answer(resolver, &error);
    if (resolver->lookup == NULL &&
        (resolver->addresses[0] == '\0' || store_now_ms() >= resolver->refresh_ms)) {
        resolver->lookup = lookup_begin(host);
        resolver->refresh_ms = store_now_ms() + REFRESH_MS;
    }
    if (resolver->addresses[0] != '\0') {
        return NULL;
    }
    if (resolver->lookup == NULL) {
        return "cannot start a thread";
    }
    while (!take_answer(resolver, &error)) {
        if (store_now_ms() >= limit_ms || backend_call_remaining_ms(call) == 0) {
            return "the name server has not answered";
        }
        (void)nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);
    }
    return resolver->addresses[0] != '\0' ? NULL : gai_strerror(error != 0 ? error : EAI_NONAME);
}

void resolver_close(struct resolver *resolver) {
    if (resolver->lookup != NULL) {
        release(resolver->lookup);
    }
    *resolver = (struct resolver){0};
}
