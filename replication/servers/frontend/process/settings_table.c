/* settings_table.c - see settings_table.h. The help, the reference and the man pages are generated
 * from this table. */
#include "replication/servers/frontend/process/settings_table.h"

#include "replication/servers/frontend/commands/replicated.h"

enum { MOST = 1000000000 };

#define FIELD(field) .key = #field, .offset = offsetof(struct server_settings, field)
#define NUMBER(field, least, most)                                                                 \
    FIELD(field), .type = SETTING_NUMBER, .min = (least), .max = (most)
#define CHOICE(field, words) FIELD(field), .type = SETTING_CHOICE, .form = (words)
#define TEXT(field, what) FIELD(field), .type = SETTING_TEXT, .form = (what)
#define PATH(field) FIELD(field), .type = SETTING_PATH, .form = "path"

const struct setting_row setting_rows[] = {
    {NUMBER(port, 0, UINT16_MAX),
     .description =
         "Port for clients, which the first argument overrides. 0 picks a free one. A member of a cluster requires it, and a standalone server defaults to 6379."},
    {NUMBER(cluster_port, 0, UINT16_MAX),
     .description = "Second client port, on which Redis Cluster clients are redirected to a key's "
                    "primary. It decides where keys are stored, so set it on all members from "
                    "their first start, or on none."},
    {TEXT(client_bind, "IP address or host name"),
     .description = "Address of the client ports, if it is not that of bind. Set it to serve "
                    "clients on another network than the cluster's, or to 0.0.0.0 for all. "
                    "A single "
                    "member accepts it only as a flag, together with password_file and data_dir."},
    {TEXT(announce_host, "IP address or host name"),
     .description = "Host at which cluster clients are told to reach this member, in MOVED and "
                    "CLUSTER replies. Set it behind NAT, or to the name in the TLS certificate. "
                    "The default is a specific client_bind, or else the advertised address."},
    {NUMBER(announce_port, 1, UINT16_MAX),
     .description = "Port that is announced in place of port, if NAT maps it to another."},
    {NUMBER(announce_cluster_port, 1, UINT16_MAX),
     .description = "Port that is announced in place of cluster_port, if NAT maps it to another."},
    {PATH(password_file),
     .description = "Requires clients to authenticate with AUTH or HELLO. Each line is PASSWORD, "
                    "for the user named default, or USER:PASSWORD, which is also the form for a "
                    "password with a colon. Lines that start with # are comments. A user can have "
                    "several passwords, and all users have full access. Changes take effect "
                    "within about a second, for later logins. The file must not be accessible to "
                    "other users."},
    {PATH(tls_cert_file),
     .description = "PEM certificate, followed by any intermediates. With it, the client ports "
                    "accept only TLS 1.2 or later. Changes to the TLS files take effect within "
                    "about a second, for new connections."},
    {PATH(tls_key_file),
     .description = "Unencrypted PEM private key of tls_cert_file. It must not be accessible "
                    "to other users."},
    {PATH(tls_client_ca_file),
     .description = "Requires clients to present a certificate from one of the CAs in this PEM "
                    "file, in addition to any password."},
    {CHOICE(insecure_clients, "no | yes"),
     .description = "Lets a member of a cluster serve clients on an address other than loopback "
                    "without password_file or tls_client_ca_file. Anyone who reaches the port can "
                    "then read and delete all data. The setting insecure implies it."},
    {CHOICE(mode, "auto | managed"), .only = SERVER_KV,
     .description = "With managed, the member never serves in gossip mode, even if it has MEMBERS "
                    "and data from that mode. Set it to start a member that has missed the "
                    "conversion of its cluster, without MEMBERS."},
    {CHOICE(sigterm, "drain | stop"),
     .description = "Whether SIGTERM moves this member's keys to the others, or only hands over "
                    "its primaries, as SIGINT does. Set stop under a service manager, or every "
                    "reboot moves data."},
    {NUMBER(exit_code_on_conflict, 1, 125), .fallback = "1",
     .description = "Exit code after a conflict that a restart cannot resolve: another process "
                    "has this member's name, or its data does not belong to the cluster. Use it "
                    "to keep a supervisor from restarting the server."},
    {CHOICE(scripts, "yes | no"),
     .description =
         "Whether this member accepts Lua scripts, and runs them as a primary. Set no on "
         "all members if clients must not run code there. Most libraries for locks and "
         "rate limits need scripts."},
    {CHOICE(multi_across_keys, "refuse | pipeline"),
     .description = "What EXEC does with a MULTI block that is not on one key. With pipeline, its "
                    "commands run separately, so others can see a part of them, and a part can "
                    "fail. Set it for caches that use MULTI only for batching. A block on one key "
                    "is always atomic."},
    {NUMBER(timeout_ms, 1, MOST), .fallback = "20000",
     .description = "Deadline of a command. A lower value reports an outage sooner, but fails "
                    "commands that would have survived a failover."},
    {NUMBER(delay_ms_max, 1, MOST),
     .description = "Rejects commands with OVERLOADED if they would wait longer than this, even "
                    "pipelined ones, which otherwise get backpressure. Set it if clients "
                    "multiplex requests over a few connections. Bulk loads must then retry."},
    {NUMBER(stream_mb, 1, STREAM_MB_MAX), .fallback = "32",
     .description = "Budget for moving ranges and for repair, in MiB/s. Raise it to rebalance "
                    "faster, at the cost of latency."},
    {NUMBER(tombstone_age_s, 1, MOST),
     .description = "How long a managed cluster keeps the tombstone of a deleted or expired key, "
                    "unless a disk is almost full. By default that is an hour, or about 20 seconds "
                    "if they pile up. Set it on all members to more than the time between their "
                    "snapshots, so that none is refused in a restore. Tombstones take disk space "
                    "and slow scans down."},
    {NUMBER(sizes_mb, 1, MOST), .fallback = "256",
     .description = "Limit of a cache that spares writes a lookup, in MiB. The default suits "
                    "about 25 million keys."},
    {NUMBER(map_mb, 1, MOST), .fallback = "65536", .only = SERVER_KV,
     .description = "Maximum size of the LMDB file, in MiB. Raise it for more data; it reserves "
                    "only address space."},
    {NUMBER(shards, 1, HENGE_SHARDS_MAX), .fallback = "1", .only = SERVER_ROCKS,
     .description = "Number of worker threads, each with its own database. A member keeps its "
                    "number as long as it keeps its data."},
    {NUMBER(cache_mb, 1, MOST), .fallback = "256", .only = SERVER_ROCKS,
     .description = "Block cache of all shards, in MiB. Raise it to hold the working set."},
    {NUMBER(memtable_mb, 1, MOST), .fallback = "64", .only = SERVER_ROCKS,
     .description = "Size of a memtable in MiB, divided among the shards, each of which gets "
                    "between 8 and 64 MiB, or less on a small disk, and has up to three "
                    "memtables. With several shards, raise it for fewer compactions, at the cost "
                    "of memory and a longer recovery."},
    {TEXT(pin, "auto | yes | no"), .fallback = "auto", .only = SERVER_ROCKS,
     .description = "Pins each worker to a CPU. With auto, that happens if they would take more "
                    "than half of the CPUs, but not all. Set no if members share a machine."},
    {.key = NULL}};
