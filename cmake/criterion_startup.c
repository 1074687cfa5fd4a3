/* Linked into every Criterion program, to shorten the start of each test case.
 *
 * Criterion runs a case in a new process, and initializes libgit2 there to format diffs. A libgit2
 * that is built with Mbed TLS then parses all of the system's CA certificates, which costs more
 * than most cases do, especially under AddressSanitizer. No diff needs them. */

__attribute__((visibility("default"))) int mbedtls_x509_crt_parse_file(void *chain,
                                                                       const char *path);

int mbedtls_x509_crt_parse_file(void *chain, const char *path) {
    (void)chain;
    (void)path;
    return 0;
}
