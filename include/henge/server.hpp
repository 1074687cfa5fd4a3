/* henge/server.hpp - a C++17 RAII wrapper of henge/server.h, which runs a member of a replicated
 * store. It includes storage.hpp and client.hpp.
 *
 *     henge::server_options options;
 *     options.handles_signals = true;
 *     henge::server server(henge::engine_of<my_storage>(), options);
 *     ... other threads use server.client() ...
 *     server.wait();
 *     ... join those threads, before the server is destroyed ...
 *
 * Build with `pkg-config --cflags --libs henge-admin`. docs/replication/README.md is the guide. */
#ifndef HENGE_SERVER_HPP
#define HENGE_SERVER_HPP

#include <henge/client.hpp>
#include <henge/server.h>

namespace henge {

/* As in struct henge_server_options. */
struct server_options {
    std::optional<henge::config> config; /* by default, from the HENGE_* variables */
    runtime_options runtime;
    /* The number of shards, the limits and the key hash. The server sets size_bytes, `context` and
     * the callbacks below. */
    henge_replica_options replica = {};
    update_function update;
    std::function<void(henge_space &)> measure_space; /* must not throw */

    /* The operator interface, as in struct henge_admin_options. An exception fails the callback,
     * and the operator sees its text. So `ready` throws if the application cannot serve. */
    std::optional<std::string> control, http, remote;
    std::function<void(henge_admin_metrics *)> metrics;
    std::function<void()> ready;
    std::function<void(henge_config &)> reload;

    std::vector<std::string> directories; /* these two are empty, or have one element per shard */
    std::vector<int> cpus;
    uint32_t stop_timeout_ms = 0;
    bool handles_signals = false;
};

/* The constructor throws henge::error. The destructor stops the member gracefully, which completes
 * all operations. Any thread may call the methods, but a shard's thread must not wait. */
class server {
  public:
    explicit server(engine storages, server_options options = {})
        : of(std::move(storages)), given(std::move(options)), runtime(given.runtime) {
        const size_t shards = (std::max)(given.replica.shards, uint32_t{1});
        const auto fits = [&](size_t count) { return count == 0 || count == shards; };
        if (!fits(given.directories.size()) || !fits(given.cpus.size())) {
            throw error(HENGE_INVALID, "directories and cpus need one element per shard");
        }
        std::vector<const char *> directories;
        directories.reserve(shards);
        for (const std::string &directory : given.directories) {
            directories.push_back(directory.c_str());
        }
        const henge_replica_options replica = replica_options();
        const henge_admin_options admin = admin_options();
        const henge_server_options all = {sizeof(all),
                                          given.config ? &given.config->all : nullptr,
                                          &replica,
                                          runtime.get(),
                                          &admin,
                                          this,
                                          open,
                                          detail::storage_adapter::close,
                                          directories.empty() ? nullptr : directories.data(),
                                          given.cpus.empty() ? nullptr : given.cpus.data(),
                                          given.stop_timeout_ms,
                                          given.handles_signals};
        char reason[HENGE_REASON_BYTES] = "";
        detail::require_reason(henge_server_open(&all, &self, reason, sizeof(reason)), reason);
    }
    ~server() {
        henge_server_close(self);
    }
    server(const server &) = delete;
    server &operator=(const server &) = delete;

    henge::client client() const noexcept {
        return henge::client(henge_server_replica(self));
    }
    /* Returns false if the cluster has not formed in time, or the server has stopped. */
    bool wait_ready(uint32_t timeout_ms) const {
        return henge_server_wait_ready(self, timeout_ms) == HENGE_OK;
    }
    void stop() const noexcept {
        henge_server_stop(self);
    }
    /* Waits until the server has stopped, and throws if it has failed. */
    void wait() const {
        const henge_status status = henge_server_wait(self);
        detail::require_reason(status, henge_replica_reason(henge_server_replica(self)));
    }

    std::string control() const {
        return henge_server_control(self);
    }
    std::string url() const {
        return henge_server_url(self);
    }
    henge_node *node() const noexcept {
        return henge_server_node(self);
    }
    henge_server *get() const noexcept {
        return self;
    }

  private:
    static const server_options &options_of(void *context) {
        return static_cast<server *>(context)->given;
    }
    static henge_status open(void *context, const char *directory, henge_storage *out) noexcept {
        return detail::storage_adapter::open(static_cast<server *>(context)->of, directory, out);
    }
    template <class Body>
    static henge_status guard(char *reason_out, size_t reason_bytes, const Body &body) noexcept {
        try {
            body();
            return HENGE_OK;
        } catch (const std::exception &failure) {
            std::snprintf(reason_out, reason_bytes, "%s", failure.what());
        } catch (...) {
            std::snprintf(reason_out, reason_bytes, "an unknown exception");
        }
        return HENGE_REFUSED;
    }

    henge_replica_options replica_options() {
        henge_replica_options replica = given.replica;
        replica.size_bytes = sizeof(replica);
        replica.context = this;
        if (given.update) {
            replica.update = [](void *context, henge_update *raw) noexcept {
                return detail::run_update(options_of(context).update, raw);
            };
        }
        if (given.measure_space) {
            replica.measure_space = [](void *context, henge_space *space) noexcept {
                options_of(context).measure_space(*space);
            };
        }
        return replica;
    }

    henge_admin_options admin_options() {
        henge_admin_options admin = {};
        admin.size_bytes = sizeof(admin);
        admin.control = given.control ? given.control->c_str() : nullptr;
        admin.http = given.http ? given.http->c_str() : nullptr;
        admin.remote = given.remote ? given.remote->c_str() : nullptr;
        admin.context = this;
        if (given.metrics) {
            admin.metrics = [](void *context, henge_admin_metrics *out, char *why, size_t bytes) {
                return guard(why, bytes, [&] { options_of(context).metrics(out); });
            };
        }
        if (given.ready) {
            admin.ready = [](void *context, char *why, size_t bytes) {
                return guard(why, bytes, options_of(context).ready);
            };
        }
        if (given.reload) {
            admin.reload = [](void *context, henge_config *desired, char *why, size_t bytes) {
                return guard(why, bytes, [&] { options_of(context).reload(*desired); });
            };
        }
        return admin;
    }

    engine of;
    server_options given;
    detail::runtime runtime;
    henge_server *self = nullptr;
};

} // namespace henge
#endif
