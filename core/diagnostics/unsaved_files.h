/* core/diagnostics/unsaved_files.h - the files in a node's data_dir whose last save has failed,
 * which raise data_dir_unwritable.
 *
 * Code that retries a save reports the result of each attempt, and reports success when it no
 * longer needs the file. Any thread. */
#ifndef CORE_DIAGNOSTICS_UNSAVED_FILES_H
#define CORE_DIAGNOSTICS_UNSAVED_FILES_H

#include <stdatomic.h>

/* All accesses are relaxed, because the error is only a hint for the operator. */
struct unsaved_files {
    atomic_int count;
    atomic_int last_error;
};

/* `error` is an error number, or 0 for success. `is_failing` belongs to the file's writer, starts
 * out false, and is changed only here. */
static inline void unsaved_files_note(struct unsaved_files *files, bool *is_failing, int error) {
    if (error != 0) {
        atomic_store_explicit(&files->last_error, error, memory_order_relaxed);
    }
    if (*is_failing != (error != 0)) {
        *is_failing = error != 0;
        atomic_fetch_add_explicit(&files->count, *is_failing ? 1 : -1, memory_order_relaxed);
    }
}

/* Returns the latest error, or 0 if all files are saved. */
static inline int unsaved_files_error(const struct unsaved_files *files) {
    return atomic_load_explicit(&files->count, memory_order_relaxed) > 0
               ? atomic_load_explicit(&files->last_error, memory_order_relaxed)
               : 0;
}

#endif
