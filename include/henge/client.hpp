/* henge/client.hpp - C++17 wrappers for submitting operations and scans from any thread.
 *
 *     const henge::client client = server.client();
 *     std::future<henge::result> put = client.submit(henge::operation::put("cart:9", "apples"));
 *     henge::result got = client.execute(henge::operation::get("cart:9"));
 *
 * Every operation completes exactly once. Failures are results, and not exceptions, because the
 * caller has to tell "not executed" from "in doubt". henge/replica.h has the guarantees. */
#ifndef HENGE_CLIENT_HPP
#define HENGE_CLIENT_HPP

#include <henge/scan.h>
#include <henge/storage.hpp>

#include <future>

namespace henge {

/* As in struct henge_operation and struct henge_terms. The bytes are copied when it is submitted. */
struct operation {
    henge_operation_kind kind = HENGE_OP_GET;
    std::string_view key = {}, value = {};
    uint32_t command = 0;
    uint32_t timeout_ms = 0, delay_ms_max = 0;
    std::optional<version> if_version = {};
    uint64_t ttl_ms = 0, expires_ms = 0;
    bool wants_info = false;

    static operation get(std::string_view name) { return {HENGE_OP_GET, name}; }
    static operation exists(std::string_view name) { return {HENGE_OP_EXISTS, name}; }
    static operation put(std::string_view name, std::string_view bytes) {
        return {HENGE_OP_PUT, name, bytes};
    }
    static operation remove(std::string_view name) { return {HENGE_OP_DELETE, name}; }
    static operation update(std::string_view name, uint32_t number, std::string_view argument) {
        return {HENGE_OP_UPDATE, name, argument, number};
    }
};

/* As in struct henge_result. It is true if the operation is done. */
struct result {
    henge_outcome outcome = HENGE_NOT_EXECUTED;
    henge_status status = HENGE_OK;
    bool existed = false;
    uint32_t code = 0;
    std::optional<std::string> value = {};
    henge_key_info info = {}; /* with wants_info, if_version or an expiry time */

    explicit operator bool() const { return outcome == HENGE_DONE; }
};

/* As in struct henge_scan. By default, it covers all keys. */
struct scan {
    henge_scan_kind kind = HENGE_SCAN_ALL;
    uint64_t hash = 0, until_hash = 0;
    std::string from = {}, until = {};
    bool is_reverse = false, wants_values = false, keeps_groups_whole = false, is_local = false;
    uint32_t keys_max = 0, timeout_ms = 0;
};

struct entry {
    uint64_t hash;
    std::string key, value;
    henge::version version;
    uint64_t expires_ms;
};

/* As in struct henge_page. It is true unless it has failed. */
struct page {
    henge_status status = HENGE_OK;
    std::vector<entry> entries = {};
    std::optional<scan> next = {}; /* empty at the end */

    explicit operator bool() const { return status == HENGE_OK; }
};

namespace detail {

inline henge_operation operation_of(const operation &given) {
    henge_operation raw = {};
    raw.size_bytes = sizeof(raw);
    raw.kind = given.kind;
    raw.command = given.command;
    raw.key = bytes(given.key);
    raw.key_bytes = given.key.size();
    raw.value = bytes(given.value);
    raw.value_bytes = given.value.size();
    raw.timeout_ms = given.timeout_ms;
    raw.delay_ms_max = given.delay_ms_max;
    return raw;
}

/* Terms make a request longer, so they are sent only if needed. */
inline std::optional<henge_terms> terms_of(const operation &given, henge_key_info *info_out) {
    if (!given.if_version && given.ttl_ms == 0 && given.expires_ms == 0 && !given.wants_info) {
        return std::nullopt;
    }
    return henge_terms{sizeof(henge_terms),
                       given.if_version.has_value(),
                       given.if_version.value_or(version{}),
                       given.ttl_ms,
                       given.expires_ms,
                       info_out,
                       false};
}

/* Running out of memory here is reported as by henge_replica_execute. */
inline result result_of(const henge_result &raw, henge_operation_kind kind,
                        const henge_key_info &info) noexcept {
    try {
        result copy = {raw.outcome, raw.status, raw.existed, raw.code, {}, info};
        if (raw.value != nullptr) {
            copy.value.emplace(view(raw.value, raw.value_bytes));
        }
        return copy;
    } catch (const std::bad_alloc &) {
        return {kind == HENGE_OP_GET ? HENGE_NOT_EXECUTED : HENGE_IN_DOUBT, HENGE_NO_MEMORY};
    }
}

/* Leaves `next` at the requested bounds if the page has failed. */
inline page page_of(const henge_page &raw, scan next) noexcept {
    try {
        page copy = {raw.status};
        for (const henge_entry *each = raw.entries; each != raw.entries + raw.count; each++) {
            copy.entries.push_back({each->hash, std::string(view(each->key, each->key_bytes)),
                                    std::string(view(each->value, each->value_bytes)),
                                    each->version, each->expires_ms});
        }
        if (raw.next != nullptr) {
            copy.next = next;
            copy.next->hash = raw.next->hash;
            copy.next->until_hash = raw.next->until_hash;
            copy.next->from = view(raw.next->from, raw.next->from_bytes);
            copy.next->until = view(raw.next->until, raw.next->until_bytes);
        }
        return copy;
    } catch (const std::bad_alloc &) {
        return {HENGE_FULL, {}, std::move(next)};
    }
}

/* `start` submits a request with the callback that it is given. */
template <class Value, class Start, class Rejection>
std::future<Value> future_of(const Start &start, const Rejection &rejection) {
    const auto promise = std::make_shared<std::promise<Value>>();
    std::future<Value> future = promise->get_future();
    const henge_status status =
        start([promise](Value value) { promise->set_value(std::move(value)); });
    if (status != HENGE_OK) {
        promise->set_value(rejection(status));
    }
    return future;
}

} // namespace detail

/* A copyable handle of a replica, which must outlive it. Any thread may use it.
 *
 * A callback runs on a shard's thread, and only if `submit` has returned HENGE_OK. It may submit
 * further requests, but must not throw, block or wait for a future. */
class client {
  public:
    explicit client(henge_replica *of) noexcept : replica(of) {}

    /* Calls done(henge::result), or fails as henge_replica_submit does. */
    template <class Callback>
    [[nodiscard]] henge_status submit(const operation &given, Callback done) const {
        struct pending {
            Callback done;
            henge_operation_kind kind;
            henge_key_info info;
        };
        henge_operation raw = detail::operation_of(given);
        auto *context = new pending{std::move(done), given.kind, {}};
        const std::optional<henge_terms> terms = detail::terms_of(given, &context->info);
        raw.context = context;
        raw.done = [](void *self, const henge_result *ended) noexcept {
            const std::unique_ptr<pending> owned(static_cast<pending *>(self));
            owned->done(detail::result_of(*ended, owned->kind, owned->info));
        };
        const henge_status status = terms ? henge_replica_submit_with(replica, &raw, &*terms)
                                          : henge_replica_submit(replica, &raw);
        if (status != HENGE_OK) {
            delete context;
        }
        return status;
    }
    /* In the result, backpressure and overload are both HENGE_BUSY. */
    std::future<result> submit(const operation &given) const {
        return detail::future_of<result>(
            [&](auto done) { return submit(given, std::move(done)); },
            [](henge_status status) {
                return result{HENGE_NOT_EXECUTED, status == HENGE_FULL ? HENGE_BUSY : status};
            });
    }
    /* Waits for the result, as henge_replica_execute does. */
    result execute(const operation &given) const {
        henge_key_info info = {};
        const henge_operation raw = detail::operation_of(given);
        const std::optional<henge_terms> terms = detail::terms_of(given, &info);
        henge_result ended = henge_replica_execute(replica, &raw, terms ? &*terms : nullptr);
        result copy = detail::result_of(ended, given.kind, info);
        henge_result_release(&ended);
        return copy;
    }

    /* Requests one page, and calls done(henge::page), or fails as henge_replica_scan does. */
    template <class Callback>
    [[nodiscard]] henge_status submit(const scan &given, Callback done) const {
        struct pending {
            Callback done;
            scan requested;
        };
        const henge_scan raw = {
            sizeof(raw),
            given.kind,
            given.hash,
            given.until_hash,
            given.from.data(),
            given.from.size(),
            given.until.data(),
            given.until.size(),
            given.is_reverse,
            given.wants_values,
            given.keeps_groups_whole,
            given.is_local,
            given.keys_max,
            given.timeout_ms,
            [](void *self, const henge_page *listed) noexcept {
                const std::unique_ptr<pending> owned(static_cast<pending *>(self));
                owned->done(detail::page_of(*listed, std::move(owned->requested)));
            },
            new pending{std::move(done), given}};
        const henge_status status = henge_replica_scan(replica, &raw);
        if (status != HENGE_OK) {
            delete static_cast<pending *>(raw.context);
        }
        return status;
    }
    std::future<page> submit(const scan &given) const {
        return detail::future_of<page>([&](auto done) { return submit(given, std::move(done)); },
                                       [&](henge_status status) {
                                           return page{status, {}, given};
                                       });
    }

    henge_replica_stats_t stats() const noexcept {
        henge_replica_stats_t totals = {};
        totals.size_bytes = sizeof(totals);
        henge_replica_stats(replica, &totals);
        return totals;
    }
    henge_replica *get() const noexcept { return replica; }

  private:
    henge_replica *replica;
};

} // namespace henge
#endif
