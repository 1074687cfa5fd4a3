/* client.h - sends a request to a daemon over its control socket (protocol.h has the format).
 *
 * Blocks until the reply is there or the deadline has passed. */
#ifndef ADMIN_CONTROL_CLIENT_H
#define ADMIN_CONTROL_CLIENT_H

#include "admin/common/reason.h"

#include <jansson.h>
#include <stddef.h>

struct control_client; /* one connection */

/* Connects and sends the request. The deadline applies to this call and to each later line; 0 = no
 * deadline. NULL with the reason, which names the path. */
struct control_client *control_client_open(const char *path, const json_t *request,
                                           unsigned timeout_ms, struct reason *reason);
void control_client_close(struct control_client *client);

/* The descriptor, for poll(2). Lines may also wait in the buffer: read them all first. */
int control_client_fd(const struct control_client *client);

/* Removes the deadline, because a stream of events may be silent for a long time. The client then
 * also watches `output_fd`: if its reader closes it, the process gets SIGPIPE immediately instead
 * of at the next event. */
void control_client_follow(struct control_client *client, int output_fd);

/* The next line, a new reference. NULL at the end of the stream, with an empty reason, or on an
 * error, with the reason. */
json_t *control_client_next(struct control_client *client, struct reason *reason);

/* Sends one request and returns the reply, which may be an {"error"}. NULL with the reason if no
 * reply came. */
json_t *control_client_ask(const char *path, const json_t *request, unsigned timeout_ms,
                           struct reason *reason);

#endif
