/* henge/storage.hpp - C++17 wrappers for a storage engine, its update function and their tests.
 *
 * Derive from henge::storage, with a constructor that takes the directory:
 *
 *     class my_storage : public henge::storage { ... };
 *
 *     const henge::engine engine = henge::engine_of<my_storage>();
 *     unsigned violations = henge::check_storage(engine) + henge::simulate(engine, 1);
 *
 * Then run it with henge/server.hpp. henge/storage.h has the contract. No exception escapes into
 * the C library. */
#ifndef HENGE_STORAGE_HPP
#define HENGE_STORAGE_HPP

#include <henge/henge.hpp>
#include <henge/storage_check.h>
#include <henge/update.hpp>

#include <atomic>
#include <cstdio>
#include <type_traits>
#include <utility>
#include <vector>

namespace henge {

namespace detail {

/* Whether a storage may still be written. Any thread. */
class write_guard {
  public:
    bool is_stopped() const noexcept {
        return stopped;
    }
    void stop(const char *cause, const char *advice = "") noexcept {
        if (!stopped.exchange(true)) {
            std::fprintf(stderr, "storage: %s. It accepts no more writes; restart the member%s\n",
                         cause, advice);
        }
    }
    /* A call that is abandoned from now on is no failure. */
    void close() noexcept {
        stopped = true;
    }

  private:
    std::atomic<bool> stopped = false;
};

enum class access { read, write, sync };

class storage_adapter;
} // namespace detail

/* As in struct henge_record. The bytes are valid until the call has completed. */
struct record {
    uint64_t hash = 0;
    henge::version version = {};
    std::string_view key = {}, value = {};
    bool is_deleted = false, is_newest = false;
};

/* A storage call, which completes successfully when the callback returns. To complete it later, on
 * any thread, move it away and call `done`. It fails if it is destroyed before that. */
class call {
  public:
    explicit call(henge_storage_call *raw) noexcept : self(raw) {
    }
    call(call &&other) noexcept
        : self(std::exchange(other.self, nullptr)), guard(other.guard), is_sync(other.is_sync) {
    }
    call &operator=(call other) noexcept {
        std::swap(self, other.self);
        std::swap(guard, other.guard);
        std::swap(is_sync, other.is_sync);
        return *this;
    }
    ~call() {
        if (self != nullptr && guard != nullptr) {
            guard->stop("a write or a sync was destroyed before it had completed");
        }
        complete(HENGE_SYSTEM);
    }

    /* Returns false if a scan should stop. */
    bool yield(const record &found) noexcept {
        const henge_record raw = {found.hash,
                                  found.version,
                                  detail::bytes(found.key),
                                  found.key.size(),
                                  detail::bytes(found.value),
                                  found.value.size(),
                                  found.is_deleted,
                                  false};
        return self != nullptr && henge_storage_yield(self, &raw);
    }
    /* See henge_storage_damaged. This completes the call. */
    void damaged(uint64_t first, uint64_t last) noexcept {
        if (self != nullptr && !is_sync) {
            henge_storage_damaged(self, first, last);
        }
        done(is_sync ? HENGE_SYSTEM : HENGE_OK);
    }
    void done(henge_status status = HENGE_OK) noexcept {
        if (self != nullptr && is_sync && status != HENGE_OK && status != HENGE_FULL) {
            guard->stop("a sync has failed");
        }
        complete(status);
    }
    /* Fails the call without stopping later writes. Use it only once the storage has recovered, so
     * that the next sync keeps its promise. */
    void recovered() noexcept {
        complete(HENGE_SYSTEM);
    }

  private:
    friend class detail::storage_adapter;

    void complete(henge_status status) noexcept {
        if (self != nullptr) {
            henge_storage_done(std::exchange(self, nullptr), status);
        }
    }

    henge_storage_call *self;
    detail::write_guard *guard = nullptr; /* of a write or a sync */
    bool is_sync = false;
};

/* One shard's storage, which one thread constructs, calls and destroys. An exception fails the
 * call, as HENGE_FULL if it is a henge::error with that status, and is printed on stderr. The
 * destructor must complete or destroy any calls that were moved away.
 *
 * A failed fsync may have lost data that the next one does not report, and an interrupted write may
 * have left a torn entry. So all later writes and syncs fail, until the storage is opened again,
 * after a sync has failed, or a write has thrown or has been destroyed without `done`. Reads
 * continue. HENGE_FULL stops nothing, so report it only if the files are still consistent.
 *
 * The wrapper cannot see what an exception has left in a file or its buffer. So if a write fails
 * cleanly, as for a busy database, catch the exception and call call::recovered, or override
 * throws_cleanly. That includes a storage in memory, which the wrapper cannot distinguish from one
 * with a memory-mapped file. */
class storage {
  public:
    virtual ~storage() = default;

    /* Returns what `save` last stored, or zeros. It is called once, after the constructor. */
    virtual henge_storage_state state() = 0;
    virtual void get(call &result, uint64_t hash, std::string_view key) = 0;
    virtual void scan(call &result, uint64_t first, uint64_t last) = 0;
    virtual void merge(call &result, const std::vector<record> &records) = 0;
    virtual void remove(call &result, const std::vector<record> &records) = 0;
    virtual void save(call &result, const henge_storage_state &state) = 0;
    virtual void sync(call &result) = 0;

    /* These are optional, and used only if they have a public override. */
    virtual void discard(call &, uint64_t /* first */, uint64_t /* last */) {
    }
    virtual void scan_group(call &, const henge_group_range &) {
    }
    /* Loses what a power failure could. The destructor follows. check_storage fails without it. */
    virtual void crash() {
    }

    virtual bool allows_expiry() const {
        return false;
    }
    /* Whether a write that throws always leaves the storage consistent, so that later writes may
     * continue. It does not cover syncs. To change the default without editing an engine, define
     * HENGE_STORAGE_THROWS_CLEANLY for the whole application. */
    virtual bool throws_cleanly() const {
#ifdef HENGE_STORAGE_THROWS_CLEANLY
        return true;
#else
        return false;
#endif
    }
};

/* How to open a storage, and which optional callbacks it has. */
struct engine {
    std::function<std::unique_ptr<storage>(const std::string &directory)> open;
    bool has_discard = false, has_scan_group = false, has_crash = false;
};

namespace detail {

/* Call it while handling an exception. */
inline henge_status storage_failure() noexcept {
    try {
        throw;
    } catch (const std::exception &failure) {
        const auto *own = dynamic_cast<const error *>(&failure);
        std::fprintf(stderr, "storage: %s\n", failure.what());
        return own != nullptr && own->status == HENGE_FULL ? HENGE_FULL : HENGE_SYSTEM;
    } catch (...) {
        return HENGE_SYSTEM;
    }
}

/* Release 0.6.0 briefly saved a marker in each new storage, which a crash or a failed write could
 * leave behind. Such a storage is still new. */
inline henge_storage_state without_marker(const henge_storage_state &state) noexcept {
    constexpr uint64_t marker_disk_id = 0x70726f6265;
    return state.disk_id == marker_disk_id && state.shards == 0 ? henge_storage_state{} : state;
}

} // namespace detail

/* Opens each storage as Storage(directory, arguments...). The arguments are copied. */
template <class Storage, class... Arguments> engine engine_of(Arguments... arguments) {
    return {[=](const std::string &directory) -> std::unique_ptr<storage> {
                return std::make_unique<Storage>(directory, arguments...);
            },
            !std::is_same_v<decltype(&Storage::discard), decltype(&storage::discard)>,
            !std::is_same_v<decltype(&Storage::scan_group), decltype(&storage::scan_group)>,
            !std::is_same_v<decltype(&Storage::crash), decltype(&storage::crash)>};
}

namespace detail {

/* The context of a struct henge_storage. */
class storage_adapter {
  public:
    static henge_status open(const engine &of, const char *directory, henge_storage *out) noexcept {
        try {
            auto self = std::make_unique<storage_adapter>();
            self->opened = of.open(directory);
            out->state = without_marker(self->opened->state());
            self->throws_cleanly = self->opened->throws_cleanly();
            out->allows_expiry = self->opened->allows_expiry();
            out->context = self.release();
        } catch (...) {
            return storage_failure();
        }
        out->size_bytes = sizeof(*out);
        out->get = get;
        out->scan = forward<&storage::scan, access::read>;
        out->merge = write<&storage::merge>;
        out->remove = write<&storage::remove>;
        out->save = pass<henge_storage_state, &storage::save, access::write>;
        out->sync = sync;
        out->discard = of.has_discard ? forward<&storage::discard, access::write> : nullptr;
        out->scan_group = of.has_scan_group
                              ? pass<henge_group_range, &storage::scan_group, access::read>
                              : nullptr;
        return HENGE_OK;
    }
    static void close(void *self) noexcept {
        static_cast<storage_adapter *>(self)->guard.close();
        delete static_cast<storage_adapter *>(self);
    }
    static void crash(void *self) noexcept {
        static_cast<storage_adapter *>(self)->opened->crash();
        close(self);
    }

  private:
    void stop_after_exception(access kind) noexcept {
        if (kind == access::sync) {
            guard.stop("a sync has thrown an exception");
        } else if (kind == access::write && !throws_cleanly) {
            guard.stop("a write has thrown an exception",
                       ". If exceptions always leave this storage consistent, as they may in an "
                       "in-memory engine, override throws_cleanly() to return true, or compile "
                       "with -DHENGE_STORAGE_THROWS_CLEANLY");
        }
    }
    template <class Body>
    static void run(void *context, henge_storage_call *raw, access kind,
                    const Body &body) noexcept {
        auto &self = *static_cast<storage_adapter *>(context);
        call result(raw);
        if (kind != access::read && self.guard.is_stopped()) {
            result.done(HENGE_SYSTEM);
            return;
        }
        result.guard = kind != access::read ? &self.guard : nullptr;
        result.is_sync = kind == access::sync;
        try {
            body(self, result);
            result.done();
        } catch (...) {
            const henge_status status = storage_failure();
            if (status != HENGE_FULL) {
                self.stop_after_exception(kind);
            }
            result.done(status);
        }
    }
    static void get(void *context, henge_storage_call *raw, const henge_record *key) noexcept {
        run(context, raw, access::read, [&](storage_adapter &self, call &result) {
            self.opened->get(result, key->hash, view(key->key, key->key_bytes));
        });
    }
    static void sync(void *context, henge_storage_call *raw) noexcept {
        run(context, raw, access::sync,
            [](storage_adapter &self, call &result) { self.opened->sync(result); });
    }
    template <auto Method, access Kind>
    static void forward(void *context, henge_storage_call *raw, uint64_t first,
                        uint64_t last) noexcept {
        run(context, raw, Kind, [&](storage_adapter &self, call &result) {
            (*self.opened.*Method)(result, first, last);
        });
    }
    template <class Argument, auto Method, access Kind>
    static void pass(void *context, henge_storage_call *raw, const Argument *argument) noexcept {
        run(context, raw, Kind, [&](storage_adapter &self, call &result) {
            (*self.opened.*Method)(result, *argument);
        });
    }
    template <auto Method>
    static void write(void *context, henge_storage_call *raw, const henge_record *records,
                      size_t count) noexcept {
        std::vector<record> &copies = static_cast<storage_adapter *>(context)->batch;
        try {
            copies.clear();
            copies.reserve(count);
        } catch (...) {
            call(raw).done(storage_failure()); /* nothing was written, so later writes may go on */
            return;
        }
        for (const henge_record *each = records; each != records + count; each++) {
            copies.push_back({each->hash, each->version, view(each->key, each->key_bytes),
                              view(each->value, each->value_bytes), each->is_deleted,
                              each->is_newest});
        }
        run(context, raw, access::write,
            [&](storage_adapter &self, call &result) { (*self.opened.*Method)(result, copies); });
    }

    std::vector<record> batch; /* of the one write that is in flight */
    write_guard guard;         /* outlives the calls that the storage's destructor ends */
    bool throws_cleanly = false;
    std::unique_ptr<storage> opened;
};

} // namespace detail

/* As in struct henge_storage_check and struct henge_simulation. A field of 0 has its default. */
struct check_options {
    std::string directory;
    uint32_t key_bytes_max = 0, value_bytes_max = 0;
    uint32_t duration_s = 0; /* of a simulation */
    update_function update;  /* for a simulation */
    runtime_options runtime; /* a simulation uses its log */
};

namespace detail {

struct check_context {
    const engine &of;
    const check_options &options;

    henge_storage_check_t hooks() {
        henge_storage_check_t check = {};
        check.size_bytes = sizeof(check);
        check.context = this;
        check.open = [](void *self, const char *directory, henge_storage *out) noexcept {
            return storage_adapter::open(static_cast<check_context *>(self)->of, directory, out);
        };
        check.close = storage_adapter::close;
        check.crash = of.has_crash ? storage_adapter::crash : nullptr;
        check.directory = options.directory.empty() ? nullptr : options.directory.c_str();
        check.key_bytes_max = options.key_bytes_max;
        check.value_bytes_max = options.value_bytes_max;
        return check;
    }
};

} // namespace detail

/* Runs henge_storage_check, which prints the violated rules and returns their number. */
inline unsigned check_storage(const engine &of, const check_options &options = {}) {
    detail::check_context context = {of, options};
    const henge_storage_check_t check = context.hooks();
    return henge_storage_check(&check);
}

/* Runs henge_storage_simulate, which returns 0 if all results were linearizable. */
inline unsigned simulate(const engine &of, uint64_t seed, const check_options &options = {}) {
    detail::check_context context = {of, options};
    const detail::runtime runtime(options.runtime);
    const henge_storage_check_t check = context.hooks();
    henge_simulation simulation = {};
    simulation.size_bytes = sizeof(simulation);
    simulation.seed = seed;
    simulation.duration_s = options.duration_s;
    simulation.log = runtime.get()->log;
    if (options.update) {
        simulation.update = [](void *self, henge_update *raw) noexcept {
            return detail::run_update(static_cast<detail::check_context *>(self)->options.update,
                                      raw);
        };
    }
    return henge_storage_simulate(&check, &simulation, nullptr);
}

} // namespace henge
#endif
