/* henge/update.hpp - C++17 wrappers for record versions and the update function, which runs on a
 * shard's thread. henge/storage.hpp includes it. No exception escapes into the C library. */
#ifndef HENGE_UPDATE_HPP
#define HENGE_UPDATE_HPP

#include <henge/henge.hpp>
#include <henge/replica.h>

namespace henge {

using version = henge_record_version;

inline bool is_newer(version one, version other) {
    return henge_record_version_is_newer(one, other);
}

namespace detail {
inline std::string_view view(const void *bytes, size_t count) {
    return {static_cast<const char *>(bytes), count};
}
inline const char *bytes(std::string_view text) {
    return text.data() != nullptr ? text.data() : "";
}
} // namespace detail

/* The input and the effects of an update function, as in struct henge_update. */
class update {
  public:
    explicit update(henge_update *raw) noexcept : self(raw) {
    }

    uint32_t command() const {
        return self->command;
    }
    std::string_view key() const {
        return detail::view(self->key, self->key_bytes);
    }
    std::string_view argument() const {
        return detail::view(self->argument, self->argument_bytes);
    }
    std::optional<std::string_view> value() const {
        return self->value != nullptr ? std::optional(detail::view(self->value, self->value_bytes))
                                      : std::nullopt;
    }
    henge_key_info info() const {
        return henge_update_info(self);
    }
    bool has_passed(uint64_t expires_ms) const {
        return henge_update_has_passed(self, expires_ms);
    }
    version next_version() {
        return henge_update_next_version(self);
    }

    void set(std::string_view to) {
        henge_update_set(self, detail::bytes(to), to.size());
    }
    void remove() {
        henge_update_delete(self);
    }
    void expire(uint64_t expires_ms) {
        henge_update_expire(self, expires_ms);
    }
    void reply(std::string_view text) {
        henge_update_reply(self, detail::bytes(text), text.size());
    }
    void postpone() {
        henge_update_postpone(self);
    }

  private:
    henge_update *self;
};

/* Returns the result's code. If it throws, the operation is not executed, and fails with
 * HENGE_INVALID. */
using update_function = std::function<uint32_t(update &)>;

namespace detail {

inline uint32_t run_update(const update_function &function, henge_update *raw) noexcept {
    try {
        update input(raw);
        return function(input);
    } catch (...) {
        henge_update_reject(raw);
        return 0;
    }
}

} // namespace detail
} // namespace henge
#endif
