/* core/health/condition_network.c - see condition_network.h. */
#include "core/health/condition_network.h"
#include "core/diagnostics/condition_text.h"
#include "core/runtime/runtime_internal.h"
#include <inttypes.h>
#include <string.h>

static struct diagnosis diagnosis_of(const struct henge_node *node) {
    struct diagnosis diagnosis;
    membership_diagnose(node->gossip->membership, &diagnosis);
    return diagnosis;
}

/* Over the TCP transport, "datagrams" travel on connections that each sender opens. If they fail
 * while this node's own streams work, its peers cannot connect to it. */
static bool is_tcp_only(const struct henge_node *node) {
    return node->runtime->config.transport == HENGE_TRANSPORT_TCP;
}

/* A lost address also looks like blocked UDP and like a wrong `advertise`. Only the cause is
 * reported, since the other two remedies would mislead. */
bool address_lost_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return node->address_watch.lost != NULL;
}

void address_lost_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const struct henge_address *lost = node->address_watch.lost;
    char address[HENGE_ADDRESS_TEXT_BYTES];
    CONDITION_CAUSE(out, "the address of %s, %s, is no longer assigned to this host",
                    node->config.name,
                    henge_address_format(lost != NULL ? lost : &node->address, address));
    CONDITION_REMEDY(out, "restore the address, or restart this node with a current address in "
                          "`bind` and `advertise`");
}

bool address_unreachable_holds(const struct henge_node *node, uint64_t now_ns) {
    return (!membership_is_self_reachable(node->gossip->membership) ||
            (is_tcp_only(node) && diagnosis_of(node).udp != UDP_WORKS)) &&
           !address_lost_holds(node, now_ns);
}

void address_unreachable_describe(const struct henge_node *node,
                                  struct henge_condition_state *out) {
    char address[HENGE_ADDRESS_TEXT_BYTES];
    if (is_tcp_only(node)) {
        CONDITION_CAUSE(out, "members cannot connect to %s at its advertised address %s",
                        node->config.name, henge_address_format(&node->address, address));
        CONDITION_REMEDY(out,
                         "correct `advertise`, allow incoming TCP on port %u, and check that "
                         "all nodes use the same transport",
                         node->address.port);
        return;
    }
    CONDITION_CAUSE(out, "no member can reach %s at its advertised address %s, so it owns no keys",
                    node->config.name, henge_address_format(&node->address, address));
    CONDITION_REMEDY(out, "correct `advertise`, or allow incoming UDP and TCP on port %u",
                     node->address.port);
}

bool udp_blocked_holds(const struct henge_node *node, uint64_t now_ns) {
    return !is_tcp_only(node) && diagnosis_of(node).udp != UDP_WORKS &&
           !address_lost_holds(node, now_ns);
}

void udp_blocked_describe(const struct henge_node *node, struct henge_condition_state *out) {
    if (diagnosis_of(node).udp == UDP_BLOCKED_JOIN) {
        CONDITION_CAUSE(out, "a seed answers %s over TCP but not over UDP, so it cannot join",
                        node->config.name);
    } else {
        CONDITION_CAUSE(out,
                        "members answer %s over TCP but not over UDP: it cannot gossip, so its "
                        "ring lags behind and its own changes are delayed",
                        node->config.name);
    }
    CONDITION_REMEDY(out,
                     "allow UDP port %u in both directions, or set transport = tcp on every node",
                     node->address.port);
}

bool declared_dead_holds(const struct henge_node *node, uint64_t now_ns) {
    return diagnosis_of(node).link == LINK_FAULT_DEAD && !address_lost_holds(node, now_ns);
}

void declared_dead_describe(const struct henge_node *node, struct henge_condition_state *out) {
    char address[HENGE_ADDRESS_TEXT_BYTES];
    CONDITION_CAUSE(out,
                    "most members consider %s dead, because they cannot reach it at %s; only its "
                    "outgoing TCP connections work, so its view is out of date",
                    node->config.name, henge_address_format(&node->address, address));
    CONDITION_REMEDY(out,
                     "allow %s port %u in both directions between this host and all members; the "
                     "node then returns by itself",
                     is_tcp_only(node) ? "TCP" : "UDP and TCP", node->address.port);
}

/* The TCP transport loses no ping. A new connection merely overtakes one that is being set up. */
bool packet_loss_holds(const struct henge_node *node, uint64_t now_ns) {
    const struct diagnosis diagnosis = diagnosis_of(node);
    return (diagnosis.link == LINK_FAULT_RETRIES || diagnosis.link == LINK_FAULT_STREAMS) &&
           diagnosis.udp == UDP_WORKS && !is_tcp_only(node) && !address_lost_holds(node, now_ns);
}

void packet_loss_describe(const struct henge_node *node, struct henge_condition_state *out) {
    if (diagnosis_of(node).link == LINK_FAULT_STREAMS) {
        CONDITION_CAUSE(out,
                        "most probes from %s succeed only over TCP, so gossip may not reach it",
                        node->config.name);
        CONDITION_REMEDY(out,
                         "allow UDP port %u in both directions between this host and all members",
                         node->address.port);
        return;
    }
    CONDITION_CAUSE(out,
                    "most probes from %s succeed only on a retry, so its link is losing packets; "
                    "requests to it may be slow",
                    node->config.name);
    CONDITION_REMEDY(out, "check this host's network interface, cable and switch port for errors "
                          "and drops; if other members warn too, check the link that they share");
}

bool join_incomplete_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return diagnosis_of(node).join != JOIN_FAULT_NONE;
}

void join_incomplete_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const struct diagnosis diagnosis = diagnosis_of(node);
    char source[HENGE_ADDRESS_TEXT_BYTES];
    (void)henge_address_format(&diagnosis.join_source, source);
    if (diagnosis.join == JOIN_FAULT_STREAM) {
        CONDITION_CAUSE(out,
                        "%s answers over UDP, but the member list could not be fetched over TCP; "
                        "%s knows %u of %u members and keeps retrying",
                        source, node->config.name, diagnosis.members_known,
                        diagnosis.members_expected);
        CONDITION_REMEDY(out,
                         "allow TCP port %u, and check that the path passes large packets (MTU)",
                         diagnosis.join_source.port);
    } else {
        CONDITION_CAUSE(out,
                        "small datagrams from the cluster reach %s, but the member list does not; "
                        "large packets are probably dropped",
                        node->config.name);
        CONDITION_REMEDY(out, "correct the MTU of the path, or lower datagram_bytes on every node");
    }
}

bool rings_differ_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return diagnosis_of(node).other_rings > 0;
}

void rings_differ_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const struct diagnosis diagnosis = diagnosis_of(node);
    CONDITION_CAUSE(out,
                    "%s%s a different ring from %s (%016" PRIx64 ", here %016" PRIx64
                    "), so they disagree about who owns some keys",
                    diagnosis.other_rings > 0 ? diagnosis.other_ring_member : "a member",
                    diagnosis.other_rings > 1 ? " and others have" : " has", node->config.name,
                    diagnosis.other_ring, node->gossip->rings.fingerprint);
    CONDITION_REMEDY(
        out, "%s",
        settings_differ_holds(node, 0)
            ? "give every node the same value for the settings that settings_differ names"
            : "compare 'henge status' and 'henge ring' on both members");
}

static const char *const setting_names[SHARED_SETTINGS] = {
    [SHARED_REMOVAL_DELAY_MS] = "ring.removal_delay_ms",
    [SHARED_POINTS_MAX] = "ring.points_max",
    [SHARED_INSTALLED_BYTES_MAX] = "ring.installed_bytes_max",
    [SHARED_MEMBERS_MAX] = "members_max",
    [SHARED_PROFILE] = "profile",
    [SHARED_PROBE_PERIOD_MS] = "probe.period_ms",
    [SHARED_HEALTH_MEMBERS_PERCENT] = "health.members_percent",
    [SHARED_TOLERANCE_MS] = "suspicion.tolerance_ms",
    [SHARED_RING_POLICY] = "ring.policy"};

enum { VALUE_BYTES = 12 };

static const char *value_text(uint32_t id, uint32_t value, char text[VALUE_BYTES]) {
    static const char *const profiles[] = {[HENGE_PROFILE_HENGE] = "henge",
                                           [HENGE_PROFILE_LIFEGUARD] = "lifeguard",
                                           [HENGE_PROFILE_CLASSIC] = "classic"};
    if (id == SHARED_PROFILE && value < sizeof(profiles) / sizeof(profiles[0])) {
        return profiles[value];
    }
    if (id == SHARED_RING_POLICY && value <= HENGE_RING_POLICY_STORAGE) {
        return value == HENGE_RING_POLICY_STORAGE ? "storage" : "cache";
    }
    (void)snprintf(text, VALUE_BYTES, "%u", value);
    return text;
}

bool settings_differ_holds(const struct henge_node *node, uint64_t now_ns) {
    const struct diagnosis diagnosis = diagnosis_of(node);
    (void)now_ns;
    for (uint32_t id = 0; id < SHARED_SETTINGS; id++) {
        if (diagnosis.settings[id].member != NULL) {
            return true;
        }
    }
    return false;
}

void settings_differ_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const struct diagnosis diagnosis = diagnosis_of(node);
    const char *separator = ": ";
    CONDITION_CAUSE(out, "cluster-wide settings differ between members");
    for (uint32_t id = 0; id < SHARED_SETTINGS; id++) {
        const struct setting_difference *setting = &diagnosis.settings[id];
        const size_t used = strlen(out->cause);
        char own[VALUE_BYTES], other[VALUE_BYTES];
        if (setting->member != NULL) {
            (void)snprintf(out->cause + used, sizeof(out->cause) - used,
                           "%s%s is %s here but %s on %s", separator, setting_names[id],
                           value_text(id, setting->own, own), value_text(id, setting->other, other),
                           setting->member);
            separator = ", ";
        }
    }
    CONDITION_REMEDY(out, "give every node the same value");
}

/* The table of a node that has just started may not show a partition yet (own_side.h). */
void unconfirmed_majority_describe(const struct henge_node *node,
                                   struct henge_condition_state *out) {
    CONDITION_CAUSE(out,
                    "%s has yet to confirm that it reaches a majority, because it has started or "
                    "returned during an outage",
                    node->config.name);
    CONDITION_REMEDY(out, "wait a few seconds; if this persists, run 'henge status' on the other "
                          "members' hosts, and check the network between them");
}
