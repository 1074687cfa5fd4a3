# Which folder target may link which: the counterpart, for targets, of tools/dev/checks/layers.
#
#     base <- { ring, membership, io } <- { config, record, node, runtime } <- { messenger, sessions, connections,
#     transfers }
#
# Runs at the end of configuring; a forbidden link stops it.
set(HENGE_ROOMS base ring membership io config record node runtime messenger sessions connections transfers)
if(HENGE_REPLICATION)
    list(APPEND HENGE_ROOMS stores coordinator topology simulation replica)
endif()
set(HENGE_LINKS_simulation base)
set(HENGE_LINKS_coordinator base ring record)
set(HENGE_LINKS_base "")
set(HENGE_LINKS_stores base)
set(HENGE_LINKS_ring base)
set(HENGE_LINKS_membership base)
set(HENGE_LINKS_io base)
set(HENGE_LINKS_config base ring membership io)
set(HENGE_LINKS_record base ring)
set(HENGE_LINKS_node base ring record membership config)
set(HENGE_LINKS_runtime base ring record membership io config node)
set(HENGE_LINKS_messenger base membership io runtime)
set(HENGE_LINKS_sessions base node runtime)
set(HENGE_LINKS_connections base membership node runtime)
set(HENGE_LINKS_transfers base ring node runtime)
set(HENGE_LINKS_topology base ring record io node runtime transfers coordinator)
set(HENGE_LINKS_replica base ring record io node runtime messenger topology simulation)

function(henge_check_links)
    if(HENGE_LIBRARY_ONLY) # these names may belong to the embedding project
        return()
    endif()
    foreach(room IN LISTS HENGE_ROOMS)
        if(NOT TARGET ${room})
            continue()
        endif()
        get_target_property(links ${room} LINK_LIBRARIES)
        foreach(link IN LISTS links)
            if(link IN_LIST HENGE_ROOMS AND NOT link IN_LIST HENGE_LINKS_${room})
                message(FATAL_ERROR "layers: target ${room} must not link ${link} "
                    "(it may link: ${HENGE_LINKS_${room}})")
            endif()
        endforeach()
    endforeach()
endfunction()
