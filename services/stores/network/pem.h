/* services/stores/network/pem.h - rewrites PEM text in the strict form of RFC 7468.
 *
 * Certificates are often copied out of YAML, JSON or a web page, or concatenated, and TLS libraries
 * reject or silently skip the result. Any thread. */
#ifndef SERVICES_STORES_NETWORK_PEM_H
#define SERVICES_STORES_NETWORK_PEM_H

/* Returns the blocks in `text` as a new string, or NULL if memory runs out. A block may be indented
 * or quoted, and its line breaks may be missing or written as \n. Other text is dropped, and so is
 * a block that has been commented out. */
char *pem_normalize(const char *text);

#endif
