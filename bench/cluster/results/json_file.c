/* bench/cluster/results/json_file.c - see json_file.h. */
#include "bench/cluster/results/json_file.h"
#include "base/plain_text.h"
#include "bench/cluster/cluster.h"
#include "bench/cluster/results/request.h"
#include <errno.h>
#include <limits.h>
#include <malloc.h>
#include <math.h>
#include <string.h>
#include <sys/stat.h>

enum {
    BLOCK_BYTES = 1 << 16,
    EXPANSION_MIN = 4, /* bytes of memory for each byte of a file, once it is parsed */
};

struct text {
    char *bytes; /* of PLAIN_TEXT_CAPACITY(size) */
    size_t size;
};

/* Memory. */

static const char *latest_path; /* NULL before the first file */
static double budget_bytes;

[[noreturn]] static void exit_too_large(void) {
    request_error("%s is too large for the available memory; read fewer runs at a time",
                  latest_path);
    _Exit(1);
}

static void *allocate(size_t bytes) {
    void *block = (double)bytes < budget_bytes ? malloc(bytes) : NULL;
    if (block == NULL) {
        exit_too_large();
    }
    budget_bytes -= (double)malloc_usable_size(block);
    return block;
}

static void release(void *block) {
    budget_bytes += (double)malloc_usable_size(block);
    free(block);
}

/* Without a budget, the OOM killer would usually act before malloc fails. The rest of the memory is
 * for the file's text. */
static void budget_install(void) {
    const double free_bytes = 1024 * fmin(machine_free_kib(), process_free_kib());
    budget_bytes = free_bytes * EXPANSION_MIN / (EXPANSION_MIN + 1);
    json_set_alloc_funcs(allocate, release);
}

/* Text. */

/* Whether the first visible ASCII character opens a document, in any encoding. */
static bool starts_like_json(struct text text) {
    for (size_t i = 0; i < text.size; i++) {
        if (text.bytes[i] > ' ' && text.bytes[i] <= '~') {
            return text.bytes[i] == '{' || text.bytes[i] == '[';
        }
    }
    return false;
}

/* Stops after the first block if that is enough to reject the file. */
static struct text text_read(FILE *file) {
    const double size_max = fmin(budget_bytes / EXPANSION_MIN, INT_MAX); /* jansson's offsets */
    struct text text = {0};
    struct stat status;
    if (fstat(fileno(file), &status) == 0 && (double)status.st_size > size_max) {
        exit_too_large();
    }
    do {
        const size_t wanted = BLOCK_BYTES + text.size / 4;
        char *grown = realloc(text.bytes, PLAIN_TEXT_CAPACITY(text.size + wanted));
        if (grown == NULL || (double)text.size > size_max) {
            exit_too_large();
        }
        text.bytes = grown;
        text.size += fread(text.bytes + text.size, 1, wanted, file);
    } while (!feof(file) && !ferror(file) && starts_like_json(text));
    return text;
}

/* JSON. */

/* Returns a new reference. */
/* NOLINTNEXTLINE(misc-no-recursion): jansson limits the depth */
static json_t *with_integers(json_t *value) {
    const double number = json_real_value(value);
    const char *key;
    json_t *member;
    size_t i;
    if (json_is_real(value) && fabs(number) <= 0x1p53 && floor(number) >= number) {
        return json_integer((json_int_t)number);
    }
    json_array_foreach(value, i, member) {
        json_array_set_new(value, i, with_integers(member));
    }
    json_object_foreach(value, key, member) {
        json_object_iter_set_new(value, json_object_key_to_iter(key), with_integers(member));
    }
    return json_incref(value);
}

static json_t *text_parse(const char *path, struct text text) {
    json_t *documents = json_array();
    struct plain_span rest = plain_text_trim(text.bytes, text.size);
    while (rest.size > 0) {
        json_error_t error;
        json_t *value = json_loadb(rest.bytes, rest.size, JSON_DISABLE_EOF_CHECK, &error);
        if (value == NULL) {
            for (const char *at = text.bytes; at < rest.bytes; at++) {
                error.line += *at == '\n';
            }
            const bool is_encoding = json_error_code(&error) == json_error_invalid_utf8;
            request_error("cannot read JSON results from %s, line %d: %s%s", path, error.line,
                          error.text, is_encoding ? "; it " PLAIN_TEXT_NOT_UTF8 : "");
            json_decref(documents);
            return NULL;
        }
        if (json_is_array(value)) {
            json_array_extend(documents, value);
        } else {
            json_array_append(documents, value);
        }
        json_decref(value);
        rest = plain_text_trim(rest.bytes + error.position, rest.size - (size_t)error.position);
    }
    json_decref(with_integers(documents));
    return documents;
}

static json_t *text_decode(const char *path, struct text *text) {
    const char *problem =
        plain_text_make(text->bytes, &text->size, PLAIN_TEXT_CAPACITY(text->size));
    if (problem != NULL) {
        request_error("%s %s", path, problem);
        return NULL;
    }
    return text_parse(path, *text);
}

json_t *json_file_load(const char *path) {
    if (latest_path == NULL) {
        budget_install();
    }
    latest_path = path;
    FILE *file = fopen(path, "re");
    struct text text = file != NULL ? text_read(file) : (struct text){0};
    json_t *documents = NULL;
    if (file == NULL || ferror(file)) {
        request_error("cannot read JSON results from %s: %s", path, strerror(errno));
    } else {
        documents = text_decode(path, &text);
    }
    if (file != NULL) {
        fclose(file);
    }
    free(text.bytes);
    return documents;
}
