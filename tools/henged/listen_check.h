/* listen_check.h - predicts, without binding a socket, whether henged can listen on `bind` and
 * `http`. Main thread only. A malformed address is left to the checks that parse it. */
#ifndef TOOLS_HENGED_LISTEN_CHECK_H
#define TOOLS_HENGED_LISTEN_CHECK_H

#include "admin/common/reason.h"
#include "admin/settings/option.h"

/* Returns false if `http` and `bind` need the same TCP address. */
bool listen_check_overlap(const struct admin_options *options, struct reason *reason);

/* Warns about obstacles that may be gone by the real start: a missing address or privilege. */
void listen_check_warn(const struct admin_options *options);

#endif
