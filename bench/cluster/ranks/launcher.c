/* bench/cluster/ranks/launcher.c - see launcher.h. */
#include "bench/cluster/ranks/launcher.h"
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

static const char *const counts[] = {"PMI_SIZE", "OMPI_COMM_WORLD_SIZE", "SLURM_STEP_NUM_TASKS"};
enum { COUNTS = sizeof(counts) / sizeof(counts[0]) };

/* NOLINTBEGIN(concurrency-mt-unsafe): no other thread uses the environment */

bool launcher_is_slurm(void) {
    /* MPICH's mpirun sets MPI_LOCALNRANKS. */
    return getenv("SLURM_STEP_NUM_TASKS") != NULL && getenv("MPI_LOCALNRANKS") == NULL &&
           getenv("OMPI_COMM_WORLD_SIZE") == NULL;
}

/* In the shell of `srun --pty`, MPI would wait for tasks that never run this command. */
static bool is_interactive_step(void) {
    return launcher_is_slurm() && getenv("SLURM_PTY_PORT") != NULL &&
           (isatty(STDIN_FILENO) || isatty(STDERR_FILENO));
}

unsigned long launcher_count(void) {
    if (is_interactive_step()) {
        return 0;
    }
    for (size_t i = 0; i < COUNTS; i++) {
        const char *text = getenv(counts[i]);
        if (text != NULL) {
            return strtoul(text, NULL, 10);
        }
    }
    return 0;
}

void launcher_restart_alone(char **arguments) {
    char program[PATH_MAX];
    for (size_t i = 0; i < COUNTS; i++) {
        unsetenv(counts[i]);
    }
    if (realpath("/proc/self/exe", program) != NULL) {
        execv(program, arguments);
    }
}

/* NOLINTEND(concurrency-mt-unsafe) */
