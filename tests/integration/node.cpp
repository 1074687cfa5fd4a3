/* node.cpp - a henge::node has a majority until it leaves. bindings.sh runs this. */
#include <henge/henge.hpp>

#include <chrono>
#include <iostream>
#include <thread>

static bool await_majority(const henge::node &node, bool expected) {
    for (int i = 0; i < 6000 && node.has_majority() != expected; i++) {
        std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    return node.has_majority() == expected;
}

int main() try {
    henge::config config;
    config.set("name", "alone").set("bind", "127.0.0.1:0").set("insecure", "yes");
    const henge::node node(config, 0);
    if (!await_majority(node, true) || node.absences() != 0) {
        throw std::runtime_error("the only member has no majority, or has been absent");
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
