# The tests of the replication layer. They use the helpers and the functions of tests/.
add_subdirectory(integration)
add_subdirectory(nemesis ${PROJECT_BINARY_DIR}/tests/nemesis)
add_subdirectory(compat)
add_subdirectory(vectors/data)
add_subdirectory(checks)
