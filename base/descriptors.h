/* base/descriptors.h - how close the process is to running out of file descriptors. Any thread. */
#ifndef BASE_DESCRIPTORS_H
#define BASE_DESCRIPTORS_H

/* Estimates the percentage of RLIMIT_NOFILE that is in use. Returns 0 if it cannot tell. */
unsigned descriptors_used_percent(void);

#endif
