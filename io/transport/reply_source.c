/* io/transport/reply_source.c - see reply_source.h. */
#include "io/transport/reply_source.h"
#include "base/hash.h"
#include <netinet/in.h>
#include <string.h>

static_assert(CMSG_SPACE(sizeof(struct in6_pktinfo)) <= REPLY_CONTROL_BYTES,
              "buffer->control is large enough");

void reply_source_enable(int descriptor, uint8_t family) {
    const int one = 1;
    (void)setsockopt(descriptor, family == 6 ? IPPROTO_IPV6 : IPPROTO_IP,
                     family == 6 ? IPV6_RECVPKTINFO : IP_PKTINFO, &one, sizeof(one));
}

void reply_source_read(struct buffer *buffer, void *control, size_t control_bytes) {
    struct msghdr message = {.msg_control = control, .msg_controllen = control_bytes};
    for (struct cmsghdr *at = CMSG_FIRSTHDR(&message); at != NULL; at = CMSG_NXTHDR(&message, at)) {
        if (at->cmsg_level == IPPROTO_IP && at->cmsg_type == IP_PKTINFO) {
            struct in_pktinfo info;
            memcpy(&info, CMSG_DATA(at), sizeof(info));
            memcpy(buffer->local, &info.ipi_spec_dst, sizeof(info.ipi_spec_dst));
            buffer->has_local = true;
        } else if (at->cmsg_level == IPPROTO_IPV6 && at->cmsg_type == IPV6_PKTINFO) {
            struct in6_pktinfo info;
            memcpy(&info, CMSG_DATA(at), sizeof(info));
            memcpy(buffer->local, &info.ipi6_addr, sizeof(info.ipi6_addr));
            buffer->has_local = true;
        }
    }
}

static uint32_t index_of(const struct buffer *buffer) {
    return (uint32_t)(hash64(&buffer->peer, sizeof(buffer->peer)) + buffer->endpoint) %
           REPLY_SOURCES;
}

void reply_source_remember(struct reply_source *table, const struct buffer *buffer) {
    if (buffer->has_local) {
        struct reply_source *entry = &table[index_of(buffer)];
        *entry = (struct reply_source){.peer = buffer->peer, .endpoint = buffer->endpoint};
        memcpy(entry->local, buffer->local, sizeof(entry->local));
    }
}

/* Writes a single control message to buffer->control. */
static void put(struct buffer *buffer, int level, int type, const void *item, size_t bytes) {
    struct cmsghdr *header = (struct cmsghdr *)(void *)buffer->control;
    memset(buffer->control, 0, sizeof(buffer->control));
    header->cmsg_level = level;
    header->cmsg_type = type;
    header->cmsg_len = CMSG_LEN(bytes);
    memcpy(CMSG_DATA(header), item, bytes);
    buffer->message.msg_control = buffer->control;
    buffer->message.msg_controllen = CMSG_SPACE(bytes);
}

void reply_source_set(const struct reply_source *table, struct buffer *buffer) {
    const struct reply_source *entry = &table[index_of(buffer)];
    if (entry->endpoint != buffer->endpoint ||
        memcmp(&entry->peer, &buffer->peer, sizeof(entry->peer)) != 0) {
        return;
    }
    if (buffer->peer.family == 4) {
        struct in_pktinfo info = {.ipi_ifindex = 0};
        memcpy(&info.ipi_spec_dst, entry->local, sizeof(info.ipi_spec_dst));
        put(buffer, IPPROTO_IP, IP_PKTINFO, &info, sizeof(info));
    } else {
        struct in6_pktinfo info = {.ipi6_ifindex = 0};
        memcpy(&info.ipi6_addr, entry->local, sizeof(info.ipi6_addr));
        put(buffer, IPPROTO_IPV6, IPV6_PKTINFO, &info, sizeof(info));
    }
}

bool reply_source_forget(struct reply_source *table, struct buffer *buffer) {
    if (buffer->message.msg_controllen == 0) {
        return false;
    }
    table[index_of(buffer)] = (struct reply_source){.endpoint = 0};
    buffer->message.msg_control = NULL;
    buffer->message.msg_controllen = 0;
    return true;
}
