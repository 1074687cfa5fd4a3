/* cmake/no_certificates.c - linked into each Criterion program. Criterion starts a process for each
 * case, in which libgit2, its library for diffs, parses all certificates of the system. That takes
 * longer than most cases. Without them libgit2 only cannot fetch. */
__attribute__((visibility("default"))) int mbedtls_x509_crt_parse_file(void *chain,
                                                                       const char *path);

int mbedtls_x509_crt_parse_file(void *chain, const char *path) {
    (void)chain;
    (void)path;
    return 0;
}
