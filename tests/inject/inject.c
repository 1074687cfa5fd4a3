/* inject [--sample] [TRANSPORT [CALL [NUMBER [ERROR]]]]: see inject.h.
 *
 * A first life counts the calls. Then each of them fails with each of its errors, in a life of its
 * own. --sample takes some calls of each kind, with one error each. */
#include "tests/inject/inject.h"
#include <ftw.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum { JOBS = 32, LIFE_S = 90, SAMPLE_PER_CALL = 3 };

static struct job {
    pid_t pid; /* 0: none runs */
    char directory[48];
    char name[96];
} jobs[JOBS];

static struct sums { unsigned unreached, absorbed, reported, stuck, leaks, crashes, hangs; } sums;

static bool is_sample;
static char **wanted; /* the words of the command, up to a NULL */

static int remove_one(const char *path, const struct stat *status, int kind, struct FTW *walk) {
    (void)status;
    (void)kind;
    (void)walk;
    return remove(path);
}

static void count(const struct job *job, int status) {
    enum { LEAK_SANITIZER = 23 };
    const int code = WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status);
    if (code == CANNOT_HERE) {
        exit(CANNOT_HERE);
    }
    if (code >= UNREACHED && code <= REPORTED) {
        ++*(code == UNREACHED  ? &sums.unreached
            : code == ABSORBED ? &sums.absorbed
                               : &sums.reported);
    } else if (code == STUCK) {
        sums.stuck++;
        printf("inject %s: fails for ever\n", job->name);
    } else if (code == LEAKED || code == LEAK_SANITIZER) {
        sums.leaks++;
        printf("inject %s: leaks\n", job->name);
    } else {
        ++*(code == -SIGALRM ? &sums.hangs : &sums.crashes);
        printf("inject %s: %s\n", job->name, code == -SIGALRM ? "hangs" : "crashes");
    }
}

/* Waits for a life to end. NULL: none was running. */
static struct job *job_end(void) {
    int status;
    const pid_t pid = wait(&status);
    for (struct job *job = jobs; job < jobs + JOBS; job++) {
        if (job->pid == pid) {
            (void)nftw(job->directory, remove_one, 4, FTW_DEPTH | FTW_PHYS);
            count(job, status);
            job->pid = 0;
            return job;
        }
    }
    return NULL;
}

static void job_begin(const char *transport, const struct fault *fault,
                      uint32_t counts[CALLS_MAX]) {
    struct job *job = jobs;
    while (job < jobs + JOBS && job->pid != 0) {
        job++;
    }
    job = job < jobs + JOBS ? job : job_end();
    if (fault->call == EVERY_CALL) {
        snprintf(job->name, sizeof(job->name), "%s, without a fault", transport);
    } else {
        snprintf(job->name, sizeof(job->name), "%s %s %u %s", transport,
                 system_call_find(fault->call)->name, fault->nth, strerrorname_np(fault->error));
    }
    /* In memory: thousands of lives would wait for the disk. */
    snprintf(job->directory, sizeof(job->directory), "%s/henge-inject.XXXXXX",
             access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
    if (mkdtemp(job->directory) == NULL || fflush(stdout) != 0 || (job->pid = fork()) < 0) {
        perror("inject");
        exit(EXIT_FAILURE);
    }
    if (job->pid == 0) {
        alarm(LIFE_S);
        exit(chdir(job->directory) == 0 ? (int)life(transport, fault, counts) : EXIT_FAILURE);
    }
}

static bool is_wanted(size_t place, const char *word) {
    size_t given = 0;
    while (wanted[given] != NULL) {
        given++;
    }
    return place >= given || strcmp(wanted[place], word) == 0;
}

static void fail_each(const char *transport, const struct system_call *call, uint32_t calls) {
    static uint32_t counts[CALLS_MAX]; /* each life has a copy */
    const uint32_t stride = is_sample ? (calls + SAMPLE_PER_CALL - 1) / SAMPLE_PER_CALL : 1;
    uint32_t errors = 0;
    while (errors < ERRORS_MAX && call->errors[errors] != 0) {
        errors++;
    }
    for (uint32_t nth = 1; nth <= calls; nth += stride) {
        char number[16];
        snprintf(number, sizeof(number), "%u", nth);
        for (uint32_t i = 0; i < errors; i++) {
            const struct fault fault = {.call = call->number, .nth = nth, .error = call->errors[i]};
            if ((!is_sample || i == nth / stride % errors) && is_wanted(1, call->name) &&
                is_wanted(2, number) && is_wanted(3, strerrorname_np(fault.error))) {
                job_begin(transport, &fault, counts);
            }
        }
    }
}

/* False: a life went wrong, or there was none. */
static bool try_transport(const char *transport) {
    const struct fault none = {.call = EVERY_CALL};
    uint32_t *counts = mmap(NULL, CALLS_MAX * sizeof(*counts), PROT_READ | PROT_WRITE,
                            MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    unsigned kinds = 0, calls = 0;
    sums = (struct sums){0};
    if (counts != MAP_FAILED) {
        job_begin(transport, &none, counts);
    }
    if (job_end() == NULL || sums.absorbed + sums.reported == 0) {
        return false;
    }
    sums = (struct sums){0};
    for (int number = 0; number < CALLS_MAX; number++) {
        const struct system_call *call = system_call_find(number);
        if (counts[number] > 0 && call == NULL) {
            printf("inject %s: system_errors.c lacks call %d: not tried\n", transport, number);
        } else if (counts[number] > 0 && call->errors[0] != 0) {
            kinds++;
            calls += counts[number];
            fail_each(transport, call, counts[number]);
        }
    }
    while (job_end() != NULL) {
    }
    const unsigned wrong = sums.stuck + sums.leaks + sums.crashes + sums.hangs;
    printf("inject %s: %u calls of %u kinds; %u points failed: %u absorbed, %u reported, %u stuck, "
           "%u leaks, %u crashes, %u hangs; %u not reached\n",
           transport, calls, kinds, sums.absorbed + sums.reported + wrong, sums.absorbed,
           sums.reported, sums.stuck, sums.leaks, sums.crashes, sums.hangs, sums.unreached);
    munmap(counts, CALLS_MAX * sizeof(*counts));
    return wrong == 0 && sums.absorbed + sums.reported > 0;
}

int main(int argc, char **argv) {
    static const char *const transports[] = {"auto", "epoll", "tcp"};
    int tried = 0, passed = 0;
    is_sample = argc > 1 && strcmp(argv[1], "--sample") == 0;
    wanted = argv + 1 + is_sample;
    for (size_t i = 0; i < sizeof(transports) / sizeof(transports[0]); i++) {
        if (is_wanted(0, transports[i])) {
            tried++;
            passed += try_transport(transports[i]);
        }
    }
    if (tried == 0) {
        fputs("usage: inject [--sample] [auto|epoll|tcp [CALL [NUMBER [ERROR]]]]\n", stderr);
        return 2;
    }
    return passed == tried ? EXIT_SUCCESS : EXIT_FAILURE;
}
