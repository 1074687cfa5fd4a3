/* server.cpp DIRECTORY [--declared] - henge/server.hpp, with three members in one process and the
 * storage of replication/examples/replica.cpp. */
#define main example_main
#include "replication/examples/replica.cpp" /* NOLINT(bugprone-suspicious-include) */
#undef main

#include <atomic>
#include <filesystem>
#include <list>
#include <set>
#include <thread>

extern "C" {
#include "replication/lib/replica/storage/call_handler.h"
}

#define REQUIRE(condition)                                                                         \
    ((condition) ? void() : (std::cerr << "line " << __LINE__ << ": " #condition "\n", abort()))

using henge::operation;

struct asynchronous_storage : log_storage {
    using log_storage::log_storage;
    void sync(henge::call &call) override {
        log_storage::sync(call);
        completion =
            std::async(std::launch::async, [later = std::move(call)]() mutable { later.done(); });
    }
    bool allows_expiry() const override {
        return true;
    }
    std::future<void> completion;
};

struct forgetful_storage : log_storage {
    using log_storage::log_storage;
    void sync(henge::call &) override {
    }
};

struct dropping_storage : log_storage {
    using log_storage::log_storage;
    void sync(henge::call &call) override {
        log_storage::sync(call);
        const henge::call dropped = std::move(call);
    }
};

struct counting_allocator : henge::allocator {
    void *allocate(size_t bytes, size_t alignment, henge_memory_tag) override {
        void *block = nullptr;
        held += bytes;
        return posix_memalign(&block, std::max(alignment, sizeof(void *)), bytes) == 0 ? block
                                                                                       : nullptr;
    }
    void release(void *block, size_t bytes, henge_memory_tag) noexcept override {
        held -= bytes;
        free(block);
    }
    std::atomic<size_t> held = 0;
};

/* --- Failed writes and syncs --- */

/* Every write and sync does whatever `behavior` says. */
static std::function<void(henge::call &)> behavior;

struct scripted_storage : log_storage {
    using log_storage::log_storage;
    void merge(henge::call &call, const std::vector<henge::record> &) override {
        behavior(call);
    }
    void remove(henge::call &call, const std::vector<henge::record> &) override {
        behavior(call);
    }
    void save(henge::call &call, const henge_storage_state &) override {
        behavior(call);
    }
    void discard(henge::call &call, uint64_t, uint64_t) override {
        behavior(call);
    }
    void sync(henge::call &call) override {
        behavior(call);
    }
};

enum call_kind { MERGE, REMOVE, SAVE, DISCARD, SYNC, SCAN };

static henge_status execute(const henge_storage &storage, call_kind kind, size_t records = 0) {
    struct recorded_call {
        const call_handler *handler;
        henge_status status;
    };
    static const call_handler handler = {nullptr,
                                         [](void *call, henge_status status) {
                                             static_cast<recorded_call *>(call)->status = status;
                                         },
                                         nullptr};
    recorded_call call = {&handler, HENGE_BUSY};
    auto *raw = reinterpret_cast<henge_storage_call *>(&call);
    if (kind == MERGE || kind == REMOVE) {
        (kind == MERGE ? storage.merge : storage.remove)(storage.context, raw, nullptr, records);
    } else if (kind == DISCARD || kind == SCAN) {
        (kind == SCAN ? storage.scan : storage.discard)(storage.context, raw, 0, 0);
    } else if (kind == SAVE) {
        storage.save(storage.context, raw, &storage.state);
    } else {
        storage.sync(storage.context, raw);
    }
    return call.status;
}

/* Fails one call. Returns whether all writes and syncs fail afterwards; otherwise none may. */
static bool stops(const char *directory, call_kind kind, decltype(behavior) failure) {
    using adapter = henge::detail::storage_adapter;
    henge_storage storage = {};
    REQUIRE(adapter::open(henge::engine_of<scripted_storage>(), directory, &storage) == HENGE_OK);
    behavior = std::move(failure);
    REQUIRE(execute(storage, kind) != HENGE_OK);
    behavior = [](henge::call &) {};
    const henge_status later = execute(storage, SYNC);
    for (const call_kind write : {MERGE, REMOVE, SAVE, DISCARD}) {
        REQUIRE(execute(storage, write) == later);
    }
    REQUIRE(execute(storage, SCAN) == HENGE_OK);
    adapter::close(storage.context);
    return later == HENGE_SYSTEM;
}

/* --- Which storages continue after an exception --- */

/* What a storage keeps outside its directory, as on a mapped device, and how it was used. */
struct device {
    henge_storage_state state = {};
    unsigned constructions = 0, calls = 0;
};

struct device_storage : henge::storage {
    device_storage(const std::string &, device *given) : medium(*given) {
        medium.constructions++;
    }
    henge_storage_state state() override {
        return medium.state;
    }
    void get(henge::call &, uint64_t, std::string_view) override {
    }
    void scan(henge::call &, uint64_t, uint64_t) override {
        medium.calls++;
    }
    void merge(henge::call &call, const std::vector<henge::record> &) override {
        behavior(call);
    }
    void remove(henge::call &, const std::vector<henge::record> &) override {
    }
    void save(henge::call &, const henge_storage_state &) override {
        medium.calls++;
    }
    void sync(henge::call &) override {
        medium.calls++;
    }
    device &medium;
};

template <bool IsClean> struct declared_storage : device_storage {
    using device_storage::device_storage;
    bool throws_cleanly() const override {
        return IsClean;
    }
};

/* Opens a new storage, in which a merge throws. Returns whether the next merge succeeds. */
static bool survives(const henge::engine &engine, const std::string &directory) {
    using adapter = henge::detail::storage_adapter;
    henge_storage storage = {};
    REQUIRE(adapter::open(engine, directory.c_str(), &storage) == HENGE_OK);
    REQUIRE(storage.state.disk_id == 0 && storage.state.epoch == 0);
    behavior = [](henge::call &) { throw std::runtime_error("the database is busy"); };
    REQUIRE(execute(storage, MERGE) != HENGE_OK);
    behavior = [](henge::call &) {};
    const henge_status later = execute(storage, MERGE);
    adapter::close(storage.context);
    return later == HENGE_OK;
}

static void check_only_a_declaration_survives_exceptions(const std::string &directory) {
    device medium;
    const auto was_only_constructed = [&] {
        const device used = std::exchange(medium, {});
        return used.constructions == 1 && used.calls == 0;
    };
    REQUIRE(!survives(henge::engine_of<device_storage>(&medium), directory));
    REQUIRE(was_only_constructed());
    REQUIRE(!survives(henge::engine_of<declared_storage<false>>(&medium), directory));
    REQUIRE(was_only_constructed());
    REQUIRE(survives(henge::engine_of<declared_storage<true>>(&medium), directory));
    REQUIRE(was_only_constructed());
}

static void check_marker_of_0_6_is_no_identity(const std::string &directory) {
    const auto opened_state = [&](device medium) {
        using adapter = henge::detail::storage_adapter;
        henge_storage storage = {};
        REQUIRE(adapter::open(henge::engine_of<device_storage>(&medium), directory.c_str(),
                              &storage) == HENGE_OK);
        adapter::close(storage.context);
        return storage.state;
    };
    henge_storage_state marker = {0x70726f6265, 0, 0, 0, 1, {}};
    REQUIRE(opened_state({marker}).disk_id == 0 && opened_state({marker}).epoch == 0);
    marker.shards = 1; /* a real state whose random ID happens to be the marker's */
    REQUIRE(opened_state({marker}).disk_id == marker.disk_id);
}

/* For a build with HENGE_STORAGE_THROWS_CLEANLY. */
static void check_declaration_by_macro(const char *directory) {
    for (const call_kind kind : {MERGE, REMOVE, SAVE, DISCARD, SYNC}) {
        REQUIRE(stops(directory, kind, [](henge::call &) { throw std::runtime_error("busy"); }) ==
                (kind == SYNC));
    }
}

static void check_batch_without_memory(const char *directory) {
    using adapter = henge::detail::storage_adapter;
    henge_storage storage = {};
    REQUIRE(adapter::open(henge::engine_of<scripted_storage>(), directory, &storage) == HENGE_OK);
    behavior = [](henge::call &) {};
    REQUIRE(execute(storage, MERGE, std::vector<henge::record>().max_size()) == HENGE_SYSTEM);
    REQUIRE(execute(storage, MERGE) == HENGE_OK && execute(storage, SYNC) == HENGE_OK);
    adapter::close(storage.context);
}

static void check_failures(const char *directory) {
    for (const call_kind kind : {MERGE, REMOVE, SAVE, DISCARD, SYNC}) {
        REQUIRE(stops(directory, kind, [](henge::call &) { throw std::runtime_error("EIO"); }));
        REQUIRE(
            stops(directory, kind, [](henge::call &call) { (void)henge::call{std::move(call)}; }));
        REQUIRE(!stops(directory, kind, [](henge::call &) { throw henge::error(HENGE_FULL, ""); }));
        REQUIRE(!stops(directory, kind, [](henge::call &call) { call.recovered(); }));
        REQUIRE(stops(directory, kind, [](henge::call &call) {
                    std::thread([later = std::move(call)]() mutable {
                        later.done(HENGE_SYSTEM);
                    }).join();
                }) == (kind == SYNC));
    }
    REQUIRE(stops(directory, SYNC, [](henge::call &call) { call.damaged(0, 0); }));
}

/* --- A cluster --- */

static void use(const henge::client &one, const henge::client &other) {
    std::vector<std::future<henge::result>> puts;
    puts.reserve(50);
    for (int i = 0; i < 50; i++) {
        puts.push_back(one.submit(operation::put("key" + std::to_string(i), i == 0 ? "" : "x")));
    }
    for (auto &put : puts) {
        REQUIRE(put.get());
    }
    REQUIRE(other.execute(operation::get("key0")).value == "");
    REQUIRE(!other.execute(operation::get("absent")).value);
    REQUIRE(other.execute(operation::update("count", 0, "")).value == "1");
    const henge::result thrown = other.execute(operation::update("key1", 0, ""));
    REQUIRE(thrown.outcome == HENGE_NOT_EXECUTED && thrown.status == HENGE_INVALID);
    REQUIRE(one.submit(operation::get(std::string(1 << 20, 'k'))).get().status == HENGE_INVALID);

    operation lock = operation::put("lock", "mine");
    lock.if_version = henge::version{};
    lock.ttl_ms = 3600000;
    const henge::result taken = one.submit(lock).get();
    REQUIRE(taken && taken.info.expires_ms > taken.info.now_ms);
    REQUIRE(other.execute(lock).status == HENGE_STALE);

    std::set<std::string> keys;
    std::optional<henge::scan> next = henge::scan{};
    for (next->keys_max = 7; next;) {
        const henge::page page = other.submit(*next).get();
        REQUIRE(page);
        for (const henge::entry &entry : page.entries) {
            REQUIRE(keys.insert(entry.key).second);
        }
        next = page.next;
    }
    REQUIRE(keys.size() == 52 && one.stats().operations_done == 51);
}

static void run_cluster(const std::string &root, counting_allocator &memory) {
    std::atomic<int> lines = 0;
    std::list<henge::server> servers;
    henge::server_options options;
    options.runtime = {[&](henge_log_level, std::string_view) { lines++; }, HENGE_LOG_DEBUG,
                       &memory};
    options.replica.shards = 2;
    options.replica.timeout_ms = 120000;
    options.update = [](henge::update &update) {
        static std::atomic<bool> has_run;
        if (!has_run.exchange(true)) {
            update.postpone();
            return uint32_t{0};
        }
        return increment(update);
    };
    options.config.emplace().set("bind", "127.0.0.1:0").set("insecure", "yes");
    options.config->set("topology.store", "file://" + root + "/topology");
    options.config->set("topology.init_members", "3").set("topology.stall_ms", "60000");
    for (const char *name : {"a", "b", "c"}) {
        options.config->set("name", name).set("data_dir", root + "/" + name);
        servers.emplace_back(henge::engine_of<asynchronous_storage>(), options);
        const henge_address address = henge_node_address(servers.front().node());
        options.config->set("join", "127.0.0.1:" + std::to_string(address.port));
    }
    REQUIRE(servers.back().wait_ready(120000) && memory.held > 0 && lines > 0);
    use(servers.front().client(), servers.back().client());
    servers.front().stop();
    servers.front().wait();
    REQUIRE(servers.front().client().submit(operation::get("key1")).get().status == HENGE_STOPPED);
    REQUIRE(servers.front().client().submit(henge::scan{}).get().next);
    REQUIRE(servers.front().client().submit(
                operation::get("key1"), [](const henge::result &) { abort(); }) == HENGE_STOPPED);
    REQUIRE(servers.back().client().execute(operation::get("key1")).value == "x");
    try {
        const henge::server second(henge::engine_of<log_storage>(), options);
        REQUIRE(false);
    } catch (const henge::error &error) {
        REQUIRE(error.status == HENGE_BUSY && strstr(error.what(), "in use") != nullptr);
    }
}

int main(int argc, char **argv) try {
    if (argc == 3 && strcmp(argv[2], "--declared") == 0) {
        check_declaration_by_macro(argv[1]);
        return 0;
    }
    REQUIRE(argc == 2);
    try {
        henge::config().set("bnid", "x");
        REQUIRE(false);
    } catch (const henge::error &error) {
        REQUIRE(strstr(error.what(), "did you mean") != nullptr);
    }
    henge::check_options small;
    small.value_bytes_max = small.key_bytes_max = 64;
    REQUIRE(henge::check_storage(henge::engine_of<forgetful_storage>(), small) > 0);
    REQUIRE(henge::check_storage(henge::engine_of<dropping_storage>(), small) > 0);
    henge::engine correct = henge::engine_of<asynchronous_storage>();
    REQUIRE(henge::check_storage(correct, small) == 0);
    correct.has_crash = false; /* so that the rules about power failures cannot be checked */
    REQUIRE(henge::check_storage(correct, small) == 2);
    check_failures(argv[1]);
    check_batch_without_memory(argv[1]);
    const std::string empty = std::string(argv[1]) + "/empty";
    std::filesystem::create_directory(empty);
    check_only_a_declaration_survives_exceptions(empty);
    check_marker_of_0_6_is_no_identity(empty);
    char option[] = "--check";
    char *arguments[] = {argv[0], option};
    REQUIRE(example_main(2, arguments) == 0);
    counting_allocator memory;
    run_cluster(argv[1], memory);
    REQUIRE(memory.held == 0);
    return 0;
} catch (const std::exception &failure) {
    std::cerr << failure.what() << '\n';
    return 1;
}
