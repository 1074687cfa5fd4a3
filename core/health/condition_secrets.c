/* core/health/condition_secrets.c - see condition_secrets.h. */
#include "core/health/condition_secrets.h"
#include "core/diagnostics/condition_text.h"
#include "core/runtime/runtime_internal.h"

bool secret_exposed_holds(const struct henge_node *node, uint64_t) {
    return node->conditions.exposed_secret.remedy != nullptr;
}

void secret_exposed_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const struct exposed_secret *secret = &node->conditions.exposed_secret;
    const bool is_known = secret->remedy != nullptr;
    CONDITION_CAUSE(out, "%s", is_known ? secret->cause : "other users could reach a secret");
    CONDITION_REMEDY(out, "%s. Replace the secret if another user may have read it",
                     is_known ? secret->remedy : "keep its file private");
}
