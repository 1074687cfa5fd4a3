/* ledger.c - see ledger.h. */
#include "replication/lib/replica/rules/ledger.h"
#include "base/assert.h"
#include "replication/lib/mutant.h"
#include <string.h>

void ledger_begin_close(struct ledger *ledger) {
    ASSERT(!ledger->is_closing);
    ledger->is_closing = true;
    ledger->closing_ns = ledger->open_ns;
    ledger->open_ns = TIME_NEVER;
}

void ledger_end_close(struct ledger *ledger, uint64_t serial) {
    /* A tombstone that arrives late supersedes the periods since it was written. */
    while (ledger->count > 0 &&
           ledger->periods[ledger->count - 1].oldest_ns >= ledger->closing_ns) {
        ledger->count--;
    }
    if (ledger->count == LEDGER_PERIODS) { /* the second period absorbs the first */
        ledger->count--;
        memmove(ledger->periods, ledger->periods + 1, ledger->count * sizeof(ledger->periods[0]));
    }
    ledger->periods[ledger->count].oldest_ns = ledger->closing_ns;
    ledger->periods[ledger->count++].serial = serial;
    ledger->is_closing = false;
    ledger->closed++;
}

void ledger_abort_close(struct ledger *ledger) {
    ledger_note_tombstone(ledger, ledger->closing_ns);
    ledger->is_closing = false;
}

uint64_t ledger_awaited(const struct ledger *ledger, uint64_t written_ns) {
    if (ledger->open_ns <= written_ns) {
        return ledger->closed + ledger->is_closing + 1;
    }
    return ledger->closed + (ledger->is_closing && ledger->closing_ns <= written_ns);
}

uint64_t ledger_serial(const struct ledger *ledger, uint64_t written_ns) {
    ASSERT(ledger->count > 0);
    uint32_t i = ledger->count - 1;
    while (i > 0 && ledger->periods[i].oldest_ns > written_ns && !MUTANT(RECEIPT_TOO_NEW)) {
        i--;
    }
    return ledger->periods[i - (i > 0 && MUTANT(RECEIPT_TOO_OLD))].serial;
}
