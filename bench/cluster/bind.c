/* bench/cluster/bind.c - finds this host's address for --bind; see cluster.h.
 *
 * All ranks get the same command line, so it names a network instead of one address. */
#include "bench/cluster/cluster.h"
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* `network` is an interface, an address, or an address with a prefix length. */
static bool is_in_network(const char *interface, struct in_addr address, const char *network) {
    char text[INET_ADDRSTRLEN + 1], *end = NULL;
    struct in_addr prefix;
    const size_t length = strcspn(network, "/");
    snprintf(text, sizeof(text), "%.*s", (int)length, network);
    if (inet_pton(AF_INET, text, &prefix) != 1) {
        return strcmp(interface, network) == 0;
    }
    const unsigned long bits = strtoul(network[length] ? network + length + 1 : "32", &end, 10);
    return *end == '\0' && bits >= 1 && bits <= 32 &&
           ntohl(address.s_addr ^ prefix.s_addr) >> (32 - bits) == 0;
}

bool bind_resolve(void) {
    const char *network = cluster.options.bind;
    struct ifaddrs *all = NULL;
    if (network == NULL) {
        return true;
    }
    if (getifaddrs(&all) == 0) {
        for (struct ifaddrs *at = all; at != NULL && cluster.host[0] == '\0'; at = at->ifa_next) {
            const struct sockaddr_in *own = (const void *)at->ifa_addr;
            if (own != NULL && own->sin_family == AF_INET &&
                is_in_network(at->ifa_name, own->sin_addr, network)) {
                inet_ntop(AF_INET, &own->sin_addr, cluster.host, sizeof(cluster.host));
            }
        }
        freeifaddrs(all);
    }
    if (cluster.host[0] == '\0') {
        fprintf(stderr,
                "henge bench cluster: --bind: the host of rank %u has no IPv4 address in '%s'; "
                "name an interface such as eth0, or a subnet such as 10.0.0.0/24\n",
                cluster.rank, network);
    }
    return cluster.host[0] != '\0';
}
