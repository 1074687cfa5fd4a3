/* tests/stress/stress_mailbox.c - several threads pass letters to each other through mailboxes.
 *
 * Each letter has plain fields that every thread on its way reads and writes, so ThreadSanitizer
 * reports an access that the mailbox does not order. None may be lost, repeated or overtaken. */
#include "base/mailbox.h"
#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { THREADS = 4, LETTERS = 256, HOPS = 2000 };

static struct letter {
    struct mail mail;
    uint32_t hops, sender;
    uint64_t number; /* among those from its sender to this receiver */
} letters[LETTERS];

static struct office {
    struct mailbox mailbox;
    uint64_t sent[THREADS], received[THREADS];
} offices[THREADS];

static _Atomic uint32_t letters_retired;

static void require(bool holds, const char *what) {
    if (!holds) {
        fprintf(stderr, "FAILED: %s\n", what);
        abort();
    }
}

static void send_on(struct office *office, struct letter *letter) {
    const size_t receiver = ((size_t)(letter - letters) + letter->hops / 3) % THREADS;
    letter->sender = (uint32_t)(office - offices);
    letter->number = office->sent[receiver]++;
    mailbox_post(&offices[receiver].mailbox, &letter->mail);
}

static void *work(void *context) {
    struct office *office = context;
    for (size_t i = (size_t)(office - offices); i < LETTERS; i += THREADS) {
        send_on(office, &letters[i]);
    }
    while (atomic_load_explicit(&letters_retired, memory_order_relaxed) < LETTERS) {
        for (struct mail *mail = mailbox_take_all(&office->mailbox); mail != NULL;) {
            struct letter *letter = (struct letter *)mail;
            mail = mail_next(mail);
            require(letter->number == office->received[letter->sender]++, "letters stay in order");
            if (++letter->hops < HOPS) {
                send_on(office, letter);
            } else {
                atomic_fetch_add_explicit(&letters_retired, 1, memory_order_relaxed);
            }
        }
        if (mailbox_is_empty(&office->mailbox)) {
            nanosleep(&(struct timespec){.tv_nsec = 1000}, NULL);
        }
    }
    return NULL;
}

int main(void) {
    pthread_t threads[THREADS];
    uint64_t received = 0;
    for (size_t i = 0; i < THREADS; i++) {
        require(pthread_create(&threads[i], NULL, work, &offices[i]) == 0, "a thread");
    }
    for (size_t i = 0; i < THREADS; i++) {
        pthread_join(threads[i], NULL);
        for (size_t j = 0; j < THREADS; j++) {
            received += offices[i].received[j];
        }
    }
    require(received == (uint64_t)LETTERS * HOPS, "each letter arrives once");
    printf("%llu letters\n", (unsigned long long)received);
    return 0;
}
