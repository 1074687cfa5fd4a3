/* Parses and formats SCHEME://HOST:PORT[,HOST:PORT...][/PATH]. */
#include "replication/lib/stores/network/network_store.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS "0123456789"
#define HOST_CHARACTERS DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-_"

/* Returns the length of the name or address at the start of an endpoint, or 0 if there is none. */
static size_t host_length(const char *endpoint) {
    if (endpoint[0] != '[') {
        return strspn(endpoint, HOST_CHARACTERS);
    }
    const size_t length = strcspn(endpoint + 1, "]");
    char text[INET6_ADDRSTRLEN + 1];
    struct in6_addr address;
    (void)snprintf(text, sizeof(text), "%.*s", (int)length, endpoint + 1);
    return endpoint[1 + length] == ']' && inet_pton(AF_INET6, text, &address) == 1 ? length + 2 : 0;
}

const char *store_url_add_endpoint(struct store_url *url, const char *text, size_t length) {
    if (url->endpoints_count == STORE_ENDPOINTS_MAX) {
        return "the store URL has more than 16 endpoints";
    }
    if (length + strlen(url->scheme->default_port) >= STORE_ENDPOINT_BYTES) {
        return "a host name in the store URL is too long";
    }
    char *endpoint = url->endpoints[url->endpoints_count++];
    (void)snprintf(endpoint, STORE_ENDPOINT_BYTES, "%.*s", (int)length, text);
    const char *port = endpoint + host_length(endpoint);
    if (port == endpoint || (*port != '\0' && *port != ':')) {
        return "each endpoint in the store URL must be HOST:PORT, with IPv6 addresses in brackets";
    }
    if (*port == '\0') {
        (void)snprintf(endpoint + length, STORE_ENDPOINT_BYTES - length, "%s",
                       url->scheme->default_port);
    }
    const unsigned long number = strtoul(port + 1, NULL, 10);
    if (port[1 + strspn(port + 1, DIGITS)] != '\0' || number == 0 || number > UINT16_MAX) {
        return "each port in the store URL must be a number from 1 to 65535, and all endpoints "
               "must use the same scheme";
    }
    return NULL;
}

const char *store_url_parse(const struct store_scheme *scheme, const char *text,
                            struct store_url *url_out) {
    if (strchr(text, '@') != NULL) {
        return "the store URL must not contain credentials; put them in password_file";
    }
    url_out->scheme = scheme;
    const size_t prefix_length = strlen(scheme->prefix);
    text += prefix_length;
    for (bool has_more = *text != '/' && *text != '\0'; has_more;) {
        /* etcdctl's lists repeat the scheme. */
        text += strncmp(text, scheme->prefix, prefix_length) == 0 ? prefix_length : 0;
        const size_t length = strcspn(text, ",/");
        const char *problem = store_url_add_endpoint(url_out, text, length);
        if (problem != NULL) {
            return problem;
        }
        has_more = text[length] == ',';
        text += length + (has_more ? 1 : 0);
    }
    text += *text == '/' ? 1 : 0;
    if (text[strspn(text, HOST_CHARACTERS "/")] != '\0' || strlen(text) >= STORE_PATH_BYTES) {
        return "the path in the store URL must have at most 511 letters, digits and . - _ /";
    }
    (void)snprintf(url_out->path, sizeof(url_out->path), "%s", text);
    return NULL;
}

void store_url_format(const struct store_url *url, char *text_out, size_t text_bytes) {
    size_t used = (size_t)snprintf(text_out, text_bytes, "%s", url->scheme->prefix);
    for (size_t i = 0; i < url->endpoints_count && used < text_bytes; i++) {
        used += (size_t)snprintf(text_out + used, text_bytes - used, "%s%s", i > 0 ? "," : "",
                                 url->endpoints[i]);
    }
    if (used < text_bytes) {
        (void)snprintf(text_out + used, text_bytes - used, "/%s", url->path);
    }
}
