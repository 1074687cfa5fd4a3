/* bench/daemon/daemon.c - what does one daemon cost a machine in a large cluster, and how soon does
 * it answer? It is compared with HashiCorp's `serf agent`, if that is installed.
 *
 * Reading the results. `members` is the size of the cluster in which the row was measured.
 *
 * - first answer: from the start to the first answer on the control socket, over --rounds starts
 * - its CPU until then: how long the start would take on an otherwise idle machine
 * - all members: from the start until an answer shows every member ALIVE
 * - resident: all of the process's pages, including code and libraries. Private pages are those
 *   that no other process maps
 * - wake-ups: how often its threads went to sleep, per second. CPU is a share of one core
 *
 * For henged, the other members are nodes of one runtime in this process. For serf, each is a
 * separate agent, so there are fewer. Everything listens on 127.0.0.0/8. */
#include "bench/daemon/daemon.h"
#include "bench/common/report.h"
#include "base/clock.h"
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum {
    ROUNDS_MAX = 101,
    MEMBERS_MAX = 4096,
    AGENTS_MAX = 200,
    SUBJECTS = 2,
    ROWS_MAX = 8, /* of a subject */
    NAME_BYTES = 48,
    ASK_US = 100,
    LIMIT_S = 60,
    PAUSE_MS = 300, /* between starts, while the last one is still being gossiped */
    SETTLE_S = 8,   /* what a node keeps for the next change of the ring is freed after 5 s */
    REST_S = 20
};

static const char help[] =
    "Usage: henge bench daemon [OPTIONS]\n"
    "Measures the memory, wake-ups, CPU usage and startup time of one henged in a cluster.\n"
    "Also measures a serf agent if `serf` is in PATH.\n\n"
    "  --members N   size of the henge cluster, including henged (default 1000)\n"
    "  --agents N    size of the serf cluster, one process per agent (default 50)\n"
    "  --rounds N    number of times to start each program (default 15)\n"
    "  --all         show every result, not only the main ones\n"
    "  --json        print JSON\n";

/* One daemon while it is measured, and its results. */
struct measured {
    const struct subject *subject;
    size_t members;
    pid_t pid;
    double first_ms[ROUNDS_MAX], first_cpu_ms[ROUNDS_MAX], complete_ms[ROUNDS_MAX];
    double wakes, cpu_s; /* since it was started; then per second */
};

static struct report_row rows[SUBJECTS * ROWS_MAX];
static char row_names[SUBJECTS * ROWS_MAX][NAME_BYTES];
static size_t rows_count;

static void row_add(const struct measured *measured, const char *what, double *samples,
                    size_t count, const char *unit, double goal) {
    struct report_row *row = &rows[rows_count];
    char *name = row_names[rows_count++];
    snprintf(name, NAME_BYTES, "%s: %s", measured->subject->name, what);
    *row = (struct report_row){.name = name,
                               .n = measured->members,
                               .unit = unit,
                               .goal = measured->subject->has_goals ? goal : 0};
    report_set_samples(row, samples, count);
}

static void pause_us(unsigned us) {
    const struct timespec pause = {.tv_sec = us / 1000000, .tv_nsec = (long)(us % 1000000) * 1000};
    (void)nanosleep(&pause, NULL);
}

/* ---- what the kernel counts ---- */

/* The sum of the numbers behind `word` in the lines of a file that begin with it. */
static double number_in(const char *path, const char *word) {
    char line[256];
    double sum = 0;
    FILE *file = fopen(path, "re");
    while (file != NULL && fgets(line, sizeof(line), file) != NULL) {
        if (strncmp(line, word, strlen(word)) == 0) {
            sum += strtod(line + strlen(word), NULL);
        }
    }
    if (file != NULL) {
        fclose(file);
    }
    return sum;
}

/* In megabytes; the kernel counts in KiB. */
static double memory_mb(pid_t pid, const char *word) {
    char path[64];
    snprintf(path, sizeof(path), "/proc/%d/smaps_rollup", (int)pid);
    return number_in(path, word) * 1024 / 1e6;
}

/* How often the threads of the process went to sleep. */
static double wakes_of(pid_t pid) {
    char path[320];
    double sum = 0;
    snprintf(path, sizeof(path), "/proc/%d/task", (int)pid);
    DIR *tasks = opendir(path);
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread reads this stream */
    for (const struct dirent *task; tasks != NULL && (task = readdir(tasks)) != NULL;) {
        snprintf(path, sizeof(path), "/proc/%d/task/%s/status", (int)pid, task->d_name);
        sum += task->d_name[0] == '.' ? 0 : number_in(path, "voluntary_ctxt_switches:");
    }
    if (tasks != NULL) {
        closedir(tasks);
    }
    return sum;
}

static double cpu_s_of(pid_t pid) {
    clockid_t clock;
    struct timespec used = {0, 0};
    if (clock_getcpuclockid(pid, &clock) == 0) {
        (void)clock_gettime(clock, &used);
    }
    return (double)used.tv_sec + (double)used.tv_nsec / 1e9;
}

/* ---- phases ---- */

static double since_ms(uint64_t begin_ns) {
    return (double)(clock_monotonic_ns() - begin_ns) / 1e6;
}

/* Starts the daemon and waits until it answers, and until it sees all members. */
static bool start(struct measured *measured, size_t round) {
    const struct subject *subject = measured->subject;
    const uint64_t begin_ns = clock_monotonic_ns();
    size_t seen = 0;
    measured->pid = subject->start();
    measured->first_ms[round] = 0;
    while (measured->pid > 0 && since_ms(begin_ns) < LIMIT_S * 1000) {
        seen = subject->ask();
        if (seen > 0 && measured->first_ms[round] <= 0) {
            measured->first_ms[round] = since_ms(begin_ns);
            measured->first_cpu_ms[round] = cpu_s_of(measured->pid) * 1000;
        }
        if (seen >= measured->members) {
            measured->complete_ms[round] = since_ms(begin_ns);
            return true;
        }
        pause_us(ASK_US);
    }
    fprintf(stderr, "henge bench daemon: %s sees %zu of %zu members after %d s\n", subject->name,
            seen, measured->members, LIMIT_S);
    return false;
}

/* The last one stays. */
static bool starts_measure(struct measured *measured, size_t rounds) {
    for (size_t round = 0; round < rounds; round++) {
        if (round > 0) {
            program_stop(measured->pid);
            pause_us(PAUSE_MS * 1000);
        }
        if (!start(measured, round)) {
            return false;
        }
    }
    return true;
}

/* All at the same time, so that they are disturbed equally. */
static void rest_measure(struct measured *measured, size_t count) {
    pause_us(SETTLE_S * 1000000);
    const uint64_t begin_ns = clock_monotonic_ns();
    for (size_t i = 0; i < count; i++) {
        measured[i].wakes = wakes_of(measured[i].pid);
        measured[i].cpu_s = cpu_s_of(measured[i].pid);
    }
    pause_us(REST_S * 1000000);
    const double seconds = since_ms(begin_ns) / 1000;
    for (size_t i = 0; i < count; i++) {
        measured[i].wakes = (wakes_of(measured[i].pid) - measured[i].wakes) / seconds;
        measured[i].cpu_s = (cpu_s_of(measured[i].pid) - measured[i].cpu_s) / seconds;
    }
}

static void rows_add(struct measured *measured, size_t rounds) {
    double resident = memory_mb(measured->pid, "Rss:");
    double own =
        memory_mb(measured->pid, "Private_Dirty:") + memory_mb(measured->pid, "Private_Clean:");
    double shared = resident - own;
    double cpu_percent = measured->cpu_s * 100;
    row_add(measured, "first answer", measured->first_ms, rounds, "ms", 20);
    row_add(measured, "its CPU until then", measured->first_cpu_ms, rounds, "ms", 0);
    row_add(measured, "all members", measured->complete_ms, rounds, "ms", 0);
    row_add(measured, "resident", &resident, 1, "MB", 0);
    row_add(measured, "private", &own, 1, "MB", 0);
    row_add(measured, "shared", &shared, 1, "MB", 0);
    row_add(measured, "wake-ups", &measured->wakes, 1, "/s", 5);
    row_add(measured, "CPU at rest", &cpu_percent, 1, "% of a core", 0);
}

static const struct report_headline headlines[] = {
    {"henged: first answer", "henged answers after its start", NULL},
    {"henged: all members", "henged knows all members", NULL},
    {"henged: resident", "henged's resident memory", NULL},
    {"henged: CPU at rest", "henged's idle CPU", NULL},
    {"henged: wake-ups", "henged's idle wake-ups", NULL},
    {"serf agent: first answer", "serf answers after its start", NULL},
    {"serf agent: resident", "serf's resident memory", NULL},
    {"serf agent: CPU at rest", "serf's idle CPU", NULL},
    {0}};

static const struct label labels[] = {
    {"henged: *", "henged: *"},
    {"serf agent: *", "serf agent: *"},
    {"first answer", "time to the first response"},
    {"its CPU until then", "CPU time until then"},
    {"all members", "time until it knows all members"},
    {"resident", "resident memory"},
    {"private", "private memory"},
    {"shared", "shared memory"},
    {"wake-ups", "idle wake-ups"},
    {"CPU at rest", "idle CPU"},
    {0},
};

int main(int argc, char **argv) {
    size_t members = 1000;
    size_t agents = 50;
    size_t rounds = 15;
    bool is_json = false;
    const struct report_number numbers[] = {{"members", &members, MEMBERS_MAX},
                                            {"agents", &agents, AGENTS_MAX},
                                            {"rounds", &rounds, ROUNDS_MAX},
                                            {NULL, NULL, 0}};
    const int code = report_options(argc, argv, "daemon", help, numbers, &is_json);
    if (code >= 0) {
        return code;
    }
    report_set_headlines(headlines);
    report_set_labels(labels);
    struct measured all[SUBJECTS] = {{.subject = &subject_henged, .members = members},
                                     {.subject = &subject_serf, .members = agents}};
    size_t count = 0;
    bool is_done = true;
    while (is_done && count < SUBJECTS && all[count].subject->open(all[count].members)) {
        is_done = starts_measure(&all[count++], rounds);
    }
    if (is_done && count > 0) {
        rest_measure(all, count);
    }
    for (size_t i = 0; i < count; i++) {
        if (is_done) {
            rows_add(&all[i], rounds);
        }
        program_stop(all[i].pid);
        all[i].subject->close();
    }
    if (!is_done || count == 0) {
        return 1;
    }
    report_print("daemon", "members", rows, rows_count, is_json);
    return 0;
}
