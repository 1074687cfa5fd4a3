# Programs for libFuzzer, which tools/fuzz builds and runs.
foreach(name cluster config data_dir ring wire)
    add_executable(fuzz_${name} fuzz_${name}.c)
    target_link_libraries(fuzz_${name} PRIVATE messenger connections)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
endforeach()
target_sources(fuzz_cluster PRIVATE ${PROJECT_SOURCE_DIR}/tests/support/hosts.c)
