# The library as others get it: libhenge.so and libhenge.a, both exporting henge_* and nothing else.
#
# The folder targets are archives of their own, with plain internal names, for the tests. Here
# their objects are joined: into the shared library, where a version script hides the rest, and, for
# the static one, into a single relocatable object whose other symbols objcopy makes local, so that
# an embedding program with a function called random_u64 or heap_set of its own does not clash.
if(HENGE_INSTALL)
    include(GNUInstallDirs)
endif()

list(TRANSFORM HENGE_ROOMS PREPEND "${HENGE_TARGET_PREFIX}" OUTPUT_VARIABLE folder_targets)
set(HENGE_OBJECTS "")
foreach(target IN LISTS folder_targets)
    list(APPEND HENGE_OBJECTS $<TARGET_OBJECTS:${target}>)
endforeach()
set(HENGE_FOREIGN PkgConfig::CK PkgConfig::XXHASH PkgConfig::SODIUM)
set(HENGE_PRIVATE_PACKAGES "ck, libxxhash, libsodium") # for henge.pc
set(installed_links ck xxhash sodium)
if(URING_FOUND)
    list(PREPEND HENGE_FOREIGN PkgConfig::URING)
    string(PREPEND HENGE_PRIVATE_PACKAGES "liburing, ")
    list(PREPEND installed_links uring)
endif()

add_library(henge_shared SHARED ${HENGE_OBJECTS})
set_target_properties(henge_shared PROPERTIES
    OUTPUT_NAME henge EXPORT_NAME henge LINKER_LANGUAGE C
    VERSION ${PROJECT_VERSION} SOVERSION 0
    LINK_DEPENDS ${PROJECT_SOURCE_DIR}/cmake/henge.map)
# nodelete: a plugin may close its node in a destructor, when it is too late for base/detached.h to
# keep the library loaded.
target_link_options(henge_shared PRIVATE LINKER:-z,nodelete
    LINKER:--version-script=${PROJECT_SOURCE_DIR}/cmake/henge.map)
if(HENGE_SANITIZE STREQUAL "" AND PROJECT_IS_TOP_LEVEL)
    # Everything is resolved at link time. (A sanitizer's runtime comes with the executable.)
    target_link_options(henge_shared PRIVATE LINKER:-z,defs)
endif()
target_link_libraries(henge_shared PRIVATE ${HENGE_FOREIGN} Threads::Threads)

if(HENGE_SANITIZE STREQUAL "" AND NOT HENGE_COVERAGE)
    set(joined ${PROJECT_BINARY_DIR}/henge.o)
    # --unique keeps equally named sections of different files apart, so that --gc-sections can drop
    # each by itself. It skips the sections that the linker script names, such as .rodata, whose
    # jump tables would otherwise keep every function with a switch statement.
    add_custom_command(OUTPUT ${joined}
        COMMAND ${CMAKE_LINKER} -r --unique --unique=.rodata -o ${joined} ${HENGE_OBJECTS}
        COMMAND ${CMAKE_OBJCOPY} --wildcard "--keep-global-symbol=henge_*"
            "--remove-section=.gnu.lto_*" "--remove-section=.gnu.debuglto_*" ${joined}
        DEPENDS ${HENGE_OBJECTS}
        COMMAND_EXPAND_LISTS VERBATIM
        COMMENT "Joining the folders into henge.o")
    set_source_files_properties(${joined} PROPERTIES EXTERNAL_OBJECT TRUE GENERATED TRUE)
    add_library(henge_static STATIC ${joined})
    add_dependencies(henge_static ${folder_targets}) # make has no rules for other targets' objects
else()
    # AddressSanitizer registers globals by section groups, which ld -r would merge, and gcov its
    # counters by constructors: there libhenge.a is a plain archive of all the objects.
    add_library(henge_static STATIC ${HENGE_OBJECTS})
endif()
set_target_properties(henge_static PROPERTIES
    OUTPUT_NAME henge EXPORT_NAME static LINKER_LANGUAGE C)
foreach(library IN LISTS HENGE_FOREIGN)
    target_link_libraries(henge_static INTERFACE $<BUILD_INTERFACE:${library}>)
endforeach()
foreach(library IN LISTS installed_links)
    target_link_libraries(henge_static INTERFACE $<INSTALL_INTERFACE:${library}>)
endforeach()
target_link_libraries(henge_static INTERFACE Threads::Threads)

foreach(library henge_shared henge_static)
    target_include_directories(${library} INTERFACE
        $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
        $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
endforeach()

# The same names as find_package(henge) provides.
add_library(henge::henge ALIAS henge_shared)
add_library(henge::static ALIAS henge_static)
