/* base/sanitizer.h - annotates memory ordering that ThreadSanitizer cannot see.
 *
 * TSan does not understand ck's inline assembly, and ignores standalone fences. queue.c therefore
 * hides ck's accesses from TSan (SANITIZER_BLIND, SANITIZER_QUIET_*), and declares the ordering
 * that queue.h guarantees with SANITIZER_RELEASE and SANITIZER_ACQUIRE on the same address. TSan
 * can then check all code around the queue. Without TSan these macros do nothing, except for
 * SANITIZER_FENCE, which is a full fence in every build. */
#ifndef BASE_SANITIZER_H
#define BASE_SANITIZER_H

#if defined(__SANITIZE_THREAD__)
#define SANITIZER_THREAD 1
#elif defined(__has_feature)
#if __has_feature(thread_sanitizer)
#define SANITIZER_THREAD 1
#endif
#endif

#if defined(__SANITIZE_ADDRESS__)
#define SANITIZER_ADDRESS 1
#elif defined(__has_feature)
#define SANITIZER_ADDRESS __has_feature(address_sanitizer)
#else
#define SANITIZER_ADDRESS 0
#endif

#if defined(SANITIZER_THREAD)
#include <sanitizer/tsan_interface.h>
void AnnotateIgnoreReadsBegin(const char *file, int line);
void AnnotateIgnoreReadsEnd(const char *file, int line);
void AnnotateIgnoreWritesBegin(const char *file, int line);
void AnnotateIgnoreWritesEnd(const char *file, int line);
#define SANITIZER_BLIND __attribute__((noinline, no_sanitize("thread")))
#define SANITIZER_RELEASE(address) __tsan_release((void *)(uintptr_t)(address))
#define SANITIZER_ACQUIRE(address) __tsan_acquire((void *)(uintptr_t)(address))
/* A full fence. gcc rejects atomic_thread_fence under TSan, but accepts the older builtin. */
#define SANITIZER_FENCE() __sync_synchronize()
/* SANITIZER_BLIND does not cover library calls that TSan intercepts, such as memcpy; these do. */
#define SANITIZER_QUIET_BEGIN()                                                                    \
    (AnnotateIgnoreReadsBegin(__FILE__, __LINE__), AnnotateIgnoreWritesBegin(__FILE__, __LINE__))
#define SANITIZER_QUIET_END()                                                                      \
    (AnnotateIgnoreWritesEnd(__FILE__, __LINE__), AnnotateIgnoreReadsEnd(__FILE__, __LINE__))
#else
#define SANITIZER_BLIND
#define SANITIZER_RELEASE(address) ((void)(address))
#define SANITIZER_ACQUIRE(address) ((void)(address))
#define SANITIZER_FENCE() atomic_thread_fence(memory_order_seq_cst)
#define SANITIZER_QUIET_BEGIN() ((void)0)
#define SANITIZER_QUIET_END() ((void)0)
#endif

#endif
