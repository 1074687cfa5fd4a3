/* services/messenger/links.h - how a messenger's connections report on the links to members, and
 * test those that have symptoms. Only the messenger's thread calls these functions. */
#ifndef SERVICES_MESSENGER_LINKS_H
#define SERVICES_MESSENGER_LINKS_H

#include "services/messenger/messenger_internal.h"

/* probes.c */
#define PROBING_NS (10 * NS_PER_S) /* after the last failure */
/* A trial connection only tests the path to a member. It is filed under a service that a watched
 * messenger never uses. Its hello also has a different messenger ID, so that the server closes the
 * previous trial, whose FIN may never arrive, and not the messenger's regular connection. */
enum { LINKS_TRIAL_SERVICE = HENGE_SERVICE_DAEMON, LINKS_TRIAL_ID_BIT = 0x8000 };

static inline bool link_is_trial(const struct henge_messenger *messenger,
                                 const struct connection *connection) {
    return connection->service == LINKS_TRIAL_SERVICE &&
           messenger->settings.service != LINKS_TRIAL_SERVICE;
}

/* Call both inside a read-side critical section. A trial that is in progress is not repeated. */
void probes_send(struct henge_messenger *messenger, const struct henge_view *view);
void trial_begin(struct henge_messenger *messenger, const struct henge_view *view, uint32_t slot);
/* Both may close the trial. Call the first after connection_received. */
void trial_received(struct henge_messenger *messenger, struct connection *trial);
void trial_check(struct henge_messenger *messenger, struct connection *trial, uint64_t now_ns);

/* links.c */
/* May close the connection. Call it inside a read-side critical section. */
void links_check(struct henge_messenger *messenger, const struct henge_view *view,
                 struct connection *connection, uint64_t now_ns);
void links_connected(struct henge_messenger *messenger, const struct connection *connection);
void links_connect_failed(struct henge_messenger *messenger, const struct connection *connection);

static inline struct link_table *links_of(const struct henge_messenger *messenger) {
    return &messenger->env->evidence.links;
}

static inline bool links_are_watched(const struct henge_messenger *messenger) {
    const struct evidence *evidence = &messenger->env->evidence;
    return messenger->is_managed && messenger->settings.service != HENGE_SERVICE_DAEMON &&
           evidence->stall_ns != 0 && evidence_is_watched(evidence);
}

static inline void link_answered(struct henge_messenger *messenger,
                                 const struct connection *connection) {
    if (messenger->is_managed && !connection->is_server) {
        link_got_answer(links_of(messenger), connection->slot);
        /* Other connections to the member prove nothing, because only large replies may be lost. */
        if (connection->monitor.flow == FLOW_UNANSWERED) {
            link_symptom_gone(links_of(messenger), connection->slot, SYMPTOM_NO_REPLIES);
        }
    }
}

static inline void link_keep_probing(struct henge_messenger *messenger,
                                     const struct connection *connection) {
    messenger->sampler.probing_ns = env_now_ns(messenger->env) + PROBING_NS;
    (void)map_set(&messenger->sampler.probed_slots, connection->slot, 0);
    if (!link_is_trial(messenger, connection)) {
        messenger->sampler.probed_service = connection->service;
    }
}

static inline void link_note_failure(struct henge_messenger *messenger,
                                     const struct connection *connection,
                                     enum link_symptom symptom) {
    link_symptom_seen(links_of(messenger), connection->slot, symptom);
    link_keep_probing(messenger, connection);
}

static inline void link_failed(struct henge_messenger *messenger,
                               const struct connection *connection) {
    if (links_are_watched(messenger) && !connection->is_server &&
        !link_is_trial(messenger, connection)) {
        link_note_failure(messenger, connection, SYMPTOM_UNANSWERED);
    }
}

#endif
