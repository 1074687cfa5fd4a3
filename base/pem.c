/* base/pem.c - see pem.h. */
#include "base/pem.h"

#include "base/plain_text.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#define DASHES "-----"
#define BEGIN DASHES "BEGIN "
#define END DASHES "END "
/* Spaces, and the bytes of a byte-order mark and of a no-break space. */
#define BLANKS " \t\n\xef\xbb\xbf\xc2\xa0"
#define BASE64_OF_PEM "LS0tLS1CRUdJT" /* "-----BEGIN" */

enum { LINE_LENGTH = 64, DER_SEQUENCE = 0x30, DER_LONG = 0x80 };

/* Returns the length of the white space or the escaped line break at `text`, or 0. */
static size_t blank_bytes(const char *text) {
    return text[0] == '\\' && (text[1] == 'n' || text[1] == 'r') ? 2 : strspn(text, BLANKS);
}

/* Skips what may precede a block on its line. */
static const char *skip_padding(const char *text) {
    for (size_t bytes = 1; bytes > 0; text += bytes) {
        bytes = *text == '"' || *text == '\'' ? 1 : blank_bytes(text);
    }
    return text;
}

/* Returns the end of the BEGIN or END line that starts at `text`, or NULL. */
static const char *boundary_end(const char *text) {
    const char *dashes = text != NULL ? strstr(text + strlen(DASHES), DASHES) : NULL;
    return dashes != NULL ? dashes + strlen(DASHES) : NULL;
}

static char *copy(char *to, const char *from, const char *end) {
    return mempcpy(to, from, (size_t)(end - from));
}

static char *copy_body(char *to, const char *from, const char *end) {
    /* A key in the legacy encrypted format has header lines, which must stay as they are. */
    if (memchr(from, ':', (size_t)(end - from)) != NULL) {
        return copy(to, from, end);
    }
    for (size_t count = 0; from < end;) {
        const size_t blank = blank_bytes(from);
        if (blank == 0 && count++ % LINE_LENGTH == 0) {
            *to++ = '\n';
        }
        to = blank == 0 ? copy(to, from, from + 1) : to;
        from += blank == 0 ? 1 : blank;
    }
    *to++ = '\n';
    return to;
}

/* Returns NULL if memory runs out. */
static char *normalize(const char *text) {
    /* A block grows by one byte in 64, plus three, which is less than the size of its boundary
     * lines. */
    char *pem = malloc(2 * strlen(text) + 1);
    if (pem == NULL) {
        return NULL;
    }
    char *to = pem;
    for (text = skip_padding(text); *text != '\0'; text = skip_padding(text)) {
        if (strncmp(text, BEGIN, strlen(BEGIN)) != 0) {
            text += strcspn(text, "\n");
            continue;
        }
        const char *body = boundary_end(text);
        const char *footer = body != NULL ? strstr(body, END) : NULL;
        const char *end = boundary_end(footer);
        if (end == NULL) { /* a truncated block is kept, so that it is reported */
            to = copy(to, text, text + strlen(text));
            break;
        }
        to = copy(copy_body(copy(to, text, body), body, footer), footer, end);
        *to++ = '\n';
        text = end;
    }
    *to = '\0';
    return pem;
}

static bool is_der(const char *bytes, size_t size) {
    return size > 2 && bytes[0] == DER_SEQUENCE &&
           (memchr(bytes, 0, size) != NULL || (unsigned char)bytes[1] > DER_LONG ||
            !plain_text_is_utf8(bytes, size));
}

const char *pem_extract(char *bytes, size_t size, char **pem_out) {
    if (is_der(bytes, size)) {
        return "is in DER or PKCS #12 format; convert it to PEM with openssl x509, pkey or pkcs12";
    }
    const char *problem = plain_text_make(bytes, &size);
    if (problem != NULL) {
        return problem;
    }
    if (strstr(bytes, DASHES) == NULL && strstr(bytes, BASE64_OF_PEM) != NULL) {
        return "is encoded in base64, as in a kubeconfig or a Secret; decode it with base64 -d";
    }
    *pem_out = normalize(bytes);
    return *pem_out == NULL ? "does not fit in memory" : NULL;
}
