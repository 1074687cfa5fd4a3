/* credentials.c - see credentials.h. */
#include "replication/servers/frontend/access/credentials.h"

#include "replication/servers/frontend/support/log.h"
#include "replication/servers/frontend/access/passwords.h"

#include <inttypes.h>
#include <openssl/crypto.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

enum { POLL_MS = 500, REPORT_POLLS = 60000 / POLL_MS, PATHS_MAX = 3 };

/* Changes when any of the files is written, replaced or made readable. */
struct stamp {
    int64_t files[PATHS_MAX][4];
};

/* Files that are loaded together. */
struct source {
    const char *name;
    const char *paths[PATHS_MAX];
    bool (*load)(enum if_exposed if_exposed, char *reason);
    struct stamp seen, loaded;
    char problem[HENGE_REASON_BYTES]; /* of the last reload, or empty; written under the lock */
};

static struct credential_files configured = {"", {"", "", ""}};
static struct source password_source, tls_source;
static atomic_uint_fast64_t failed_logins;

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* never held during I/O */
static struct passwords passwords;
static struct tls_context context;

bool credentials_require_password(void) {
    return configured.password_file[0] != '\0';
}

bool credentials_require_tls(void) {
    return configured.tls.cert_file[0] != '\0';
}

bool credentials_accept(struct slice user, struct slice password) {
    unsigned char digest[PASSWORD_DIGEST_BYTES];
    const bool has_digest = passwords_digest(user, password, digest);
    pthread_mutex_lock(&lock);
    const bool is_accepted = has_digest && passwords_contain(&passwords, digest);
    pthread_mutex_unlock(&lock);
    failed_logins += !is_accepted;
    return is_accepted;
}

struct tls *credentials_open_tls(int fd) {
    pthread_mutex_lock(&lock);
    struct tls *tls = tls_open(&context, fd);
    pthread_mutex_unlock(&lock);
    return tls;
}

struct credentials_status credentials_status(void) {
    const char *cause;
    struct credentials_status status = {.failed_logins = failed_logins,
                                        .failed_handshakes = tls_failures(&cause)};
    pthread_mutex_lock(&lock);
    const struct source *failed = tls_source.problem[0] != '\0' ? &tls_source : &password_source;
    memcpy(status.reload_problem, failed->problem, sizeof(status.reload_problem));
    memcpy(status.validity, context.validity, sizeof(status.validity));
    pthread_mutex_unlock(&lock);
    status.has_reload_failed = status.reload_problem[0] != '\0';
    return status;
}

void credentials_describe(struct buffer *text) {
    enum { SECTION_BYTES = 256 };
    if (credentials_require_password() || credentials_require_tls()) {
        const struct credentials_status status = credentials_status();
        text->end += (size_t)snprintf(
            buffer_reserve(text, SECTION_BYTES), SECTION_BYTES,
            "# Security\r\nauth_failures:%" PRIu64 "\r\ntls_handshake_failures:%" PRIu64
            "\r\ntls_certificate_expiry:%" PRId64 "\r\ncredentials_reload_failed:%d\r\n",
            status.failed_logins, status.failed_handshakes, tls_files_expiry_s(status.validity),
            status.has_reload_failed);
    }
}

/* --- Loading --- */
static bool load_passwords(enum if_exposed if_exposed, char *reason) {
    struct passwords loaded;
    if (!passwords_load(configured.password_file, if_exposed, &loaded, reason)) {
        return false;
    }
    /* A truncated line would be a guessable password. Some files never have a final newline. */
    if (passwords.ends_with_newline && !loaded.ends_with_newline) {
        snprintf(
            reason, HENGE_REASON_BYTES,
            "password_file %s no longer ends with a newline, so it may be incomplete; if it is complete, append one",
            configured.password_file);
        return false;
    }
    if (passwords.count > 0) { /* at startup, credentials_check has done so */
        passwords_warn(configured.password_file, &loaded);
    }
    pthread_mutex_lock(&lock);
    passwords = loaded;
    pthread_mutex_unlock(&lock);
    return true;
}

static bool is_current(const struct tls_context *loaded, const char *path, char *reason) {
    const int64_t now_s = time(NULL);
    const struct validity *own = &loaded->validity[TLS_OWN_CERTIFICATE];
    if (now_s >= own->not_before_s && now_s <= own->not_after_s) {
        return true;
    }
    snprintf(reason, HENGE_REASON_BYTES, "the certificate in tls_cert_file %s %s", path,
             now_s < own->not_before_s ? "is not valid yet" : "has expired");
    return false;
}

static bool load_tls(enum if_exposed if_exposed, char *reason) {
    struct tls_context loaded;
    if (!tls_context_load(configured.tls, if_exposed, &loaded, reason)) {
        return false;
    }
    /* A member starts with an expired certificate, because the others need it as a replica. */
    if (context.ssl != NULL && !is_current(&loaded, configured.tls.cert_file, reason)) {
        tls_context_free(&loaded);
        return false;
    }
    pthread_mutex_lock(&lock);
    struct tls_context previous = context;
    context = loaded;
    pthread_mutex_unlock(&lock);
    tls_context_free(&previous);
    return true;
}

static struct stamp stamp_of(const struct source *source) {
    struct stamp stamp = {0};
    for (size_t i = 0; i < PATHS_MAX && source->paths[i] != NULL; i++) {
        struct stat file;
        if (stat(source->paths[i], &file) == 0) {
            const int64_t fields[] = {(int64_t)file.st_ino, file.st_size, file.st_ctim.tv_sec,
                                      file.st_ctim.tv_nsec};
            memcpy(stamp.files[i], fields, sizeof(fields));
        }
    }
    return stamp;
}

static void poll_source(struct source *source) {
    char reason[HENGE_REASON_BYTES];
    const struct stamp stamp = stamp_of(source);
    /* Files are loaded once they have stopped changing, because they may be written in steps. */
    const bool is_stable = memcmp(&stamp, &source->seen, sizeof(stamp)) == 0;
    source->seen = stamp;
    if (!is_stable ||
        (source->problem[0] == '\0' && memcmp(&stamp, &source->loaded, sizeof(stamp)) == 0)) {
        return;
    }
    if (source->load(ACCEPT_IF_EXPOSED, reason)) {
        server_log(HENGE_LOG_INFO, "reloaded the %s", source->name);
        source->loaded = stamp;
        reason[0] = '\0';
    } else if (strcmp(reason, source->problem) != 0) {
        server_log(HENGE_LOG_ERROR, "keeping the previous %s: %s", source->name, reason);
    }
    pthread_mutex_lock(&lock);
    snprintf(source->problem, sizeof(source->problem), "%s", reason);
    pthread_mutex_unlock(&lock);
}

/* Logs the failures since the last report, and returns whether there were any. */
static bool report_failures(struct credentials_status *reported) {
    const char *cause;
    const uint64_t logins = failed_logins - reported->failed_logins;
    const uint64_t handshakes = tls_failures(&cause) - reported->failed_handshakes;
    if (logins > 0) {
        server_log(HENGE_LOG_WARN, "wrong passwords from clients: %" PRIu64, logins);
    }
    if (handshakes > 0) {
        server_log(HENGE_LOG_WARN, "failed TLS handshakes with clients: %" PRIu64 "; the last: %s",
                   handshakes, cause);
    }
    reported->failed_logins += logins;
    reported->failed_handshakes += handshakes;
    return logins + handshakes > 0;
}

static void *watch(void *unused) {
    struct credentials_status reported = {0};
    for (uint64_t poll = 0, next_report = 0;; poll++) {
        nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL);
        poll_source(&password_source);
        poll_source(&tls_source);
        /* Anyone can cause a failure, so these are logged at most once a minute. */
        if (poll >= next_report && report_failures(&reported)) {
            next_report = poll + REPORT_POLLS;
        }
    }
    return unused;
}

static bool start_watching(char *reason) {
    pthread_t thread;
    sigset_t all, previous;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &previous);
    const int error = pthread_create(&thread, NULL, watch, NULL);
    pthread_sigmask(SIG_SETMASK, &previous, NULL);
    if (error != 0) {
        snprintf(reason, HENGE_REASON_BYTES, "cannot start a thread: %s", strerror(error));
    }
    return error == 0 && pthread_detach(thread) == 0;
}

static bool open_source(struct source *source, char *reason) {
    source->seen = source->loaded = stamp_of(source);
    return source->load(REFUSE_IF_EXPOSED, reason);
}

static bool prepare(const struct credential_files *files, char *reason) {
    const bool has_cert = files->tls.cert_file[0] != '\0';
    if (has_cert != (files->tls.key_file[0] != '\0') ||
        (!has_cert && files->tls.client_ca_file[0] != '\0')) {
        snprintf(reason, HENGE_REASON_BYTES, "TLS needs both tls_cert_file and tls_key_file");
        return false;
    }
    /* Other threads may still be using OpenSSL when the process exits. */
    if (has_cert || files->password_file[0] != '\0') {
        OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
    }
    return true;
}

bool credentials_check(const struct credential_files *files, char *reason) {
    struct passwords checked = {0};
    struct tls_context loaded = {0};
    if (!prepare(files, reason) ||
        (files->password_file[0] != '\0' &&
         !passwords_load(files->password_file, REFUSE_IF_EXPOSED, &checked, reason)) ||
        (files->tls.cert_file[0] != '\0' &&
         !tls_context_load(files->tls, REFUSE_IF_EXPOSED, &loaded, reason))) {
        return false;
    }
    passwords_warn(files->password_file, &checked);
    if (loaded.ssl != NULL && !is_current(&loaded, files->tls.cert_file, reason)) {
        server_log(HENGE_LOG_WARN, "%s, so clients will reject it", reason);
    }
    tls_context_free(&loaded);
    return true;
}

bool credentials_open(const struct credential_files *files, char *reason) {
    const struct tls_files *tls = &files->tls;
    configured = *files;
    password_source = (struct source){
        .name = "passwords", .paths = {files->password_file}, .load = load_passwords};
    tls_source = (struct source){.name = "TLS certificate",
                                 .paths = {tls->cert_file, tls->key_file, tls->client_ca_file},
                                 .load = load_tls};
    const bool has_password = credentials_require_password(), has_tls = credentials_require_tls();
    return prepare(files, reason) && (!has_password || open_source(&password_source, reason)) &&
           (!has_tls || open_source(&tls_source, reason)) &&
           (!(has_password || has_tls) || start_watching(reason));
}
