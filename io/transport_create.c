/* io/transport_create.c - validates the settings, selects a driver, and creates and destroys
 * transports. */
#include "base/assert.h"
#include "io/transport/proactor.h"
#include "io/transport/reason.h"
#include "io/transport/tcp_datagrams.h"
#include "io/transport/valgrind.h"
#include <fcntl.h>

enum {
    ENDPOINTS_LIMIT = 65535,
    STREAMS_LIMIT = 65535,         /* the slot half of a stream ID */
    RECEIVE_BUFFERS_LIMIT = 32768, /* the kernel's limit for a provided-buffer ring */
    SENDS_LIMIT = 1 << 20
};

static bool settings_are_valid(const struct transport_settings *settings, char *reason_out,
                               size_t reason_bytes) {
    const struct {
        const char *name;
        uint32_t value, limit;
    } limits[] = {
        {"endpoints_max", settings->endpoints_max, ENDPOINTS_LIMIT},
        {"streams_max", settings->streams_max, STREAMS_LIMIT},
        {"receive_buffers", settings->receive_buffers, RECEIVE_BUFFERS_LIMIT},
        {"sends_max", settings->sends_max, SENDS_LIMIT},
    };
    for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
        if (limits[i].value < 1 || limits[i].value > limits[i].limit) {
            reason_write(reason_out, reason_bytes, "%s is %u, but must be in 1..%u", limits[i].name,
                         limits[i].value, limits[i].limit);
            return false;
        }
    }
    if ((settings->receive_buffers & (settings->receive_buffers - 1)) != 0) {
        reason_write(reason_out, reason_bytes, "receive_buffers is %u, but must be a power of two",
                     settings->receive_buffers);
        return false;
    }
    if (settings->has_wake_descriptor && fcntl(settings->wake_descriptor, F_GETFD) < 0) {
        reason_write(reason_out, reason_bytes, "wake_descriptor is %d, which is not open",
                     settings->wake_descriptor);
        return false;
    }
    return true;
}

/* Without UDP, datagrams are carried over streams. The connection pool gets dedicated streams, and
 * the driver needs no receive buffers. */
static bool add_tcp(struct transport *transport) {
    struct transport_settings *settings = &transport->settings;
    const uint32_t shown = settings->streams_max, available = STREAMS_LIMIT - shown;
    const bool has_datagrams = settings->adapter != NULL ? settings->adapter->send != NULL
                                                         : settings->kind != HENGE_TRANSPORT_TCP;
    transport->streams_public = shown;
    if (has_datagrams) {
        return true;
    }
    const uint32_t wanted = tcp_connections_for(settings);
    const uint32_t connections = wanted < available ? wanted : available;
    transport->tcp = tcp_create(transport, shown, connections, settings->receive_buffers);
    if (transport->tcp == NULL) {
        return false;
    }
    transport->tcp_sink = tcp_sink(transport->tcp);
    settings->streams_max += connections;
    settings->receive_buffers = 1;
    return true;
}

static void release(struct transport *transport) {
    struct memory *memory = transport->memory;
    const size_t bytes = transport->driver->bytes;
    proactor_deinit(transport);
    memory_release(memory, transport, bytes, HENGE_MEMORY_NET);
}

static enum henge_status create_with(const struct proactor_driver *driver,
                                     const struct transport_settings *settings,
                                     struct memory *memory, struct transport **transport_out,
                                     char *reason_out, size_t reason_bytes) {
    enum henge_status status = HENGE_NO_MEMORY;
    struct transport *transport = memory_alloc_zeroed(memory, driver->bytes, HENGE_MEMORY_NET);
    if (transport != NULL) {
        transport->driver = driver;
        transport->name = settings->kind == HENGE_TRANSPORT_TCP ? "tcp" : driver->name;
        transport->memory = memory;
        transport->settings = *settings;
        if (!add_tcp(transport) || !proactor_init(transport)) {
            release(transport);
        } else if ((status = driver->create(transport, reason_out, reason_bytes)) != HENGE_OK) {
            transport_destroy(transport);
        }
    }
    if (status == HENGE_NO_MEMORY) {
        reason_write(reason_out, reason_bytes, "out of memory while creating the transport");
    }
    *transport_out = status == HENGE_OK ? transport : NULL;
    return status;
}

enum henge_status transport_create(const struct transport_settings *settings, struct memory *memory,
                                   struct transport **transport_out, char *reason_out,
                                   size_t reason_bytes) {
    static const struct proactor_driver *const drivers[] = {
        [HENGE_TRANSPORT_AUTO] = &uring_driver,  [HENGE_TRANSPORT_IO_URING] = &uring_driver,
        [HENGE_TRANSPORT_EPOLL] = &epoll_driver, [HENGE_TRANSPORT_MEMORY] = &memory_driver,
        [HENGE_TRANSPORT_TCP] = &epoll_driver,
    };
    reason_write(reason_out, reason_bytes, "%s", "");
    if (!settings_are_valid(settings, reason_out, reason_bytes)) {
        return HENGE_INVALID;
    }
    if ((size_t)settings->kind >= sizeof(drivers) / sizeof(drivers[0])) {
        reason_write(reason_out, reason_bytes, "transport kind %d is unknown", (int)settings->kind);
        return HENGE_INVALID;
    }
    if (settings->adapter != NULL) {
        return create_with(&adapter_driver, settings, memory, transport_out, reason_out,
                           reason_bytes);
    }
    /* Valgrind runs one thread at a time, and does not switch while one waits in io_uring_enter.
     * Nor does it see the kernel fill buffers. */
    if (settings->kind == HENGE_TRANSPORT_AUTO && is_under_valgrind()) {
        reason_write(reason_out, reason_bytes, "io_uring does not work under Valgrind");
        return create_with(&epoll_driver, settings, memory, transport_out, reason_out,
                           reason_bytes);
    }
    enum henge_status status = create_with(drivers[settings->kind], settings, memory, transport_out,
                                           reason_out, reason_bytes);
    /* Fall back to epoll only if the kernel lacks a feature, since epoll needs just as much memory.
     * The reason for not using io_uring is kept, unless epoll fails too and overwrites it. */
    if (status == HENGE_UNSUPPORTED && settings->kind != HENGE_TRANSPORT_IO_URING) {
        status =
            create_with(&epoll_driver, settings, memory, transport_out, reason_out, reason_bytes);
    }
    return status;
}

void transport_destroy(struct transport *transport) {
    if (transport != NULL) {
        transport->driver->destroy(transport);
        release(transport);
    }
}

const char *transport_name(const struct transport *transport) {
    return transport->name;
}

enum henge_transport transport_kind_of_streams(const struct transport *transport) {
    return transport->settings.kind == HENGE_TRANSPORT_TCP ? HENGE_TRANSPORT_TCP
                                                           : HENGE_TRANSPORT_EPOLL;
}

bool transport_has_sockets(const struct transport *transport) {
    return transport->driver->sockets != SOCKETS_NONE;
}

enum henge_status transport_adopt(struct transport *transport, const struct transport_sink *sink) {
    ASSERT(sink->on_datagram != NULL && sink->on_sent != NULL && sink->on_accepted != NULL);
    ASSERT(sink->on_connected != NULL && sink->on_read != NULL && sink->on_written != NULL);
    ASSERT(sink->on_closed != NULL && sink->on_endpoint_closed != NULL);
    transport->sink = *sink;
    return transport->driver->adopt != NULL ? transport->driver->adopt(transport) : HENGE_OK;
}
