# libhenge-stores: henge_store_open, with the etcd and Kubernetes stores. As in library.cmake, both
# the shared and the static library export only henge_*.
#
# libcurl is loaded at run time, when a network store is opened, so programs that never open one do
# not pay for it. Without its headers or jansson, the library supports only file:// URLs.
set(stores_directory ${PROJECT_SOURCE_DIR}/replication/lib/stores)
set(stores_objects ${HENGE_TARGET_PREFIX}stores_objects)
set(stores_sources network/store_open.c)
option(HENGE_NETWORK_STORES "support etcd and Kubernetes if libcurl and jansson are found" ON)
if(HENGE_NETWORK_STORES)
    pkg_check_modules(HENGE_CURL QUIET libcurl>=7.66)
    pkg_check_modules(HENGE_JANSSON QUIET IMPORTED_TARGET jansson>=2.10)
endif()
if(HENGE_NETWORK_STORES AND HENGE_CURL_FOUND AND HENGE_JANSSON_FOUND)
    set(HENGE_HAS_NETWORK_STORES ON)
    list(APPEND stores_sources network/base64_json.c network/credential_file.c network/etcd.c network/http.c
        network/kubernetes.c network/libcurl.c network/backend.c network/resolver.c
        network/store_url.c network/tls_files.c)
else()
    set(HENGE_HAS_NETWORK_STORES OFF)
    message(STATUS "henge: building without the etcd and Kubernetes stores, which need libcurl and jansson")
endif()
list(TRANSFORM stores_sources PREPEND ${stores_directory}/)
add_library(${stores_objects} OBJECT ${stores_sources})
target_include_directories(${stores_objects} BEFORE PRIVATE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/include)
set(stores_libraries PkgConfig::XXHASH Threads::Threads)
if(HENGE_HAS_NETWORK_STORES)
    target_compile_definitions(${stores_objects} PRIVATE HENGE_NETWORK_STORES)
    target_include_directories(${stores_objects} PRIVATE ${HENGE_CURL_INCLUDE_DIRS})
    list(APPEND stores_libraries PkgConfig::HENGE_JANSSON PkgConfig::SODIUM)
    set(HENGE_STORES_PRIVATE_PACKAGES jansson) # for henge-stores.pc
endif()
target_link_libraries(${stores_objects} PRIVATE ${stores_libraries})

# libhenge does not export the worker, so this library has a private copy.
set(stores_linked $<TARGET_OBJECTS:${stores_objects}>
    "$<FILTER:$<TARGET_OBJECTS:${HENGE_TARGET_PREFIX}stores>,EXCLUDE,/file_store[.]c[.]o>"
    "$<FILTER:$<TARGET_OBJECTS:${HENGE_TARGET_PREFIX}base>,INCLUDE,/(detached|hash|parent_only|pem|plain_text)[.]c[.]o>")

add_library(henge_stores_shared SHARED ${stores_linked})
set_target_properties(henge_stores_shared PROPERTIES
    OUTPUT_NAME henge-stores EXPORT_NAME stores LINKER_LANGUAGE C VERSION ${PROJECT_VERSION} SOVERSION 0)
# So it finds libhenge even if the application calls nothing else in it.
set_property(TARGET henge_stores_shared APPEND PROPERTY INSTALL_RPATH $ORIGIN)
target_link_options(henge_stores_shared PRIVATE LINKER:-z,nodelete) # as for libhenge
target_link_libraries(henge_stores_shared PUBLIC henge_shared PRIVATE ${stores_libraries})

if(HENGE_SANITIZE STREQUAL "" AND NOT HENGE_COVERAGE)
    set(joined ${PROJECT_BINARY_DIR}/henge-stores.o)
    add_custom_command(OUTPUT ${joined}
        COMMAND ${CMAKE_LINKER} -r --unique -o ${joined} ${stores_linked}
        COMMAND ${CMAKE_OBJCOPY} --wildcard "--keep-global-symbol=henge_*"
            "--remove-section=.gnu.lto_*" "--remove-section=.gnu.debuglto_*" ${joined}
        DEPENDS ${stores_linked}
        COMMAND_EXPAND_LISTS VERBATIM)
    add_library(henge_stores_static STATIC ${joined})
else()
    add_library(henge_stores_static STATIC ${stores_linked})
endif()
set_target_properties(henge_stores_static PROPERTIES
    OUTPUT_NAME henge-stores EXPORT_NAME stores_static LINKER_LANGUAGE C)
add_dependencies(henge_stores_static ${stores_objects} ${HENGE_TARGET_PREFIX}stores)
target_link_libraries(henge_stores_static INTERFACE henge_static)
if(HENGE_HAS_NETWORK_STORES)
    target_link_libraries(henge_stores_static INTERFACE
        $<BUILD_INTERFACE:PkgConfig::HENGE_JANSSON> $<INSTALL_INTERFACE:jansson>)
endif()

add_library(henge::stores ALIAS henge_stores_shared)
add_library(henge::stores_static ALIAS henge_stores_static)

if(HENGE_INSTALL)
    install(TARGETS henge_stores_shared henge_stores_static EXPORT hengeTargets
        LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT stores NAMELINK_COMPONENT development
        ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT development)
    henge_install_pc(${CMAKE_CURRENT_LIST_DIR}/henge-stores.pc.in)
endif()
