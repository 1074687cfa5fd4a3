add_library(operations STATIC operations.c)
target_link_libraries(operations PUBLIC simulation)

# The replica layer with the mutants of replication/lib/mutant.h.
if(HENGE_SANITIZE STREQUAL "")
    add_library(mutant_replica OBJECT EXCLUDE_FROM_ALL)
    henge_link_mutants(mutant_replica replica)
    target_compile_definitions(mutant_replica PUBLIC HENGE_MUTANTS=1)
endif()
