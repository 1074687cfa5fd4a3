/* A process that was restored from a checkpoint, without its registration for membarrier. */
#include "base/epoch.h"
#include <criterion/criterion.h>
#include <stdarg.h>
#include <sys/syscall.h>

long real_syscall(long number, ...) __asm__("__real_syscall");
long forgetful_syscall(long number, ...) __asm__("__wrap_syscall");

static unsigned calls, released;

/* The first call is the registration, which seems to succeed but never reaches the kernel. */
long forgetful_syscall(long number, ...) {
    va_list arguments;
    va_start(arguments, number);
    const int command = va_arg(arguments, int);
    va_end(arguments);
    cr_assert_eq(number, SYS_membarrier);
    return calls++ == 0 ? 0 : real_syscall(number, command, 0, 0);
}

static void count_release(struct epoch_entry *entry) {
    (void)entry;
    released++;
}

Test(epoch_restored, registers_again_and_still_waits_for_readers) {
    struct memory memory;
    struct epoch_entry entry;
    if (real_syscall(SYS_membarrier, 0, 0, 0) <= 0) {
        cr_skip_test("needs membarrier");
    }
    memory_init(&memory, NULL);
    struct epoch_domain *domain = epoch_domain_create(&memory, 1);
    struct epoch_reader *reader = epoch_reader_create(domain);
    cr_assert_eq(calls, 1);
    epoch_begin(reader);
    epoch_retire(domain, &entry, count_release);
    cr_assert(epoch_poll(domain) == 1 && released == 0);
    epoch_end(reader);
    cr_assert(epoch_poll(domain) == 0 && released == 1);
    epoch_reader_destroy(reader);
    epoch_domain_destroy(domain);
}
