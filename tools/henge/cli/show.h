/* show.h - the daemon's replies as text for people. Each function is in the file of its command;
 * they are declared here so that tests can call them. A missing key never crashes them. */
#ifndef TOOLS_HENGE_CLI_SHOW_H
#define TOOLS_HENGE_CLI_SHOW_H

#include <jansson.h>
#include <stdint.h>
#include <stdio.h>

/* Members in the order of their names, n2 before n10, and the last five former members. */
void show_members(const json_t *document, FILE *out);
void show_members_all(const json_t *document, FILE *out); /* with all former members */
/* The same in at most so many lines, one of them for the cursor: members in trouble come first. */
void show_members_screen(const json_t *document, size_t lines, FILE *out);
void show_info(const json_t *document, FILE *out);        /* what matters: fits a terminal */
void show_info_all(const json_t *document, FILE *out);    /* every key */
void show_status(const json_t *document, FILE *out);      /* health.h has the document; 80 x 24 */
void show_check(const json_t *document, FILE *out);       /* the same as one line */
void show_explain(const json_t *document, FILE *out);     /* a member: see explain_member.c */
void show_explain_key(const json_t *document, FILE *out); /* the reply to `lookup` */
void show_lookup(const json_t *document, FILE *out);
void show_ring(const json_t *document, FILE *out);
void show_ring_plan(const json_t *document, FILE *out);
void show_ring_diff(const json_t *document, FILE *out);
void show_config(const json_t *document, FILE *out);
void show_reload(const json_t *document, FILE *out);
void show_event(const json_t *event, FILE *out);
void show_topology(const json_t *document, FILE *out);
void show_topology_screen(const json_t *document, size_t lines, FILE *out); /* in so many lines */
void show_topology_history(const json_t *document, FILE *out);
void show_topology_change(const json_t *document, FILE *out);

/* Parts that two commands share. */
void show_ring_pending(const json_t *document, FILE *out);       /* ring.c */
void show_ring_installed(const json_t *document, FILE *out);     /* ring.c; if it is installed */
void show_primary(const json_t *lookup, FILE *out);              /* topology_show.c; if managed */
void show_replica_balance(const json_t *ring, FILE *out);        /* ring.c */
void show_explain_conditions(const json_t *document, FILE *out); /* explain_member.c */
void show_moved(const json_t *document, FILE *out);              /* ring_plan.c */
void show_summary(const json_t *document, FILE *out); /* status.c: its first four lines */

/* topology_show.c. Returns the number of lines, which is 0 if `topology` is NULL. */
size_t show_topology_summary(const json_t *topology, FILE *out);
/* topology_show.c. Prints the next step, if there is one, and returns the number of lines. */
size_t show_topology_advice(const json_t *topology, FILE *out);
/* topology_show.c. Prints what the plan of a change that declares members lost puts at risk. */
void show_topology_loss(const json_t *plan, FILE *out);

/* members.c: the cells of two columns. Both return text_out, or a constant. */
enum { CELL_BYTES = 64 };
const char *rtt_text(int64_t rtt_us, char text_out[CELL_BYTES]);
const char *seen_text(const json_t *member, bool is_self, char text_out[CELL_BYTES]);

#endif
