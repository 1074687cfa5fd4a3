/* tools/sim/command.h - what the command line of henge-sim asks for. */
#ifndef TOOLS_SIM_COMMAND_H
#define TOOLS_SIM_COMMAND_H

#include "tools/sim/history/cluster/declarers.h"
#include "tools/sim/scenario/scenario.h"

/* And SIM_EXIT_ERROR (sim.h). */
enum { SIM_EXIT_OK = 0, SIM_EXIT_VIOLATION = 1, SIM_EXIT_SIGNAL = 128 /* and its number */ };

enum { COMMAND_PAIRS_MAX = 64, COMMAND_SEEDS_MAX = 1000000 };

struct command {
    uint64_t seed, seeds;
    uint64_t duration_ns; /* 0: the scenario's */
    uint64_t shrink_ms;
    uint32_t nodes; /* 0: the scenario's */
    uint32_t fixed; /* enum scenario_fixed */
    const struct profile *profile;
    const char *scenario, *timeline;
    bool is_swarm, is_settling, is_unchecked, is_json, is_showing;
    bool is_history, has_store, has_logs;
    enum declarers declarers; /* --quorum */
    /* --set and --var, in command. */
    struct command_pair {
        const char *text; /* NAME=VALUE */
        size_t name_bytes;
        bool is_variable;
    } pairs[COMMAND_PAIRS_MAX];
    size_t pairs_count;
};

/* False: scenario->reason says why. */
bool command_scenario(const struct command *command, uint64_t seed, struct scenario *scenario);
/* The command line that repeats one seed, as a shell reads it; for free(). */
char *command_replay(const struct command *command, uint64_t seed);
/* Has the seed and that command printed if an assertion ends the program. */
void command_prepare_last_words(const struct command *command, uint64_t seed);
/* These return an exit code. */
int command_run(const struct command *command);
int command_run_histories(const struct command *command);

#endif
