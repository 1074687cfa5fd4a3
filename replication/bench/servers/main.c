/* replication/bench/servers/main.c - the command line of the load generator. See load.h. */
#include "replication/bench/servers/load.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { FIXED_ARGUMENTS = 8 };

static const char usage[] =
    "usage: bench_store_load [OPTION]... resp|wait|waitaof|grpc get|miss|set|fill CLIENTS\n"
    "                        CONNECTIONS KEYS VALUE_BYTES MILLISECONDS SEED [IP:]PORT... < ROUTES\n"
    "The scripts in replication/bench/servers call this program. CONNECTIONS is per server. ROUTES has one byte\n"
    "for each key: the index of its server, or 255 to leave it out. If it is empty, CONNECTIONS\n"
    "is the total, and each client sends all keys over one of them. `fill` writes every key once,\n"
    "and ignores MILLISECONDS. `miss` reads keys that must be absent, and needs `resp`.\n"
    "  -f NUMBER   the number of the first key\n"
    "  -h PERCENT  send this share of the requests to the first key\n"
    "  -x MS       each SET writes a new key with this lifetime, in the slot of a numbered key\n"
    "  -i MS       report at this interval, and count failures instead of exiting\n"
    "These need -i:\n"
    "  -r RATE     open loop: begin this many requests per second, and ignore CLIENTS\n"
    "  -t MS       time out an attempt; if repeated, each request picks one of the timeouts\n"
    "  -a COUNT    retry a failed request this many times, each time on the next server\n"
    "  -d          give each request a connection to itself, and close it after a timeout;\n"
    "              needs ROUTES\n";

static void require(bool is_valid) {
    if (!is_valid) {
        fputs(usage, stderr);
        exit(2);
    }
}

static size_t number_of(const char *text, size_t max) {
    char *end;
    const size_t number = strtoul(text, &end, 10);
    require(*end == '\0' && number > 0 && number <= max);
    return number;
}

static struct sockaddr_in address_of(char *text) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    char *colon = strchr(text, ':');
    if (colon != NULL) {
        *colon = '\0';
        require(inet_pton(AF_INET, text, &address.sin_addr) == 1);
    }
    address.sin_port = htons((uint16_t)number_of(colon != NULL ? colon + 1 : text, UINT16_MAX));
    return address;
}

static void parse_options(struct workload *workload, int argc, char **argv) {
    for (int option; (option = getopt(argc, argv, "f:h:x:i:r:t:a:d")) != -1;) {
        switch (option) {
        case 'f':
            workload->first_key = number_of(optarg, UINT32_MAX);
            break;
        case 'h':
            workload->hot_percent = number_of(optarg, 100);
            break;
        case 'x':
            workload->lifetime_ms = number_of(optarg, UINT32_MAX);
            break;
        case 'i':
            workload->interval_ms = number_of(optarg, UINT32_MAX);
            break;
        case 'r':
            workload->rate = number_of(optarg, 100000000);
            break;
        case 't':
            require(workload->timeouts_count < TIMEOUTS_MAX);
            workload->timeouts_ms[workload->timeouts_count++] = number_of(optarg, UINT32_MAX);
            break;
        case 'a':
            workload->retries = number_of(optarg, UINT8_MAX);
            break;
        default:
            require(option == 'd');
            workload->is_dedicated = true;
        }
    }
    require(workload->interval_ms > 0 ||
            (workload->rate + workload->timeouts_count + workload->retries == 0 &&
             !workload->is_dedicated));
}

static void parse_arguments(struct workload *workload, size_t count, char **words) {
    const struct protocol *const protocols[] = {&protocol_resp, &protocol_wait, &protocol_waitaof,
                                                &protocol_grpc};
    require(count > FIXED_ARGUMENTS && count <= FIXED_ARGUMENTS + SERVERS_MAX);
    for (size_t i = 0; i < sizeof(protocols) / sizeof(protocols[0]); i++) {
        if (strcmp(words[0], protocols[i]->name) == 0) {
            workload->protocol = protocols[i];
        }
    }
    workload->misses = strcmp(words[1], "miss") == 0 && workload->protocol == &protocol_resp;
    workload->is_read = strcmp(words[1], "get") == 0 || workload->misses;
    workload->fills = strcmp(words[1], "fill") == 0;
    require(workload->protocol != NULL &&
            (workload->is_read
                 ? workload->protocol != &protocol_wait && workload->protocol != &protocol_waitaof
                 : workload->fills || strcmp(words[1], "set") == 0));
    require(workload->lifetime_ms == 0 ||
            (workload->protocol == &protocol_resp && !workload->is_read));
    workload->clients = number_of(words[2], 1 << 16);
    workload->pool = number_of(words[3], 1 << 16);
    workload->keys = number_of(words[4], UINT32_MAX);
    workload->value_bytes = number_of(words[5], VALUE_BYTES_MAX);
    workload->duration_ms = workload->fills ? 0 : number_of(words[6], UINT32_MAX);
    workload->seed = number_of(words[7], UINT32_MAX);
    for (size_t i = FIXED_ARGUMENTS; i < count; i++) {
        workload->servers[workload->servers_count++] = address_of(words[i]);
    }
}

static void read_routes(struct workload *workload) {
    workload->routes = calloc(workload->keys, 1);
    load_check(workload->routes != NULL, "cannot allocate the routes");
    const size_t count = fread(workload->routes, 1, workload->keys, stdin);
    size_t used = 0;
    for (size_t i = 0; i < count; i++) {
        const bool may_be_unused = !workload->fills && (i > 0 || workload->hot_percent == 0);
        const bool is_used = workload->routes[i] < workload->servers_count;
        require(is_used || (workload->routes[i] == ROUTE_UNUSED && may_be_unused));
        used += is_used;
    }
    require(count == 0 ? !workload->is_dedicated : count == workload->keys && used > 0);
    if (count == 0) {
        free(workload->routes);
        workload->routes = NULL;
    }
}

int main(int argc, char **argv) {
    static struct workload workload;
    parse_options(&workload, argc, argv);
    parse_arguments(&workload, (size_t)(argc - optind), argv + optind);
    read_routes(&workload);
    load_run(&workload);
    return 0;
}
