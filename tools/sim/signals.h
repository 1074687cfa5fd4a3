/* tools/sim/signals.h - signals that come to henge-sim: some ask it to end, some end it. */
#ifndef TOOLS_SIM_SIGNALS_H
#define TOOLS_SIM_SIGNALS_H

/* Records SIGINT and SIGTERM for the running code to poll. A second signal, more than a second
 * later, terminates the process. A signal that was ignored at the start, as after a shell's `&`,
 * stays ignored. */
void signals_note(void);
/* The number of the first one, 0: none. */
int signals_noted(void);

/* Said on stderr when an assertion or a bad address ends the program. `words` must stay. */
void signals_last_words(const char *words);

#endif
