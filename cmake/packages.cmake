# Debian packages of a build, without building again: `tools/dev/package`, which docs/building.md describes.
#
#     libhenge0      the shared library
#     libhenge-admin0   the shared library with the operator interface
#     libhenge-dev   headers, static libraries, henge.pc, the CMake package
#     henge          henged as a service, henge, henge-http, manual pages
#     henge-bench    the simulator and the benchmarks
#
# The replication layer adds its own packages.
set(packaging ${PROJECT_SOURCE_DIR}/packaging)

# Files of the service. EXCLUDE_FROM_ALL: `cmake --install` alone leaves /etc as it is.
install(FILES ${packaging}/henged.conf DESTINATION /etc/henge COMPONENT programs EXCLUDE_FROM_ALL)
install(FILES ${packaging}/henged.service DESTINATION lib/systemd/system
    COMPONENT programs EXCLUDE_FROM_ALL)

set(components library admin development programs benchmarks)
set(admin_needs "libhenge0 (= ${PROJECT_VERSION})")
if(HENGE_REPLICATION)
    include(${PROJECT_SOURCE_DIR}/replication/packaging/packages.cmake)
endif()

foreach(component ${components})
    string(TOUPPER ${component} upper)
    set(package_library libhenge0)
    set(package_admin libhenge-admin0)
    set(package_development libhenge-dev)
    set(package_programs henge)
    set(package_benchmarks henge-bench)
    set(package ${package_${component}})
    install(FILES ${packaging}/copyright ${PROJECT_BINARY_DIR}/man/changelog.gz
        ${PROJECT_SOURCE_DIR}/CHANGELOG.md
        DESTINATION share/doc/${package} COMPONENT ${component} EXCLUDE_FROM_ALL)
    set(CPACK_DEBIAN_${upper}_PACKAGE_NAME ${package})
    set(CPACK_DEBIAN_${upper}_FILE_NAME DEB-DEFAULT)
endforeach()

set(CPACK_GENERATOR DEB)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_COMPONENTS_GROUPING IGNORE)
set(CPACK_COMPONENTS_ALL ${components})
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_SET_DESTDIR OFF)
set(CPACK_STRIP_FILES ON)
# The benchmarks are installed under other names, as plain files, which CMake does not strip.
install(CODE "file(GLOB programs \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/bin/henge-bench-*\")
    execute_process(COMMAND ${CMAKE_STRIP} \${programs} COMMAND_ERROR_IS_FATAL ANY)"
    COMPONENT benchmarks EXCLUDE_FROM_ALL)
foreach(component LIBRARY ADMIN)
    set(CPACK_DEBIAN_${component}_PACKAGE_CONTROL_EXTRA ${packaging}/triggers)
endforeach()
set(CPACK_PACKAGE_VERSION ${PROJECT_VERSION})
set(CPACK_PACKAGE_CONTACT "henge maintainers <maintainers@henge.example>")
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS_POLICY ">=") # later versions of a SONAME stay compatible
set(CPACK_DEBIAN_PACKAGE_SECTION net)
set(CPACK_DEBIAN_LIBRARY_PACKAGE_SECTION libs)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS
    "${admin_needs}, libhenge-admin0 (= ${PROJECT_VERSION}), libck-dev, libxxhash-dev, libsodium-dev, libjansson-dev")
if(URING_FOUND)
    string(APPEND CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS ", liburing-dev")
endif()
set(CPACK_DEBIAN_ADMIN_PACKAGE_SECTION libs)
set(CPACK_DEBIAN_ADMIN_PACKAGE_DEPENDS "${admin_needs}")
set(CPACK_DEBIAN_ADMIN_PACKAGE_SUGGESTS henge) # for the command and henge-http
set(CPACK_DEBIAN_LIBRARY_PACKAGE_RECOMMENDS libgcrypt20) # also loaded at run time
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS ${PROJECT_BINARY_DIR} ${PROJECT_BINARY_DIR}/tools)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SUGGESTS "libjemalloc-dev")
set(CPACK_DEBIAN_PROGRAMS_PACKAGE_CONTROL_EXTRA
    ${packaging}/conffiles ${packaging}/postinst ${packaging}/prerm ${packaging}/postrm)
set(CPACK_DEBIAN_PROGRAMS_PACKAGE_SUGGESTS "henge-bench, python3")
set(CPACK_DEBIAN_BENCHMARKS_PACKAGE_DEPENDS "henge (= ${PROJECT_VERSION})")
set(CPACK_COMPONENT_LIBRARY_DESCRIPTION
    "cluster membership and consistent hashing library\n\
 Gossip-based membership, a hash ring with wait-free lookups, and messaging.")
set(CPACK_COMPONENT_ADMIN_DESCRIPTION
    "operator interface for applications that embed henge\n\
 Serves the control socket, the status page, metrics and health checks.")
set(CPACK_COMPONENT_DEVELOPMENT_DESCRIPTION
    "development files for henge\n Headers and static libraries for building against libhenge0.")
set(CPACK_COMPONENT_PROGRAMS_DESCRIPTION
    "cluster membership daemon and command-line client\n\
The henged service runs a cluster node;\nthe henge command queries and controls it.")
set(CPACK_COMPONENT_BENCHMARKS_DESCRIPTION
    "simulator and benchmarks for henge\n Provides `henge sim` and `henge bench`.")
include(CPack)
