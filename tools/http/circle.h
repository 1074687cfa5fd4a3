/* circle.h - a ring as a picture: who owns each of many equal parts of the circle.
 *
 * A ring of a thousand members has a hundred thousand ranges, more than a screen has pixels. */
#ifndef TOOLS_HTTP_CIRCLE_H
#define TOOLS_HTTP_CIRCLE_H

#include <jansson.h>

enum { CIRCLE_PARTS = 1440 };

/* Reads the "saved" ring of a reply to `ring`. {"ring_fingerprint","members":["n1",..],
 * "parts":[0,2,..]}: part i is owned by members[parts[i]], or has no owner if that is -1. NULL if
 * the reply has no ring. */
json_t *circle_json(const json_t *reply);

#endif
