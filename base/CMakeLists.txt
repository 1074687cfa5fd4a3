henge_room(base
    SOURCES address.c assert.c clock.c epoch.c hash.c heap.c histogram.c log.c log_pace.c logarithm.c
        descriptors.c detached.c mailbox.c map.c memory.c names.c networks.c parent_only.c pem.c
        plain_text.c queue.c random.c shared_bytes.c status.c
    LINK PkgConfig::CK PkgConfig::XXHASH Threads::Threads)

# The programs require jemalloc. For the library it is optional, and a jemalloc that was built with a
# symbol prefix or for another platform does not count.
set(has_jemalloc ${HENGE_PROGRAMS})
if(HENGE_JEMALLOC AND NOT HENGE_PROGRAMS)
    pkg_check_modules(JEMALLOC IMPORTED_TARGET jemalloc>=5)
    if(JEMALLOC_FOUND)
        set(CMAKE_REQUIRED_LIBRARIES PkgConfig::JEMALLOC)
        check_symbol_exists(mallocx jemalloc/jemalloc.h HENGE_HAS_MALLOCX)
        set(has_jemalloc ${HENGE_HAS_MALLOCX})
    endif()
endif()

# A separate target, because linking it replaces malloc, so only executables use it. Sanitizers
# need their own malloc, so it does not exist in those builds (if(TARGET henge_jemalloc)).
if(has_jemalloc AND NOT HENGE_SANITIZE)
    add_library(henge_jemalloc STATIC memory_jemalloc.c)
    target_include_directories(henge_jemalloc BEFORE PUBLIC ${PROJECT_SOURCE_DIR}/include)
    target_link_libraries(henge_jemalloc PUBLIC PkgConfig::JEMALLOC)
    add_library(henge::jemalloc ALIAS henge_jemalloc)
endif()
