/* henge/versions.h - the henge version and features that each member advertises.
 *
 * During a rolling upgrade, a cluster runs a mix of versions. Start relying on a feature only once
 * all members support it:
 *
 *     if ((henge_view_features(view) & HENGE_FEATURE_BROADCAST) != 0) {
 *         ... a broadcast reaches every member ...
 *     }
 *
 * A member that is too old to advertise a version is treated as supporting no features. Because it
 * may in fact support some, henge never rejects a call on its account.
 *
 * Functions that take a view or a member follow the threading rules of henge/members.h. */
#ifndef HENGE_VERSIONS_H
#define HENGE_VERSIONS_H

#include <henge/members.h>
#include <henge/status.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Feature flags. A member running a newer version may set bits that are not listed here. */
enum henge_feature {
    HENGE_FEATURE_BROADCAST = 1 << 0,         /* henge/messenger.h */
    HENGE_FEATURE_INSTALLED_RING = 1 << 1,    /* henge/installed_ring.h */
    HENGE_FEATURE_KEY_ROTATION = 1 << 2,      /* henge/keys.h */
    HENGE_FEATURE_REPLAY_PROTECTION = 1 << 3, /* its packets cannot be replayed */
    HENGE_FEATURE_HEALTH = 1 << 4,            /* henge/health.h */
    HENGE_FEATURE_HANDOFF = 1 << 5,  /* henge/transfers.h deletes only after a confirmed handoff */
    HENGE_FEATURE_TOPOLOGY = 1 << 6, /* follows a managed topology: henge/primary.h */
    HENGE_FEATURE_PARTITIONS = 1 << 7,    /* follows one with HENGE_PLACEMENT_PARTITIONS */
    HENGE_FEATURE_EXPIRY = 1 << 8,        /* follows one in which keys expire: henge/replica.h */
    HENGE_FEATURE_SERVING = 1 << 9,       /* skips members that are not serving: henge/health.h */
    HENGE_FEATURE_OWNER_LIST = 1 << 10,   /* passes on missing owners: henge/conditions.h */
    HENGE_FEATURE_OWNER_DIGEST = 1 << 11, /* keeps comparing them with those of its peers */
    HENGE_FEATURE_RING_SPEC = 1 << 12,    /* follows any installed ring: henge/ring_spec.h */
    HENGE_FEATURE_UPDATE_TREE = 1 << 13   /* passes on metadata with acknowledgments, not gossip */
};

struct henge_version {
    uint8_t major, minor, patch;
    uint32_t features; /* bits of enum henge_feature */
};

/* Returns the name of a feature, such as "broadcast" or "installed-ring", or NULL unless the value
 * is a single flag known to this library. Any thread. [wait-free] */
HENGE_PUBLIC const char *henge_feature_text(uint32_t feature);

/* Returns the version that a member runs, which is constant for the lifetime of its process.
 * Returns HENGE_NOT_FOUND if the member is too old to advertise one. [wait-free] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_member_version(const struct henge_member *member, struct henge_version *version_out);

/* Returns the features supported by all ALIVE and SUSPECT members, including this node. The set
 * shrinks again if an older member joins or returns. O(members). [wait-free] */
HENGE_PUBLIC uint32_t henge_view_features(const struct henge_view *view);

#ifdef __cplusplus
}
#endif
#endif
