/* ring_requests.h - the requests that preview, install, export and download rings. The functions
 * are as in verb.h.
 *
 *     plan           see admin/json/ring_plan.h
 *     ring check     file: the text of a ring file. Says what installing it would do:
 *                    {"version","count","now":{...},"next":{...},"changes_hash","lacks_owners",
 *                     "stores_replicas","returns_to_gossip","completes_change",
 *                     "needs_confirmation","changed_roles":[role],"unknown_members":[name],
 *                     "waiting_for":[name]}
 *                    "now" compares the two current rings, and "next" the file's two rings. Both
 *                    have the fields of ring_load_put_moves.
 *     ring install   file
 *     ring export    [next true]: {"file"}
 *     ring download  {"installed_version","ring_version","ring_fingerprint","saved",
 *                    "next_fingerprint","next_saved"}, if the setting http_ring allows it */
#ifndef ADMIN_REQUESTS_RING_REQUESTS_H
#define ADMIN_REQUESTS_RING_REQUESTS_H

#include "admin/requests/verb.h"

read_function ring_plan_request, ring_check_request, ring_export_request, ring_download_request;
worker_function ring_install_request;

/* Adds the bytes of the saved ring, unless they are too many for a reply. */
void ring_put_saved(json_t *document, const char *key, const struct henge_ring *ring);

#endif
