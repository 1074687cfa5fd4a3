/* tls_files.c - see tls_files.h. */
#include "replication/servers/frontend/access/tls_files.h"

#include "base/pem.h"

#include <henge/config.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

enum { FILE_BYTES_MAX = 16 << 20 };

static char no_passphrase[] = ""; /* without one, OpenSSL would prompt for it */

struct loader {
    SSL_CTX *ssl;
    struct validity *validity; /* by enum tls_certificate */
};

static int64_t unix_time(const ASN1_TIME *time) {
    struct tm fields = {0};
    return ASN1_TIME_to_tm(time, &fields) == 1 ? timegm(&fields) : 0;
}

static struct validity validity_of(const X509 *certificate) {
    return (struct validity){unix_time(X509_get0_notBefore(certificate)),
                             unix_time(X509_get0_notAfter(certificate))};
}

int64_t tls_files_expiry_s(const struct validity validity[TLS_CERTIFICATE_COUNT]) {
    int64_t earliest_s = validity[TLS_OWN_CERTIFICATE].not_after_s;
    for (size_t i = TLS_ISSUER; i <= TLS_LATER_ISSUER; i++) {
        if (validity[i].not_after_s != 0 && validity[i].not_after_s < earliest_s) {
            earliest_s = validity[i].not_after_s;
        }
    }
    return earliest_s;
}

static bool use_intermediates(const struct loader *loader, BIO *pem) {
    X509 *certificate;
    for (size_t i = 0; (certificate = PEM_read_bio_X509(pem, NULL, NULL, no_passphrase)); i++) {
        if (SSL_CTX_add0_chain_cert(loader->ssl, certificate) != 1) {
            X509_free(certificate);
            return false;
        }
        const struct validity validity = validity_of(certificate);
        struct validity *kept = &loader->validity[i == 0 ? TLS_ISSUER : TLS_LATER_ISSUER];
        if (i <= 1 || validity.not_after_s < kept->not_after_s) {
            *kept = validity;
        }
    }
    const unsigned long error = ERR_peek_last_error();
    return ERR_GET_LIB(error) == ERR_LIB_PEM && ERR_GET_REASON(error) == PEM_R_NO_START_LINE;
}

static bool use_chain(const struct loader *loader, BIO *pem) {
    X509 *certificate = PEM_read_bio_X509_AUX(pem, NULL, NULL, no_passphrase);
    const bool is_used =
        certificate != NULL && SSL_CTX_use_certificate(loader->ssl, certificate) == 1;
    if (is_used) {
        loader->validity[TLS_OWN_CERTIFICATE] = validity_of(certificate);
    }
    X509_free(certificate);
    return is_used && use_intermediates(loader, pem);
}

static bool use_key(const struct loader *loader, BIO *pem) {
    EVP_PKEY *key = PEM_read_bio_PrivateKey(pem, NULL, NULL, no_passphrase);
    const bool is_used = key != NULL && SSL_CTX_use_PrivateKey(loader->ssl, key) == 1 &&
                         SSL_CTX_check_private_key(loader->ssl) == 1;
    EVP_PKEY_free(key);
    return is_used;
}

static void extend(struct validity *all, struct validity one) {
    if (all->not_after_s == 0 || one.not_before_s < all->not_before_s) {
        all->not_before_s = one.not_before_s;
    }
    if (one.not_after_s > all->not_after_s) {
        all->not_after_s = one.not_after_s;
    }
}

static bool use_client_cas(const struct loader *loader, BIO *pem) {
    STACK_OF(X509_INFO) *blocks = PEM_X509_INFO_read_bio(pem, NULL, NULL, no_passphrase);
    X509_STORE *store = SSL_CTX_get_cert_store(loader->ssl);
    bool has_certificate = false, is_ok = true;
    for (int i = 0; i < sk_X509_INFO_num(blocks) && is_ok; i++) {
        const X509_INFO *block = sk_X509_INFO_value(blocks, i);
        is_ok = block->crl == NULL || X509_STORE_add_crl(store, block->crl) == 1;
        if (is_ok && block->x509 != NULL) {
            is_ok = X509_STORE_add_cert(store, block->x509) == 1;
            has_certificate = true;
            extend(&loader->validity[TLS_CLIENT_CA], validity_of(block->x509));
        }
    }
    sk_X509_INFO_pop_free(blocks, X509_INFO_free);
    /* An intermediate CA is trusted by itself. Adding its root would admit all of the root's
     * CAs. */
    is_ok &= X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN) == 1;
    SSL_CTX_set_verify(loader->ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    return is_ok && has_certificate;
}

/* `problem` is that of pem_extract, or NULL. */
static void explain(const char *setting, const char *path, const char *problem, char *reason) {
    const char *cause = ERR_reason_error_string(ERR_peek_error());
    if (problem != NULL) {
        snprintf(reason, HENGE_REASON_BYTES, "%s %s %s", setting, path, problem);
    } else {
        snprintf(
            reason, HENGE_REASON_BYTES,
            "cannot use %s %s: %s; the files must be PEM, and the key unencrypted and that of the certificate",
            setting, path, cause != NULL ? cause : "no certificate or key found");
    }
}

static bool use_file(const struct loader *loader, const char *setting, const char *path,
                     enum if_exposed if_exposed, bool (*use)(const struct loader *loader, BIO *pem),
                     char *reason) {
    struct secret_file file;
    const bool is_secret = use == use_key || pem_file_has_private_key(path);
    if (!secret_file_read(setting, path, is_secret ? if_exposed : ACCEPT_IF_EXPOSED, FILE_BYTES_MAX,
                          &file, reason)) {
        return false;
    }
    const char *problem = pem_extract(file.bytes, &file.size, file.capacity);
    BIO *pem = problem == NULL ? BIO_new_mem_buf(file.bytes, (int)file.size) : NULL;
    const bool is_used = pem != NULL && use(loader, pem);
    if (!is_used) {
        explain(setting, path, problem, reason);
    }
    ERR_clear_error();
    BIO_free(pem);
    secret_file_free(&file);
    return is_used;
}

bool tls_files_use(SSL_CTX *ssl, struct tls_files files, enum if_exposed if_exposed,
                   struct validity validity_out[TLS_CERTIFICATE_COUNT], char *reason) {
    const struct loader loader = {ssl, validity_out};
    memset(validity_out, 0, TLS_CERTIFICATE_COUNT * sizeof(*validity_out));
    ERR_clear_error();
    return use_file(&loader, "tls_cert_file", files.cert_file, if_exposed, use_chain, reason) &&
           use_file(&loader, "tls_key_file", files.key_file, if_exposed, use_key, reason) &&
           (files.client_ca_file[0] == '\0' ||
            use_file(&loader, "tls_client_ca_file", files.client_ca_file, if_exposed,
                     use_client_cas, reason));
}
