/* ring_file.h - an installed ring as text, which docs/installed-rings.md specifies. Any thread. */
#ifndef ADMIN_RING_FILE_RING_FILE_H
#define ADMIN_RING_FILE_RING_FILE_H

#include "admin/common/reason.h"

#include <henge/ring_spec.h>
#include <stdio.h>

enum { RING_FILE_VNODES = 100 }; /* of a member whose line does not say */

struct ring_file {
    uint64_t version;
    bool is_gossip; /* it returns the cluster to gossip mode, and so the spec is empty */
    struct henge_ring_spec spec;
    /* The spec points into these. */
    char *text;
    struct henge_ring_member *members;
    struct henge_ring_token *tokens;
    uint16_t *tables[2];
};

/* Parses lines that end in LF. Returns false with a reason, which names the line if there is one to
 * blame. Release the file in either case. */
bool ring_file_read(const char *text, struct ring_file *file_out, struct reason *reason_out);
void ring_file_release(struct ring_file *file);

/* Returns false with a reason if no version follows this one. */
bool ring_file_next_version(uint64_t version, uint64_t *next_out, struct reason *reason_out);
/* With HENGE_RING_NEXT, it writes the ring that completes the change which the spec describes. */
void ring_file_write(const struct henge_ring_spec *spec, uint64_t version,
                     enum henge_ring_which which, FILE *out);
/* Writes the line of one member of the spec, or of one that could be added to it. */
void ring_file_write_member(const struct henge_ring_spec *spec,
                            const struct henge_ring_member *member, FILE *out);

/* --- words.c --- */

extern const char *const ring_file_states[HENGE_RING_DRAINING + 1];

/* Ends the next word of a line in place, without its quotes and escapes, and advances *rest.
 * Returns NULL at the end of the line or at a comment, and with *problem for a malformed word. */
char *ring_file_take_word(char **rest, const char **problem);
/* Writes a word that ring_file_take_word reads back. */
void ring_file_put_word(const char *word, FILE *out);
/* Returns false unless the text starts with two hexadecimal digits. */
bool ring_file_hex_byte(const char *text, uint8_t *byte_out);

#endif
