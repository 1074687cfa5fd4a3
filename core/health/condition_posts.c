/* core/health/condition_posts.c - see condition_posts.h. */
#include "core/health/condition_posts.h"
#include "base/hash.h"
#include "core/runtime/runtime_internal.h"

/* Posted to withdraw a condition, which therefore needs no memory. */
static const struct condition_post withdrawal;

static void post_free(struct henge_node *node, const struct condition_post *post) {
    if (post != NULL && post != &withdrawal) {
        memory_release(&node->runtime->memory, (void *)(uintptr_t)post, sizeof(*post),
                       HENGE_MEMORY_CORE);
    }
}

/* An empty cause and remedy withdraw the post. */
static bool post_to(struct henge_node *node, struct condition_mailbox *mailbox, const char *cause,
                    const char *remedy) {
    const bool is_empty = cause[0] == '\0' && remedy[0] == '\0';
    const uint64_t hash = is_empty ? 0 : (hash64_text(cause) + 3 * hash64_text(remedy)) | 1;
    if (hash == mailbox->posted_hash) {
        return true;
    }
    const struct condition_post *post = &withdrawal;
    if (!is_empty) {
        struct condition_post *copy =
            memory_alloc(&node->runtime->memory, sizeof(*copy), HENGE_MEMORY_CORE);
        if (copy == NULL) {
            return false;
        }
        CONDITION_CAUSE(copy, "%s", cause);
        CONDITION_REMEDY(copy, "%s", remedy);
        post = copy;
    }
    mailbox->posted_hash = hash;
    /* Both are releases that pair with the exchanges of the gossip thread below. */
    post_free(node, atomic_exchange_explicit(&mailbox->posted, post, memory_order_release));
    (void)atomic_exchange_explicit(&node->conditions.has_posts, true, memory_order_release);
    return true;
}

bool condition_post(struct henge_node *node, enum condition_id id,
                    const struct henge_condition_state *state) {
    return post_to(node, &node->conditions.mailboxes[id], state != NULL ? state->cause : "",
                   state != NULL ? state->remedy : "");
}

void condition_post_next_step(struct henge_node *node, const char *remedy) {
    (void)post_to(node, &node->conditions.next_step, "", remedy);
}

/* Acquire: pairs with the release in post_to. */
static void take(struct henge_node *node, struct condition_mailbox *mailbox) {
    const struct condition_post *post =
        atomic_exchange_explicit(&mailbox->posted, NULL, memory_order_acquire);
    if (post != NULL) {
        post_free(node, mailbox->taken);
        mailbox->taken = post != &withdrawal ? post : NULL;
    }
}

void condition_posts_take(struct henge_node *node) {
    struct conditions *conditions = &node->conditions;
    /* Acquire: pairs with the release in post_to. */
    if (!atomic_load_explicit(&conditions->has_posts, memory_order_relaxed) ||
        !atomic_exchange_explicit(&conditions->has_posts, false, memory_order_acquire)) {
        return;
    }
    for (enum condition_id id = 0; id < CONDITION_COUNT; id++) {
        take(node, &conditions->mailboxes[id]);
    }
    take(node, &conditions->next_step);
    conditions->report.conditions.is_current = false;
}

void condition_posts_free(struct henge_node *node) {
    condition_posts_take(node);
    for (enum condition_id id = 0; id < CONDITION_COUNT; id++) {
        post_free(node, node->conditions.mailboxes[id].taken);
    }
    post_free(node, node->conditions.next_step.taken);
}
