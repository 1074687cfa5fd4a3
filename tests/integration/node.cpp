/* node.cpp - a henge::node owns its keys, and has a majority until it leaves. bindings.sh runs it. */
#include <henge/henge.hpp>

#include <algorithm>
#include <chrono>
#include <iostream>
#include <string>
#include <thread>

static bool await_majority(const henge::node &node, bool expected) {
    for (int i = 0; i < 6000 && node.has_majority() != expected; i++) {
        std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    return node.has_majority() == expected;
}

static bool is_the_only_owner(const henge::node &node) {
    henge::reader reader(node, "main");
    const henge::section now(reader);
    const char *const keys[] = {"cart:9", "user:17"};
    henge_owners found[3];
    henge::require(now.locate_all_many(keys, 3, found), "locate_all_many");
    henge::require(now.locate_all("cart:9", 3, found[2]), "locate_all");
    /* value() throws if there is no owner. NOLINTNEXTLINE(bugprone-unchecked-optional-access) */
    const uint64_t id = now.locate("cart:9", 3).value().id;
    return std::all_of(std::begin(found), std::end(found), [id](const henge_owners &owners) {
        return owners.owners_count == 1 && owners.owners[0].endpoint.id == id;
    });
}

/* Like a view that transforms numbers into strings: each key is a temporary. */
struct computed_keys {
    static constexpr std::size_t count = 40;
    static std::size_t size() {
        return count;
    }
    std::string operator[](std::size_t i) const {
        return "a key that is too long to be stored inside its string: " + std::to_string(i);
    }
};

static bool routes_computed_keys(const henge::node &node) {
    henge::reader reader(node, "main");
    const henge::section now(reader);
    const computed_keys keys;
    henge_route routes[computed_keys::count];
    henge::require(now.route_many(keys, 3, routes), "route_many");
    for (std::size_t i = 0; i < computed_keys::count; i++) {
        const std::string key = keys[i];
        if (routes[i].hash != henge_ring_hash(key.data(), key.size())) {
            return false;
        }
    }
    return true;
}

static bool refuses_keys_of_another_hash(const henge::node &node) {
    henge_ring_member member = {};
    member.size_bytes = sizeof(member);
    member.name = "alone";
    const uint16_t table[] = {0};
    henge_ring_spec spec = {};
    spec.size_bytes = sizeof(spec);
    spec.members = &member;
    spec.members_count = spec.partitions = spec.replicas = 1;
    spec.table = table;
    spec.has_own_hash = true;
    henge::require(henge_node_install_ring_spec(node.get(), 1, &spec, nullptr, 0), "install");
    henge::reader reader(node, "main");
    const henge::section now(reader);
    const char *const keys[] = {"cart:9"};
    henge_owners owners;
    henge_route route;
    return now.has_own_hash() && !now.owner("cart:9") && !now.locate("cart:9", 1) &&
           now.owners("cart:9", 1).owners_count == 0 &&
           now.locate_all("cart:9", 1, owners) == HENGE_UNSUPPORTED &&
           now.locate_all_many(keys, 1, &owners) == HENGE_UNSUPPORTED &&
           now.route_many(keys, 1, &route) == HENGE_UNSUPPORTED;
}

int main() try {
    henge::config config;
    config.set("name", "alone").set("bind", "127.0.0.1:0").set("insecure", "yes");
    const henge::node node(config, 0);
    if (!await_majority(node, true) || node.absences() != 0) {
        throw std::runtime_error("the only member has no majority, or has been absent");
    }
    if (!is_the_only_owner(node)) {
        throw std::runtime_error("locate_all does not find the only member");
    }
    if (!routes_computed_keys(node)) {
        throw std::runtime_error("route_many hashes computed keys wrongly");
    }
    if (!refuses_keys_of_another_hash(node)) {
        throw std::runtime_error("a key is looked up although the application hashes them");
    }
    if (node.prepare_restart(0) || !node.prepare_restart(60000)) {
        throw std::runtime_error("prepare_restart does not report whether it has waited");
    }
    henge::require(henge_node_leave(node.get(), 60000), "cannot leave");
    if (!await_majority(node, false)) {
        throw std::runtime_error("the node still has a majority after it has left");
    }
    std::cout << "OK\n";
    return 0;
} catch (const std::exception &failure) {
    std::cerr << failure.what() << '\n';
    return 1;
}
