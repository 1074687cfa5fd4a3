# The layer's Debian packages. cmake/packages.cmake includes this file.
#
#     libhenge-stores0        the shared library with the etcd and Kubernetes stores
#     henge-kv, henge-rocks   the programs in replication/servers/, if they are built
list(APPEND components stores)
set(package_stores libhenge-stores0)
string(APPEND admin_needs ", libhenge-stores0 (= ${PROJECT_VERSION})")
set(CPACK_DEBIAN_STORES_PACKAGE_CONTROL_EXTRA ${packaging}/triggers)
# libcurl is loaded at run time, so dpkg-shlibdeps does not see it.
set(CPACK_DEBIAN_STORES_PACKAGE_SECTION libs)
set(CPACK_DEBIAN_STORES_PACKAGE_DEPENDS "libhenge0 (= ${PROJECT_VERSION}), libcurl4")
set(CPACK_DEBIAN_PROGRAMS_PACKAGE_RECOMMENDS libcurl4)
set(CPACK_COMPONENT_STORES_DESCRIPTION
    "etcd and Kubernetes stores for henge\n Keeps the record of a managed topology in etcd or a ConfigMap.")

# operator_files.cmake has made each server's config file and unit.
set(storage_of_kv LMDB)
set(storage_of_rocks RocksDB)
foreach(engine kv rocks)
    if(NOT TARGET henge_${engine})
        continue()
    endif()
    list(APPEND components ${engine})
    string(TOUPPER ${engine} upper)
    set(package henge-${engine})
    set(package_${engine} ${package})
    set(made ${PROJECT_BINARY_DIR}/packaging/${package})
    foreach(file postinst prerm postrm)
        configure_file(${CMAKE_CURRENT_LIST_DIR}/server/${file}.in ${made}/${file} @ONLY)
    endforeach()
    file(CONFIGURE OUTPUT ${made}/conffiles CONTENT "/etc/${package}/${package}.conf\n")
    set(only_packaged COMPONENT ${engine} EXCLUDE_FROM_ALL)
    install(FILES ${made}/conf DESTINATION /etc/${package} RENAME ${package}.conf ${only_packaged})
    install(FILES ${made}/service DESTINATION lib/systemd/system RENAME ${package}.service
        ${only_packaged})
    set(CPACK_DEBIAN_${upper}_PACKAGE_CONTROL_EXTRA
        ${made}/conffiles ${made}/postinst ${made}/prerm ${made}/postrm)
    set(CPACK_DEBIAN_${upper}_PACKAGE_SECTION database)
    # henge has the command, and henge-http, which serves the status page and the metrics.
    set(CPACK_DEBIAN_${upper}_PACKAGE_DEPENDS "henge (= ${PROJECT_VERSION}), \
libhenge0 (= ${PROJECT_VERSION}), libhenge-stores0 (= ${PROJECT_VERSION}), \
libhenge-admin0 (= ${PROJECT_VERSION}), passwd")
    set(CPACK_DEBIAN_${upper}_PACKAGE_RECOMMENDS python3) # for henge-migrate
    set(CPACK_DEBIAN_${upper}_PACKAGE_SUGGESTS "etcd-server, etcd-client, openssl, redis-tools")
    set(CPACK_COMPONENT_${upper}_DESCRIPTION
        "replicated key-value store on ${storage_of_${engine}}, for Redis clients\n\
Keeps linearizable replicas of each key in different zones, and fails over\n\
and rebalances by itself. The topology is kept in etcd.")
endforeach()
