/* export.c - see export.h. */
#include "replication/servers/frontend/salvage/export.h"

#include "replication/servers/frontend/salvage/ranking.h"

#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { EXIT_FAILED = 1, EXIT_USAGE = 2, EXIT_DAMAGED = 3 };

struct exporter {
    const char *path;
    FILE *file;
    struct ranking ranking; /* a key is marked once it is written */
    bool is_ranking;        /* this is the first pass */
    struct buffer command;
    uint64_t parts, keys, damaged_files;
};

void export_fail(struct exporter *exporter, const char *path, const char *problem) {
    fprintf(stderr, "nothing was exported: %s: %s\n", path, problem);
    if (exporter->file != NULL) {
        (void)unlink(exporter->path);
    }
    _exit(EXIT_FAILED);
}

struct file_image export_load(struct exporter *exporter, const char *directory, const char *name) {
    struct file_image image;
    if (!file_image_load(directory, name, &image) && errno != ENOENT) {
        export_fail(exporter, name, strerror(errno));
    }
    return image;
}

void export_note_damage(struct exporter *exporter, const char *directory, const char *name) {
    if (exporter->is_ranking) {
        exporter->damaged_files++;
        fprintf(stderr, "%s/%s is damaged or incomplete\n", directory, name);
    }
}

/* This is the stored format that replication/lib/replica/records/expiry.h describes. */
static bool ends_with_expiry(const struct henge_record *record) {
    const struct henge_record_version version = record->version;
    return (version.high & version.low) >> 63 != 0 && (uint8_t)version.low != 0 &&
           record->value_bytes >= sizeof(uint64_t);
}

static void write_record(struct exporter *exporter, const struct henge_record *record) {
    char digits[RESP_INTEGER_BYTES];
    struct slice words[] = {{"SET", 3},
                            {record->key, record->key_bytes},
                            {record->value, record->value_bytes},
                            {"PXAT", 4},
                            {0}};
    struct command command = {.arguments = words, .count = 3};
    struct buffer *out = &exporter->command;
    if (ends_with_expiry(record)) {
        uint64_t expires_ms;
        words[2].size -= sizeof(expires_ms);
        memcpy(&expires_ms, words[2].bytes + words[2].size, sizeof(expires_ms));
        words[4] = resp_format_integer((int64_t)le64toh(expires_ms), digits);
        command.count = 5;
    }
    resp_write_command(out, &command);
    if (fwrite(buffer_bytes(out), buffer_size(out), 1, exporter->file) != 1) {
        export_fail(exporter, exporter->path, strerror(errno));
    }
    buffer_take(out, buffer_size(out));
    exporter->keys++;
}

void export_offer(struct exporter *exporter, const struct henge_record *record,
                  struct henge_record_version rank) {
    const struct slice key = {record->key, record->key_bytes};
    if (exporter->is_ranking) {
        ranking_note(&exporter->ranking, key, rank);
        return;
    }
    struct ranked *newest = ranking_find(&exporter->ranking, key, rank);
    if (newest != NULL && !newest->is_marked && !record->is_deleted) {
        newest->is_marked = true;
        write_record(exporter, record);
    }
}

void export_records(struct exporter *exporter, void (*offer_all)(void *context), void *context) {
    exporter->parts++;
    exporter->is_ranking = true;
    offer_all(context);
    exporter->is_ranking = false;
    offer_all(context);
    ranking_free(&exporter->ranking);
    buffer_free(&exporter->command);
}

int export_run(void (*engine)(struct exporter *exporter, const char *data_dir), int argc,
               char **argv) {
    if (argc != 4) {
        fprintf(stderr, "usage: %s salvage DATA_DIR FILE\n", argv[0]);
        return EXIT_USAGE;
    }
    umask(S_IRWXG | S_IRWXO);
    struct exporter exporter = {.path = argv[3], .file = fopen(argv[3], "wxe")};
    if (exporter.file == NULL) {
        export_fail(&exporter, exporter.path, strerror(errno));
    }
    if (access(argv[2], R_OK | X_OK) != 0) {
        export_fail(&exporter, argv[2], strerror(errno));
    }
    engine(&exporter, argv[2]);
    if (exporter.parts == 0) {
        export_fail(&exporter, argv[2], "it is not a data directory of this program");
    }
    if (fflush(exporter.file) != 0 || fsync(fileno(exporter.file)) != 0) {
        export_fail(&exporter, exporter.path, strerror(errno));
    }
    (void)fclose(exporter.file);
    fprintf(
        stderr,
        "Exported %" PRIu64 " keys. To load them into an empty server: redis-cli --pipe <%s\n"
        "If a key's latest write was in a damaged or missing part, the key is absent or has an earlier value, even if that write deleted it.\n",
        exporter.keys, exporter.path);
    return exporter.damaged_files > 0 ? EXIT_DAMAGED : 0;
}
