#include "replication/lib/stores/network/tls_files.h"

#include "base/pem.h"
#include "replication/lib/stores/network/libcurl.h"

#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

/* The interface of OpenSSL 1.1.1 and later, with void for its opaque types. */
#define OPENSSL_FUNCTIONS(X)                                                                       \
    X(void *, BIO_new_mem_buf, (const void *, int))                                                \
    X(int, BIO_free, (void *))                                                                     \
    X(void *, PEM_read_bio_X509_AUX, (void *, void *, void *, const char *))                       \
    X(void *, PEM_read_bio_PrivateKey, (void *, void *, void *, const char *))                     \
    X(const void *, X509_get0_notBefore, (const void *))                                           \
    X(const void *, X509_get0_notAfter, (const void *))                                            \
    X(int, ASN1_TIME_to_tm, (const void *, struct tm *))                                           \
    X(int, X509_cmp_current_time, (const void *))                                                  \
    X(uint32_t, X509_get_extended_key_usage, (void *))                                             \
    X(int, X509_check_private_key, (const void *, const void *))                                   \
    X(void, X509_free, (void *))                                                                   \
    X(void, EVP_PKEY_free, (void *))                                                               \
    X(void, ERR_clear_error, (void))
#define OPENSSL_POINTER(result, name, parameters) result(*name) parameters;
#define OPENSSL_FIND(result, name, parameters) has_openssl &= libcurl_find(#name, &openssl.name);

enum { USAGE_CLIENT = 0x2, USAGE_ANY = 0x100 }; /* XKU_SSL_CLIENT and XKU_ANYEKU */

static struct { OPENSSL_FUNCTIONS(OPENSSL_POINTER) } openssl;
static bool has_openssl;
static pthread_once_t openssl_once = PTHREAD_ONCE_INIT;
static const char *const settings[TLS_FILES] = {"ca_file", "cert_file", "key_file"};

bool tls_files_read(const struct tls_paths *paths, struct tls_files *files_out,
                    char reason_out[HENGE_REASON_BYTES]) {
    bool is_read = true;
    for (size_t i = 0; i < TLS_FILES; i++) {
        const bool is_set = paths->of[i][0] != '\0';
        files_out->pem[i] =
            is_set ? credential_read_pem(settings[i], paths->of[i], reason_out) : NULL;
        is_read = is_read && (!is_set || files_out->pem[i] != NULL);
    }
    return is_read;
}

void tls_files_release(struct tls_files *files) {
    for (size_t i = 0; i < TLS_FILES; i++) {
        credential_free(files->pem[i]);
        files->pem[i] = NULL;
    }
}

bool tls_files_are_equal(const struct tls_files *one, const struct tls_files *other) {
    for (size_t i = 0; i < TLS_FILES; i++) {
        if (one->pem[i] != other->pem[i] && (one->pem[i] == NULL || other->pem[i] == NULL ||
                                             strcmp(one->pem[i], other->pem[i]) != 0)) {
            return false;
        }
    }
    return true;
}

static void load_openssl(void) {
    has_openssl = true;
    OPENSSL_FUNCTIONS(OPENSSL_FIND)
}

static size_t count_certificates(const char *pem) {
    size_t boundaries = 0;
    for (; (pem = strstr(pem, " CERTIFICATE-----")) != NULL; pem++) {
        boundaries++;
    }
    return (boundaries + 1) / 2;
}

/* The remaining functions that return a string return NULL, or a problem with the file. */

static const char *check_dates(const void *certificate) {
    if (openssl.X509_cmp_current_time(openssl.X509_get0_notAfter(certificate)) < 0) {
        return "has expired; renew it, or check this machine's clock";
    }
    return openssl.X509_cmp_current_time(openssl.X509_get0_notBefore(certificate)) > 0
               ? "is not valid yet; check this machine's clock"
               : NULL;
}

/* Sets *first_out, for the caller to free. A bundle of CAs may include expired ones. */
static const char *check_certificates(const char *pem, bool is_bundle, void **first_out) {
    const size_t count = count_certificates(pem);
    if (count == 0) {
        return "contains no PEM certificate; it needs a BEGIN CERTIFICATE block";
    }
    void *input = has_openssl ? openssl.BIO_new_mem_buf(pem, -1) : NULL;
    if (input == NULL) {
        return NULL;
    }
    const char *problem = NULL;
    for (size_t i = 0; i < count; i++) {
        void *certificate = openssl.PEM_read_bio_X509_AUX(input, NULL, NULL, "");
        if (certificate == NULL) {
            problem = "contains a damaged or truncated certificate; copy it again";
            break;
        }
        if (i == 0 || (is_bundle && problem != NULL)) {
            problem = check_dates(certificate);
        }
        if (i == 0) {
            *first_out = certificate;
        } else {
            openssl.X509_free(certificate);
        }
    }
    (void)openssl.BIO_free(input);
    return problem;
}

/* `certificate` is NULL without OpenSSL. */
static const char *check_key(const char *pem, const void *certificate) {
    if (strstr(pem, "PRIVATE KEY-----") == NULL) {
        return "contains no PEM private key; set key_file to the key of cert_file";
    }
    void *input = certificate != NULL ? openssl.BIO_new_mem_buf(pem, -1) : NULL;
    if (input == NULL) {
        return NULL;
    }
    void *key = openssl.PEM_read_bio_PrivateKey(input, NULL, NULL, "");
    const char *problem = NULL;
    if (key == NULL) {
        problem = strstr(pem, "ENCRYPTED") != NULL
                      ? "is protected by a passphrase; remove it with openssl pkey"
                      : "contains a damaged or unsupported private key; copy it again";
    } else if (openssl.X509_check_private_key(certificate, key) != 1) {
        problem = "does not match the certificate in cert_file; use the key that it was issued for";
    }
    openssl.EVP_PKEY_free(key);
    (void)openssl.BIO_free(input);
    return problem;
}

/* Sets *file_out to the file that has the problem. */
static const char *check_all(const struct tls_files *files, void *certificates_out[TLS_KEY],
                             enum tls_file *file_out) {
    for (enum tls_file file = TLS_CA; file < TLS_KEY; file++) {
        const char *problem =
            files->pem[file] == NULL
                ? NULL
                : check_certificates(files->pem[file], file == TLS_CA, &certificates_out[file]);
        *file_out = file;
        if (problem != NULL) {
            return problem;
        }
    }
    void *client = certificates_out[TLS_CERT];
    if (client != NULL &&
        (openssl.X509_get_extended_key_usage(client) & (USAGE_CLIENT | USAGE_ANY)) == 0) {
        return "is not a client certificate; issue one with the clientAuth extended key usage";
    }
    /* Without a key_file, the key is in the cert_file. */
    *file_out = files->pem[TLS_KEY] != NULL ? TLS_KEY : TLS_CERT;
    return files->pem[TLS_CERT] != NULL ? check_key(files->pem[*file_out], client) : NULL;
}

bool tls_files_check(const struct tls_files *files, char reason_out[HENGE_REASON_BYTES]) {
    pthread_once(&openssl_once, load_openssl);
    void *certificates[TLS_KEY] = {NULL};
    enum tls_file file = TLS_CA;
    const char *problem = check_all(files, certificates, &file);
    if (has_openssl) {
        openssl.X509_free(certificates[TLS_CA]);
        openssl.X509_free(certificates[TLS_CERT]);
        openssl.ERR_clear_error();
    }
    if (problem != NULL) {
        (void)snprintf(reason_out, HENGE_REASON_BYTES, "the store's %s %s", settings[file],
                       problem);
    }
    return problem == NULL;
}

bool tls_paths_check(const struct tls_paths *paths, char reason_out[HENGE_REASON_BYTES]) {
    struct tls_files files;
    const bool is_usable =
        tls_files_read(paths, &files, reason_out) && tls_files_check(&files, reason_out);
    tls_files_release(&files);
    return is_usable;
}

bool tls_key_is_private(const struct tls_paths *paths, char reason_out[HENGE_REASON_BYTES]) {
    for (enum tls_file file = TLS_CA; file < TLS_FILES; file++) {
        const char *path = paths->of[file];
        if (path[0] != '\0' && (file == TLS_KEY || pem_file_has_private_key(path)) &&
            !credential_is_private(settings[file], path, reason_out)) {
            return false;
        }
    }
    return true;
}

static uint64_t expiry_of(const char *pem, bool is_bundle) {
    void *input = openssl.BIO_new_mem_buf(pem, -1);
    void *certificate;
    uint64_t result = 0;
    while (input != NULL &&
           (certificate = openssl.PEM_read_bio_X509_AUX(input, NULL, NULL, "")) != NULL) {
        struct tm date;
        if (openssl.ASN1_TIME_to_tm(openssl.X509_get0_notAfter(certificate), &date) == 1) {
            const time_t seconds = timegm(&date);
            const uint64_t expiry = seconds > 0 ? (uint64_t)seconds : 1;
            result = result == 0 || (expiry > result) == is_bundle ? expiry : result;
        }
        openssl.X509_free(certificate);
    }
    (void)openssl.BIO_free(input);
    openssl.ERR_clear_error();
    return result;
}

uint64_t tls_file_expiry(enum tls_file file, const char *path) {
    char reason[HENGE_REASON_BYTES];
    const char *problem;
    if (path[0] == '\0' || libcurl_load(&problem) == NULL) {
        return 0;
    }
    pthread_once(&openssl_once, load_openssl);
    char *pem = has_openssl ? credential_read_pem(settings[file], path, reason) : NULL;
    const uint64_t expiry = pem != NULL ? expiry_of(pem, file == TLS_CA) : 0;
    credential_free(pem);
    return expiry;
}
