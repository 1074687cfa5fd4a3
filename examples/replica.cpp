/* replica.cpp - a replicated store in C++, on a map in memory with an append-only log.
 * Build: c++ -std=c++17 replica.cpp $(pkg-config --cflags --libs henge-admin)
 *
 * `./replica --check` tests the storage. Otherwise it takes the settings of docs/tutorial.md, and
 * counts its own starts in the cluster. The log has no checksums and is never compacted. */
#include <henge/server.hpp>

#include <fcntl.h>
#include <fstream>
#include <iostream>
#include <map>
#include <unistd.h>

class log_storage : public henge::storage {
  public:
    /* Replays the log and writes it again, because a killed process may not have synced it. */
    explicit log_storage(const std::string &directory) : path(directory + "/log") {
        std::ifstream old(path, std::ios::binary);
        must(old.is_open() || errno == ENOENT);
        fd = open((path + ".new").c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        must(fd >= 0);
        for (header head;
             old.read(reinterpret_cast<char *>(&head), sizeof(head)) && head.kind != 0;) {
            std::string key(head.key_bytes, '\0'), value(head.value_bytes, '\0');
            if (old.read(key.data(), head.key_bytes).read(value.data(), head.value_bytes)) {
                append(head.kind, {head.hash, head.version, key, value});
            }
        }
        must(!old.bad());
        flush();
        const int parent = open(directory.c_str(), O_RDONLY | O_CLOEXEC);
        must(rename((path + ".new").c_str(), path.c_str()) == 0 && fsync(parent) == 0);
        close(parent);
    }
    ~log_storage() override { close(fd); }

    henge_storage_state state() override { return saved; }
    void get(henge::call &call, uint64_t hash, std::string_view key) override {
        if (const auto found = rows.find({hash, std::string(key)}); found != rows.end()) {
            yield(call, *found);
        }
    }
    void scan(henge::call &call, uint64_t first, uint64_t last) override {
        auto next = rows.lower_bound({first, ""});
        while (next != rows.end() && next->first.first <= last && yield(call, *next)) {
            ++next;
        }
    }
    void merge(henge::call &, const std::vector<henge::record> &records) override {
        for (const henge::record &record : records) {
            if (henge::is_newer(record.version, version_of(record))) {
                append(record.is_deleted ? TOMBSTONE : VALUE, record);
            }
        }
    }
    void remove(henge::call &, const std::vector<henge::record> &records) override {
        for (const henge::record &record : records) {
            if (!henge::is_newer(version_of(record), record.version)) {
                append(REMOVAL, {record.hash, record.version, record.key});
            }
        }
    }
    void save(henge::call &, const henge_storage_state &state) override {
        append(STATE, {0, {}, {}, {reinterpret_cast<const char *>(&state), sizeof(state)}});
    }
    void sync(henge::call &) override { flush(); }
    void crash() override { must(ftruncate(fd, synced_bytes) == 0); }

  private:
    enum entry_kind : uint64_t { VALUE = 1, TOMBSTONE, REMOVAL, STATE };
    struct header {
        entry_kind kind;
        uint64_t hash;
        henge::version version;
        uint32_t key_bytes, value_bytes;
    };
    using table = std::map<std::pair<uint64_t, std::string>, std::pair<header, std::string>>;

    /* Exiting is a safe response to any storage error: the other members take over. */
    static void must(bool is_ok) {
        if (!is_ok) {
            std::perror("replica");
            _exit(1);
        }
    }
    static bool yield(henge::call &call, const table::value_type &row) {
        const auto &[head, value] = row.second;
        return call.yield(
            {head.hash, head.version, row.first.second, value, head.kind == TOMBSTONE});
    }
    henge::version version_of(const henge::record &record) const {
        const auto found = rows.find({record.hash, std::string(record.key)});
        return found != rows.end() ? found->second.first.version : henge::version{};
    }
    void append(entry_kind kind, const henge::record &record) {
        const header head = {kind, record.hash, record.version, uint32_t(record.key.size()),
                             uint32_t(record.value.size())};
        std::string bytes(reinterpret_cast<const char *>(&head), sizeof(head));
        bytes.append(record.key).append(record.value);
        must(write(fd, bytes.data(), bytes.size()) == ssize_t(bytes.size()));
        if (kind == STATE) {
            record.value.copy(reinterpret_cast<char *>(&saved), sizeof(saved));
        } else if (kind == REMOVAL) {
            rows.erase({record.hash, std::string(record.key)});
        } else {
            rows[{record.hash, std::string(record.key)}] = {head, std::string(record.value)};
        }
    }
    void flush() {
        must(fdatasync(fd) == 0);
        synced_bytes = lseek(fd, 0, SEEK_CUR);
    }

    std::string path;
    int fd = -1;
    off_t synced_bytes = 0;
    table rows;
    henge_storage_state saved = {};
};

/* Runs on the key's primary. If std::stoll throws, the operation is not executed. */
static uint32_t increment(henge::update &update) {
    const long long old = std::stoll(std::string(update.value().value_or("0")));
    const std::string next = std::to_string(static_cast<unsigned long long>(old) + 1);
    update.set(next);
    update.reply(next);
    return 0;
}

int main(int argc, char **argv) try {
    const henge::engine engine = henge::engine_of<log_storage>();
    if (argc == 2 && std::string_view(argv[1]) == "--check") {
        henge::check_options options;
        options.update = increment;
        options.duration_s = 10;
        return henge::check_storage(engine, options) + henge::simulate(engine, 1, options) != 0;
    }
    henge::server_options options;
    options.update = increment;
    options.handles_signals = true;
    const henge::server server(engine, options);
    if (server.wait_ready(UINT32_MAX)) {
        const henge::result starts =
            server.client().execute(henge::operation::update("starts", 0, ""));
        std::cout << "starts: " << starts.value.value_or(henge_status_text(starts.status))
                  << std::endl;
    }
    server.wait();
    return 0;
} catch (const std::exception &failure) {
    std::cerr << "replica: " << failure.what() << '\n';
    return 1;
}
