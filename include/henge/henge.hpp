/* henge/henge.hpp - C++17 RAII wrappers for opening a node and looking up keys.
 *
 *     henge::config config(HENGE_PRESET_LAN);
 *     config.load("node.conf").set("name", "store-1");
 *     henge::node node(config);
 *     henge::reader reader(node, "worker"); // one per thread
 *     {
 *         henge::section now(reader); // wait-free until the end of the scope
 *         std::optional<henge_endpoint> owner = now.locate("cart:9", 3);
 *     }
 *
 * Setup failures throw henge::error. Lookups never throw or allocate. For everything else, pass
 * node.get(), reader.get() or section.view() to the C API. The threading rules are those of the C
 * API: a node can be shared between threads, and a reader is used by one thread at a time.
 * server.hpp wraps the replicated store. */
#ifndef HENGE_HENGE_HPP
#define HENGE_HENGE_HPP

#include <henge/henge.h>

#include <algorithm>
#include <cstring>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>

namespace henge {

struct error : std::runtime_error {
    henge_status status;
    error(henge_status why, const std::string &text)
        : std::runtime_error((text.empty() ? text : text + ": ") + henge_status_text(why)),
          status(why) {
    }
    /* For a message that is complete without the text of the status. */
    error(const char *message, henge_status why) : std::runtime_error(message), status(why) {
    }
};

inline void require(henge_status status, const std::string &text) {
    if (status != HENGE_OK) {
        throw error(status, text);
    }
}

namespace detail {
/* `reason` is a pointer, because the call that fills it in may be evaluated after it. */
inline void require_reason(henge_status status, const char *reason) {
    if (status != HENGE_OK) {
        throw error(reason[0] != '\0' ? reason : henge_status_text(status), status);
    }
}
} // namespace detail

class config {
  public:
    explicit config(henge_preset preset = HENGE_PRESET_LAN) {
        henge_config_init(&all, preset);
    }

    config &set(const std::string &key, const std::string &value) {
        char reason[HENGE_REASON_BYTES] = "";
        detail::require_reason(
            henge_config_set(&all, key.c_str(), value.c_str(), reason, sizeof(reason)), reason);
        return *this;
    }
    config &load(const std::string &path) {
        char reason[HENGE_REASON_BYTES] = "";
        detail::require_reason(henge_config_load(&all, path.c_str(), reason, sizeof(reason)),
                               reason);
        return *this;
    }
    config &load_environment() {
        char reason[HENGE_REASON_BYTES] = "";
        detail::require_reason(henge_config_load_environment(&all, reason, sizeof(reason)), reason);
        return *this;
    }

    henge_config all;
};

/* A custom allocator. It must be thread-safe, and outlive the node or server that uses it. */
class allocator {
  public:
    virtual ~allocator() = default;
    /* `alignment` is a power of two. Return nullptr or throw if out of memory. */
    virtual void *allocate(std::size_t bytes, std::size_t alignment, henge_memory_tag tag) = 0;
    virtual void release(void *block, std::size_t bytes, henge_memory_tag tag) noexcept = 0;
};

struct runtime_options {
    /* Receives a line at a time, on any thread, and must not call henge. Exceptions are ignored. */
    std::function<void(henge_log_level, std::string_view line)> log;
    henge_log_level log_level = HENGE_LOG_WARN;
    henge::allocator *allocator = nullptr;
};

namespace detail {

/* Presents runtime_options to the C API, which keeps pointers to this object. */
class runtime {
  public:
    explicit runtime(runtime_options options) : given(std::move(options)) {
        log = {sizeof(log), this, given.log_level, write};
        memory = {sizeof(memory), given.allocator, allocate, resize, release, nullptr};
        all.size_bytes = sizeof(all);
        all.log = given.log ? &log : nullptr;
        all.allocator = given.allocator != nullptr ? &memory : nullptr;
    }
    runtime(const runtime &) = delete;
    runtime &operator=(const runtime &) = delete;

    const henge_runtime_options *get() const {
        return &all;
    }

  private:
    static void write(void *self, henge_log_level level, const char *line) noexcept {
        try {
            static_cast<runtime *>(self)->given.log(level, line);
        } catch (...) { /* There is nowhere to report it. NOLINT(bugprone-empty-catch) */
        }
    }
    static void *allocate(void *from, size_t bytes, size_t alignment,
                          henge_memory_tag tag) noexcept {
        try {
            return static_cast<allocator *>(from)->allocate(bytes, alignment, tag);
        } catch (...) {
            return nullptr;
        }
    }
    static void *resize(void *from, void *block, size_t old_bytes, size_t new_bytes,
                        size_t alignment, henge_memory_tag tag) noexcept {
        void *resized = allocate(from, new_bytes, alignment, tag);
        if (resized != nullptr && block != nullptr) {
            std::memcpy(resized, block, (std::min)(old_bytes, new_bytes));
            release(from, block, old_bytes, tag);
        }
        return resized;
    }
    static void release(void *from, void *block, size_t bytes, henge_memory_tag tag) noexcept {
        static_cast<allocator *>(from)->release(block, bytes, tag);
    }

    runtime_options given;
    henge_log log = {};
    henge_allocator memory = {};
    henge_runtime_options all = {};
};

} // namespace detail

/* A cluster node. The destructor leaves the cluster, unless it is to keep its keys: see
 * henge_close. Destroy the node's readers first. */
class node {
  public:
    /* A join timeout does not throw: the node keeps retrying in the background. */
    explicit node(const config &settings, unsigned join_ms = 5000, unsigned leave_ms = 1000)
        : node(settings, runtime_options(), join_ms, leave_ms) {
    }
    node(const config &settings, runtime_options options, unsigned join_ms = 5000,
         unsigned leave_ms = 1000)
        : runtime(std::move(options)), closing_ms(leave_ms) {
        char reason[HENGE_REASON_BYTES] = "";
        const henge_status status =
            henge_open(&settings.all, runtime.get(), join_ms, &self, reason, sizeof(reason));
        if (status != HENGE_TIMEOUT) {
            detail::require_reason(status, reason);
        }
    }
    ~node() {
        henge_close(self, closing_ms);
    }
    node(const node &) = delete;
    node &operator=(const node &) = delete;

    henge_node *get() const {
        return self;
    }
    /* Has routes skip this node, which then stops without leaving: see henge_node_prepare_restart.
     * Returns false if timeout_ms was too short to notify all members. Throws henge::error. */
    bool prepare_restart(unsigned timeout_ms = 5000) const {
        const henge_status status = henge_node_prepare_restart(self, timeout_ms);
        if (status != HENGE_TIMEOUT) {
            require(status, "henge_node_prepare_restart");
        }
        return status == HENGE_OK;
    }
    /* Reports a member that has reset a connection or is not answering, so that it is probed
     * immediately. Any thread; never blocks. */
    void hint_failure(const char *name) const noexcept {
        henge_node_hint_failure(self, name);
    }

    /* Whether this node reaches more than half of the owners, and how often it has learned that it
     * was declared dead: see henge/conditions.h. Any thread; they never block. */
    bool has_majority() const noexcept {
        return henge_node_has_majority(self);
    }
    uint64_t absences() const noexcept {
        return henge_node_absences(self);
    }

    /* The application's own health conditions: see henge_condition_define. Any thread. They may
     * block for about a millisecond, and throw henge::error. */
    void define_condition(const std::string &name, henge_severity severity,
                          bool blocks_readiness = false) const {
        require(henge_condition_define(self, name.c_str(), severity, blocks_readiness),
                "cannot define the condition " + name);
    }
    void raise_condition(const std::string &name, const std::string &cause,
                         const std::string &remedy) const {
        require(henge_condition_raise(self, name.c_str(), cause.c_str(), remedy.c_str()),
                "cannot raise the condition " + name);
    }
    void clear_condition(const std::string &name) const {
        require(henge_condition_clear(self, name.c_str()), "cannot clear the condition " + name);
    }

  private:
    detail::runtime runtime;
    henge_node *self = nullptr;
    unsigned closing_ms;
};

/* A reader handle, for use by one thread at a time. */
class reader {
  public:
    explicit reader(const node &of, const char *name = nullptr) {
        henge_reader *created = nullptr;
        require(henge_reader_create(of.get(), name, &created), "henge_reader_create");
        self.reset(created);
    }
    henge_reader *get() const {
        return self.get();
    }

  private:
    struct destroy {
        void operator()(henge_reader *old) const {
            henge_reader_destroy(old);
        }
    };
    std::unique_ptr<henge_reader, destroy> self;
};

/* A read-side critical section: the members and the ring stay the same for the lifetime of this
 * object, and member strings are valid for as long. Keep it short-lived. */
class section {
  public:
    explicit section(const reader &of) noexcept : reading(of.get()) {
        henge_reader_begin(reading, &seen);
    }
    ~section() {
        henge_reader_end(reading);
    }
    section(const section &) = delete;
    section &operator=(const section &) = delete;

    const henge_view *view() const noexcept {
        return seen;
    }
    const henge_ring *ring() const noexcept {
        return henge_view_ring(seen, HENGE_RING_CURRENT);
    }

    /* True if the application hashes the keys itself. The lookups below then find nothing, or fail
     * with HENGE_UNSUPPORTED, so pass view() and your hashes to the C functions instead. */
    bool has_own_hash() const noexcept {
        return henge_ring_has_own_hash(ring());
    }

    /* Returns HENGE_NO_SLOT if the ring is empty. */
    uint32_t owner_slot(std::string_view key) const noexcept {
        return henge_ring_owner(ring(), key.data(), key.size());
    }
    std::optional<henge_member> member(uint32_t slot) const noexcept {
        henge_member found;
        return henge_members_by_slot(seen, slot, &found) == HENGE_OK ? std::optional(found)
                                                                     : std::nullopt;
    }
    std::optional<henge_member> owner(std::string_view key) const noexcept {
        return member(owner_slot(key));
    }
    /* Returns the first `count` owners. owners_count is 0 if the ring is empty or `count` is out of
     * range. */
    henge_route owners(std::string_view key, std::size_t count) const noexcept {
        henge_route route = {};
        const uint64_t hash = henge_ring_hash(key.data(), key.size());
        if (has_own_hash() || henge_view_route(seen, hash, count, &route) != HENGE_OK) {
            route.owners_count = 0;
        }
        return route;
    }
    bool is_up(uint32_t slot) const noexcept {
        return henge_view_is_up(seen, slot);
    }
    bool is_unreachable(uint32_t slot) const noexcept {
        return henge_view_is_unreachable(seen, slot);
    }

    /* The fast path for routers: see henge/routing.h. */
    std::optional<henge_endpoint> endpoint(uint32_t slot) const noexcept {
        henge_endpoint found;
        return henge_view_endpoint(seen, slot, &found) == HENGE_OK ? std::optional(found)
                                                                   : std::nullopt;
    }
    /* Returns the first of the key's `replicas` owners that is up, or nothing if there is none or
     * `replicas` is out of range. `replicas | HENGE_LOCATE_NEARBY` prefers this node's zone. */
    std::optional<henge_endpoint> locate(std::string_view key,
                                         std::size_t replicas) const noexcept {
        henge_endpoint found;
        const uint64_t hash = henge_ring_hash(key.data(), key.size());
        return !has_own_hash() && henge_view_locate(seen, hash, replicas, &found) == HENGE_OK
                   ? std::optional(found)
                   : std::nullopt;
    }
    /* Finds the key's owners and pending owners, with their flags and endpoints. */
    [[nodiscard]] henge_status locate_all(std::string_view key, std::size_t replicas,
                                          henge_owners &owners_out) const noexcept {
        const uint64_t hash = henge_ring_hash(key.data(), key.size());
        return has_own_hash() ? HENGE_UNSUPPORTED
                              : henge_view_locate_all(seen, hash, replicas, &owners_out);
    }
    /* The batch lookups of henge/routing.h, for an array or vector of strings. The output must have
     * one element for each key. */
    template <typename Keys>
    [[nodiscard]] henge_status locate_many(const Keys &keys, std::size_t replicas,
                                           henge_endpoint *endpoints_out) const noexcept {
        return in_batches(henge_view_locate_keys, keys, replicas, endpoints_out);
    }
    template <typename Keys>
    [[nodiscard]] henge_status locate_all_many(const Keys &keys, std::size_t replicas,
                                               henge_owners *owners_out) const noexcept {
        return in_batches(henge_view_locate_all_keys, keys, replicas, owners_out);
    }
    template <typename Keys>
    [[nodiscard]] henge_status route_many(const Keys &keys, std::size_t replicas,
                                          henge_route *routes_out) const noexcept {
        return in_batches(route_keys, keys, replicas, routes_out);
    }

  private:
    static constexpr std::size_t batch_keys = 32;

    static henge_status route_keys(const henge_view *view, const henge_key *keys, std::size_t count,
                                   std::size_t replicas, henge_route *routes_out,
                                   std::nullptr_t) noexcept {
        if (henge_ring_has_own_hash(henge_view_ring(view, HENGE_RING_CURRENT))) {
            return HENGE_UNSUPPORTED;
        }
        uint64_t hashes[batch_keys] = {};
        for (std::size_t i = 0; i < count; i++) {
            hashes[i] = henge_ring_hash(keys[i].bytes, keys[i].size);
        }
        return henge_view_route_many(view, hashes, count, replicas, routes_out);
    }

    static henge_key key_of(std::string_view key) noexcept {
        return {key.data(), key.size()};
    }

    template <typename Lookup, typename Keys, typename Result>
    henge_status in_batches(Lookup look_up, const Keys &keys, std::size_t replicas,
                            Result *results_out) const noexcept {
        /* A key that is computed on access lives only as long as `first`. */
        using Key = decltype(keys[0]);
        constexpr bool are_stored = std::is_reference_v<Key> || std::is_pointer_v<Key> ||
                                    std::is_same_v<Key, std::string_view>;
        constexpr std::size_t step = are_stored ? batch_keys : 1;
        henge_status status = HENGE_OK;
        for (std::size_t at = 0; at < std::size(keys) && status == HENGE_OK; at += step) {
            const std::size_t count = (std::min)(step, std::size(keys) - at);
            const auto &first = keys[at];
            henge_key batch[step];
            batch[0] = key_of(first);
            for (std::size_t i = 1; i < count; i++) {
                batch[i] = key_of(keys[at + i]);
            }
            status = look_up(seen, batch, count, replicas, results_out + at, nullptr);
        }
        return status;
    }

    henge_reader *reading;
    const henge_view *seen = nullptr;
};

} // namespace henge
#endif
