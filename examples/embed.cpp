/* embed.cpp - embeds a henge node and looks up the owners of keys, using the C++ wrappers.
 * Build: c++ -std=c++17 embed.cpp $(pkg-config --cflags --libs henge) */
#include <henge/henge.hpp>

#include <cstdio>

int main() {
    try {
        henge::config config(HENGE_PRESET_LOCAL);
        config.set("name", "alone").set("bind", "127.0.0.1:0").set("insecure", "yes");
        henge::node node(config, 0);
        henge::reader reader(node, "main");
        henge::section now(reader);
        const char *const keys[] = {"cart:9", "user:17"};
        henge_endpoint owners[std::size(keys)];
        henge::require(now.locate_many(keys, 3, owners), "locate_many");
        for (std::size_t i = 0; i < std::size(keys); i++) {
            if (owners[i].slot == HENGE_NO_SLOT) {
                return 1; /* none of its three owners is up */
            }
            std::printf("%s belongs to %s\n", keys[i], henge_ring_name(now.ring(), owners[i].slot));
        }
    } catch (const henge::error &error) {
        std::fprintf(stderr, "%s\n", error.what());
        return 1;
    }
}
