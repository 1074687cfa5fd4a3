/* base/pem.h - rewrites PEM files in the strict form of RFC 7468.
 *
 * Certificates are often copied out of YAML, JSON or a web page, or concatenated, and TLS libraries
 * reject or silently skip the result. Any thread. */
#ifndef BASE_PEM_H
#define BASE_PEM_H

#include <stddef.h>

/* Sets *pem_out to the blocks of a file, as a string from malloc. A block may be indented or
 * quoted, and its line breaks may be missing or written as \n. Other text is dropped, and so is a
 * block that has been commented out. `bytes` is changed as by plain_text_make.
 *
 * Returns NULL, or an error that completes a sentence. */
const char *pem_extract(char *bytes, size_t size, char **pem_out);

#endif
