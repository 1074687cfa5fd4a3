# The internal libraries, and which may use which. This is the only such table: henge_room links each
# library as it says, and tools/dev/checks/layers reads it to decide which headers a file may include.
#
#     henge_layer(NAME IN folder... [USES library...])
#
# Keep each call on one line. A file belongs to the library with the longest matching folder. A library
# may use only those listed before it, which rules out cycles.
function(henge_layer name)
    cmake_parse_arguments(LAYER "" "" "IN;USES" ${ARGN})
    foreach(used IN LISTS LAYER_USES)
        if(NOT used IN_LIST HENGE_ROOMS)
            message(FATAL_ERROR "layers: ${name} must not use ${used}, which is not listed before it")
        endif()
    endforeach()
    set(HENGE_ROOMS ${HENGE_ROOMS} ${name} PARENT_SCOPE)
    set(HENGE_USES_${name} "${LAYER_USES}" PARENT_SCOPE)
endfunction()

set(HENGE_ROOMS "")
henge_layer(base IN base)
henge_layer(ring IN ring USES base)
henge_layer(membership IN membership USES base)
henge_layer(io IN io USES base)
henge_layer(config IN core/config USES membership base)
henge_layer(record IN core/managed/record USES ring base)
henge_layer(node IN core/node core/managed/views USES config membership record ring base)
henge_layer(runtime IN core USES config node io membership record ring base)
henge_layer(messenger IN services/messenger USES runtime io membership base)
henge_layer(sessions IN services/sessions USES runtime node base)
henge_layer(connections IN services/connections USES runtime node membership base)
henge_layer(transfers IN services/transfers USES runtime node membership ring base)
henge_layer(copier IN services/copier USES transfers messenger runtime io base)
henge_layer(simulation IN services/simulation replication/lib/simulation USES base)
if(HENGE_REPLICATION)
    henge_layer(stores IN replication/lib/stores USES base)
    henge_layer(coordinator IN replication/lib/topology/coordinator USES record ring base)
    henge_layer(topology IN replication/lib/topology USES coordinator transfers runtime node io record ring base)
    henge_layer(replica IN replication/lib/replica USES simulation topology messenger runtime node io record ring base)
endif()

# Stops the configuration if a library has been linked to another in a way that the table forbids.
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
            if(link IN_LIST HENGE_ROOMS AND NOT link IN_LIST HENGE_USES_${room})
                message(FATAL_ERROR "layers: target ${room} must not link ${link} "
                    "(it may link: ${HENGE_USES_${room}})")
            endif()
        endforeach()
    endforeach()
endfunction()
