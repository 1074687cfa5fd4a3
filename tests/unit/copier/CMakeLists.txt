henge_unit_test(test_copier TIER ci
    SOURCES engines.c test_copier.c test_pages.c ${PROJECT_SOURCE_DIR}/tests/support/hosts.c
    LINK copier simulation)
