/* base/address.c - see henge/address.h and address.h. */
#include "base/address.h"
#include <arpa/inet.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { FAMILY_IPV4 = 4, FAMILY_IPV6 = 6, PORT_DIGITS_MAX = 5, PORT_MAX = 65535 };

/* Accepts 1 to 5 digits and nothing else. */
static bool parse_port(const char *text, uint16_t *port_out) {
    uint32_t port = 0;
    size_t digits = 0;
    for (; text[digits] != '\0'; digits++) {
        if (text[digits] < '0' || text[digits] > '9' || digits == PORT_DIGITS_MAX) {
            return false;
        }
        port = port * 10 + (uint32_t)(text[digits] - '0');
    }
    if (digits == 0 || port > PORT_MAX) {
        return false;
    }
    *port_out = (uint16_t)port;
    return true;
}

/* Strips "%eth0" from a host. Returns false if the text after '%' is not a valid interface name. */
static bool cut_interface(char *host, char interface_out[IF_NAMESIZE]) {
    char *percent = strchr(host, '%');
    interface_out[0] = '\0';
    if (percent == NULL) {
        return true;
    }
    *percent = '\0';
    const size_t bytes = strlen(percent + 1);
    if (bytes == 0 || bytes >= IF_NAMESIZE) {
        return false;
    }
    memcpy(interface_out, percent + 1, bytes + 1);
    return true;
}

static enum henge_status parse(const char *text, struct henge_address *address_out,
                               char interface_out[IF_NAMESIZE]) {
    bool is_ipv6 = text[0] == '[';
    const char *host = is_ipv6 ? text + 1 : text;
    const char *host_end = strchr(host, is_ipv6 ? ']' : ':');
    if (host_end == NULL) {
        return HENGE_INVALID;
    }
    const char *colon = is_ipv6 ? host_end + 1 : host_end;
    char copy[INET6_ADDRSTRLEN + IF_NAMESIZE];
    size_t host_bytes = (size_t)(host_end - host);
    if (*colon != ':' || host_bytes >= sizeof(copy)) {
        return HENGE_INVALID;
    }
    memcpy(copy, host, host_bytes);
    copy[host_bytes] = '\0';

    struct henge_address address = {.family = is_ipv6 ? FAMILY_IPV6 : FAMILY_IPV4};
    if (!parse_port(colon + 1, &address.port) || !cut_interface(copy, interface_out) ||
        inet_pton(is_ipv6 ? AF_INET6 : AF_INET, copy, address.bytes) != 1 ||
        (interface_out[0] != '\0' && !address_is_link_local(&address))) {
        return HENGE_INVALID;
    }
    *address_out = address;
    return HENGE_OK;
}

enum henge_status henge_address_parse(const char *text, struct henge_address *address_out) {
    char interface[IF_NAMESIZE];
    if (text == NULL || address_out == NULL) {
        return HENGE_INVALID;
    }
    return parse(text, address_out, interface);
}

bool address_link(const char *text, uint32_t *link_out) {
    struct henge_address address;
    char interface[IF_NAMESIZE];
    *link_out = 0;
    if (parse(text, &address, interface) != HENGE_OK || interface[0] == '\0') {
        return true;
    }
    char by_number[IF_NAMESIZE], *end = NULL;
    *link_out = if_nametoindex(interface);
    if (*link_out == 0) {
        const unsigned long number = strtoul(interface, &end, 10);
        if (*end == '\0' && number <= UINT32_MAX &&
            if_indextoname((unsigned)number, by_number) != NULL) {
            *link_out = (uint32_t)number;
        }
    }
    return *link_out != 0;
}

const char *henge_address_format(const struct henge_address *address,
                                 char text_out[HENGE_ADDRESS_TEXT_BYTES]) {
    char host[INET6_ADDRSTRLEN] = "";
    bool is_ipv6 = address->family == FAMILY_IPV6;
    if ((address->family != FAMILY_IPV4 && !is_ipv6) ||
        inet_ntop(is_ipv6 ? AF_INET6 : AF_INET, address->bytes, host, sizeof(host)) == NULL) {
        snprintf(text_out, HENGE_ADDRESS_TEXT_BYTES, "none");
        return text_out;
    }
    snprintf(text_out, HENGE_ADDRESS_TEXT_BYTES, is_ipv6 ? "[%s]:%u" : "%s:%u", host,
             (unsigned)address->port);
    return text_out;
}
