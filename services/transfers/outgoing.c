/* services/transfers/outgoing.c - see outgoing.h. */
#include "services/transfers/outgoing.h"

static void message_rewind(struct message *message) {
    message->header.count = 0;
    message->writer =
        bytes_writer_of(message->bytes, store_datagram_bytes_max(message->transfers->node));
    store_header_put(&message->writer, &message->header);
}

void message_start(struct message *message, struct henge_transfers *transfers,
                   const struct store_peer *peer, enum store_message_kind kind) {
    message->transfers = transfers;
    message->peer = peer;
    message->header = (struct store_header){.to = peer->marker.instance,
                                            .from = transfers->link->instance,
                                            .kind = (uint8_t)kind,
                                            .words = {peer->serial, transfers->clock}};
    message_rewind(message);
}

void message_flush(struct message *message) {
    struct henge_transfers *transfers = message->transfers;
    if (message->header.count > 0 && transfers->outgoing.count < 2 * OUTGOING_MAX) {
        struct bytes_writer header = bytes_writer_of(message->bytes, sizeof(message->bytes));
        store_header_put(&header, &message->header);
        struct store_note *note =
            store_note_create(transfers->env->memory, STORE_DATAGRAM, message->bytes,
                              bytes_written(&message->writer));
        if (note != NULL) {
            note->member = message->peer->id;
            note->generation = message->peer->generation;
            store_notes_append(&transfers->outgoing, note);
        }
    }
    message_rewind(message);
}

void message_add(struct message *message, const struct store_entry *entry) {
    const struct bytes_writer before = message->writer;
    store_entry_put(&message->writer, message->header.kind, entry);
    if (message->writer.failed) {
        message->writer = before;
        message_flush(message);
        store_entry_put(&message->writer, message->header.kind, entry);
    }
    message->header.count++;
}

void message_add_range(struct message *message, struct range range) {
    struct store_entry entry;
    entry.range = range;
    message_add(message, &entry);
}
