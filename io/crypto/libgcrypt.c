/* io/crypto/libgcrypt.c - see libgcrypt.h. */
#include "io/crypto/libgcrypt.h"

#ifdef HENGE_GCRYPT
#include <dlfcn.h>
#include <gcrypt.h>
#include <pthread.h>
#include <string.h>
#include <sys/auxv.h>

#define FUNCTIONS(X)                                                                               \
    X(check_version)                                                                               \
    X(get_config)                                                                                  \
    X(free)                                                                                        \
    X(cipher_open)                                                                                 \
    X(cipher_close)                                                                                \
    X(cipher_setkey)                                                                               \
    X(cipher_setiv)                                                                                \
    X(cipher_authenticate)                                                                         \
    X(cipher_encrypt)                                                                              \
    X(cipher_decrypt)                                                                              \
    X(cipher_gettag)                                                                               \
    X(cipher_checktag)
#define POINTER(name) typeof(gcry_##name) *name;
#define FIND(name) has_all &= find(library, "gcry_" #name, &gcry.name);

static struct { FUNCTIONS(POINTER) } gcry;
static bool is_usable[AEAD_CIPHERS];

static bool find(void *library, const char *name, void *pointer_out) {
    void *symbol = dlsym(library, name);
    memcpy(pointer_out, &symbol, sizeof(symbol));
    return symbol != NULL;
}

/* Asks the library rather than the CPU, because its build or configuration may disable features. */
static bool has_aes_instructions(void) {
    static const char *const pairs[][2] = {{":intel-aesni:", ":intel-pclmul:"},
                                           {":arm-aes:", ":arm-pmull:"}};
    char *features = gcry.get_config(0, "hwflist");
    bool has = false;
    for (size_t i = 0; features != NULL && i < sizeof(pairs) / sizeof(pairs[0]); i++) {
        has |= strstr(features, pairs[i][0]) != NULL && strstr(features, pairs[i][1]) != NULL;
    }
    gcry.free(features);
    return has;
}

static gcry_cipher_hd_t handle_open(enum aead_cipher cipher) {
    gcry_cipher_hd_t handle = NULL;
    const gcry_error_t error =
        cipher == AEAD_AES_256_GCM
            ? gcry.cipher_open(&handle, GCRY_CIPHER_AES256, GCRY_CIPHER_MODE_GCM, 0)
            : gcry.cipher_open(&handle, GCRY_CIPHER_CHACHA20, GCRY_CIPHER_MODE_POLY1305, 0);
    return error == 0 ? handle : NULL;
}

/* Encrypts and decrypts a record, because in FIPS mode libgcrypt accepts an AES-GCM key but refuses
 * to encrypt with the caller's nonce. The first key also triggers the cipher's own self-test, which
 * must not race with other threads. */
static bool passes_self_test(enum aead_cipher cipher) {
    static const uint8_t key[AEAD_KEY_BYTES], header[4], plaintext[16] = {1};
    uint8_t text[sizeof(plaintext) + AEAD_TAG_BYTES];
    const struct aead_record record = {.header = header,
                                       .header_bytes = sizeof(header),
                                       .text = text,
                                       .text_bytes = sizeof(plaintext)};
    const struct aead_piece piece = {.data = plaintext, .bytes = sizeof(plaintext)};
    gcry_cipher_hd_t handle = handle_open(cipher);
    const bool passes = handle != NULL && libgcrypt_set_key(handle, key) &&
                        libgcrypt_encrypt(handle, &record, &piece, 1) &&
                        libgcrypt_decrypt(handle, &record) &&
                        memcmp(text, plaintext, sizeof(plaintext)) == 0;
    gcry.cipher_close(handle);
    return passes;
}

static void load(void) {
    /* A static executable has no dynamic loader, and would load a second, mismatched libc. */
    void *library =
        getauxval(AT_BASE) != 0 ? dlopen("libgcrypt.so.20", RTLD_NOW | RTLD_LOCAL) : NULL;
    bool has_all = true;
    if (library == NULL) {
        return;
    }
    FUNCTIONS(FIND)
    if (has_all && gcry.check_version("1.9.4") != NULL) {
        is_usable[AEAD_CHACHA20_POLY1305] = passes_self_test(AEAD_CHACHA20_POLY1305);
        is_usable[AEAD_AES_256_GCM] = has_aes_instructions() && passes_self_test(AEAD_AES_256_GCM);
    }
}

struct gcry_cipher_handle *libgcrypt_open(enum aead_cipher cipher) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    return is_usable[cipher] ? handle_open(cipher) : NULL;
}

void libgcrypt_close(struct gcry_cipher_handle *handle) {
    gcry.cipher_close(handle);
}

bool libgcrypt_set_key(struct gcry_cipher_handle *handle, const uint8_t key[AEAD_KEY_BYTES]) {
    return gcry.cipher_setkey(handle, key, AEAD_KEY_BYTES) == 0;
}

static bool record_begin(gcry_cipher_hd_t handle, const struct aead_record *record) {
    return gcry.cipher_setiv(handle, record->nonce, AEAD_NONCE_BYTES) == 0 &&
           gcry.cipher_authenticate(handle, record->header, record->header_bytes) == 0;
}

bool libgcrypt_encrypt(struct gcry_cipher_handle *handle, const struct aead_record *record,
                       const struct aead_piece *pieces, size_t count) {
    uint8_t *to = record->text;
    bool ok = record_begin(handle, record);
    for (size_t i = 0; i < count && ok; i++) {
        ok = gcry.cipher_encrypt(handle, to, pieces[i].bytes, pieces[i].data, pieces[i].bytes) == 0;
        to += pieces[i].bytes;
    }
    return ok && gcry.cipher_gettag(handle, to, AEAD_TAG_BYTES) == 0;
}

bool libgcrypt_decrypt(struct gcry_cipher_handle *handle, const struct aead_record *record) {
    return record_begin(handle, record) &&
           gcry.cipher_decrypt(handle, record->text, record->text_bytes, NULL, 0) == 0 &&
           gcry.cipher_checktag(handle, record->text + record->text_bytes, AEAD_TAG_BYTES) == 0;
}

#else /* No handle exists, so only libgcrypt_open is ever called. */

struct gcry_cipher_handle *libgcrypt_open(enum aead_cipher cipher) {
    (void)cipher;
    return NULL;
}

void libgcrypt_close(struct gcry_cipher_handle *handle) {
    (void)handle;
}

bool libgcrypt_set_key(struct gcry_cipher_handle *handle, const uint8_t key[AEAD_KEY_BYTES]) {
    (void)handle, (void)key;
    return false;
}

bool libgcrypt_encrypt(struct gcry_cipher_handle *handle, const struct aead_record *record,
                       const struct aead_piece *pieces, size_t count) {
    (void)handle, (void)record, (void)pieces, (void)count;
    return false;
}

bool libgcrypt_decrypt(struct gcry_cipher_handle *handle, const struct aead_record *record) {
    (void)handle, (void)record;
    return false;
}

#endif
