/* quantities.h - sizes, counts and durations as short texts for people. Each function returns
 * text_out. Any thread. */
#ifndef ADMIN_COMMON_QUANTITIES_H
#define ADMIN_COMMON_QUANTITIES_H

enum { QUANTITY_BYTES = 32 };

/* "512 B", "1.5 GiB" or "250 GiB". */
const char *quantity_bytes(double bytes, char text_out[QUANTITY_BYTES]);
/* "0.5", "9500", "12.3k" or "1.20M". */
const char *quantity_count(double count, char text_out[QUANTITY_BYTES]);
/* "0.25 ms", "31 ms" or "2.5 s". */
const char *quantity_duration(double us, char text_out[QUANTITY_BYTES]);

#endif
