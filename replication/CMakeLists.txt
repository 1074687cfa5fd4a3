# The optional replication layer: what is built on the libraries. lib/ is part of libhenge, so the root
# adds it earlier. Nothing outside this folder depends on it, except under HENGE_REPLICATION.
if(HENGE_PROGRAMS AND TARGET henge_static) # they need libhenge-admin
    add_subdirectory(servers)
endif()
add_subdirectory(examples)
