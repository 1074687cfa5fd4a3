/* ring_check.h - what installing a ring would do, for `henge ring install`. Any thread that holds
 * the view. */
#ifndef ADMIN_REQUESTS_RING_CHECK_H
#define ADMIN_REQUESTS_RING_CHECK_H

#include "admin/ring_file/ring_file.h"

#include <henge/config.h>
#include <jansson.h>

struct ring_check {
    const struct henge_view *view;
    const struct henge_config *config;
    const struct henge_ring_parameters *parameters;
    const struct henge_ring_spec *old, *new; /* in gossip mode, what the members advertise */
    const struct ring_file *file;
};

/* Returns the preview, or NULL with the reason why the ring would be refused. */
json_t *ring_check_json(const struct ring_check *check, struct reason *reason_out);

#endif
