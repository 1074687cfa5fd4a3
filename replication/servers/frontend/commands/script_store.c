/* script_store.c - see script_store.h. A full cache evicts the script that was least recently used.
 * A client then gets NOSCRIPT if it had only sent that one with EVAL, and sends it again. */
#include "replication/servers/frontend/commands/script_store.h"

#include <pthread.h>
#include <stdlib.h>

enum { CACHE_BYTES_MAX = 16 * 1024 * 1024, CACHE_SCRIPTS_MAX = 4096, BUCKETS = 1024 };

struct cached_script {
    LIST_ENTRY(cached_script) in_bucket;
    TAILQ_ENTRY(cached_script) by_use;
    struct script_name name;
    size_t size;
    char source[];
};

static struct {
    pthread_mutex_t lock;
    LIST_HEAD(bucket, cached_script) buckets[BUCKETS];
    TAILQ_HEAD(script_list, cached_script) by_use; /* the least recent first */
    size_t count, bytes;
} cache = {.lock = PTHREAD_MUTEX_INITIALIZER, .by_use = TAILQ_HEAD_INITIALIZER(cache.by_use)};

/* --- Names --- */
bool script_name_of(struct slice source, struct script_name *name_out) {
    memcpy(name_out->prefix, SCRIPT_KEY_PREFIX, sizeof(name_out->prefix));
    return script_sha(source, name_out->sha);
}

bool script_name_parse(struct slice sha, struct script_name *name_out) {
    if (sha.size != SCRIPT_SHA_BYTES) {
        return false;
    }
    memcpy(name_out->prefix, SCRIPT_KEY_PREFIX, sizeof(name_out->prefix));
    memcpy(name_out->sha, sha.bytes, SCRIPT_SHA_BYTES);
    for (char *digit = name_out->sha; digit < name_out->sha + SCRIPT_SHA_BYTES; digit++) {
        *digit = (char)(*digit >= 'A' && *digit <= 'F' ? *digit - 'A' + 'a' : *digit);
    }
    return true;
}

/* --- The cache. The static functions need the lock. --- */
static struct bucket *bucket_of(const struct script_name *name) {
    uint64_t digits;
    memcpy(&digits, name->sha, sizeof(digits));
    return &cache.buckets[(digits * UINT64_C(0x9e3779b97f4a7c15) >> 32) % BUCKETS];
}

static struct cached_script *use(const struct script_name *name) {
    struct cached_script *script = LIST_FIRST(bucket_of(name));
    while (script != NULL && memcmp(script->name.sha, name->sha, SCRIPT_SHA_BYTES) != 0) {
        script = LIST_NEXT(script, in_bucket);
    }
    if (script != NULL) {
        TAILQ_REMOVE(&cache.by_use, script, by_use);
        TAILQ_INSERT_TAIL(&cache.by_use, script, by_use);
    }
    return script;
}

static void shrink(size_t count, size_t bytes) {
    for (struct cached_script *script = TAILQ_FIRST(&cache.by_use), *next;
         script != NULL && (cache.count > count || cache.bytes > bytes); script = next) {
        next = TAILQ_NEXT(script, by_use);
        TAILQ_REMOVE(&cache.by_use, script, by_use);
        LIST_REMOVE(script, in_bucket);
        cache.count--;
        cache.bytes -= script->size;
        free(script);
    }
}

void script_cache_add(const struct script_name *name, struct slice source) {
    pthread_mutex_lock(&cache.lock);
    if (use(name) == NULL) {
        struct cached_script *script = allocate_uninitialized(sizeof(*script) + source.size);
        script->name = *name;
        script->size = source.size;
        memcpy(script->source, source.bytes, source.size);
        LIST_INSERT_HEAD(bucket_of(name), script, in_bucket);
        TAILQ_INSERT_TAIL(&cache.by_use, script, by_use);
        cache.count++;
        cache.bytes += source.size;
        shrink(CACHE_SCRIPTS_MAX, CACHE_BYTES_MAX);
    }
    pthread_mutex_unlock(&cache.lock);
}

bool script_cache_find(const struct script_name *name, struct buffer *source_out) {
    pthread_mutex_lock(&cache.lock);
    const struct cached_script *script = use(name);
    if (script != NULL && source_out != NULL) {
        buffer_append(source_out, script->source, script->size);
    }
    pthread_mutex_unlock(&cache.lock);
    return script != NULL;
}

void script_cache_clear(void) {
    pthread_mutex_lock(&cache.lock);
    shrink(0, 0);
    pthread_mutex_unlock(&cache.lock);
}
