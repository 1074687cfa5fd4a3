/* membership/wire/ring_wire.c - see ring_wire.h. */
#include "membership/wire/ring_wire.h"

void wire_ring_put(struct bytes_writer *writer, const struct wire_ring *ring) {
    bytes_put_u64(writer, ring->id.version);
    bytes_put_u64(writer, ring->id.hash);
    bytes_put_u8(writer, ring->flags);
    bytes_put_u32(writer, ring->offset);
    bytes_put_u16(writer, ring->part_bytes);
    bytes_put(writer, ring->part, ring->part_bytes);
}

bool wire_ring_get(struct bytes_reader *reader, struct wire_ring *ring_out) {
    ring_out->id.version = bytes_get_u64(reader);
    ring_out->id.hash = bytes_get_u64(reader);
    ring_out->flags = bytes_get_u8(reader);
    ring_out->offset = bytes_get_u32(reader);
    ring_out->part_bytes = bytes_get_u16(reader);
    ring_out->part = bytes_get(reader, ring_out->part_bytes);
    const bool is_none = ring_out->id.version == 0;
    return !reader->failed && (!is_none || ring_out->id.hash == 0);
}

void wire_topology_put(struct bytes_writer *writer, const struct wire_ring *body) {
    wire_ring_put(writer, body);
    bytes_put_u64(writer, body->cluster_id);
}

bool wire_topology_get(struct bytes_reader *reader, struct wire_ring *body_out) {
    const bool is_valid = wire_ring_get(reader, body_out);
    body_out->cluster_id = bytes_get_u64(reader);
    return is_valid && !reader->failed &&
           (body_out->cluster_id == 0) == (body_out->id.version == 0);
}
