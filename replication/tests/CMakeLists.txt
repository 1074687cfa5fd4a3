# The tests of the replication layer. They use the helpers and the functions of tests/.
add_subdirectory(support)

# The layer rarely changes, so CI checks its behavior, and the long tests check its tests.
set(HENGE_MUTANT_TIER long)

# The programs are built in the same folders as those of tests/.
foreach(folder unit/coordinator unit/managed unit/replica unit/storage_check stores)
    add_subdirectory(${folder} ${PROJECT_BINARY_DIR}/tests/${folder})
endforeach()
add_subdirectory(unit)
add_subdirectory(stress)
add_subdirectory(sim)
add_subdirectory(oracle/data)
add_subdirectory(model)
if(HENGE_FUZZ)
    add_subdirectory(fuzz)
endif()
add_subdirectory(integration)
add_subdirectory(nemesis ${PROJECT_BINARY_DIR}/tests/nemesis)
add_subdirectory(compat)
add_subdirectory(vectors/data)
add_subdirectory(checks)
