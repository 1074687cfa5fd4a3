/* services/messenger/yielding.h - keeps a busy messenger from delaying probes on its CPU.
 *
 * A thread that keeps running must prompt the kernel to reschedule (core/threads/priority.h). That
 * takes a system call, so a messenger does it only while one of the runtime's threads may be
 * waiting for a CPU. Only the messenger's thread calls these functions. */
#ifndef SERVICES_MESSENGER_YIELDING_H
#define SERVICES_MESSENGER_YIELDING_H

#include <stdint.h>

struct henge_messenger;

/* Yields if a henge thread is waiting for the CPU. */
void yield_if_needed(struct henge_messenger *messenger, uint64_t now_ns);
/* The same, and then runs the messenger's own transport. */
void yield_and_wait(struct henge_messenger *messenger, uint64_t now_ns, uint64_t timeout_ns);
/* Call it for each record queued, sent or received: megabytes may pass between two polls. */
void yield_after_record(struct henge_messenger *messenger, uint32_t bytes);

#endif
