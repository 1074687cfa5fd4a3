# For `tools/dev/chaos --mutant`: henged, with the protocol as tests/sim compiles it for its mutants.
if(TARGET mutant_protocol)
    get_target_property(sources henged SOURCES)
    get_target_property(links henged LINK_LIBRARIES)
    list(TRANSFORM sources PREPEND ${PROJECT_SOURCE_DIR}/tools/)
    list(REMOVE_ITEM links henge_static henge_stores_static)
    add_executable(henged_mutant EXCLUDE_FROM_ALL mutant.c ${sources})
    henge_tool_settings(henged_mutant)
    target_link_libraries(henged_mutant PRIVATE ${links} mutant_protocol messenger connections transfers)
    if(HENGE_REPLICATION) # without the network stores
        target_sources(henged_mutant PRIVATE
            ${PROJECT_SOURCE_DIR}/replication/lib/stores/network/store_open.c)
        target_link_libraries(henged_mutant PRIVATE replica topology stores)
    endif()
endif()
