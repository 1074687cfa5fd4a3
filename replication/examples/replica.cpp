/* replica.cpp - a replicated store in C++, on a map in memory with an append-only log.
 * Build: c++ -std=c++17 replica.cpp $(pkg-config --cflags --libs henge-admin)
 *
 * `./replica --check` tests the storage. Otherwise it takes the settings of
 * docs/replication/tutorial.md, and counts its own starts in the cluster. The log has no checksums
 * and is never compacted. */
#include <henge/server.hpp>

#include <cerrno>
#include <cstdio>
#include <fcntl.h>
#include <fstream>
#include <iostream>
#include <map>
#include <unistd.h>

/* henge calls a storage on one thread, and each call completes when its method returns. */
class log_storage : public henge::storage {
  public:
    /* Replays the log into a new file, which then replaces it. That drops a torn last entry, and
     * makes durable whatever a killed process had not synced. */
    explicit log_storage(const std::string &directory) {
        const std::string path = directory + "/log";
        const std::string new_path = path + ".new";
        log_fd = open(new_path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        require(log_fd >= 0, "create the log");
        replay(path);
        sync_log();
        require(rename(new_path.c_str(), path.c_str()) == 0, "replace the log");
        sync_directory(directory);
    }

    ~log_storage() override {
        close(log_fd);
    }

    henge_storage_state state() override {
        return saved_state;
    }

    /* Yields the key's record, even if it is a tombstone. */
    void get(henge::call &call, uint64_t hash, std::string_view key) override {
        const auto found = rows.find(row_id(hash, key));
        if (found != rows.end()) {
            call.yield(record_of(found->first, found->second));
        }
    }

    /* Yields the records with first <= hash <= last, until henge has enough. */
    void scan(henge::call &call, uint64_t first, uint64_t last) override {
        for (auto next = rows.lower_bound(row_id(first, "")); next != rows.end(); ++next) {
            const henge::record record = record_of(next->first, next->second);
            if (record.hash > last || !call.yield(record)) {
                break;
            }
        }
    }

    /* Records can arrive twice or out of order, so only a newer version replaces the stored one. */
    void merge(henge::call &, const std::vector<henge::record> &records) override {
        for (const henge::record &record : records) {
            if (henge::is_newer(record.version, stored_version(record))) {
                append(record.is_deleted ? TOMBSTONE : VALUE, record);
            }
        }
    }

    /* Erases old tombstones and keys that have moved away, unless they have been written since. */
    void remove(henge::call &, const std::vector<henge::record> &records) override {
        for (henge::record record : records) {
            if (!henge::is_newer(stored_version(record), record.version)) {
                record.value = {};
                append(REMOVAL, record);
            }
        }
    }

    void save(henge::call &, const henge_storage_state &state) override {
        henge::record record;
        record.value = std::string_view(reinterpret_cast<const char *>(&state), sizeof(state));
        append(STATE, record);
    }

    void sync(henge::call &) override {
        sync_log();
    }

    /* Only the checks call this. It loses the unsynced writes, as a power failure would. */
    void crash() override {
        require(ftruncate(log_fd, synced_bytes) == 0, "truncate the log");
    }

  private:
    /* After a power failure, a file can end in zeros, which read as UNWRITTEN. */
    enum entry_kind : uint64_t { UNWRITTEN = 0, VALUE, TOMBSTONE, REMOVAL, STATE };

    /* An entry of the log is this header, the key and the value. */
    struct entry_header {
        entry_kind kind;
        uint64_t hash;
        henge::version version;
        uint32_t key_bytes;
        uint32_t value_bytes;
    };

    /* The hash and the key, so that the map is in the order that `scan` needs. */
    using row_id = std::pair<uint64_t, std::string>;

    struct row {
        henge::version version;
        std::string value;
        bool is_deleted;
    };

    /* Exiting is a safe response to any storage error, because the other members take over. */
    static void require(bool is_ok, const char *action) {
        if (!is_ok) {
            std::fprintf(stderr, "replica: cannot %s: %s\n", action, strerror(errno));
            _exit(1);
        }
    }

    /* A rename is durable only once its directory is synced. */
    static void sync_directory(const std::string &directory) {
        const int fd = open(directory.c_str(), O_RDONLY | O_CLOEXEC);
        require(fd >= 0, "open the directory");
        require(fsync(fd) == 0, "sync the directory");
        close(fd);
    }

    static henge::record record_of(const row_id &id, const row &stored) {
        henge::record record;
        record.hash = id.first;
        record.key = id.second;
        record.version = stored.version;
        record.value = stored.value;
        record.is_deleted = stored.is_deleted;
        return record;
    }

    /* An absent key has version zero, which is older than any other. */
    henge::version stored_version(const henge::record &record) const {
        const auto found = rows.find(row_id(record.hash, record.key));
        return found != rows.end() ? found->second.version : henge::version{};
    }

    void replay(const std::string &path) {
        std::ifstream file(path, std::ios::binary);
        require(file.is_open() || errno == ENOENT, "open the log");
        entry_header header;
        while (file.read(reinterpret_cast<char *>(&header), sizeof(header)) &&
               header.kind != UNWRITTEN) {
            std::string key(header.key_bytes, '\0');
            std::string value(header.value_bytes, '\0');
            file.read(key.data(), header.key_bytes);
            file.read(value.data(), header.value_bytes);
            if (!file) {
                break; /* the last entry is torn */
            }
            henge::record record;
            record.hash = header.hash;
            record.version = header.version;
            record.key = key;
            record.value = value;
            append(header.kind, record);
        }
        require(!file.bad(), "read the log");
    }

    /* Writes a change to the log, and applies it in memory. */
    void append(entry_kind kind, const henge::record &record) {
        entry_header header;
        header.kind = kind;
        header.hash = record.hash;
        header.version = record.version;
        header.key_bytes = static_cast<uint32_t>(record.key.size());
        header.value_bytes = static_cast<uint32_t>(record.value.size());

        std::string entry(reinterpret_cast<const char *>(&header), sizeof(header));
        entry += record.key;
        entry += record.value;
        const ssize_t written = write(log_fd, entry.data(), entry.size());
        require(written == static_cast<ssize_t>(entry.size()), "write to the log");
        apply(kind, record);
    }

    void apply(entry_kind kind, const henge::record &record) {
        if (kind == STATE) {
            record.value.copy(reinterpret_cast<char *>(&saved_state), sizeof(saved_state));
        } else if (kind == REMOVAL) {
            rows.erase(row_id(record.hash, record.key));
        } else {
            row &stored = rows[row_id(record.hash, record.key)];
            stored.version = record.version;
            stored.value = record.value;
            stored.is_deleted = kind == TOMBSTONE;
        }
    }

    void sync_log() {
        require(fdatasync(log_fd) == 0, "sync the log");
        synced_bytes = lseek(log_fd, 0, SEEK_CUR);
    }

    int log_fd = -1;
    off_t synced_bytes = 0;
    std::map<row_id, row> rows;
    henge_storage_state saved_state = {};
};

/* Runs on the key's primary. If std::stoll throws, the operation is not executed. */
static uint32_t increment(henge::update &update) {
    const long long old = std::stoll(std::string(update.value().value_or("0")));
    const std::string next = std::to_string(static_cast<unsigned long long>(old) + 1);
    update.set(next);
    update.reply(next);
    return 0;
}

/* Tests the storage against its contract, and in a simulated cluster with faults. */
static bool passes_checks(const henge::engine &engine) {
    const uint64_t seed = 1;
    henge::check_options options;
    options.update = increment;
    options.duration_s = 10;
    unsigned violations = henge::check_storage(engine, options);
    violations += henge::simulate(engine, seed, options);
    return violations == 0;
}

/* Runs a member until it gets SIGINT or SIGTERM, leaves or is drained. Throws if it fails. */
static void run_member(const henge::engine &engine) {
    henge::server_options options;
    options.update = increment;
    options.handles_signals = true;
    const henge::server server(engine, options);

    if (server.wait_ready(UINT32_MAX)) {
        /* `increment` needs neither a command number nor an argument. */
        const henge::result starts =
            server.client().execute(henge::operation::update("starts", 0, ""));
        std::cout << "starts: " << starts.value.value_or(henge_status_text(starts.status))
                  << std::endl;
    }
    server.wait();
}

int main(int argc, char **argv) {
    try {
        const henge::engine engine = henge::engine_of<log_storage>();
        if (argc == 2 && std::string_view(argv[1]) == "--check") {
            return passes_checks(engine) ? 0 : 1;
        }
        run_member(engine);
        return 0;
    } catch (const std::exception &failure) {
        std::cerr << "replica: " << failure.what() << '\n';
        return 1;
    }
}
