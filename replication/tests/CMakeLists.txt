# The tests of the replication layer. They use the helpers and the functions of tests/.
add_subdirectory(support)

# The layer rarely changes, so CI leaves its mutants and most of its sanitizer runs to the long tests.
set(HENGE_MUTANT_TIER long)
set(HENGE_SANITIZED_TIER long)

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
