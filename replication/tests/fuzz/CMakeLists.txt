# The layer's programs for libFuzzer. tests/fuzz defines henge_fuzzer.
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests/fuzz)
add_compile_options(-Wno-unused-parameter) # stand-ins ignore most of theirs

target_sources(fuzz_daemon PRIVATE ../../lib/stores/network/store_open.c) # without the network stores
target_link_libraries(fuzz_daemon PUBLIC replica topology stores)

henge_fuzzer(replica
    SOURCES ${PROJECT_SOURCE_DIR}/tests/support/nodes.c
        ${PROJECT_SOURCE_DIR}/replication/tests/support/replicas.c
    LINK replica WRAP henge_reply_with_header)
