/* application_metrics.c - see application_metrics.h. */
#include "admin/requests/application_metrics.h"
#include "admin/requests/metrics_text.h"
#include "admin/common/json_tools.h"
#include "admin/common/reason.h"

#include <locale.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TEXT_BYTES_MAX = 4 * 1024 * 1024, NAME_BYTES = 200 };

struct henge_admin_metrics {
    FILE *out;
    const char *node;
    locale_t c_locale; /* the application's may have a decimal comma */
    json_t *names;     /* a set of the metrics so far */
    char last_name[NAME_BYTES];
    struct reason error; /* the first one */
};

static bool is_name(const char *name) {
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_0123456789";
    const size_t bytes = name != NULL ? strlen(name) : 0;
    return bytes > 0 && bytes < NAME_BYTES && strspn(name, allowed) == bytes &&
           (name[0] < '0' || name[0] > '9') && strncmp(name, "__", 2) != 0;
}

static bool labels_check(const char *name, const char *const *labels, struct reason *error) {
    for (size_t i = 0; labels != NULL && labels[i] != NULL; i += 2) {
        bool is_valid =
            is_name(labels[i]) && labels[i + 1] != NULL && strcmp(labels[i], "node") != 0;
        for (size_t earlier = 0; earlier < i; earlier += 2) {
            is_valid &= strcmp(labels[earlier], labels[i]) != 0;
        }
        if (!is_valid) {
            return reason_set(error,
                              "the label \"%.64s\" of %s is malformed, reserved, repeated or "
                              "without a value",
                              labels[i], name);
        }
    }
    return true;
}

static bool sample_check(struct henge_admin_metrics *metrics, const char *name,
                         const char *const *labels) {
    if (!is_name(name) || strncmp(name, "henge_", strlen("henge_")) == 0) {
        return reason_set(&metrics->error,
                          "\"%.64s\" is not a valid metric name; use letters, digits and "
                          "underscores, and a prefix other than henge_",
                          name != NULL ? name : "");
    }
    if (strcmp(name, metrics->last_name) != 0 && json_object_get(metrics->names, name) != NULL) {
        return reason_set(&metrics->error, "the samples of %s are not consecutive", name);
    }
    if (ftell(metrics->out) > TEXT_BYTES_MAX) {
        return reason_set(&metrics->error, "the samples exceed %d bytes", TEXT_BYTES_MAX);
    }
    return labels_check(name, labels, &metrics->error);
}

static void value_print(const struct henge_admin_metrics *metrics, double value) {
    if (isfinite(value)) {
        const locale_t before = uselocale(metrics->c_locale);
        fprintf(metrics->out, "} %.17g\n", value);
        uselocale(before);
    } else {
        fprintf(metrics->out, "} %s\n", isnan(value) ? "NaN" : value > 0 ? "+Inf" : "-Inf");
    }
}

static void sample_add(struct henge_admin_metrics *metrics, const char *type, const char *name,
                       const char *help, const char *const *labels, double value) {
    FILE *out = metrics->out;
    if (metrics->error.text[0] != '\0' || !sample_check(metrics, name, labels)) {
        return;
    }
    if (strcmp(name, metrics->last_name) != 0) {
        snprintf(metrics->last_name, sizeof(metrics->last_name), "%s", name);
        json_put_bool(metrics->names, name, true);
        fprintf(out, "# HELP %s ", name);
        metrics_escaped_print(out, help != NULL ? help : "", false);
        fprintf(out, "\n# TYPE %s %s\n", name, type);
    }
    fprintf(out, "%s{node=\"%s\"", name, metrics->node);
    for (size_t i = 0; labels != NULL && labels[i] != NULL; i += 2) {
        fprintf(out, ",%s=\"", labels[i]);
        metrics_escaped_print(out, labels[i + 1], true);
        fputc('"', out);
    }
    value_print(metrics, value);
}

void henge_admin_counter(struct henge_admin_metrics *metrics, const char *name, const char *help,
                         const char *const *labels, double value) {
    sample_add(metrics, "counter", name, help, labels, value);
}

void henge_admin_gauge(struct henge_admin_metrics *metrics, const char *name, const char *help,
                       const char *const *labels, double value) {
    sample_add(metrics, "gauge", name, help, labels, value);
}

enum henge_status application_metrics_collect(const struct henge_admin_options *options,
                                              const char *node, char **text_out, char *reason_out,
                                              size_t reason_bytes) {
    char *text = NULL;
    size_t bytes;
    struct henge_admin_metrics metrics = {.out = open_memstream(&text, &bytes),
                                          .node = node,
                                          .c_locale = newlocale(LC_ALL_MASK, "C", (locale_t)0),
                                          .names = json_object()};
    enum henge_status status =
        metrics.out != NULL && metrics.c_locale != (locale_t)0 && metrics.names != NULL
            ? options->metrics(options->context, &metrics, reason_out, reason_bytes)
            : HENGE_NO_MEMORY;
    if (metrics.out != NULL) {
        const bool has_failed = ferror(metrics.out) != 0;
        status = fclose(metrics.out) != 0 || has_failed ? HENGE_NO_MEMORY : status;
    }
    if (status == HENGE_OK && metrics.error.text[0] != '\0') {
        snprintf(reason_out, reason_bytes, "%s", metrics.error.text);
        status = HENGE_INVALID;
    }
    if (metrics.c_locale != (locale_t)0) {
        freelocale(metrics.c_locale);
    }
    json_decref(metrics.names);
    if (status == HENGE_OK) {
        *text_out = text;
    } else {
        free(text);
    }
    return status;
}
